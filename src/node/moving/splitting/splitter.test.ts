/** When the cluster splits a keyspace by itself (src/data/shard/ranges/SPEC.md, S1 to S4). */
import { expect, test } from "vitest";
import type { KeyspaceDeclaration } from "../../../api/keyspaces.ts";
import { binaryBytes } from "../../../core/bytes.ts";
import { keyGroupOf } from "../../../core/placement/hash-slot.ts";
import { SINCE } from "../../../core/versions.ts";
import { checkedChoice } from "../../../sim/checkers/checked-choice.ts";
import type { ClusterOptions } from "../../../sim/simulated-cluster.ts";
import type { Asked } from "../../../sim/stories.testkit.ts";
import { Growth } from "../../cluster/growth.testkit.ts";

const INTERVAL_MS = 500;
/** Several times what a reason must last. */
const LONG_MS = 10 * INTERVAL_MS;

const AUTO = { shards: "auto" } as const;

class Scene extends Growth {
  constructor(options: Partial<ClusterOptions> = {}, spec: Partial<KeyspaceDeclaration> = AUTO) {
    const splitting = { interval: INTERVAL_MS, maxShardBytes: 100_000 };
    super({ placement: { splitting, leadersFollowWrites: false }, ...options });
    this.pass(1500);
    this.createKeyspace({ name: "k", ...spec });
    this.write("k:");
  }

  /** Such as `2 for size`. */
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

  /** Some 160 kB, and so more than one shard may have, but less than two. */
  fill(): void {
    for (let i = 0; i < 13; i++) this.write(`k:${i}`, 1000);
  }
}

test.each([
  ["1", { nodes: 3 }, AUTO],
  ["2", { nodes: 5 }, AUTO],
  ["4", { nodes: 3 }, { autoSplit: true, replicas: 1 }],
  ["1 pinned", { nodes: 5 }, { replication: "chain" }],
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

test("a saturated replica delays a split", () => {
  const scene = new Scene();
  const follower = scene.othersThan(scene.leaderOf("k:a"))[0]!;
  follower.busyShare = 1;
  scene.fill();
  scene.pass(2 * LONG_MS);
  expect(scene.shards).toBe("1");
  follower.busyShare = 0.5;
  scene.eventually("the split", () => scene.shards === "2 for size");
});

test.each([
  ["1", ["{a}"]],
  // The slots of both tags are in the lower half.
  ["4 for size", ["{b}", "{c}"]],
])("a keyspace ends with %s if its data is in the collections %j", (shards, tags) => {
  const scene = new Scene();
  for (const tag of tags) scene.do("n1", `rpush k:${tag}${` ${"v".repeat(1000)}`.repeat(150)}`);
  scene.pass(4 * LONG_MS);
  expect(scene.shards).toBe(shards);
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

test("a split is held back, and says so, while it would stop many keys of one tag", () => {
  const scene = new Scene();
  const members = Array.from({ length: 3900 }, (_, i) => i).join(" ");
  for (let i = 0; i < 7; i++) scene.do("n1", `sadd k:{a}${i} ${members}`);
  scene.write("k:{b}", 10_000);
  const blockerSlot = (): number | undefined => scene.statusOf("n1").keyspaces.at(-1)!.blockerSlot;
  scene.eventually("the note", () => blockerSlot() === 15_495);
  expect(scene.shards).toBe("1");
  scene.do("n1", "del k:{a}0");
  scene.pass(60 * INTERVAL_MS);
  scene.eventually("the split", () => scene.shards !== "1");
  expect(blockerSlot()).toBeUndefined();
});

const namesIn = (keyspace: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${keyspace}:{${i}}`);

test("scripts get the same replies in 1, 2, 4 and 8 shards as in a keyspace that was created with 8", () => {
  const scene = new Scene();
  scene.createKeyspace({ name: "e", shards: 8 });
  const repliesIn = (keyspace: string): string => {
    const keys = namesIn(keyspace, 24);
    scene.do("n1", `mset ${keys.map((key) => `${key} 1`).join(" ")}`);
    const asked = keys.flatMap((key) =>
      [
        `eval return(1) 2 ${keys[0]} ${key}`,
        `eval return(redis.call('get',ARGV[1])) 1 ${keys[0]} ${key}`,
        `eval return(redis.call('keys',ARGV[1])) 1 ${keys[0]} ${key}*`,
        `eval return(redis.call('keys',ARGV[1])) 1 ${key} ${keyspace}:*`,
      ].map((text) => scene.ask("n2", text)),
    );
    return JSON.stringify(scene.answers(asked)).replaceAll(`${keyspace}:{`, "{");
  };
  const wanted = repliesIn("e");
  expect(wanted).toMatch(/same slot.*non local key.*other shards/);
  expect(repliesIn("k")).toBe(wanted);
  for (const shards of [2, 4, 8]) {
    scene.alter("k", { shards });
    scene.eventually("the split", () => scene.shards === `${shards} pinned`);
    expect(repliesIn("k")).toBe(wanted);
  }
});

test("commands that carry values between keys have the limits of 8 shards in one", () => {
  const scene = new Scene();
  scene.createKeyspace({ name: "e", shards: 8 });
  const repliesIn = (keyspace: string): string => {
    const [first, ...others] = namesIn(keyspace, 24);
    const replies = others.flatMap((key) => [
      scene.do("n2", `sadd ${first}set a b`),
      scene.do("n2", `sunionstore ${key}all ${first}set ${key}none`),
      scene.do("n2", `rename ${key}all ${first}set`),
      scene.do("n2", `queue.add ${first}jobs x`),
      scene.do("n2", `rename ${first}jobs ${key}jobs`),
      scene.do("n2", `del ${first}jobs`),
    ]);
    return JSON.stringify(replies);
  };
  const wanted = repliesIn("e");
  expect(wanted).toMatch(/cannot be brought to another shard/);
  expect(repliesIn("k")).toBe(wanted);
});

test("a script over keys of one group runs whole and once while that group moves in slices", () => {
  const scene = new Scene({ placement: {} });
  const keys = namesIn("k", 2400).filter((key) => keyGroupOf(binaryBytes(key)) === 7);
  // A slice has 128 collections at most.
  scene.answers(keys.map((key) => scene.ask("n1", `hset ${key} n 0`)));
  const used = keys.slice(0, 20);
  const source = "for\ti=1,#ARGV\tdo\tredis.call('hincrby',ARGV[i],'n',1)end\treturn(1)";
  const asked: Asked[] = [];
  scene.alter("k", { shards: 2 });
  for (; scene.shards !== "2 pinned"; scene.pass(10))
    for (const declared of [`1 ${used[0]}`, `2 ${used[1]} ${used[2]}`])
      asked.push(scene.ask("n2", `eval ${source} ${declared} ${used.join(" ")}`, { timeout: 20_000 }));
  expect(new Set(scene.answers(asked))).toEqual(new Set([1]));
  const counts = scene.answers(used.map((key) => scene.ask("n3", `hget ${key} n`)));
  expect(new Set(counts)).toEqual(new Set([String(asked.length)]));
});

test.each([AUTO, {}])(
  "a keyspace with %j can migrate to a protocol that merges after it was split",
  (spec) => {
    const scene = new Scene({}, spec);
    for (const shards of [2, 4]) {
      scene.alter("k", { shards });
      scene.eventually("the split", () => scene.shards === `${shards} pinned`);
    }
    const to = checkedChoice({ replication: "gossip" });
    expect(scene.admin("n1", { type: "migration-start", name: "k", to })).toMatchObject({ ok: true });
    scene.eventually("the switch", () => scene.statusOf("n3").keyspaces.at(-1)!.replication === "gossip");
    scene.pass(1000);
    scene.expectKept("k:");
    for (const host of scene.cluster.hosts) host.crash();
    for (const host of scene.cluster.hosts) host.start();
    scene.ready();
    scene.expectKept("k:");
  },
);
