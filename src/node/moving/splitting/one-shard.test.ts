/** Keyspaces whose owners have not asked for splits (src/data/shard/ranges/SPEC.md, S8 and S9). */
import { expect, test } from "vitest";
import type { KeyspaceInfo } from "../../../api/keyspaces.ts";
import { SINCE } from "../../../core/versions.ts";
import type { ClusterOptions } from "../../../sim/simulated-cluster.ts";
import { Growth } from "../../cluster/growth.testkit.ts";
import { adviseOnShards } from "../../report/shard-advice.ts";

/** Several times what a reason must last. */
const LONG_MS = 3000;

/** The tags `a` and `b` lie in different halves of the slots. */
class Scene extends Growth {
  constructor(options: Partial<ClusterOptions> = {}) {
    super({ placement: { splitting: { interval: 250, maxShardBytes: 100_000 } }, ...options });
    this.pass(1500);
  }

  named(name: string): KeyspaceInfo {
    return this.statusOf(this.witness).keyspaces.find((each) => each.name === name)!;
  }

  untilShards(name: string, shards: number): void {
    this.eventually("the shards", () => this.named(name).shards === shards && !this.named(name).resharding);
  }

  runsScriptsAcrossTags(name: string): boolean {
    return this.do(this.witness, `eval return(redis.call('exists',KEYS[2])) 2 ${name}:{a} ${name}:{b}`) === 0;
  }

  storeObjects(name: string): void {
    for (const key of ["served/{a}", "served/{b}", "crashes/{a}", "methods"])
      this.do("n1", `hset ${name}:${key} o v`);
  }

  get advice(): string[] {
    return adviseOnShards(this.cluster.hosts.map(({ node }) => node!.status())).map(({ text }) => text);
  }
}

test("a further node splits objects, and leaves keys in one shard, also beside objects", () => {
  const scene = new Scene();
  const names = ["objects", "keys", "both", "empty"];
  for (const name of names) scene.createKeyspace({ name });
  for (const name of ["objects", "both"]) scene.storeObjects(name);
  scene.eventually("the first look", () => scene.named("both").autoSplit === true);
  for (const name of ["keys", "both"]) scene.write(`${name}:`);
  scene.add("n4");
  scene.untilShards("objects", 2);
  scene.pass(LONG_MS);
  expect(names.filter((name) => scene.named(name).autoSplit)).toEqual(["objects"]);
  expect(names.filter((name) => !scene.runsScriptsAcrossTags(name))).toEqual(["objects"]);
});

test.each([
  ["a script", "eval return(1) 1 k:lock"],
  ["a command with two keys", "lmove k:todo k:doing left left"],
  ["a script with names like mailboxes", "eval return(1) 2 k:mail/{a} k:mail/{b}"],
  ["a key that has expired", "set k:limit 1 px 1000"],
])("objects are not split under a program whose keys are absent, after %s", (_, command) => {
  const scene = new Scene();
  scene.createKeyspace({ name: "k" });
  scene.do("n2", command);
  scene.storeObjects("k");
  scene.pass(4 * LONG_MS);
  scene.storeObjects("k");
  scene.add("n4");
  scene.pass(2 * LONG_MS);
  expect(scene.named("k").shards).toBe(1);
});

test("keys that are only named like objects are not split", () => {
  const scene = new Scene({ nodes: 4 });
  const names = ["a", "b", "c", "d"];
  for (const name of names) scene.createKeyspace({ name });
  for (const key of ["a:served/{x}", "b:served/{x}:today", "c:replicated/{x}/log"])
    scene.do("n1", `incr ${key}`);
  scene.do("n1", "hset d:served/{x} clicks 1");
  scene.pass(LONG_MS);
  expect(names.filter((name) => scene.named(name).autoSplit)).toEqual([]);
});

test("advice names the command and the share of commands that would cross, if more shards would divide them", () => {
  const scene = new Scene({ nodes: 4 });
  scene.createKeyspace({ name: "k" });
  const send = (node: string, count: number, text: string): unknown =>
    scene.answers(Array.from({ length: count }, () => scene.ask(node, text)));
  send("n1", 120, "incr k:{a}n");
  scene.pass(LONG_MS);
  expect(scene.advice).toEqual([]);
  send("n2", 60, "mget k:{a} k:{b}");
  send("n3", 20, "eval return(1) 2 k:{a} k:{b}");
  expect(scene.advice).toEqual([
    expect.stringMatching(/alter k --shards 2`.* 40% .* cross shards, and 10% would fail/),
  ]);
  scene.alter("k", { shards: 1 });
  scene.pass(LONG_MS);
  expect(scene.advice).toEqual([]);
});

test("a large shard gets advice unless its data has one tag", () => {
  const scene = new Scene();
  for (const name of ["spread", "tagged"]) scene.createKeyspace({ name });
  for (const prefix of ["spread:", "tagged:{a}"]) scene.write(prefix, 15_000);
  scene.pass(3 * LONG_MS);
  expect(scene.advice).toEqual([expect.stringContaining("spread has grown large")]);
});

test("auto brings key groups, and one shard ends them, also after a split", () => {
  const scene = new Scene();
  scene.createKeyspace({ name: "k" });
  for (const steps of [[1], [2, 1]]) {
    expect(scene.alter("k", { shards: "auto" }).ok).toBe(true);
    scene.pass(100);
    expect(scene.runsScriptsAcrossTags("k")).toBe(false);
    for (const shards of steps) {
      scene.alter("k", { shards });
      scene.pass(100);
      scene.untilShards("k", shards);
    }
    expect(scene.runsScriptsAcrossTags("k")).toBe(true);
  }
  const spec = { name: "g", replication: "gossip", shards: "auto" } as const;
  expect(scene.admin("n1", { type: "keyspace-create", spec })).toMatchObject({ code: "contradiction" });
});

test("the keys of 0.5.0 are not split under a hold, become plain after it, and keep the shards they have", () => {
  const scene = new Scene({ peerVersion: SINCE.autoSplit });
  for (const name of ["keys", "objects"]) scene.createKeyspace({ name });
  scene.createKeyspace({ name: "split", shards: 2, autoSplit: true });
  scene.admin("n1", { type: "upgrade-hold" });
  for (const host of scene.cluster.hosts) {
    host.crash("process");
    host.peerVersion = SINCE.splitsOnRequest;
    host.start();
  }
  scene.ready();
  scene.storeObjects("objects");
  for (const name of ["keys", "split"]) scene.write(`${name}:`, 30_000);
  scene.pass(3 * LONG_MS);
  expect(scene.named("keys")).toMatchObject({ shards: 1, autoSplit: true, hasKeyGroups: true });

  scene.admin("n1", { type: "upgrade-finish" });
  scene.until("the upgrade", () => scene.statusOf(scene.witness).upgrade?.state === "none");
  expect(scene.runsScriptsAcrossTags("keys")).toBe(true);
  scene.pass(LONG_MS);
  expect(["keys", "objects", "split"].filter((name) => scene.named(name).autoSplit)).toEqual(["objects"]);
  expect(scene.named("split")).toMatchObject({ shards: 2, hasKeyGroups: true });
});
