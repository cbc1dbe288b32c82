/** When the cluster splits a keyspace by itself (src/data/shard/ranges/SPEC.md, S1 to S3). */
import { expect, test } from "vitest";
import type { KeyspaceDeclaration } from "../../api/keyspaces.ts";
import { SINCE } from "../../core/versions.ts";
import type { ClusterOptions } from "../../sim/simulated-cluster.ts";
import { Growth } from "./growth.testkit.ts";

const INTERVAL_MS = 500;
/** Several times what a reason must last. */
const LONG_MS = 10 * INTERVAL_MS;

class Scene extends Growth {
  constructor(options: Partial<ClusterOptions> = {}, spec: Partial<KeyspaceDeclaration> = {}) {
    const splitting = { interval: INTERVAL_MS, maxShardBytes: 100_000, minRate: 10 };
    super({ placement: { splitting, leadersFollowWrites: false }, ...options });
    this.pass(1500);
    this.createKeyspace({ name: "k", autoSplit: true, ...spec });
    this.write("k:");
  }

  /** Such as `2 for load`. */
  get shards(): string {
    const { keyspaces } = this.statusOf(this.witness);
    const { shards, splitFor, autoSplit, resharding } = keyspaces.find(({ name }) => name === "k")!;
    if (resharding !== undefined) return "splitting";
    return autoSplit === undefined
      ? `${shards} pinned`
      : splitFor
        ? `${shards} for ${splitFor}`
        : `${shards}`;
  }

  keepWriting(milliseconds: number, prefix = "k:"): void {
    for (let passed = 0; passed < milliseconds; passed += 250) {
      this.write(prefix);
      this.pass(250);
    }
  }

  /** Some 160 kB, and so more than one shard may have, but less than two. */
  fill(): void {
    for (let i = 0; i < 13; i++) this.write(`k:${i}`, 1000);
  }
}

test.each([
  ["1", { nodes: 3 }, {}],
  ["2", { nodes: 5 }, {}],
  ["4", { nodes: 3 }, { replicas: 1 }],
  ["1", { nodes: 3 }, { replication: "chain" }],
  ["8 pinned", { nodes: 3 }, { replication: "gossip" }],
  ["8 pinned", { nodes: 3 }, { placement: "range" }],
  ["8 pinned", { nodes: 3, peerVersion: SINCE.autoSplit - 1 }, {}],
] as const)("the number of shards begins as %s in a cluster of %j, with %j", (shards, options, spec) => {
  expect(new Scene(options, spec).shards).toBe(shards);
});

test("a keyspace splits for a further node, and stays so when that has left", () => {
  const scene = new Scene();
  scene.add("n4");
  scene.eventually("the split", () => scene.shards === "2 for nodes");
  scene.settle();
  expect(scene.holders("k")).toHaveLength(4);
  expect(scene.admin("n1", { type: "node-remove", node: "n1" }).ok).toBe(true);
  scene.pass(LONG_MS);
  expect(scene.shards).toBe("2 for nodes");
  scene.expectKept("k:");
});

test("a large shard splits once, and not while one of its replicas is down", () => {
  const scene = new Scene();
  scene.othersThan(scene.leaderOf("k:a"))[0]!.crash();
  scene.fill();
  scene.pass(LONG_MS);
  expect(scene.shards).toBe("1");
  for (const host of scene.cluster.hosts) if (host.node === null) host.start();
  scene.eventually("the split", () => scene.shards === "2 for size");
  scene.pass(2 * LONG_MS);
  expect(scene.shards).toBe("2 for size");
  scene.expectKept("k:");
});

test("a shard splits only if its own writes keep its leader busy for long, and another node is not", () => {
  const scene = new Scene();
  scene.keepWriting(LONG_MS);
  const leader = scene.leaderOf("k:a");
  leader.busyShare = 1;
  scene.keepWriting(2 * INTERVAL_MS);
  scene.keepWriting(LONG_MS, "other:");
  for (const host of scene.cluster.hosts) host.busyShare = 1;
  scene.keepWriting(LONG_MS);
  expect(scene.shards).toBe("1");

  for (const host of scene.othersThan(leader)) host.busyShare = 0.5;
  scene.keepWriting(6 * INTERVAL_MS);
  leader.busyShare = 0.5;
  scene.keepWriting(LONG_MS / 2);
  expect(scene.shards).toBe("2 for load");
  scene.expectKept("k:");
});

test("an operator's number ends automatic splitting, also if it is the present one", () => {
  const scene = new Scene();
  expect(scene.alter("k", { shards: 1 }).ok).toBe(true);
  scene.fill();
  scene.pass(LONG_MS);
  expect(scene.shards).toBe("1 pinned");
});

test("a split waits until its copies fit", () => {
  const scene = new Scene();
  scene.write("k:large", 4000);
  scene.pass(4000);
  let spare = 1000;
  for (const { node } of scene.cluster.hosts) {
    const room = node!.running!.context.room();
    const measure = room.measure.bind(room);
    room.measure = (nodes, groups, done) =>
      measure(nodes, groups, (disks) =>
        done(new Map([...disks].map(([id, disk]) => [id, { ...disk, spare }]))),
      );
  }
  scene.alter("k", { replicas: 1 });
  scene.pass(LONG_MS);
  expect(scene.logged.some((line) => line.includes("no room to split"))).toBe(true);
  expect(scene.shards).toBe("1");
  spare = 2 ** 30;
  scene.eventually("the split", () => scene.shards === "4 for nodes");
  scene.expectKept("k:");
});
