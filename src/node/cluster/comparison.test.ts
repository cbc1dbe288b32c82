/** Stories of replicas that have come to differ, in virtual time. */
import type { Replication } from "../../core/replication/replications.ts";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { Verification } from "../../api/admin.ts";
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { SYSTEM_GROUP } from "../../core/ids.ts";
import { PEER_VERSION } from "../../core/world.ts";
import { withChecksum } from "../../io/storage/state/checked-store.ts";
import type { ClusterOptions } from "../../sim/simulated-cluster.ts";
import type { SimulatedHost } from "../../sim/simulated-host.ts";
import { Story } from "../../sim/stories.testkit.ts";
import { Comparisons } from "./comparison.ts";

const KEYS = 60;

/** Three nodes, and a keyspace of one shard with strings, sets and counters, all of it in the stores. */
function filled(
  replication: Replication = "raft",
  replicas = 3,
  options: Partial<ClusterOptions> = {},
): Story {
  const story = new Story({ integrity: { compareEvery: 0 }, ...options });
  const spec = { name: "users", replication, replicas, shards: 1 };
  expect(story.admin("n1", { type: "keyspace-create", spec })).toMatchObject({ ok: true });
  story.pass(2000);
  for (let i = 0; i < KEYS; i++) story.do("n1", `set users:${i} value-${i}`);
  for (let i = 0; i < KEYS; i++) story.do("n1", `sadd users:set ${i}`);
  for (let i = 0; i < KEYS; i++) story.do("n1", `incr users:counter`);
  story.pass(3000);
  return story;
}

const groupOf = (story: Story) =>
  story
    .host("n1")
    .node!.shards()
    .find(({ keyspace }) => keyspace === "users")!.group;

function verify(story: Story, through = "n1"): Verification {
  const result = story.admin(through, { type: "verify", group: groupOf(story) });
  return (result as { verification: Verification }).verification;
}

const states = ({ replicas }: Verification): Record<string, string> =>
  Object.fromEntries(replicas.map(({ node, state }) => [node, state]));

/** While the machine is off, its store loses a record, which no checksum tells. */
function loseRecord(story: Story, host: SimulatedHost, where = 0.5): void {
  const group = groupOf(story);
  host.crash("process");
  expect(host.store.loseRecord(group, where)).toBe(true);
  host.start();
  story.ready();
  story.pass(2000);
}

const isWhole = (host: SimulatedHost, former: number): boolean => {
  const status = host.node?.status();
  return status?.ready === true && status.id !== former && status.storage.healing === undefined;
};

describe.each(["raft", "gossip", "quorum"] as const)("%s", (replication) => {
  test("replicas compare equal through any node, also during writes", () => {
    const story = filled(replication);
    for (const through of ["n1", "n2", "n3"]) {
      const writes = Array.from({ length: 200 }, (_, i) => story.ask(through, `set users:${i % 7} ${i}`));
      const result = verify(story, through);
      expect(states(result)).toEqual({ n1: "equal", n2: "equal", n3: "equal" });
      expect(result.equal).toBe(true);
      story.until("the writes", () => writes.every(({ done }) => done));
    }
  });

  test.each(["n1", "n2"])(
    "a replica that has lost a record is named through %s, stops, and heals",
    (through) => {
      const story = filled(replication);
      const host = story.host("n2");
      loseRecord(story, host);
      expect(states(verify(story, through))).toEqual({ n1: "equal", n2: "wrong", n3: "equal" });
      story.until("n2 to be whole", () => isWhole(host, 2), 60_000);
      story.pass(3000);
      expect(verify(story).equal).toBe(true);
      for (let i = 0; i < KEYS; i++) {
        expect(story.do("n2", `get users:${i}`, { consistency: "stale" })).toBe(`value-${i}`);
      }
    },
  );
});

test.each(["raft", "primary", "chain", "active"] as const)(
  "%s: a shard is not called equal while a replica is down or catching up",
  (replication) => {
    const story = filled(replication, 3, {
      peerVersion: PEER_VERSION,
      placement: { snapshotRateBytes: 20_000 },
    });
    const withThird = (detail: string): object => ({
      equal: false,
      replicas: [{ state: "equal" }, { state: "equal" }, { node: "n3", state: "unknown", detail }],
    });
    story.host("n3").crash("process");
    story.pass(3000);
    expect(verify(story)).toMatchObject(withThird("it did not answer"));

    for (let i = 0; i < 400; i++, story.pass(20)) story.do("n1", `set users:${i} ${"v".repeat(1000)}`);
    story.pass(5000);
    story.host("n3").start();
    story.ready();
    expect(verify(story)).toMatchObject(withThird("it is catching up"));

    story.pass(60_000);
    expect(states(verify(story))).toEqual({ n1: "equal", n2: "equal", n3: "equal" });
  },
);

test.each(["raft", "primary", "chain", "active"] as const)(
  "%s: a shard is equal while one of its replicas moves",
  (replication) => {
    const story = filled(replication, 3, {
      peerVersion: PEER_VERSION,
      placement: { snapshotRateBytes: 20_000 },
    });
    for (let i = 0; i < 400; i++, story.pass(20)) story.do("n1", `set users:${i} ${"v".repeat(1000)}`);
    story.cluster.addHost("n4").start();
    story.ready();
    expect(story.admin("n1", { type: "node-remove", node: "n3" })).toMatchObject({ ok: true });
    const wanted = (): readonly number[] => story.statusOf("n1").keyspaces.at(-1)!.shardList[0]!.replicas;
    story.until("the move to begin", () => wanted().includes(4));
    story.pass(1000);
    expect(states(verify(story))).toEqual({ n1: "equal", n2: "equal", n3: "equal" });
  },
);

test("a node that stops to heal answers the comparisons that it has under way", () => {
  const story = filled("gossip");
  loseRecord(story, story.host("n2"));
  const node = story.host("n2").node!;
  const { group } = node.shards().find(({ keyspace }) => keyspace !== "users")!;
  const results: unknown[] = [];
  node.admin({ type: "verify", group: groupOf(story) }, () =>
    node.admin({ type: "verify", group }, (result) => results.push(result)),
  );
  story.until("the second result", () => results.length > 0);
  expect(JSON.stringify(results)).toMatch(/it has stopped/);
});

test("a leader whose data differs from the majority's is named, and heals", () => {
  const story = filled();
  const host = story.leaderOf("users:1");
  const { id } = host.node!.status();
  loseRecord(story, host);
  story.admin(host.name, { type: "transfer-leader", group: groupOf(story), to: host.name });
  expect(states(verify(story))[host.name]).toBe("wrong");
  story.until("it to be whole", () => isWhole(host, id!), 60_000);
  expect(verify(story).equal).toBe(true);
});

test("two replicas that differ both keep their data, and report it until a repair", () => {
  const story = filled("raft", 2);
  const { replicas } = story
    .host("n1")
    .node!.shards()
    .find(({ keyspace }) => keyspace === "users")!;
  const hosts = story.cluster.hosts.filter(({ node }) => replicas.includes(node!.status().id!));
  loseRecord(story, hosts[1]!, 0.1);
  const result = verify(story);
  expect(result.equal).toBe(false);
  expect(Object.values(states(result))).toEqual(["differs", "differs"]);
  story.pass(20_000);
  for (const host of hosts) {
    const { id, storage } = host.node!.status();
    expect(replicas).toContain(id);
    expect(storage.problem).toContain("users/0: its replicas differ, and there is no majority");
  }
  for (let i = 0; i < KEYS; i++) story.do("n1", `del users:${i}`);
  const { group, equal } = verify(story);
  expect(equal).toBe(true);
  story.pass(100);
  for (const host of hosts) expect(host.node!.status().storage.problem).toContain("closed a key");
  story.admin("n1", { type: "verify", group, repair: {} });
  for (const host of hosts) expect(host.node!.status().storage.problem).toBeNull();
});

test("background comparison finds differences, and skips shards without new writes", () => {
  const story = filled("raft", 3, { integrity: { compareEvery: 10_000 } });
  const host = story.host("n3");
  loseRecord(story, host, 0.3);
  story.until("n3 to be whole", () => isWhole(host, 3), 120_000);
  story.pass(60_000);
  const ends = (): number[] =>
    story
      .host("n1")
      .node!.status()
      .replicas.map(({ lastIndex }) => lastIndex);
  const before = ends();
  story.pass(120_000);
  expect(ends()).toEqual(before);
});

test("a record that vanishes from a shard without writes is found too", () => {
  const story = filled("raft", 3, { integrity: { compareEvery: 2000 }, defaultShards: 1 });
  // Until the shard's own upkeep has stopped writing.
  story.pass(120_000);
  const host = story.host("n3");
  expect(host.store.loseRecord(groupOf(story), 0.3)).toBe(true);
  story.until("n3 to be whole", () => isWhole(host, 3), 60_000);
});

test.each([
  [5000, 0],
  [20_000, 20_000],
])("a comparison of %i ms is followed by a rest of %i ms, although another shard is due", (length, rest) => {
  const story = new Story({ nodes: 1, defaultShards: 2, integrity: { compareEvery: 1000 } });
  const { scheduler } = story.cluster;
  const comparing = vi.spyOn(Comparisons.prototype, "verify").mockImplementation(() => undefined);
  onTestFinished(() => comparing.mockRestore());
  story.until("a comparison", () => comparing.mock.calls.length === 1);
  story.pass(length);
  const ended = scheduler.now();
  comparing.mock.calls[0]![3]({ group: comparing.mock.calls[0]![0], equal: true, replicas: [] });

  story.until("the next comparison", () => comparing.mock.calls.length === 2);
  expect(scheduler.now() - ended).toBeGreaterThanOrEqual(rest);
  expect(scheduler.now() - ended).toBeLessThan(rest + 2000);
});

test("a node that is down is unknown, and not taken to be equal", () => {
  const story = filled();
  story.host("n3").crash();
  story.pass(3000);
  const result = verify(story);
  expect(result.equal).toBe(false);
  expect(states(result)).toEqual({ n1: "equal", n2: "equal", n3: "unknown" });
});

test("bytes corrupted on disk are not served, and their node heals", () => {
  const story = filled("raft", 3, { peerVersion: PEER_VERSION, defaultShards: 1 });
  const host = story.host("n2");
  const former = story.statusOf("n2").id!;
  host.crash("process");
  host.store.garble(groupOf(story), (value) => value.replace("value-7", "wrong-7"));
  host.start();
  story.until("the start", () => Boolean(host.node?.running));
  story.pass(1000);
  expect(story.do("n2", "get users:7")).toMatch(/^value-7$|^CLUSTERDOWN/);
  story.until("the repair", () => isWhole(host, former));
  expect(story.do("n2", "get users:7")).toBe("value-7");
});

test("a replica of the catalog that differs under a valid checksum is named, and heals", () => {
  const story = new Story({ peerVersion: PEER_VERSION, defaultShards: 1 });
  const compare = () =>
    states(
      (story.admin("n1", { type: "verify", group: SYSTEM_GROUP }) as { verification: Verification })
        .verification,
    );
  story.pass(4000);
  expect(compare()).toEqual({ n1: "equal", n2: "equal", n3: "equal" });
  const former = story.statusOf("n2").id!;
  story
    .host("n2")
    .store.garble(SYSTEM_GROUP, (value, key) =>
      binaryString(withChecksum(key, binaryBytes(value.slice(0, -4).replace("7410", "7510")))),
    );
  expect(compare()).toEqual({ n1: "equal", n2: "wrong", n3: "equal" });
  story.until("the repair", () => isWhole(story.host("n2"), former));
});
