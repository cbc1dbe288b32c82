/** The rules of SPEC.md on simulated nodes, whose links are slow and uneven. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import { PEER_VERSION } from "../../core/world.ts";
import type { ClusterOptions } from "../../sim/simulated-cluster.ts";
import { plain, Story } from "../../sim/stories.testkit.ts";
import { type Load, Pipelines } from "./one-order.testkit.ts";
import { SimulatedClient } from "./simulated.testkit.ts";

const SEEDS = seeds(extent({ gate: 1, soak: 25 }));

const storyOf = (options: Partial<ClusterOptions> = {}): Story => {
  const story = new Story({ defaultShards: 1, peerVersion: PEER_VERSION, ...options });
  story.pass(1500);
  return story;
};

describe.each(SEEDS)("one order explains all replies, seed %i", (seed) => {
  const uneven = (options: Partial<ClusterOptions> = {}): Story =>
    storyOf({ seed, network: { delayMin: 0.2, delayMax: 8 }, ...options });

  function check(story: Story, load: Partial<Load>, meanwhile = (): void => undefined): readonly string[] {
    const hosts = ["n1", "n2", "n3"];
    const pipelines = new Pipelines(story.cluster, {
      prefixes: [""],
      hosts,
      spans: true,
      scripts: true,
      ...load,
    });
    story.pass(300);
    meanwhile();
    story.pass(1200);
    return pipelines.finish();
  }

  test.each([
    ["in one shard", 1, PEER_VERSION],
    ["in four shards", 4, PEER_VERSION],
    ["during an upgrade", 4, PEER_VERSION - 1],
  ])("%s", (_, defaultShards, peerVersion) => {
    expect(check(uneven({ defaultShards, peerVersion }), {})).toEqual([]);
  });

  test.each(["primary", "chain", "active", "paxos"] as const)("beside a %s keyspace", (replication) => {
    const story = uneven();
    story.createKeyspace({ name: "k", shards: 1, replication });
    story.pass(1500);
    const load = replication === "paxos" ? { spans: false, scripts: false } : {};
    expect(check(story, { prefixes: ["", "k:"], ...load })).toEqual([]);
  });

  test("at nodes without a replica", () => {
    const story = uneven({ nodes: 5 });
    expect(check(story, { hosts: ["n1", "n2", "n3", "n4", "n5"] })).toEqual([]);
  });

  test.each([1, 4])("while the leader of one of %i shards dies", (defaultShards) => {
    const story = uneven({ defaultShards });
    const leader = story.leaderOf("k0-0");
    const hosts = story.othersThan(leader).flatMap(({ name }) => [name, name]);
    expect(check(story, { hosts }, () => leader.crash())).toEqual([]);
  });

  test("while the keyspace is resharded", () => {
    const story = uneven();
    const reshard = (): void => {
      story.admin("n1", { type: "keyspace-alter", name: "default", limits: {}, shards: 2 });
      story.pass(100);
      story.until("its end", () => story.host("n1").node!.keyspaces()[0]!.resharding === undefined, 120_000);
    };
    expect(check(story, {}, reshard)).toEqual([]);
  });

  test("while a keyspace takes over some of the keys", () => {
    const story = uneven();
    const create = (): void => story.createKeyspace({ name: "k", shards: 1 });
    expect(check(story, { prefixes: ["", "k:"], spans: false }, create)).toEqual([]);
  });
});

/** Commands are separated by semicolons. */
function pipeline(story: Story, text: string, host = "n1"): unknown[] {
  const lines = text.split("; ");
  const replies: unknown[] = [];
  new SimulatedClient(story.cluster, story.host(host)).send(lines, (reply) => replies.push(plain(reply)));
  story.until("the replies", () => replies.length === lines.length);
  return replies;
}

const committed = (story: Story): number =>
  story.host("n1").node!.metrics().counters.transactions_committed_total!;

describe("a run", () => {
  function twoShards(): Story {
    const story = storyOf();
    story.createKeyspace({ name: "k", shards: 1 });
    story.pass(500);
    return story;
  }

  test("is one transaction, in which each command has its own reply", () => {
    const story = twoShards();
    expect(pipeline(story, "SET a x; SET k:a 1; INCR a; INCR k:a; GET a; DEL k:a")).toEqual([
      "OK",
      "OK",
      "ERR value is not an integer or out of range",
      2,
      "x",
      1,
    ]);
    expect(committed(story)).toBe(1);
  });

  test("of reads takes no transaction", () => {
    const story = twoShards();
    pipeline(story, "SET a 1; SET k:a 2");
    expect(pipeline(story, "GET a; GET k:a; GET a; GET k:a; MGET k:a a")).toEqual([
      "1",
      "2",
      "1",
      "2",
      ["2", "1"],
    ]);
    expect(committed(story)).toBe(0);
  });

  test("that is refused as a whole is sent one by one", () => {
    const story = twoShards();
    story.admin("n1", { type: "keyspace-alter", name: "k", limits: { maxValueBytes: 1024 } });
    story.pass(500);
    const replies = pipeline(story, `INCR n; INCR k:n; INCR n; SET k:a ${"x".repeat(2000)}; INCR n`);
    expect(replies).toEqual([1, 1, 2, expect.stringContaining("2000 bytes"), 3]);
  });

  test("lets a blocked client take an element before the next command sees it", () => {
    const story = twoShards();
    const popped: unknown[] = [];
    new SimulatedClient(story.cluster, story.host("n2")).send(["BLPOP list 0"], (reply) =>
      popped.push(plain(reply)),
    );
    story.pass(500);
    expect(pipeline(story, "INCR k:n; INCR n; INCR k:n; RPUSH list x; DEL list; INCR k:n")).toEqual([
      1, 1, 2, 1, 0, 3,
    ]);
    story.pass(500);
    expect(popped).toEqual([["list", "x"]]);
  });
});

test("a silent shard holds up a pipeline once, and the other shards' commands are done", () => {
  const story = storyOf();
  story.createKeyspace({ name: "k", shards: 1, replicas: 1 });
  story.pass(1500);
  const now = vi.spyOn(performance, "now").mockImplementation(() => story.cluster.scheduler.now());
  onTestFinished(() => now.mockRestore());
  const holder = story.leaderOf("k:n");
  holder.crash();
  story.pass(3000);
  const began = story.cluster.scheduler.now();
  const replies = pipeline(
    story,
    Array(20).fill("INCR n; GET k:n; INCR k:n").join("; "),
    story.othersThan(holder)[0]!.name,
  );
  const refused = expect.stringMatching(/^CLUSTERDOWN/);
  expect(replies).toEqual(Array.from({ length: 20 }, (_, i) => [i + 1, refused, refused]).flat());
  expect(story.cluster.scheduler.now() - began).toBeLessThan(8000);
});

test("a subscription begins after the connection's earlier commands", () => {
  const replies = pipeline(storyOf(), "SET a 1; PUBLISH news x; SUBSCRIBE news");
  expect(replies).toEqual(["OK", 0, ["subscribe", "news", 1]]);
});

test("a read of several keys is answered while pipelines hold some of them all the time", () => {
  const story = storyOf({ defaultShards: 2, network: { delayMin: 0.2, delayMax: 2 } });
  const keysOf = (writer: number): string[] =>
    ["a", "b", "a", "b", "a"].map((tag, i) => `{${tag}}${writer}-${i}`);
  const writers = Array.from({ length: 15 }, (_, writer) => writer);
  for (const writer of writers) {
    const client = new SimulatedClient(story.cluster, story.host(`n${1 + (writer % 3)}`));
    const lines = keysOf(writer).map((key) => `INCR ${key}`);
    const send = (): void => client.send(lines, (_, place) => place === lines.length - 1 && send());
    send();
    story.pass(3);
  }
  story.pass(100);
  const began = story.cluster.scheduler.now();
  const all = writers.flatMap(keysOf);
  for (const keys of [all.filter((key) => key.startsWith("{a}")), all])
    expect(story.do("n1", `exists ${keys.join(" ")}`)).toBe(keys.length);
  expect(story.cluster.scheduler.now() - began).toBeLessThan(500);
});

describe("a command on keys of several shards", () => {
  test("deletes all of them or none", () => {
    const story = storyOf({ defaultShards: 4, network: { delayMin: 0.2, delayMax: 8 } });
    const counts = new Set<unknown>();
    for (let round = 0; round < 10; round++) {
      story.do("n1", "mset a 1 b 1 c 1 d 1");
      const asked = [story.ask("n1", "del a b c d"), story.ask("n2", "unlink d c b a")];
      for (let wait = 0; wait < 8; wait++, story.pass(2)) asked.push(story.ask("n3", "exists a b c d"));
      for (const count of story.answers(asked)) counts.add(count);
    }
    expect(counts).toEqual(new Set([0, 4]));
  });

  test("deletes on full disks", () => {
    const story = storyOf({ defaultShards: 4 });
    story.do("n1", "mset a 1 b 1 c 1 d 1");
    for (const host of story.cluster.hosts) host.fillDisk(1024 * 1024);
    story.pass(3000);
    expect(pipeline(story, "SET e 1; MGET a b c d; DEL a b c d; EXISTS a b c d")).toEqual([
      expect.stringMatching(/disk/i),
      ["1", "1", "1", "1"],
      4,
      0,
    ]);
  });

  test("also takes keys of a keyspace that merges", () => {
    const story = storyOf({ defaultShards: 4 });
    story.createKeyspace({ name: "g", shards: 2, replication: "gossip" });
    story.pass(500);
    expect(
      pipeline(story, "MSET a 1 b 2; SET g:a 3; MGET a g:a b g:b; DEL g:a a b c; EXISTS a g:a b"),
    ).toEqual(["OK", "OK", ["1", "3", "2", null], 3, 0]);
  });
});
