/** Numbered databases on whole nodes: their creation, and MOVE and SWAPDB while a node dies. */
import { expect, test } from "vitest";
import { binaryBytes } from "../../../core/bytes.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { moveFrom } from "../../../data/commands/databases.ts";
import { callIn, type DatabaseCall } from "../../../data/engine/database-call.ts";
import { internalCallOf } from "../../../data/shard/internal-call.ts";
import { plain, Story } from "../../../sim/stories.testkit.ts";

const swap = (prefixes = ""): DatabaseCall =>
  callIn([0, 0, 1, 1], internalCallOf(".swap-shards", ["", prefixes, "", "*"]));

class Scene extends Story {
  constructor(seed = 1) {
    super({ seed, defaultShards: 1 });
    const { hosts } = this.cluster;
    this.until("the version", () => hosts.every(({ node }) => node!.clusterVersion === PEER_VERSION));
  }

  /** Database 0 has `a`, and database 1 has `b`. */
  fill(): this {
    for (const at of ["n1", "n2", "n3"])
      this.admin(at, { type: "database-open", database: 1, creates: true });
    this.do("n1", "set a 0");
    this.call("n1", callIn(1, internalCallOf("set", ["b", "1"])));
    return this;
  }

  /** Returns the reply so far. */
  begin(at: string, call: DatabaseCall): () => unknown {
    let answer: unknown;
    this.host(at).node!.execute(call, { timeout: 20_000 }, (reply) => (answer = plain(reply)));
    return () => answer;
  }

  call(at: string, call: DatabaseCall): unknown {
    const answer = this.begin(at, call);
    this.until("the reply", () => answer() !== undefined);
    return answer();
  }

  contents(at: string): string {
    const read = (db: number): unknown => this.call(at, callIn(db, internalCallOf("mget", ["a", "b"])));
    return JSON.stringify([read(0), read(1)]);
  }

  isPrepared(): boolean {
    const { node } = this.host("n1");
    return node!.shards().some(({ group }) => {
      const { applier } = node!.running!.replicas.ordered(group)!;
      return applier.prepared.size > 0;
    });
  }
}

const BEFORE = '[["0",null],[null,"1"]]';
const SWAPPED = '[[null,"1"],["0",null]]';

test.each([
  ["SWAPDB", swap(), SWAPPED],
  ["MOVE", moveFrom(0, [binaryBytes("a"), binaryBytes("1")]) as DatabaseCall, '[[null,null],["0","1"]]'],
])("%s happens whole or not at all, whenever nodes die", (_name, call, after) => {
  const outcomes = new Set<string>();
  for (const delay of [0, 4, 8, 16, 32, 200]) {
    const scene = new Scene(delay + 1).fill();
    const answer = scene.begin("n1", call);
    scene.until("a prepared part", () => scene.isPrepared());
    scene.pass(delay);
    const isAcknowledged = answer() !== undefined;
    for (const host of scene.cluster.hosts) host.crash();
    for (const host of scene.cluster.hosts) host.start();
    scene.ready();
    scene.pass(5000);
    const contents = scene.contents("n2");
    expect(isAcknowledged ? [after] : [BEFORE, after]).toContain(contents);
    outcomes.add(contents);
  }
  expect(outcomes.size).toBe(2);
});

test("a new key that is written during SWAPDB is not lost", () => {
  const scene = new Scene().fill();
  const swapped = scene.begin("n1", swap());
  scene.until("a prepared part", () => scene.isPrepared());
  scene.pass(1);
  const written = scene.begin("n2", callIn(0, internalCallOf("set", ["c", "new"])));
  scene.until("both replies", () => swapped() !== undefined && written() !== undefined);
  expect(scene.contents("n3")).toBe(SWAPPED);
  const found = [0, 1].map((db) => scene.call("n3", callIn(db, internalCallOf("exists", ["c"]))));
  expect(found.sort()).toEqual([0, 1]);
});

test("SWAPDB is refused if it leaves out a keyspace of database 0", () => {
  const scene = new Scene().fill();
  scene.createKeyspace({ name: "carts", shards: 1 });
  let answer: unknown;
  scene.host("n1").node!.execute(swap(), { timeout: 300 }, (reply) => (answer = plain(reply)));
  scene.until("the refusal", () => answer !== undefined);
  expect(JSON.stringify(answer)).toContain("A keyspace with the key's prefix");
  expect(scene.contents("n1")).toBe(BEFORE);
});

test("a database is neither dropped nor resharded", () => {
  const scene = new Scene().fill();
  const name = "_db1";
  for (const request of [
    { type: "keyspace-drop", name },
    { type: "keyspace-alter", name, limits: {}, shards: 2 },
    { type: "migration-start", name, to: { replication: "gossip" } },
  ] as const)
    expect(scene.admin("n1", request)).toMatchObject({ ok: false, code: "contradiction" });
});
