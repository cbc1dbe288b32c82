/** Members that give their places up: stories of whole clusters, in virtual time. */
import { expect, test } from "vitest";
import { extent, seeds } from "../../../../test/extent.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import type { SimulatedHost } from "../../../sim/simulated-host.ts";
import { plain, Story } from "../../../sim/stories.testkit.ts";
import { commandCall } from "../../../sim/operations/workload.ts";

const PROTOCOLS = ["primary", "chain", "active"] as const;
type Protocol = (typeof PROTOCOLS)[number] | "raft";

/** Between an answer and the next request; short enough that one arrives during each hand-over. */
const THINK_TIME_MS = extent({ gate: 8, soak: 1 });

/** Three nodes, and one counter in a keyspace of the protocol. */
function withCounter(replication: Protocol, seed = 1, nodes = 3): Story {
  const story = new Story({ nodes, seed, peerVersion: PEER_VERSION, defaultShards: 1 });
  story.createKeyspace({ name: "k", replication, shards: 1, replicas: 3 });
  expect(story.do("n1", "set k:a 0")).toBe("OK");
  return story;
}

/** Increments the counter through one node while `trouble` is made. Returns the longest wait for an answer. */
function longestPause(story: Story, through: SimulatedHost, trouble: () => void): number {
  const counted = { answers: 0, unknown: 0, pause: 0, stopped: false };
  const again = (): void => {
    if (counted.stopped) return;
    const asked = story.cluster.scheduler.now();
    through.node!.execute(commandCall("incr", "k:a"), {}, (reply) => {
      counted.pause = Math.max(counted.pause, story.cluster.scheduler.now() - asked);
      if (typeof reply === "number") counted.answers++;
      else counted.unknown++;
      story.cluster.scheduler.after(THINK_TIME_MS, again);
    });
  };
  again();
  story.pass(300);
  trouble();
  story.pass(1500);
  counted.stopped = true;
  story.pass(100);
  const value = Number(story.do(through.name, "get k:a"));
  expect(value).toBeGreaterThanOrEqual(counted.answers);
  expect(value).toBeLessThanOrEqual(counted.answers + counted.unknown);
  // Only what was under way at a node that is killed.
  expect(counted.unknown).toBeLessThanOrEqual(1);
  return counted.pause;
}

/** Who leads the system group, and so makes the views. */
const viewMaker = (story: Story): SimulatedHost =>
  story.cluster.hosts.find(({ node }) =>
    node!.status().replicas.some((r) => r.group === 0 && r.role === "leader"),
  )!;

test.each(PROTOCOLS)(
  "stopping any node of a %s keyspace barely delays clients, and it rejoins later",
  (replication) => {
    for (const place of [0, 1, 2]) {
      const story = withCounter(replication);
      const stopping = story.cluster.hosts[place]!;
      const [through] = story.othersThan(stopping);
      const pause = longestPause(story, through!, () => stopping.stop(() => undefined));
      expect(pause).toBeLessThan(29);
      expect(stopping.isUp).toBe(false);
      stopping.start();
      story.ready();
      story.pass(1000);
      expect(story.leaderOf("k:a").node!.status().replicas.at(-1)!.voters).toHaveLength(3);
      expect(story.do(stopping.name, "get k:a")).toBe(story.do(through!.name, "get k:a"));
    }
  },
);

test.each(PROTOCOLS)("a leader transfer in a %s keyspace takes only milliseconds", (replication) => {
  const story = withCounter(replication);
  const leader = story.leaderOf("k:a");
  const [through, transferee] = story.othersThan(leader);
  const group = transferee!.node!.groupOfKey(new TextEncoder().encode("k:a"), 0)!;
  const pause = longestPause(story, through!, () =>
    expect(story.admin("n1", { type: "transfer-leader", group, to: transferee!.name })).toMatchObject({
      ok: true,
    }),
  );
  expect(pause).toBeLessThan(29);
  expect(story.leaderOf("k:a")).toBe(transferee);
  expect(transferee!.node!.status().replicas.at(-1)!.voters).toHaveLength(3);
});

test.each(PROTOCOLS)(
  "an idle %s keyspace renews no leases, yet wakes on a request or a node's loss",
  (replication) => {
    for (const place of [0, 1, 2]) {
      const story = withCounter(replication);
      const sent = (): number =>
        story.cluster.hosts.reduce(
          (sum, { node }) => sum + (node?.metrics().counters["turns_total"] ?? 0),
          0,
        );
      story.pass(6000);
      const before = sent();
      story.pass(10_000);
      // Of the whole cluster; awake it would be some hundreds a second.
      expect((sent() - before) / 10).toBeLessThan(15);
      const asked = story.cluster.scheduler.now();
      expect(story.do("n1", "incr k:a")).toBe(1);
      expect(story.cluster.scheduler.now() - asked).toBeLessThan(20);
      story.pass(6000);
      const lost = story.cluster.hosts[place]!;
      lost.crash("process");
      story.pass(100);
      const lostAt = story.cluster.scheduler.now();
      expect(story.do(story.othersThan(lost)[0]!.name, "incr k:a")).toBe(2);
      expect(story.cluster.scheduler.now() - lostAt).toBeLessThan(700);
    }
  },
);

test.each(PROTOCOLS)(
  "in an idle %s keyspace, the next request detects a silently isolated leader",
  (replication) => {
    const story = withCounter(replication);
    story.pass(6000);
    const lost = story.leaderOf("k:a");
    story.isolate(lost);
    const asked = story.cluster.scheduler.now();
    expect(story.do(story.othersThan(lost)[0]!.name, "get k:a")).toBe("0");
    expect(story.cluster.scheduler.now() - asked).toBeLessThan(1500);
  },
);

test.each(PROTOCOLS)(
  "losing a %s leader or the system leader stalls clients two elections at most",
  (replication) => {
    for (const seed of seeds(extent({ gate: 1, soak: 3 }))) {
      const raft = withCounter("raft", seed);
      const lost = raft.leaderOf("k:a");
      const election = longestPause(raft, raft.othersThan(lost)[0]!, () => lost.crash("process"));
      for (const find of [(story: Story) => story.leaderOf("k:a"), viewMaker]) {
        const story = withCounter(replication, seed);
        const gone = find(story);
        const pause = longestPause(story, story.othersThan(gone)[0]!, () => gone.crash("process"));
        expect(pause).toBeLessThan(2 * election);
      }
    }
  },
);

test.each(PROTOCOLS)("removing a node that holds a %s replica barely delays clients", (replication) => {
  const story = withCounter(replication, 1, 4);
  const leaving = story.leaderOf("k:a");
  const [through] = story.othersThan(leaving);
  const pause = longestPause(story, through!, () => {
    expect(story.admin(through!.name, { type: "node-remove", node: leaving.name })).toMatchObject({
      ok: true,
    });
    story.until("it to have left", () => through!.node!.status().nodes.length === 3);
  });
  expect(pause).toBeLessThan(29);
});

test("a stopping node hands over acknowledged writes that only it has", () => {
  const story = new Story({ nodes: 3 });
  story.createKeyspace({ name: "k", replication: "primary", ack: "primary", shards: 1, replicas: 3 });
  expect(story.do("n1", "set k:a 0")).toBe("OK");
  const leader = story.leaderOf("k:a");
  const [other] = story.othersThan(leader);
  for (let i = 0; i < 20; i++) expect(story.do(leader.name, `set k:a ${i}`)).toBe("OK");
  leader.stop(() => undefined);
  story.until("it to stop", () => !leader.isUp);
  expect(story.do(other!.name, "get k:a")).toBe("19");
});

test("members whose replicas are dropped hold a read only from the end of their lease to the next view", () => {
  const story = withCounter("chain");
  const { scheduler } = story.cluster;
  let longest = 0;
  const read = (host: SimulatedHost): void => {
    const asked = scheduler.now();
    host.node!.execute(commandCall("get", "k:a"), {}, (reply) => {
      expect(plain(reply)).toBe("0");
      longest = Math.max(longest, scheduler.now() - asked);
      scheduler.after(10, () => read(host));
    });
  };
  story.cluster.hosts.forEach(read);
  story.pass(300);
  expect(story.admin("n1", { type: "keyspace-alter", name: "k", limits: {}, replicas: 1 }).ok).toBe(true);
  story.pass(2000);
  const holders = story.cluster.hosts.filter(({ name }) =>
    story.statusOf(name).replicas.some(({ keyspace }) => keyspace === "k"),
  );
  expect(holders).toHaveLength(1);
  expect(longest).toBeLessThan(130);
});
