/** Clusters grow, shrink and repair themselves: stories in virtual time. */
import { expect, test } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import { REPLICATIONS } from "../../core/replication/replications.ts";
import type { SimulatedHost } from "../../sim/simulated-host.ts";
import {
  PLACEMENT_STORIES,
  type PlacementStory,
  tryPlacementStory,
} from "../../sim/stories/placement.testkit.ts";
import { link } from "../../sim/world/network-faults.ts";
import { Growth } from "./growth.testkit.ts";
import { withoutBridges } from "../network/mesh/bridges.testkit.ts";

test("one node grown to three is replicated with no command, and survives the first", () => {
  const story = new Growth({ nodes: 1 });
  story.write("");
  story.add("n2", "n3");
  story.settle();
  expect(story.placement.keyspaces).toMatchObject([{ keyspace: "default", copies: 3 }]);
  story.host("n1").crash();
  story.pass(2000);
  story.expectKept("");
  expect(story.statusOf("n2").placement!.keyspaces).toMatchObject([{ copies: 2 }]);
});

test.each(REPLICATIONS)("%s: a dead node is replaced, and gets its share when it returns", (replication) => {
  const story = new Growth({ nodes: 4, placement: { replaceAfter: 4000 } });
  story.createKeyspace({ name: "a", shards: 4, replication });
  story.write("a:");
  story.pass(1000);
  story.host("n1").crash();
  story.pass(3000);
  expect(story.placement.waiting).toBe(0);
  story.eventually("the verdict", () => story.statusOf("n4").nodes[0]!.lost === true);
  story.settle();
  expect(story.placement.nodes.map(({ before }) => before)).toEqual([0, 5, 5, 5]);
  expect(story.placement.keyspaces.map(({ copies }) => copies)).toEqual([3, 3]);
  story.expectKept("a:");

  story.host("n1").start();
  story.eventually("its return", () => story.statusOf("n4").nodes[0]!.lost === undefined);
  story.settle();
  expect(story.placement.nodes[0]!.before).toBeGreaterThanOrEqual(3);
  story.expectKept("a:");
});

test.each(["raft", "quorum"] as const)(
  "%s: a node that is lost before it has caught up does not keep the next one out",
  (replication) => {
    const story = new Growth({ nodes: 3, placement: { replaceAfter: 2000 } });
    story.createKeyspace({ name: "a", shards: 1, replication, replicas: 5 });
    story.write("a:");
    const wanted = (): number => story.statusOf("n1").keyspaces.at(-1)!.shardList[0]!.replicas.length;
    story.cluster.addHost("n4").start();
    story.until("the move", () => wanted() === 4);
    story.host("n4").crash();
    story.add("n5");
    story.eventually("the fourth copy", () => story.placement.keyspaces.at(-1)!.copies === 4);
    expect(wanted()).toBe(4);
    story.expectKept("a:");
  },
);

test.each(Object.keys(PLACEMENT_STORIES) as PlacementStory[])("%s", (name) => {
  for (const seed of seeds(extent({ gate: 1, soak: 10 }))) expect(tryPlacementStory(name, seed)).toEqual([]);
});

test("a destination that its source cannot reach holds up no moves to others", () => {
  withoutBridges();
  const story = new Growth({
    defaultShards: 12,
    node: { defaultKeyspace: { replicas: 1 } },
    placement: { movesPerNode: 1 },
  });
  const [source, cutOff] = story.othersThan(story.systemLeader!) as [SimulatedHost, SimulatedHost];
  const held = (): number => story.placement.nodes.find(({ node }) => node === source.name)!.before;
  story.cluster.network.block([link(source.name, cutOff.name), link(cutOff.name, source.name)]);
  story.admin(story.systemLeader!.name, { type: "node-remove", node: source.name });
  // Of its four shards, one is on its way to the node that is cut off, and one waits for that node.
  story.eventually("the moves to the third node", () => held() === 1 && story.placement.moving.length === 1);
  expect(story.placement).toMatchObject({ moving: [{ to: cutOff.name }], next: [{ to: cutOff.name }] });
});

test("a node that was down when it was removed is given up after seconds", () => {
  const story = new Growth({ node: { defaultKeyspace: { replication: "gossip" } } });
  story.host("n1").crash();
  story.pass(3000);
  expect(story.admin("n2", { type: "node-remove", node: "n1" }).ok).toBe(true);
  const removedAt = story.cluster.scheduler.now();
  story.settle();
  expect(story.cluster.scheduler.now() - removedAt).toBeLessThan(12_000);
});

test.each([
  ["gossip", "returns"],
  ["quorum", "returns"],
  ["quorum", "is wiped"],
] as const)("%s: a shard whose only holder dies in a move is promoted; the holder %s", (replication, end) => {
  const story = new Growth({
    node: { defaultKeyspace: { replication, replicas: 1 } },
    placement: { replaceAfter: 1000 },
  });
  const [name] = story.holders("default") as [string];
  const { name: other } = story.othersThan(story.host(name))[0]!;
  const promote = () => story.admin(other, { type: "shard-promote", name: "default", shard: 0, node: other });
  story.do(name, "set old v");
  expect(promote()).toMatchObject({ code: "contradiction" });
  story.alter("default", { replicas: 2 });
  story.until("the move", () => story.statusOf(name).placement!.moving.length > 0);
  if (end === "returns") story.host(name).crash();
  else {
    story.host(name).wipe();
    story.host(name).start();
  }
  story.eventually("the report", () => story.placement.shortfalls.some(({ problem }) => problem === "stuck"));
  expect(story.placement.shortfalls[0]!.advice).toContain("kvorum keyspace promote default");
  expect(story.statusOf(other).keyspaces[0]!.shardList[0]!.orphaned).toBe(true);
  expect(promote().ok).toBe(true);
  story.settle();
  expect(story.placement).toMatchObject({ keyspaces: [{ copies: 2 }], shortfalls: [] });
  expect([story.do(other, "set new v"), story.do(other, "get old")]).toEqual(["OK", null]);
  if (end !== "returns") return;
  // A deletion removes only what it has seen.
  story.do(other, "del old");
  story.host(name).start();
  story.eventually("its data", () => story.do(other, "get old") === "v");
});

test("moves go on after the node that directs them is killed, again and again", () => {
  const story = new Growth({ nodes: 3, defaultShards: 8, placement: { movesPerNode: 1 } });
  story.write("");
  story.add("n4");
  for (let kills = 0; kills < 3; kills++) {
    story.eventually("a move", () => story.placement.moving.length > 0 && story.systemLeader !== undefined);
    const leader = story.systemLeader!;
    leader.crash();
    story.pass(700);
    leader.start();
    story.ready();
  }
  story.settle();
  expect(story.placement.nodes.map(({ before }) => before)).toEqual([6, 6, 6, 6]);
  story.expectKept("");
});

test.each(["raft", "chain"] as const)("%s: a copy stays while its replacement is down", (replication) => {
  const story = new Growth({ nodes: 3, siteOf: (host) => ({ region: host === "n3" ? "us" : "eu" }) });
  story.createKeyspace({ name: "a", shards: 1, replication });
  story.add("n4");
  story.settle();
  story.pass(1000);
  const spare = ["n1", "n2", "n4"].find((name) => !story.holders("a").includes(name))!;
  expect(story.alter("a", { regions: ["eu"] }).ok).toBe(true);
  story.until("the move", () => story.statusOf("n3").placement!.moving.length > 0);
  story.host(spare).crash();
  story.pass(8000);
  expect(story.holders("a")).toContain("n3");
  story.host(spare).start();
  story.settle();
  story.pass(500);
  expect(story.holders("a")).toEqual(["n1", "n2", "n4"]);
});

test("leaders go to their region and stay there, wherever the writes come from", () => {
  const regions: Record<string, string> = { n1: "eu", n2: "us", n3: "ap" };
  const story = new Growth({ siteOf: (host) => ({ region: regions[host]! }) });
  const writeFor = (seconds: number): void => {
    for (let i = 0; i < 20 * seconds; i++) {
      story.ask("n1", "incr counter");
      story.pass(50);
    }
  };
  writeFor(2);
  expect(story.leaderOf("counter").name).toBe("n1");
  expect(story.alter("default", { leaderRegion: "us" }).ok).toBe(true);
  writeFor(4);
  expect(story.leaderOf("counter").name).toBe("n2");
  writeFor(16);
  expect(story.leaderOf("counter").name).toBe("n2");
});

test.each(["raft", "primary", "chain", "active"] as const)(
  "%s: read replicas are placed, moved and promoted",
  (replication) => {
    const story = new Growth({ siteOf: (host) => ({ region: host.startsWith("us") ? "us" : "eu" }) });
    story.createKeyspace({ name: "a", shards: 1, replication });
    story.write("a:");
    expect(story.alter("a", { regions: ["eu"] }).ok).toBe(true);
    story.add("us1");
    expect(story.alter("a", { regions: [], readReplicas: { us: 1 } }).ok).toBe(true);
    story.settle();
    const shard = () => story.statusOf("n1").keyspaces.at(-1)!.shardList[0]!;
    expect(shard().readers).toEqual([4]);
    expect(story.alter("a", { replicas: 4, readReplicas: {} }).ok).toBe(true);
    story.settle();
    expect([shard().replicas.length, shard().readers]).toEqual([4, undefined]);
    story.expectKept("a:");
  },
);

test("a pinned keyspace has no stand-ins outside its region", () => {
  const story = new Growth({ nodes: 5, siteOf: (host) => ({ region: host < "n3" ? "eu" : "us" }) });
  story.createKeyspace({
    name: "a",
    shards: 1,
    replication: "quorum",
    quorum: { sloppy: true },
    replicas: 2,
    regions: ["eu"],
  });
  story.host("n2").crash();
  story.pass(1000);
  story.answers([story.ask("n1", "set a:k v"), story.ask("n5", "set a:k v")]);
  expect(story.holders("a")).toEqual(["n1"]);
  story.host("n1").crash();
  story.pass(1000);
  expect(story.do("n5", "set a:k v")).not.toBe("OK");
  expect(story.holders("a")).toEqual([]);
});

test("snapshots are sent no faster than the node's rate", () => {
  const story = new Growth({ nodes: 1, placement: { snapshotRateBytes: 20_000 } });
  story.write("", 10_000);
  story.pass(3000);
  const began = story.cluster.scheduler.now();
  story.add("n2");
  story.settle();
  expect(story.cluster.scheduler.now() - began).toBeGreaterThan(5000);
  expect(story.host("n1").node!.metrics().counters["snapshot_bytes_total"]).toBeGreaterThan(100_000);
});

test.each(["gossip", "quorum", "paxos"] as const)(
  "%s: a copy keeps to its share of the rate",
  (replication) => {
    const story = new Growth({
      nodes: 1,
      placement: { snapshotRateBytes: 40_000, movesPerNode: 2 },
      node: { defaultKeyspace: { replication } },
    });
    story.write("", 12_000);
    const began = story.cluster.scheduler.now();
    story.add("n2");
    story.settle();
    // Longer than the timeout of an exchange, which a rest must not run into.
    expect(story.cluster.scheduler.now() - began).toBeGreaterThan(7000);
    expect(story.do("n2", "strlen k0")).toBe(12_000);
  },
);

test("an admin change returns the catalog version from which status shows it", () => {
  const story = new Growth({});
  const result = story.alter("default", { replicas: 1 });
  const { catalogVersion = NaN } = result.ok ? result : {};
  for (const { name } of story.cluster.hosts) {
    story.until(`${name} to hear of it`, () => story.statusOf(name).keyspaces[0]!.replicas === 1);
    expect(story.statusOf(name).catalogVersion).toBeGreaterThanOrEqual(catalogVersion);
  }
  story.settle();
  const before = story.statusOf(story.witness).catalogVersion!;
  expect(story.alter("default", { replicas: 3 })).toMatchObject({ catalogVersion: before + 1 });
});

test("a dry run waits for an election, as the removal that it precedes does", () => {
  const story = new Growth({});
  const leader = story.systemLeader!;
  leader.crash();
  const { name } = story.othersThan(leader)[0]!;
  story.until("the leader to be missed", () => story.statusOf(name).replicas[0]!.leader === null);
  expect(story.admin(name, { type: "node-remove", node: leader.name, dryRun: true }).ok).toBe(true);
});

test("a dry run changes nothing, and older clusters refuse it and all that is new", () => {
  const story = new Growth({});
  expect(story.alter("default", { replicas: 1, dryRun: true })).toMatchObject({
    plan: { moves: [{ to: null }, { to: null }], shortfalls: [{ problem: "single-copy" }] },
  });
  expect(story.admin("n2", { type: "node-remove", node: "n3", dryRun: true }).ok).toBe(true);
  expect(story.admin("n2", { type: "keyspace-create", spec: { name: "a" }, dryRun: true }).ok).toBe(true);
  story.pass(1000);
  expect(story.placement).toMatchObject({ keyspaces: [{ wanted: 3, copies: 3 }], shortfalls: [] });
});
