import { expect, test } from "vitest";
import { PEER_VERSION } from "../../../core/world.ts";
import { Story } from "../../../sim/stories.testkit.ts";

const RETAINED = 128 * 1024;

test.each([
  { what: "overwrites that leave little to flush", keys: 1, shards: 1, pause: 0 },
  { what: "many shards, each with a short log", keys: 500, shards: 32, pause: 10 },
])("the log keeps its size under $what", ({ keys, shards, pause }) => {
  const limits = { logSegmentBytes: 8 * 1024, logRetainBytes: RETAINED };
  const story = new Story({ nodes: 1, defaultShards: shards, limits });
  let most = 0;
  for (let i = 0; i < 600; i++) {
    expect(story.do("n1", `set k${i % keys} ${"x".repeat(1000)}`)).toBe("OK");
    story.pass(pause);
    most = Math.max(most, story.host("n1").node!.gauges()["log_bytes"]!);
  }
  expect(most).toBeLessThan(2 * RETAINED);
});

test("the log keeps its size while a replica of many shards is down, and that one catches up", () => {
  const story = new Story({
    limits: { logSegmentBytes: 8 * 1024, logRetainBytes: RETAINED },
    defaultShards: 16,
  });
  story.host("n3").crash();
  let most = 0;
  for (let i = 0; i < 600; i++) {
    story.do("n1", `set k${i} ${"x".repeat(1000)}`);
    for (const name of ["n1", "n2"]) most = Math.max(most, story.host(name).node!.gauges()["log_bytes"]!);
  }
  expect(most).toBeLessThan(2 * RETAINED);
  story.host("n3").start();
  story.ready();
  story.pass(2000);
  expect(story.do("n3", "strlen k599", { consistency: "stale" })).toBe(1000);
});

const MINUTE = 60_000;
const BY_AGE = { compactAtBytes: 2 ** 22, compactAfter: 5 * MINUTE };

/** Writes once a minute, and returns the bytes that the keyspace's log then takes in the memory of n1 and n2. */
function writeQuietly(story: Story, minutes: number): number[] {
  for (let i = 0; i < minutes; i++) {
    expect(story.do("n1", `set quiet:k ${"x".repeat(100)}`)).toBe("OK");
    story.pass(MINUTE);
  }
  const { group } = story.statusOf("n1").replicas.find(({ keyspace }) => keyspace === "quiet")!;
  return ["n1", "n2"].map((name) => story.host(name).node!.running!.replicas.get(group)!.machine.logBytes);
}

test.each(["raft", "chain", "paxos", "quorum"] as const)(
  "with compactAfter, the log of a quiet %s shard levels off",
  (replication) => {
    const story = new Story({ defaultShards: 1, peerVersion: PEER_VERSION, limits: BY_AGE });
    story.pass(5000);
    story.createKeyspace({ name: "quiet", shards: 1, replication });
    const ofFourMinutes = Math.max(...writeQuietly(story, 4));
    expect(Math.max(...writeQuietly(story, 16))).toBeLessThan(3 * ofFourMinutes);
  },
);

test("a quiet shard keeps its old entries while a node is down, for whichever replica leads next", () => {
  const story = new Story({ defaultShards: 1, limits: BY_AGE });
  story.createKeyspace({ name: "quiet", shards: 1 });
  story.host("n3").crash();
  expect(Math.min(...writeQuietly(story, 16))).toBeGreaterThan(16 * 130);
});

test("by default a short log keeps its old entries, from which a new replica also gets the history for watches", () => {
  const story = new Story({ defaultShards: 1, limits: { compactAtBytes: 2 ** 22 } });
  story.createKeyspace({ name: "quiet", shards: 1 });
  expect(Math.min(...writeQuietly(story, 16))).toBeGreaterThan(16 * 130);
});

const LOG_MEMORY_BYTES = 40_000;
const BY_MEMORY = {
  compactAtBytes: 2 ** 22,
  compactForcedAtBytes: 100_000,
  logMemoryBytes: LOG_MEMORY_BYTES,
};

/** Writes small entries, and returns how many of them the logs of n1 and n2 then keep, over all shards. */
function entriesAfter(story: Story, keyspace: string, writes: number): number[] {
  for (let i = 0; i < writes; i++) {
    expect(story.do("n1", `set ${keyspace}:k${i} x`)).toBe("OK");
    story.pass(100);
  }
  story.pass(4000);
  const shards = story.statusOf("n1").replicas.filter((replica) => replica.keyspace === keyspace);
  return ["n1", "n2"].map((name) =>
    shards
      .map(({ group }) => story.host(name).node!.running!.replicas.get(group)!.machine)
      .reduce((sum, { lastIndex, logStart }) => sum + lastIndex - logStart, 0),
  );
}

test.each(["raft", "chain", "paxos", "quorum"] as const)(
  "the logs of %s shards share their memory, and a short log stays whole",
  (replication) => {
    const story = new Story({ defaultShards: 1, peerVersion: PEER_VERSION, limits: BY_MEMORY });
    story.pass(5000);
    story.createKeyspace({ name: "short", shards: 1 });
    story.createKeyspace({ name: "long", shards: 3, replication });
    const short = entriesAfter(story, "short", 4);
    for (const entries of entriesAfter(story, "long", 200)) {
      expect(entries).toBeGreaterThan(10);
      expect(entries).toBeLessThan(LOG_MEMORY_BYTES / 400);
    }
    expect(entriesAfter(story, "short", 0)).toEqual(short);
  },
);

test("the logs take more memory for a node that is down, within a limit, and that node catches up", () => {
  const story = new Story({ defaultShards: 1, limits: BY_MEMORY });
  story.createKeyspace({ name: "long", shards: 3 });
  story.host("n3").crash();
  expect(Math.min(...entriesAfter(story, "long", 300))).toBeGreaterThanOrEqual(300);
  expect(Math.max(...entriesAfter(story, "long", 500))).toBeLessThan((6 * LOG_MEMORY_BYTES) / 400);
  story.host("n3").start();
  story.ready();
  expect(Math.max(...entriesAfter(story, "long", 0))).toBeLessThan(LOG_MEMORY_BYTES / 400);
  expect(story.do("n3", "strlen long:k499", { consistency: "stale" })).toBe(1);
});
