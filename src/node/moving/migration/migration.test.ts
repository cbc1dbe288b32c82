/** Migrations between ordered protocols: stories of whole clusters, in virtual time. */
import { expect, test } from "vitest";
import type { Asked } from "../../../sim/stories.testkit.ts";
import { link } from "../../../sim/world/network-faults.ts";
import { ShardApplier } from "../../replicas/shard-applier.ts";
import { MigrationStory, refusal } from "./migration.testkit.ts";

/** From raft, through all twelve pairs. */
const TOUR = [
  "primary",
  "chain",
  "active",
  "raft",
  "chain",
  "primary",
  "active",
  "chain",
  "raft",
  "active",
  "primary",
  "raft",
] as const;

test.each([1, 3])(
  "%i nodes, all pairs: pipelined writes keep their order, none fails, and no timeout is waited for",
  (nodes) => {
    const story = new MigrationStory({ shards: 2 }, nodes);
    const lines = story.cluster.hosts.map(({ name }) => ({ name, asked: [] as Asked[] }));
    for (const replication of TOUR) {
      const migration = story.migrate(replication, () => {
        for (const { name, asked } of lines) asked.push(story.ask(name, `incr c:${name}`));
      });
      expect(migration).toMatchObject({ phase: "done", attempt: 1, pause: { shards: 2 } });
      expect(migration.pause!.ms, `${migration.from} to ${replication}`).toBeLessThan(75);
      expect(story.keyspace().replication).toBe(replication);
    }
    for (const { asked } of lines) expect(story.answers(asked)).toEqual(asked.map((_, at) => at + 1));
  },
);

test("key versions and watch history continue across a migration", () => {
  const story = new MigrationStory();
  const version = story.do("n2", ".version c:a");
  story.migrate("chain");
  expect(story.do("n2", ".version c:a")).toBe(version);
  const { applier } = story.host("n2").node!.running!.replicas.ordered(story.keyspace().shardList[0]!.group)!;
  expect(applier instanceof ShardApplier && applier.history.start).toBe(0);
});

test.each(["primary", "chain", "active"] as const)(
  "%s: a replica that misses the switch shows no old value, lease or not",
  (replication) => {
    const story = new MigrationStory({ replication });
    const { hosts, network } = story.cluster;
    const leader = story.leaderOf("c:a");
    const knows = ({ name }: typeof leader): boolean => story.keyspace(name).replication === "raft";
    story.start("raft");
    story.until("the switch", () => hosts.some(knows));
    const late = hosts.find((host) => host !== leader && !knows(host))!;
    network.block(hosts.map(({ name }) => link(name, late.name)));
    expect(story.do(leader.name, "incr c:a")).toBe(1);
    expect(story.do(late.name, "get c:a", { consistency: "stale" })).toBe("0");
    expect(story.do(late.name, "get c:a")).toMatch(/It was not done/);
  },
);

test("a migration waits for a down node, keeps serving, and refuses conflicting changes", () => {
  const story = new MigrationStory();
  story.host("n3").crash();
  story.pass(3000);
  story.start("chain");
  story.pass(3000);
  expect(story.keyspace().migration).toMatchObject({ phase: "catching-up", attempt: 1 });
  expect(story.do("n1", "incr c:a")).toBe(1);
  for (const request of [
    { type: "keyspace-drop", name: "c" },
    { type: "keyspace-spread", name: "c" },
    { type: "node-remove", node: "n3" },
    { type: "migration-start", name: "c", to: { replication: "active" } },
  ] as const)
    expect(story.admin("n1", request)).toMatchObject(refusal("is migrating to chain"));
  expect(story.start("chain")).toMatchObject({ ok: true });
  story.host("n3").start();
  story.untilPhase("done");
  expect(story.do("n3", "get c:a")).toBe("1");
  expect(story.admin("n1", { type: "migration-cancel", name: "c" })).toMatchObject(
    refusal("switched to chain already"),
  );
});

/**
 * The log is sealed, a write waits behind the seal, and a follower's disk keeps the switch from happening.
 */
function heldAtSeal(): [MigrationStory, Asked] {
  const story = new MigrationStory();
  const slow = story.cluster.hosts.findLast(({ node }) =>
    node!.status().replicas.every(({ role, keyspace }) => role !== "leader" || keyspace === "default"),
  )!;
  story.start("chain");
  story.untilPhase("sealing");
  slow.disk.setFaults({ syncLatency: { min: 900, max: 900 } });
  story.pass(50);
  const write = story.ask(story.leaderOf("c:a").name, "incr c:a");
  story.pass(100);
  slow.healDisk();
  expect(write.done).toBe(false);
  return [story, write];
}

test("a migration cancelled at the seal applies waiting writes in the old log", () => {
  const [story, write] = heldAtSeal();
  expect(story.admin("n1", { type: "migration-cancel", name: "c" })).toMatchObject({ ok: true });
  expect(story.answers([write])).toEqual([1]);
  story.pass(5000);
  expect(story.keyspace()).toMatchObject({ replication: "raft", migration: { phase: "cancelled" } });
});

test("a slow replica ends the attempt, and the next one succeeds", () => {
  const [story, write] = heldAtSeal();
  story.until("the seal to be lifted", () => write.done, 600);
  story.untilPhase("done");
  expect(story.keyspace().migration).toMatchObject({ attempt: 2 });
  expect(story.do("n1", "get c:a")).toBe("1");
});

test.each(["raft", "chain"] as const)(
  "to %s: all nodes crash at the switch, and later one is replaced",
  (replication) => {
    const story = new MigrationStory({ replication: "primary" }, 4);
    story.start(replication);
    story.untilPhase("done");
    for (const host of story.cluster.hosts) host.crash();
    for (const host of story.cluster.hosts) host.start();
    story.ready();
    expect(story.do("n1", "incr c:a")).toBe(1);
    const { replicas, group } = story.keyspace().shardList[0]!;
    const nodes = story.host("n1").node!.nodes();
    const spare = story.host(nodes.find(({ id }) => !replicas.includes(id))!.name);
    story.admin("n1", { type: "node-remove", node: nodes.findLast(({ id }) => replicas.includes(id))!.name });
    expect(story.start("active")).toMatchObject({
      ...refusal("are moving to other nodes"),
      code: "config-change-pending",
    });
    story.until("a snapshot", () => (spare.node!.running!.replicas.ordered(group)?.appliedIndex ?? 0) > 0);
    expect(story.do(spare.name, "get c:a", { consistency: "stale" })).toBe("1");
  },
);

test("an impossible migration is refused with the reason", () => {
  const story = new MigrationStory();
  expect(story.start("raft")).toEqual({ ok: true, detail: "c stays with raft" });
  expect(story.start("paxos")).toMatchObject(refusal("No keyspace can migrate to paxos"));
  const request = { type: "migration-start", name: "c", to: { replication: "chain", ack: "all" } } as const;
  expect(story.admin("n1", request)).toMatchObject(refusal("ack cannot be chosen with chain"));
  expect(new MigrationStory({ replication: "gossip" }).start("raft")).toMatchObject(refusal("no common log"));
});
