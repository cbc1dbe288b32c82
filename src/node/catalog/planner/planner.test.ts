/** The planner and the catalog's commands, on paper: SPEC.md numbers the properties. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { tries } from "../../../../test/extent.ts";
import { nodeId } from "../../../core/ids.ts";
import type { Site } from "../../../core/replication/mesh.ts";
import { addresses, founded, founder } from "../catalog.testkit.ts";
import { applyCatalogCommand, createKeyspace } from "../commands.ts";
import { dryRun } from "../dry-run.ts";
import { PlacementReport } from "./describe.ts";
import { inRegions, PaperCluster, plainNodes } from "./planner.testkit.ts";
import { askForSamePlan, plan } from "./planner.ts";

const spreadOf = (loads: readonly number[]): number => Math.max(...loads) - Math.min(...loads);
const statusOf = ({ catalog }: PaperCluster) => new PlacementReport().of(catalog);
const problemsOf = (cluster: PaperCluster): string[] =>
  statusOf(cluster).shortfalls.map(({ problem }) => problem);
const THREE_BY_THREE = inRegions("eu", "eu", "eu", "us", "us", "us", "ap", "ap", "ap");

describe("replicas as a target", () => {
  test("a keyspace on one node wants three, and gets them as nodes join", () => {
    const cluster = new PaperCluster(plainNodes(1)).create({ name: "a", shards: 6 });
    expect(statusOf(cluster).keyspaces).toMatchObject([{ wanted: 3, copies: 1, underReplicated: 6 }]);
    expect(problemsOf(cluster)).toEqual(["replicas"]);
    expect(statusOf(cluster.join().join())).toMatchObject({ waiting: 12, shortfalls: [] });
    expect(cluster.settle()).toBe(12);
    expect(statusOf(cluster).keyspaces).toMatchObject([{ copies: 3, underReplicated: 0, unsettled: 0 }]);
    expect(
      cluster
        .groupsOf()
        .map(({ replicas }) => replicas[0]!)
        .sort((a, b) => a - b),
    ).toEqual([1, 1, 2, 2, 3, 3]);
  });

  test("one replica stays one, status advises more, and the count can be altered", () => {
    const cluster = new PaperCluster(plainNodes(5)).create({ name: "a", shards: 10, replicas: 1 });
    expect(statusOf(cluster).shortfalls[0]!.advice).toContain("kvorum keyspace alter a --replicas 3");
    expect(cluster.settle()).toBe(0);
    cluster.alter("a", { replicas: 4 });
    expect(cluster.settle()).toBe(30);
    cluster.alter("a", { replicas: 2 });
    expect(cluster.settle()).toBe(0);
    expect(cluster.loads()).toEqual([4, 4, 4, 4, 4]);
  });

  test("the system group has as many voters as it is told, and survives a region", () => {
    const cluster = new PaperCluster(THREE_BY_THREE);
    const regions = () => cluster.catalog.systemVoters.map((id) => cluster.node(id).region!).sort();
    expect(regions()).toEqual(["ap", "eu", "eu", "us", "us"]);
    expect(cluster.alter("(system)", { replicas: 3 }).ok).toBe(true);
    expect(regions()).toEqual(["ap", "eu", "us"]);
    expect(cluster.alter("(system)", { replicas: 3, regions: ["eu"] }).ok).toBe(false);
  });

  test("below version 5 commands apply as they did", () => {
    const old = createKeyspace(founded([{ ...founder(1), peerVersion: 4 }]), {
      name: "a",
      regions: ["eu"],
    }).catalog;
    expect(old.keyspaces[0]).toMatchObject({ replicas: 1 });
    expect(old.keyspaces[0]).not.toHaveProperty("regions");
    const { catalog } = applyCatalogCommand(old, {
      type: "keyspace-alter",
      name: "a",
      limits: {},
      replicas: 3,
    });
    expect(catalog.keyspaces).toEqual(old.keyspaces);
  });
});

describe("nodes that come and go", () => {
  const filled = (sites: readonly Site[]): PaperCluster => {
    const cluster = new PaperCluster(sites).create({ name: "big", shards: 60 });
    for (let i = 0; i < 10; i++) cluster.create({ name: `k${i}`, shards: 1 + (i % 3) });
    return cluster;
  };

  test.each([3, 12])("a node that joins %i others gets its share, and nothing else moves (P5)", (count) => {
    const cluster = filled(plainNodes(count));
    expect(plan(cluster.catalog).size).toBeLessThan(5);
    cluster.settle();
    expect(cluster.join().settle()).toBe(cluster.loads().at(-1));
    expect(spreadOf(cluster.loads("big"))).toBeLessThanOrEqual(1);
    expect(spreadOf(cluster.loads())).toBeLessThanOrEqual(4);
  });

  test.each([4, 12])("a node that leaves a cluster of %i is drained, and little else moves (P5)", (count) => {
    const cluster = filled(plainNodes(count));
    const [held] = cluster.loads();
    expect(cluster.do({ type: "node-remove", name: "n1" }).settle()).toBeLessThanOrEqual(held! + 1);
    expect(cluster.try({ type: "node-forget", node: nodeId(1) }).ok).toBe(true);
  });

  test.each(["spread", "ring", "rendezvous"] as const)(
    "twice the weight takes twice the shards: %s",
    (placement) => {
      const cluster = new PaperCluster(plainNodes(2)).create({
        name: "a",
        shards: 400,
        replicas: 1,
        placement,
      });
      const { after } = statusOf(cluster.join({ weight: 2 })).nodes[2]!;
      expect(Math.abs(after - 200)).toBeLessThanOrEqual(placement === "spread" ? 0 : 25);
    },
  );

  test("a lost node is replaced only if there is another, and gets its share back", () => {
    const cluster = new PaperCluster(plainNodes(3)).create({ name: "a", shards: 8 }).setLost(3, true);
    cluster.settle();
    expect([cluster.loads(), cluster.catalog.systemVoters.length]).toEqual([[8, 8, 8], 3]);
    expect(statusOf(cluster).keyspaces).toMatchObject([{ copies: 2, underReplicated: 8 }]);
    cluster.join().settle();
    expect([cluster.loads(), cluster.catalog.systemVoters]).toEqual([
      [8, 8, 0, 8],
      [1, 2, 4],
    ]);
    cluster.setLost(3, false).settle();
    expect(cluster.loads()).toEqual([6, 6, 6, 6]);
  });

  test.each(["raft", "chain", "gossip"] as const)(
    "a %s shard without its majority is left alone (P3)",
    (replication) => {
      const cluster = new PaperCluster(plainNodes(5)).create({ name: "a", shards: 1, replication });
      expect(cluster.setLost(1, true).setLost(2, true).steps()).toEqual([]);
      expect(statusOf(cluster)).toMatchObject({ waiting: 0, shortfalls: [{ problem: "stuck", shards: 1 }] });
    },
  );

  test("a lost holder of a merging shard is released once its successor has caught up, and not before", () => {
    const cluster = new PaperCluster(plainNodes(4)).create({ name: "a", shards: 1, replication: "gossip" });
    const { group } = cluster.setLost(1, true).begin()[0]!;
    expect(cluster.groupsOf()[0]!.settled).toEqual([2, 3, 1]);
    cluster.do({ type: "holder-ready", group, node: nodeId(4), epoch: 0 });
    expect(cluster.groupsOf()[0]!.settled.toSorted((a, b) => a - b)).toEqual([2, 3, 4]);
  });
});

describe("steps", () => {
  test("a node takes part in few moves at a time (P4)", () => {
    const cluster = new PaperCluster(plainNodes(3)).create({ name: "a", shards: 40 }).join();
    const copies = () =>
      cluster
        .begin(2)
        .filter(({ before, after }) => after.replicas.some((id) => !before.replicas.includes(id)));
    expect([copies().length, copies().length]).toEqual([2, 0]);
    expect(statusOf(cluster)).toMatchObject({ moving: [{ to: "n4" }, { to: "n4" }], waiting: 28 });
    expect(cluster.steps(0)).toEqual([]);
  });

  test("overdue copies delay only other copies to the same node (P4)", () => {
    const cluster = new PaperCluster(plainNodes(1)).create({ name: "a", shards: 30, replicas: 1 }).join();
    const destinations = () => cluster.begin(2).map(({ after }) => after.replicas[0]);
    expect(destinations()).toEqual([2, 2]);
    cluster.join();
    expect(destinations()).toEqual([]);
    cluster.slow.add(2);
    expect(destinations()).toEqual([3, 3]);
  });

  test("a new voter that waits for another that is down holds up no other move (P4)", () => {
    const cluster = new PaperCluster(plainNodes(1)).create({ name: "a", shards: 2 }).join();
    const [first] = cluster.begin(1);
    cluster.down.add(2);
    cluster.join();
    const groups = () => cluster.begin(1).map(({ group }) => group);
    expect([groups(), groups()]).toEqual([[first!.group], [first!.group + 1]]);
  });

  test("lowering the replica count drops a down replica, never a live one instead (P2)", () => {
    const cluster = new PaperCluster(plainNodes(3)).create({ name: "a", shards: 3 });
    cluster.down.add(2);
    cluster.alter("a", { replicas: 2 });
    cluster.settle();
    for (const { replicas } of cluster.groupsOf()) expect(replicas).toEqual(expect.arrayContaining([1, 3]));
  });

  test("a move to a lost node is cancelled, but that node keeps its possible vote", () => {
    const cluster = new PaperCluster(plainNodes(4))
      .create({ name: "a", shards: 1 })
      .do({ type: "node-remove", name: "n3" });
    const [{ group, after }] = cluster.begin() as [ReturnType<PaperCluster["begin"]>[0]];
    cluster.join().setLost(4, true).down.delete(4);
    cluster.begin();
    cluster.do({ type: "group-settled", group, replicas: after.replicas });
    expect(cluster.groupsOf()[0]).toMatchObject({ replicas: [1, 2, 5], settled: [1, 2, 3, 4] });
  });

  test("steps that a later request has overtaken are skipped", () => {
    const cluster = new PaperCluster(inRegions("eu", "eu", "us")).create({
      name: "a",
      shards: 1,
      replicas: 1,
    });
    cluster.alter("a", { replicas: 2 });
    const growing = cluster.steps();
    cluster.alter("a", { regions: ["eu"] });
    expect(cluster.do({ type: "groups-place", steps: growing }).layouts("a")).toEqual(["eu"]);
    cluster.settle();
    cluster.alter("a", { replicas: 1 });
    const shrinking = cluster.steps();
    cluster.alter("a", { replicas: 2 });
    expect(cluster.do({ type: "groups-place", steps: shrinking }).layouts("a")).toEqual(["eu eu"]);
  });

  test("a read replica is dropped only after the one that replaces it has caught up (P2)", () => {
    const cluster = new PaperCluster(inRegions("eu", "us")).create({
      name: "a",
      shards: 1,
      replicas: 1,
      readReplicas: { us: 1 },
    });
    const { group } = cluster.join({ region: "us" }).do({ type: "node-remove", name: "n2" }).begin()[0]!;
    expect([cluster.begin(), cluster.groupsOf()[0]!.readers]).toEqual([[], [2, 3]]);
    cluster.down.add(3);
    expect(cluster.begin()).toEqual([]);
    cluster.down.delete(3);
    cluster.do({ type: "reader-ready", group, node: nodeId(3) }).begin();
    expect(cluster.groupsOf()[0]!.readers).toEqual([3]);
  });

  test("a plan outlasts changes of a keyspace that do not bear on it", () => {
    const cluster = new PaperCluster(inRegions("eu", "eu", "eu")).create({ name: "a" });
    const outlasts = (changes: Parameters<PaperCluster["alter"]>[1]): boolean => {
      const before = cluster.catalog;
      expect(cluster.alter("a", changes).ok).toBe(true);
      return askForSamePlan(before, cluster.catalog);
    };
    expect([{}, { replicas: 2 }, { regions: ["eu"] }, { shards: 9 }].map(outlasts)).toEqual([
      true,
      false,
      false,
      false,
    ]);
  });

  test("a plan does not outlast the emptying of a retired shard", () => {
    const cluster = new PaperCluster(plainNodes(3)).create({ name: "a", shards: 4, placement: "range" });
    const before = cluster.catalog;
    expect(cluster.alter("a", { shards: 2 }).ok).toBe(true);
    expect(askForSamePlan(before, cluster.catalog)).toBe(false);
  });

  test("a dry run names the moves that then happen", () => {
    const cluster = new PaperCluster(plainNodes(5)).create({ name: "a", shards: 10 });
    const answer = dryRun(cluster.catalog, { type: "node-remove", name: "n2" });
    const { moves, nodes } = (answer.ok ? answer.plan : undefined)!;
    expect(moves.filter(({ keyspace }) => keyspace === "(system)")).toMatchObject([{ from: "n2", to: null }]);
    expect(cluster.do({ type: "node-remove", name: "n2" }).settle()).toBe(moves.length - 1);
    expect(cluster.loads()).toEqual(nodes.map(({ after }) => after));
  });
});

describe("nodes without room (P8)", () => {
  const repairing = (placement: "spread" | "ring" = "spread"): PaperCluster =>
    new PaperCluster(plainNodes(3))
      .create({ name: "a", shards: 8, placement })
      .join()
      .join()
      .setLost(3, true);

  test.each(["spread", "ring"] as const)("get no repair while another has room: %s", (placement) => {
    const cluster = repairing(placement).setFull(4, "disk");
    cluster.settle();
    expect([cluster.loads(), plan(cluster.catalog).size]).toEqual([[8, 8, 0, 0, 8], 0]);
  });

  test("get no repair either where they have a read replica", () => {
    const cluster = new PaperCluster(inRegions("eu", "eu", "eu", "eu"))
      .create({ name: "a", shards: 1, readReplicas: { eu: 1 } })
      .join({ region: "eu" });
    const { replicas, readers } = cluster.groupsOf()[0]!;
    cluster.setFull(readers![0]!, "disk").setLost(replicas[2]!, true).settle();
    expect(cluster.groupsOf()[0]).toMatchObject({ replicas: [replicas[0], replicas[1], 5], readers });
  });

  test("abandon copies that cannot finish because the disk is full", () => {
    const cluster = repairing();
    cluster.begin();
    expect(cluster.loads()[3]).toBeGreaterThan(0);
    cluster.setFull(4, "disk").settle();
    expect(cluster.loads()).toEqual([8, 8, 0, 0, 8]);
  });

  test("are filled up to the limit of shards, and beyond it only if no other can take a repair", () => {
    const cluster = repairing();
    cluster.maxShards = 2;
    cluster.settle();
    expect(cluster.loads()).toEqual([8, 8, 4, 2, 2]);
    cluster.setFull(4, "shards").setFull(5, "disk").settle();
    expect(cluster.loads()).toEqual([8, 8, 0, 6, 2]);
  });
});

describe("regions", () => {
  test.each([
    [{}, ["ap eu us"]],
    [{ regions: ["eu"] }, ["eu eu eu"]],
    [{ leaderRegion: "eu", survives: "node" }, ["ap eu eu", "eu eu us"]],
    [{ leaderRegion: "eu", survives: "region", replicas: 5 }, ["ap ap eu eu us", "ap eu eu us us"]],
    [{ readReplicas: { ap: 3 } }, ["eu eu us", "eu us us"]],
  ] as const)("%j, from the start or later", (wishes, layouts) => {
    const cluster = new PaperCluster(THREE_BY_THREE).create({ name: "a", ...wishes }).create({ name: "b" });
    expect(cluster.layouts("a")).toEqual(layouts);
    expect(cluster.alter("b", wishes).ok).toBe(true);
    cluster.settle();
    expect(layouts).toEqual(expect.arrayContaining(cluster.layouts("b")));
    const leaders = new Set(cluster.groupsOf().map(({ replicas }) => cluster.node(replicas[0]!).region));
    expect([...leaders].join() === "eu").toBe("leaderRegion" in wishes || "regions" in wishes);
    expect(cluster.layouts("b", "readers")).toEqual(["readReplicas" in wishes ? "ap ap ap" : ""]);
  });

  test.each([
    [{ regions: ["mars"] }, 'No node is in the region "mars": there are eu, us.'],
    [{ regions: ["us"] }, "needs 3 nodes in us, and 1 can hold replicas"],
    [{ survives: "region" }, "cannot survive the loss of a region with 3 replicas in 2 regions"],
    [{ regions: ["eu"], leaderRegion: "us" }, "pinned to eu"],
    [{ readReplicas: { us: 2 } }, "wants 2 read replicas in us"],
    [{ replicas: 17 }, "from 1 to 16"],
  ] as const)("%j is refused", (wishes, text) => {
    const cluster = new PaperCluster(inRegions("eu", "eu", "eu", "us")).create({ name: "a" });
    expect(cluster.alter("a", wishes)).toMatchObject({ ok: false, message: expect.stringContaining(text) });
  });

  test("a pin holds against repair, removal, a node's return elsewhere and a migration (P1)", () => {
    const cluster = new PaperCluster(inRegions("eu", "eu", "eu", "us")).create({
      name: "a",
      regions: ["eu"],
    });
    cluster.setLost(1, true).settle();
    expect(cluster.layouts("a")).toEqual(["eu eu eu"]);
    const elsewhere = { ...addresses(1), region: "us", peerVersion: 5 };
    expect(cluster.try({ type: "node-join", name: "n1", instance: "new", addresses: elsewhere }).ok).toBe(
      false,
    );
    cluster.do({ type: "node-remove", name: "n2" });
    expect(cluster.try({ type: "node-remove", name: "n3" })).toMatchObject({
      ok: false,
      code: "contradiction",
    });
    cluster.setLost(1, false).settle();
    cluster.do({ type: "migration-start", name: "a", to: { replication: "gossip" } }).join({ region: "eu" });
    expect(cluster.catalog.keyspaces.at(-1)).toMatchObject({ name: "a:next", regions: ["eu"] });
    expect(plan(cluster.catalog).size).toBe(0);
  });

  test("a replica leaves the regions outside a pin, also if more replicas are wanted than fit inside", () => {
    const cluster = new PaperCluster(inRegions("eu", "eu", "us")).create({ name: "a", shards: 1 });
    cluster.alter("a", { regions: ["eu"], replicas: 2 });
    cluster.alter("a", { replicas: 5 });
    cluster.settle();
    expect(cluster.layouts("a")).toEqual(["eu eu"]);
  });

  test("a replica leaves the regions outside a pin while another is lost and has no substitute", () => {
    const cluster = new PaperCluster(inRegions("eu", "eu", "eu", "us"));
    cluster.create({ name: "a", shards: 1, replicas: 4 }).join({ region: "eu" });
    cluster.do({ type: "keyspace-alter", name: "a", limits: {}, regions: ["eu"] }).setLost(1, true);
    cluster.settle();
    expect(cluster.groupsOf()[0]!.replicas).not.toContain(4);
  });

  test("a migration fails when a holder is lost, so that the holder is replaced", () => {
    const cluster = new PaperCluster(plainNodes(4)).create({ name: "a", shards: 1 });
    const start = { type: "migration-start", name: "a", to: { replication: "gossip" } } as const;
    cluster.do(start).setLost(1, true);
    expect(cluster.catalog.keyspaces).toMatchObject([{ migration: { phase: "failed" } }]);
    expect(cluster.try(start)).toMatchObject({ code: "config-change-pending" });
    expect(cluster.settle()).toBe(1);
  });

  test("a pinned keyspace gets no new shards while its region is lost", () => {
    const cluster = new PaperCluster(inRegions("eu", "us", "us")).create({ name: "a", regions: ["eu"] });
    expect(cluster.setLost(1, true).alter("a", { shards: 9 })).toMatchObject({ code: "contradiction" });
    expect(cluster.setLost(1, false).alter("a", { shards: 9 }).ok).toBe(true);
  });

  test("the last node of a region that must be survived is removed only once it is lost", () => {
    const cluster = new PaperCluster(inRegions("eu", "eu", "us", "ap")).create({
      name: "a",
      survives: "region",
    });
    expect(cluster.try({ type: "node-remove", name: "n4" }).ok).toBe(false);
    cluster.setLost(4, true).do({ type: "node-remove", name: "n4" }).settle();
    expect([cluster.layouts("a"), problemsOf(cluster)]).toEqual([["eu eu us"], ["survives"]]);
  });
});

const region = fc.constantFrom("eu", "us", "ap");
const site = fc.record({ region, zone: fc.constantFrom("a", "b"), weight: fc.integer({ min: 1, max: 3 }) });
const wishes = fc.record(
  {
    replicas: fc.integer({ min: 1, max: 5 }),
    survives: fc.constantFrom("node" as const, "zone" as const, "region" as const),
    leaderRegion: region,
    regions: fc.uniqueArray(region, { minLength: 1 }),
    readReplicas: region.map((name) => ({ [name]: 1 })),
  },
  { requiredKeys: [] },
);
const event = fc.oneof(
  fc.record({ join: site }),
  fc.record({ remove: fc.integer({ min: 1, max: 10 }) }),
  fc.record({ lose: fc.integer({ min: 1, max: 4 }) }),
  fc.record({ fill: fc.integer({ min: 1, max: 4 }), full: fc.constantFrom("disk", "shards", null) }),
  fc.record({ alter: wishes, name: fc.constantFrom("spread", "ring") }),
);

test("random plans obey pins, change one voter per step, and converge (P1, P2, P6)", async () => {
  const history = [
    fc.array(site, { minLength: 4, maxLength: 9 }),
    fc.array(event, { maxLength: 6 }),
    fc.boolean(),
  ] as const;
  await fc.assert(
    fc.property(...history, (sites, events, replans) => {
      const cluster = new PaperCluster(sites).create({ name: "spread", shards: 12 });
      cluster.create({ name: "ring", shards: 4, placement: "ring" });
      const specOf = (id: number) =>
        cluster.catalog.keyspaces.find(({ groups }) => groups.some((each) => each === id))!;
      cluster.onStep = ({ group, before, after }) => {
        const { regions = ["eu", "us", "ap"], replicas } = specOf(group);
        const all = [...after.replicas, ...after.readers];
        const added = all.filter((id) => !before.replicas.includes(id) && !before.readers.includes(id));
        const dropped = before.replicas.filter((id) => !after.replicas.includes(id));
        const isThinned = after.replicas.length < Math.min(before.replicas.length, replicas);
        const isRight =
          new Set(all).size === all.length &&
          added.length <= 1 &&
          dropped.length <= 1 &&
          added.every((id) => regions.includes(cluster.node(id).region!)) &&
          (!isThinned || cluster.node(dropped[0]!).leaving);
        if (!isRight) throw new Error(`a wrong step: ${JSON.stringify({ before, after })}`);
      };
      for (const each of events) {
        if ("join" in each) cluster.join(each.join);
        else if ("remove" in each) cluster.try({ type: "node-remove", name: `n${each.remove}` });
        else if ("lose" in each) cluster.setLost(each.lose, !cluster.down.has(each.lose));
        else if ("fill" in each) cluster.setFull(each.fill, each.full);
        else cluster.alter(each.name, each.alter);
        cluster.settle({ replans });
      }
      for (const id of cluster.down) cluster.setLost(id, false);
      for (const { id } of cluster.catalog.nodes) cluster.setFull(id, null);
      cluster.settle({ replans });
      expect(plan(cluster.catalog).size).toBe(0);
      for (const { id, replicas, readers = [] } of cluster.groupsOf()) {
        const { regions = ["eu", "us", "ap"], replicas: wanted } = specOf(id);
        const allowed = cluster.catalog.nodes.filter(
          (node) => !node.leaving && regions.includes(node.region!),
        );
        if (allowed.length < wanted) continue;
        expect(replicas).toHaveLength(wanted);
        expect(allowed.map((node) => node.id)).toEqual(expect.arrayContaining([...replicas, ...readers]));
      }
    }),
    tries(6, 500),
  );
});

test("loads are within a tenth of the weights, for keyspaces of any size (P7)", async () => {
  const weights = fc.array(fc.integer({ min: 1, max: 3 }), { minLength: 10, maxLength: 14 });
  await fc.assert(
    fc.property(weights, fc.constantFrom(8, 50, 400), (all, shards) => {
      const sites = all.map((weight) => ({ weight }));
      const cluster = new PaperCluster(sites.slice(0, 3));
      for (let i = 0; i < 400 / shards; i++) cluster.create({ name: `k${i}`, shards });
      for (const each of sites.slice(3)) cluster.join(each);
      const share = 1200 / all.reduce((sum, weight) => sum + weight);
      for (const { weight, after } of statusOf(cluster).nodes)
        expect(Math.abs(after / weight / share - 1)).toBeLessThan(0.1);
    }),
    tries(2, 100),
  );
});

test.each([2, 3, 4])(
  "%i shards that resharding has left are spread evenly, whatever the retired ones",
  (shards) => {
    const cluster = new PaperCluster(plainNodes(6)).create({ name: "a", shards: 12, placement: "range" });
    // The shards that stay are on the same nodes, which is even as long as all twelve count.
    const groups = cluster.catalog.groups.map((group) => {
      const replicas = [0, 1, 2].map((at) => nodeId((group.shard < 6 ? 1 : 4) + ((at + group.shard) % 3)));
      return group.keyspace === "a" ? { ...group, replicas, settled: replicas } : group;
    });
    cluster.catalog = { ...cluster.catalog, groups };
    expect(cluster.alter("a", { shards })).toMatchObject({ ok: true });
    cluster.do({ type: "range-stepped", name: "a", group: cluster.groupsOf("a")[0]!.id, step: 1 });
    cluster.settle();
    const live = cluster.groupsOf("a").slice(0, shards);
    const loads = cluster.catalog.nodes.map(
      ({ id }) => live.filter(({ replicas }) => replicas.includes(id)).length,
    );
    expect(spreadOf(loads)).toBeLessThanOrEqual(1);
    expect(spreadOf(cluster.loads("a"))).toBeLessThanOrEqual(1);
  },
);
