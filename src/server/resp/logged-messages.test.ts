/** The messages of scripts and MULTI on simulated nodes, whose links are slow and uneven. */
import { describe, expect, test } from "vitest";
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { SINCE } from "../../core/versions.ts";
import type { ClusterOptions } from "../../sim/simulated-cluster.ts";
import type { SimulatedHost } from "../../sim/simulated-host.ts";
import { plain, Story } from "../../sim/stories.testkit.ts";
import { SimulatedClient } from "./simulated.testkit.ts";

const MIB = 1024 * 1024;
const GAP = "gap";

const storyOf = (options: Partial<ClusterOptions> = {}): Story => {
  const story = new Story({ defaultShards: 1, network: { delayMin: 0.2, delayMax: 8 }, ...options });
  story.pass(1500);
  return story;
};

/** Publishes the new value of a counter. */
const change = (key: string): string =>
  `EVAL "local n = redis.call('incr', KEYS[1]) redis.call('publish', 'news', n) return n" 1 ${key}`;

const upTo = (count: number): string[] => Array.from({ length: count }, (_, i) => String(i + 1));

/** Returns what a subscriber of `news` hears from now on; of a long message, its length. */
function listen(story: Story, { node }: SimulatedHost): string[] {
  const heard: string[] = [];
  const channel = binaryBytes("news");
  let isJoined = false;
  node!.channels.join(channel, (failure) => (isJoined = failure === null));
  story.until("the node has joined", () => isJoined);
  node!.channels.subscribe(channel, {
    onMessage: (_, message) =>
      heard.push(message.length > 100 ? `${message.length} bytes` : binaryString(message)),
    onInterrupted: () => heard.push(GAP),
  });
  story.pass(500);
  return heard;
}

/** Returns the list into which the replies go. */
function send(story: Story, host: SimulatedHost, lines: readonly string[]): unknown[] {
  const replies: unknown[] = [];
  new SimulatedClient(story.cluster, host).send(lines, (reply) => replies.push(plain(reply)));
  return replies;
}

/** Returns the last reply. */
function run(story: Story, host: SimulatedHost, ...lines: readonly string[]): unknown {
  const replies = send(story, host, lines);
  story.until("all replies", () => replies.length === lines.length);
  return replies.at(-1);
}

describe.each(["raft", "primary", "chain", "active"] as const)("in a %s keyspace", (replication) => {
  function begin(options: Partial<ClusterOptions> = {}): Story {
    const story = storyOf(options);
    story.createKeyspace({ name: "k", shards: 1, replicas: 3, replication });
    story.pass(1500);
    return story;
  }

  test("the scripts of three nodes are heard in the order of their commits", () => {
    const story = begin();
    const { hosts } = story.cluster;
    const heard = hosts.map((host) => listen(story, host));
    const replies = hosts.map((host) =>
      send(
        story,
        host,
        upTo(20).map(() => change("k:n")),
      ),
    );
    story.until("all replies", () => replies.flat().length === 60);
    story.pass(500);
    expect(heard).toEqual(hosts.map(() => upTo(60)));
  });

  test.each(["caller", "leader"])("each commit is heard once though the %s dies", (role) => {
    const story = begin({ nodes: 4 });
    const leader = story.leaderOf("k:n");
    const [caller, ...others] = story.othersThan(leader);
    const victim = role === "caller" ? caller! : leader;
    const heard = others.map((host) => listen(story, host));
    // The scripts come one by one, so that the death finds some at each stage.
    for (let i = 0; i < 60; i++) {
      send(story, caller!, [change("k:n")]);
      story.pass(2);
    }
    victim.crash();
    story.pass(15_000);
    const committed = Number(run(story, others[0]!, "GET k:n"));
    expect(committed).toBeGreaterThan(30);
    expect(heard).toEqual(others.map(() => upTo(committed)));
  });
});

test("a reply comes after the node's subscribers have the message, also at a node without a replica", () => {
  const story = storyOf({ nodes: 5 });
  for (const [i, host] of story.cluster.hosts.entries()) {
    const heard = listen(story, host);
    expect([run(story, host, change("n")), heard.at(-1)]).toEqual([i + 1, String(i + 1)]);
  }
});

test("a new leader sends what its predecessor has committed and not sent", () => {
  const story = storyOf();
  const leader = story.leaderOf("n");
  const heard = listen(story, story.othersThan(leader)[0]!);
  leader.node!.channels.sequence!.submit = () => void story.cluster.scheduler.after(0, () => leader.crash());
  send(story, leader, [change("n")]);
  story.pass(10_000);
  expect(heard).toEqual(["1"]);
});

test("subscribers are told if the only replica has kept the commit but lost the message", () => {
  const story = storyOf();
  story.createKeyspace({ name: "one", shards: 1, replicas: 1 });
  story.pass(1500);
  const leader = story.leaderOf("one:n");
  const heard = listen(story, story.othersThan(leader)[0]!);
  leader.node!.channels.sequence!.submit = () => undefined;
  send(story, leader, [change("one:n")]);
  story.pass(100);
  // After an orderly stop, the log is not replayed.
  let hasStopped = false;
  leader.stop(() => (hasStopped = true));
  story.until("the stop", () => hasStopped);
  leader.start();
  story.ready();
  story.pass(3000);
  expect([run(story, leader, "GET one:n"), heard]).toEqual(["1", [GAP]]);
});

test("the successor of a primary is heard, though it lacks writes that have published", () => {
  const story = storyOf();
  story.createKeyspace({ name: "k", shards: 1, replicas: 3, replication: "primary", ack: "primary" });
  story.pass(1500);
  const primary = story.leaderOf("k:n");
  const backups = story.othersThan(primary);
  const heard = listen(story, backups[0]!);
  for (const host of backups) host.laggingShard = host.node!.groupOfKey(binaryBytes("k:n"), 0);
  expect(run(story, primary, ...upTo(9).map(() => change("k:n")))).toBe(9);
  story.pass(100);
  primary.crash();
  story.pass(100);
  for (const host of backups) host.laggingShard = null;
  story.pass(15_000);
  expect([run(story, backups[0]!, change("k:n")), heard]).toEqual([1, [...upTo(9), "1"]]);
});

test("a restart publishes nothing again", () => {
  const story = storyOf();
  const { hosts } = story.cluster;
  listen(story, hosts[0]!);
  run(story, hosts[0]!, ...upTo(5).map(() => change("n")));
  for (const host of hosts) host.crash();
  story.pass(1000);
  for (const host of hosts) host.start();
  const heard: string[] = [];
  story.until("a node", () => hosts[0]!.node !== null);
  hosts[0]!.node!.channels.subscribe(binaryBytes("news"), {
    onMessage: (_, message) => heard.push(binaryString(message)),
    onInterrupted: () => undefined,
  });
  story.ready();
  listen(story, hosts[0]!);
  expect([run(story, hosts[0]!, change("n")), heard]).toEqual([6, ["6"]]);
});

test("a leader that comes back after a restart publishes nothing again", () => {
  const story = storyOf();
  const first = story.leaderOf("n");
  const heard = listen(story, story.othersThan(first)[0]!);
  run(story, first, ...upTo(5).map(() => change("n")));
  first.crash();
  story.pass(5000);
  first.start();
  story.ready();
  story.pass(20_000);
  expect(run(story, first, change("n"))).toBe(6);
  story.pass(500);
  expect(heard).toEqual(upTo(6));
});

describe("MULTI", () => {
  test("keeps the order of its own messages and its scripts', and counts the receivers", () => {
    const story = storyOf();
    const [host, other] = story.cluster.hosts;
    const heard = listen(story, other!);
    const lines = ["MULTI", "PUBLISH news a", change("n"), "SPUBLISH news no", "PUBLISH news b", "EXEC"];
    expect(run(story, host!, ...lines)).toEqual([1, 1, 0, 1]);
    story.pass(500);
    expect(heard).toEqual(["a", "1", "b"]);
  });

  test.each([
    ["in one shard", 1, 12],
    ["over several shards", 8, 4],
  ])("%s is heard in the order of the commits, and before its reply", (_, defaultShards, rounds) => {
    const story = storyOf({ defaultShards });
    const { hosts } = story.cluster;
    const heard = hosts.map((host) => listen(story, host));
    const order: string[] = [];
    for (const round of upTo(rounds))
      for (const [at, host] of hosts.entries()) {
        story.pass(1);
        const id = `${host.name}-${round}`;
        const lines = ["MULTI", "INCR a", "INCR b", "INCR c", `PUBLISH news ${id}`, "EXEC"];
        new SimulatedClient(story.cluster, host).send(lines, (reply, place) => {
          if (place === 5) order[(reply as number[])[0]! - 1] = heard[at]!.includes(id) ? id : "too early";
        });
      }
    story.pass(10_000);
    expect(order).toHaveLength(3 * rounds);
    expect(heard).toEqual(hosts.map(() => order));
  });

  test("is answered after its message whichever of its shards decides", () => {
    const story = storyOf({ defaultShards: 8 });
    const host = story.host("n1");
    const heard = listen(story, host);
    for (const [first, second] of ["ab", "ba"]) {
      run(story, host, "MULTI", `INCR ${first}`, `INCR ${second}`, `PUBLISH news ${first}`, "EXEC");
      expect(heard.splice(0)).toEqual([first]);
    }
  });

  test("publishes nothing if a watched key has changed, and does not change the key that it reads", () => {
    const story = storyOf();
    const host = story.host("n1");
    const heard = listen(story, host);
    run(story, host, "WATCH k", "SET k 1", "MULTI", "PUBLISH news no", "EXEC");
    const version = story.do("n1", ".version k");
    expect(run(story, host, "MULTI", "GET k", "PUBLISH news yes", "EXEC")).toEqual(["1", 1]);
    expect([heard, story.do("n1", ".version k")]).toEqual([["yes"], version]);
  });

  test("publishes without a key, in a keyspace without a log, and in one with small values", () => {
    const story = storyOf();
    story.createKeyspace({ name: "p", shards: 1, replication: "paxos" });
    story.createKeyspace({ name: "s", shards: 1, limits: { maxValueBytes: 1024 } });
    const host = story.host("n1");
    const heard = listen(story, host);
    expect(run(story, host, "MULTI", "PUBLISH news a", "EXEC")).toEqual([1]);
    expect(run(story, host, "MULTI", "INCR p:n", "PUBLISH news b", "EXEC")).toEqual([1, 1]);
    expect(run(story, host, "MULTI", "INCR s:n", `PUBLISH news ${"x".repeat(2000)}`, "EXEC")).toEqual([1, 1]);
    expect(heard).toEqual(["a", "b", "2000 bytes"]);
  });
});

test("a script's message may be as large as a value, and a larger one undoes the script", () => {
  const story = storyOf();
  const [host, other] = story.cluster.hosts;
  const heard = listen(story, other!);
  const publish = (bytes: number): unknown =>
    run(
      story,
      host!,
      `EVAL "redis.call('incr', 'n') redis.call('publish', 'news', string.rep('x', ${bytes}))" 0`,
    );
  expect(publish(16 * MIB)).toBeNull();
  expect(publish(16 * MIB + 1)).toMatch(/larger than a value/);
  story.pass(2000);
  expect([heard, run(story, host!, "GET n")]).toEqual([[`${16 * MIB} bytes`], "1"]);
});

test("during an upgrade the caller's node still publishes", () => {
  const story = storyOf({ peerVersion: SINCE.sequencedChannels - 1 });
  const [host, other] = story.cluster.hosts;
  host!.crash();
  host!.peerVersion = SINCE.sequencedChannels;
  host!.start();
  story.ready();
  listen(story, host!);
  const heard = listen(story, other!);
  expect(run(story, host!, change("n"), "MULTI", "INCR n", "PUBLISH news 2", "EXEC")).toEqual([2, 2]);
  story.pass(500);
  expect(heard).toEqual(upTo(2));
});
