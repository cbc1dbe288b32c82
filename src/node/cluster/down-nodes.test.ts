/** Where data goes while nodes are down (../catalog/planner/SPEC.md, P10 to P12). */
import { expect, test } from "vitest";
import type { KeyspaceDeclaration, KeyspaceInfo } from "../../api/keyspaces.ts";
import type { ClusterOptions } from "../../sim/simulated-cluster.ts";
import type { Catalog } from "../catalog/state.ts";
import { Growth } from "./growth.testkit.ts";

const FOUNDERS = "1,2,3";

class Scene extends Growth {
  constructor(spec: Partial<KeyspaceDeclaration> | null, options: Partial<ClusterOptions> = {}) {
    super(options);
    this.pass(1500);
    if (spec !== null) this.createKeyspace({ name: "k", ...spec });
    this.write("k:");
  }

  override get witness(): string {
    return this.cluster.hosts.find(({ node }) => node?.ready === true)!.name;
  }

  get catalog(): Catalog {
    return this.host(this.witness).node!.running!.context.table().catalog;
  }

  get keyspace(): KeyspaceInfo {
    return this.statusOf(this.witness).keyspaces.find(({ name }) => name === "k")!;
  }

  /** The distinct sets of nodes that the shards of `k` are on. */
  get places(): string[] {
    return [...new Set(this.keyspace.shardList.map(({ replicas }) => replicas.toSorted().join()))];
  }

  setMoves(value: number): void {
    expect(this.admin("n1", { type: "setting-change", name: "placement.movesPerNode", value }).ok).toBe(true);
  }

  /** Two nodes join, and get no replica before `then` has run. */
  join(then: () => void = () => this.kill("n4", "n5")): void {
    this.setMoves(0);
    this.add("n4", "n5");
    this.pass(1000);
    then();
    this.setMoves(2);
  }

  kill(...names: readonly string[]): void {
    for (const name of names) this.host(name).crash("process");
  }

  untilShards(shards: number): void {
    this.eventually(`${shards} shards`, () => this.keyspace.shards === shards && !this.keyspace.resharding);
  }
}

test.each([{}, { placement: "rendezvous" }, { replication: "gossip" }] as const)(
  "a keyspace with %j avoids nodes that have just frozen, and spreads to them when they answer",
  (spec) => {
    const scene = new Scene(null, { nodes: 5 });
    for (const name of ["n4", "n5"]) scene.host(name).clock!.pause();
    scene.createKeyspace({ name: "k", shards: 4, ...spec });
    expect(scene.catalog.groups.slice(1).map(({ founders }) => Math.max(...founders))).toEqual([3, 3, 3, 3]);
    scene.expectKept("k:");
    for (const name of ["n4", "n5"]) scene.host(name).clock!.resume();
    scene.eventually("replicas on them", () => scene.holders("k").length > 3);
  },
);

test("nodes that join and die cause no split, and the cluster survives one more failure, as before", () => {
  const splitting = { interval: 1000, maxShardBytes: Infinity };
  const scene = new Scene({ autoSplit: true }, { placement: { splitting } });
  scene.join();
  scene.eventually("the former voters", () => scene.catalog.systemVoters.join() === FOUNDERS);
  scene.pass(1000);
  expect(scene.keyspace.shards).toBe(1);
  scene.kill("n3");
  scene.pass(2000);
  scene.createKeyspace({ name: "later" });
  scene.expectKept("k:");
});

test.each([{}, { placement: "rendezvous" }, { replication: "chain" }] as const)(
  "a resharding with %j does not depend on new nodes, which die in the middle",
  (spec) => {
    const scene = new Scene({ shards: 1, ...spec });
    scene.join(() => expect(scene.alter("k", { shards: 16 }).ok).toBe(true));
    scene.until("most moves", () => (scene.catalog.keyspaces[1]!.layout?.totals.moves ?? 0) >= 12);
    expect(scene.places).toEqual([FOUNDERS]);
    scene.kill("n4", "n5");
    scene.untilShards(16);
    scene.expectKept("k:");
  },
);

test.each(["raft", "chain", "paxos", "quorum"] as const)(
  "a replica under %s that is on its way to a node that dies goes back",
  (replication) => {
    const scene = new Scene({ shards: 4, replication });
    scene.cluster.addHost("n4").start();
    scene.until("a move", () =>
      scene.catalog.groups.slice(1).some(({ replicas }) => Math.max(...replicas) > 3),
    );
    scene.kill("n4");
    scene.pass(20_000);
    expect(scene.places).toEqual([FOUNDERS]);
    scene.eventually("the former voters", () => scene.catalog.systemVoters.join() === FOUNDERS);
    scene.expectKept("k:");
  },
);

test.each(["spread", "range"] as const)(
  "keys that are placed by %s stay out of a shard that has lost a replica, and the resharding goes back",
  (placement) => {
    const scene = new Scene({ shards: 2, placement }, { nodes: 5 });
    if (placement === "range") scene.admin("n1", { type: "range-split", name: "k", key: "k5", shard: 1 });
    scene.settle();
    const [target, source] = scene.keyspace.shardList;
    const victim = `n${target!.replicas.find((id) => !source!.replicas.includes(id))!}`;
    scene.kill(victim);
    scene.pass(2000);
    expect(scene.alter("k", { shards: 1 }).ok).toBe(true);
    scene.pass(5000);
    expect(scene.keyspace.resharding).toMatchObject({ moved: 0 });
    expect(scene.systemLeader!.node!.status().stoppedCopies).toMatchObject([
      { waits: true, reason: `keys would survive fewer failures in shard 0, since ${victim} is down` },
    ]);
    scene.untilShards(2);
    scene.expectKept("k:");
  },
);

test("a keyspace that takes keys over begins anew elsewhere when one of its nodes dies", () => {
  const scene = new Scene(null, { nodes: 5 });
  scene.host("n1").node!.admin({ type: "keyspace-create", spec: { name: "k", shards: 4 } }, () => undefined);
  scene.until("its shards", () => scene.catalog.groups.length > 1);
  scene.kill("n5");
  scene.eventually("the keyspace", () => scene.keyspace !== undefined);
  expect(scene.places.join()).not.toContain("5");
  scene.expectKept("k:");
});

test("a keyspace is refused in a region whose nodes are down", () => {
  const scene = new Scene(null, { siteOf: (host) => ({ region: host < "n4" ? "eu" : "us" }) });
  scene.join();
  expect(scene.admin("n1", { type: "keyspace-create", spec: { name: "k", regions: ["us"] } })).toMatchObject({
    message: 'New shards of "k" could not serve while n4, n5 are down: start or add nodes.',
  });
  scene.expectKept("k:");
});

test("keys that survive a region stay out of a shard that was founded while one was down, until it is back", () => {
  const siteOf = (host: string) => ({ region: `r${Number(host.slice(1)) % 3}` });
  const scene = new Scene({ shards: 1, survives: "region" }, { nodes: 4, siteOf });
  scene.setMoves(0);
  scene.host("n3").clock!.pause();
  expect(scene.alter("k", { shards: 2 }).ok).toBe(true);
  scene.host("n3").clock!.resume();
  scene.pass(5000);
  expect(scene.keyspace.resharding).toMatchObject({ moved: 0 });
  scene.setMoves(2);
  scene.untilShards(2);
  expect(scene.places.every((nodes) => nodes.includes("3"))).toBe(true);
  scene.expectKept("k:");
});
