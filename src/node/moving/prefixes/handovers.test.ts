/** Whole nodes, by the invariants of src/data/shard/prefixes/SPEC.md. */
import { describe, expect, test, vi } from "vitest";
import { extent } from "../../../../test/extent.ts";
import type { AdminResult } from "../../../api/admin.ts";
import type { KeyspaceDeclaration } from "../../../api/keyspaces.ts";
import { binaryBytes, ByteWriter } from "../../../core/bytes.ts";
import { SYSTEM_GROUP } from "../../../core/ids.ts";
import type { Reply } from "../../../core/reply.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { writePiece } from "../../../data/engine/keys/backup-pieces.ts";
import { bodyOffset, newHeader, STRING } from "../../../data/engine/records/header.ts";
import { internalCall } from "../../../data/shard/internal-call.ts";
import { healthReports } from "../../../sim/oracle/service.ts";
import { plain, Story } from "../../../sim/stories.testkit.ts";
import { commandCall } from "../../../sim/operations/workload.ts";
import { handoverOf, openHandovers } from "../../catalog/handovers.ts";
import type { Catalog, HandoverPhase } from "../../catalog/state.ts";
import type { ShardApplier } from "../../replicas/shard-applier.ts";
import { diagnose } from "../../report/diagnosis.ts";

type Choice = Omit<KeyspaceDeclaration, "name">;

const NODES = ["n1", "n2", "n3"];

class Scene extends Story {
  constructor(defaultShards = 2, peerVersion = PEER_VERSION) {
    super({ peerVersion, defaultShards });
    this.#untilVersion(peerVersion);
  }

  upgrade(): void {
    for (const name of NODES) {
      this.host(name).crash();
      this.host(name).peerVersion = PEER_VERSION;
      this.host(name).start();
      this.ready();
    }
    this.#untilVersion(PEER_VERSION);
  }

  #untilVersion(version: number): void {
    this.until("the upgrade", () => NODES.every((name) => this.host(name).node!.clusterVersion === version));
  }

  catalogAt(name: string): Catalog {
    return this.host(name).node!.backup!.catalog;
  }

  get keeper(): string {
    return NODES.find(
      (name) => this.host(name).node?.running?.replicas.ordered(SYSTEM_GROUP)?.isLeader === true,
    )!;
  }

  create(choice: Choice = {}, at = "n1"): AdminResult {
    return this.admin(at, { type: "keyspace-create", spec: { name: "p", shards: 2, ...choice } });
  }

  /** Returns the result so far. */
  beginCreating(at: string, choice: Choice = {}): () => AdminResult | null {
    let result: AdminResult | null = null;
    const spec = { name: "p", shards: 2, ...choice };
    this.host(at).node!.admin({ type: "keyspace-create", spec }, (answer) => (result = answer));
    return () => result;
  }

  untilPhase(phase: HandoverPhase): void {
    const { keeper } = this;
    this.until(phase, () => handoverOf(this.catalogAt(keeper), "p")?.phase === phase);
  }

  fill(count: number): void {
    this.all(Array.from({ length: count }, (_, i) => `set p:k${i} ${i}`));
  }

  all(commands: readonly string[], at = "n1"): unknown[] {
    const asked = commands.map((text) => this.ask(at, text));
    this.until("the answers", () => asked.every(({ done }) => done));
    return asked.map(({ answer }) => answer);
  }

  /** The keys of the shards of `default`, whether they serve them or not. */
  keysOfDefault(at = "n1"): number {
    const { groups } = this.catalogAt(at).keyspaces[0]!;
    return groups.reduce((sum: number, group) => sum + Number(this.onGroup(at, group, ".dbsize")), 0);
  }

  onGroup(at: string, group: number, name: string, ...args: Uint8Array[]): unknown {
    let reply: Reply | undefined;
    this.host(at).node!.executeOn(
      group as never,
      internalCall(name, ...args),
      {},
      (answer) => (reply = answer),
    );
    this.until(name, () => reply !== undefined);
    return plain(reply!);
  }

  /** As an earlier version, or a restore, leaves it in a `default` of one shard. */
  hide(key: string, value: string): void {
    const header = newHeader(STRING, 1, 0, value.length);
    header.set(binaryBytes(value), bodyOffset(header));
    const writer = new ByteWriter();
    writePiece(writer, { key, follows: "", elements: [], header });
    const args = [binaryBytes("0"), binaryBytes("test"), binaryBytes(key), writer.finish()];
    expect(this.onGroup("n1", 1, ".restore-hidden", ...args)).toEqual([1]);
  }

  /** A node that goes on reaching all shards, and hears nothing more of the catalog until `resume`. */
  outdate(): { readonly away: string; resume(): void } {
    const away = NODES.find((name) => name !== this.keeper)!;
    const { replicas } = this.host(away).node!.running!;
    const deliver = replicas.deliver.bind(replicas);
    const spy = vi.spyOn(replicas, "deliver").mockImplementation((...message) => {
      if (message[1] !== SYSTEM_GROUP) deliver(...message);
    });
    return { away, resume: () => spy.mockRestore() };
  }
}

const reads = (count: number): string[] => Array.from({ length: count }, (_, i) => `get p:k${i}`);
const numbers = (count: number): string[] => Array.from({ length: count }, (_, i) => String(i));

describe("existing keys", () => {
  const CHOICES: readonly Choice[] = [
    {},
    { placement: "range" },
    { replication: "chain" },
    { replication: "active" },
  ];

  test.each(CHOICES.slice(0, extent({ gate: 2, soak: 4 })))(
    "of all types go with their versions to %j",
    (choice) => {
      const scene = new Scene();
      const many = Array.from({ length: 9000 }, (_, i) => `m${i}`).join(" ");
      scene.all([
        "set p:string v px 100000",
        "hset p:hash a 1 b 2",
        "pexpire p:hash 100000",
        `sadd p:set ${many}`,
        "rpush p:list a b c",
        "zadd p:zset 1 a 2 b",
        "xadd p:stream 5-1 f v",
        "xgroup create p:stream readers 0",
        "ledger.append p:ledger entry",
        "set pq:other stays",
      ]);
      const looks = [
        ..."string hash set list zset stream ledger".split(" ").map((key) => `.version p:${key}`),
        "pexpiretime p:string",
        "pexpiretime p:hash",
        "hgetall p:hash",
        "smismember p:set m0 m8999 m9000",
        "scard p:set",
        "lrange p:list 0 -1",
        "zrange p:zset 0 -1",
        "xrange p:stream - +",
        "xinfo groups p:stream",
        "ledger.head p:ledger",
        "get pq:other",
      ];
      const before = scene.all(looks);
      expect(scene.create(choice)).toMatchObject({
        ok: true,
        detail: expect.stringContaining("taken over 7 keys"),
      });
      expect(scene.all(looks, "n2")).toEqual(before);
      expect(scene.keysOfDefault()).toBe(1);
      expect(openHandovers(scene.catalogAt("n1"))).toEqual([]);
    },
  );

  test.each(["gossip", "quorum"] as const)(
    "are at every replica that is up when a %s keyspace appears",
    (replication) => {
      const scene = new Scene();
      scene.all([
        "set p:count 5",
        "hset p:hash a 1",
        "sadd p:set a",
        "zadd p:zset 2 a",
        "set p:brief v px 100000",
      ]);
      scene.host("n3").crash();
      expect(scene.create({ replication })).toMatchObject({
        ok: true,
        detail: expect.stringContaining("5 keys"),
      });
      for (const at of ["n1", "n2"])
        expect(scene.all(["get p:count", "hget p:hash a", "scard p:set", "zcard p:zset"], at)).toEqual([
          "5",
          "1",
          1,
          1,
        ]);
      expect(scene.do("n1", "pttl p:brief")).toBeGreaterThan(0);
      expect(scene.do("n2", "incr p:count")).toBe(6);
    },
  );

  test.each<[Choice, string]>([
    [{ replication: "paxos" }, "cannot hold 2 of them"],
    [{ replication: "gossip" }, 'cannot hold 1 of them ("p:list" is a list)'],
    [{ limits: { maxKeyBytes: 7, maxValueBytes: 100 } }, '"p:string" is longer than 7 bytes'],
  ])("that %j cannot hold refuse its creation, and nothing changes", (choice, why) => {
    const scene = new Scene();
    scene.all(["set p:string v", "rpush p:list a", "sadd p:set a"]);
    const result = scene.create(choice);
    expect(result).toMatchObject({
      code: "contradiction",
      message: expect.stringContaining("default has 3 keys"),
    });
    expect(result).toMatchObject({ message: expect.stringContaining(why) });
    expect(scene.catalogAt("n1").keyspaces).toHaveLength(1);
    expect(scene.all(["append p:string w", "llen p:list"], "n2")).toEqual([2, 1]);
  });

  test("that turn out not to fit while they are copied stay where they are", () => {
    const scene = new Scene();
    scene.all(["set p:number 1", "set p:text v"]);
    const result = scene.create({ replication: "gossip", conflicts: "max" });
    expect(result).toMatchObject({
      code: "contradiction",
      message: expect.stringContaining("cannot hold 1 of them"),
    });
    expect(scene.catalogAt("n1").keyspaces).toHaveLength(1);
    expect(scene.do("n2", "incr p:number")).toBe(2);
  });

  const PHASES = ["closing", "copying", "switching", "purging", "settling"] as const;
  const CRASHES = PHASES.flatMap((phase) =>
    (["raft", "paxos", "gossip"] as const).map((to) => [phase, to] as const),
  );

  test.each(CRASHES.filter(([, to]) => extent({ gate: to === "raft", soak: true })))(
    "outlast a power failure of all nodes while %s, on their way to %s",
    (phase, replication) => {
      const scene = new Scene();
      scene.fill(30);
      scene.beginCreating("n1", { replication });
      scene.untilPhase(phase);
      scene.pass(1);
      for (const name of NODES) scene.host(name).crash();
      for (const name of NODES) scene.host(name).start();
      scene.ready();
      scene.until("the end", () => NODES.every((name) => openHandovers(scene.catalogAt(name)).length === 0));
      expect(scene.host("n2").node!.keyspaceOfKey(binaryBytes("p:k0"), 0)).toBe("p");
      expect(scene.all(reads(30), "n2")).toEqual(numbers(30));
      expect(scene.keysOfDefault()).toBe(0);
    },
  );
});

describe("requests", () => {
  test("that are pipelined through a creation are all done, in their order", () => {
    const scene = new Scene();
    scene.fill(10);
    const result = scene.beginCreating("n1");
    const pushes = [];
    for (let i = 0; result() === null; i++, scene.pass(0.3))
      pushes.push(scene.ask("n2", `rpush p:list ${i}`));
    scene.pass(100);
    expect(pushes.map(({ answer }) => answer)).toEqual(pushes.map((_, i) => i + 1));
  });

  test("at a node with an older catalog fail definitely, and work once it has caught up", () => {
    const scene = new Scene(1);
    const { away, resume } = scene.outdate();
    expect(scene.create({}, scene.keeper).ok).toBe(true);
    expect(scene.do(scene.keeper, "set p:k new")).toBe("OK");
    expect(scene.host(away).node!.keyspaceOfKey(binaryBytes("p:k"), 0)).toBe("default");
    const refused = ["set p:k lost", "get p:k", "del a p:k", "eval return(1) 2 a p:k"];
    for (const answer of scene.all(refused, away)) expect(answer).toContain("has yet to learn");
    expect(scene.do(away, "eval return(redis.call('get','p:k')) 0")).toContain("non local key");
    expect(scene.do(away, "set other 1")).toBe("OK");

    const waiting = ["append p:k 1", "append p:k 2"].map((text) => scene.ask(away, text));
    scene.pass(200);
    resume();
    scene.until("the answers", () => waiting.every(({ done }) => done));
    expect(scene.do(away, "get p:k")).toBe("new12");
  });

  test("at a node that missed a drop no longer reach the dropped keyspace, even locally", () => {
    const scene = new Scene(1);
    expect(scene.create({ replicas: 1, shards: 3 }).ok).toBe(true);
    scene.fill(12);
    const { away, resume } = scene.outdate();
    expect(scene.admin(scene.keeper, { type: "keyspace-drop", name: "p" }).ok).toBe(true);
    expect(scene.do(scene.keeper, "set p:k0 anew")).toBe("OK");
    const writes = numbers(12).map((number) => `set p:k${number} lost`);
    const answers = scene.all([...reads(12), ...writes], away);
    expect(answers.filter((answer) => [...numbers(12), "OK"].includes(answer as string))).toEqual([]);
    resume();
    scene.pass(2000);
    expect(scene.all(reads(2), away)).toEqual(["anew", null]);
  });

  test("go to `default` after the drop of a keyspace whose replicas are lost", () => {
    const scene = new Scene(1);
    expect(scene.create({ replicas: 1, shards: 3 }).ok).toBe(true);
    scene.host("n3").crash();
    const result = scene.admin("n1", { type: "keyspace-drop", name: "p" });
    expect(result).toMatchObject({ ok: true, detail: expect.stringContaining("could not be told") });
    expect(scene.do("n2", "set p:k anew")).toBe("OK");
  });

  test("that block on a key follow it, and watches of its prefix are notified", () => {
    const scene = new Scene(1);
    const node = scene.host("n2").node!;
    let read: unknown;
    let ended: unknown;
    node.block(
      commandCall("xread", "block", "0", "streams", "p:s", "0"),
      {},
      (reply) => (read = plain(reply)),
    );
    node.block(commandCall("xread", "block", "0", "streams", "other", "0"), {}, () => undefined);
    const listener = {
      onStart: () => undefined,
      onEvents: () => undefined,
      onEnd: (code: string) => (ended = code),
    };
    node.watch(1 as never, { prefix: binaryBytes("p:") }, listener);
    scene.pass(100);
    expect(scene.create().ok).toBe(true);
    scene.do("n1", "xadd p:s 1-1 f v");
    scene.pass(200);
    expect(read).toMatchObject({ pairs: [[binaryBytes("p:s"), expect.anything()]] });
    expect(["contradiction", "no-leader"]).toContain(ended);
  });

  test("under an idempotency key are not done again in the new keyspace", () => {
    const scene = new Scene();
    const under = (key: string) =>
      ({ envelope: { kind: "idempotency", key: binaryBytes(key), lifetime: 60_000 } }) as const;
    expect(scene.do("n1", "incr p:count", under("first"))).toBe(1);
    expect(scene.create().ok).toBe(true);
    expect(scene.do("n2", "incr p:count", under("first"))).toBe(1);
    expect(scene.do("n2", "incr p:count", under("second"))).toBe(2);
    expect(scene.do("n3", "incr p:count", under("second"))).toBe(2);
  });

  test("to flush `default` are refused while its keys have copies", () => {
    const scene = new Scene(1);
    scene.fill(10);
    const result = scene.beginCreating("n1");
    const applier = () =>
      scene.host("n1").node!.running!.replicas.ordered(1 as never)!.applier as ShardApplier;
    scene.until("the freeze", () => applier().prefixes?.isCopying === true);
    expect(scene.onGroup("n1", 1, ".flush")).toContain("being handed over");
    scene.until("the creation", () => result() !== null);
    expect(scene.onGroup("n1", 1, ".flush")).toBe("OK");
  });
});

test("versions and fencing tokens start above those of deleted keys in `default`", () => {
  const scene = new Scene();
  for (let i = 0; i < 20; i++) scene.do("n1", "set p:lock held");
  const before = scene.do("n1", ".version p:lock") as number;
  scene.do("n1", "del p:lock");
  expect(scene.create().ok).toBe(true);
  scene.do("n1", "set p:lock held");
  expect(scene.do("n1", ".version p:lock")).toBeGreaterThan(before);
});

test("health reports a prefix that takes no writes", () => {
  const scene = new Scene(1);
  const problems = () => diagnose(healthReports(scene.cluster)[0]!.view).problems;
  scene.fill(10);
  const result = scene.beginCreating("n1", { replicas: 1, shards: 3 });
  // One of its shards is at a node that dies during the copy.
  scene.until(
    "its shards",
    () => scene.host("n1").node!.running!.context.table().keyspace("p:next") !== undefined,
  );
  scene.pass(1);
  scene.host("n3").crash();
  scene.pass(2000);
  expect(problems()).toContainEqual(expect.objectContaining({ code: "handover", severity: "critical" }));
  scene.until("the refusal", () => result() !== null);
  expect(problems().map(({ code }) => code)).not.toContain("handover");
  expect(scene.do("n1", "incr p:k1")).toBe(2);
});

test("of simultaneous creations one succeeds, and the others find the keyspace with its keys", () => {
  const scene = new Scene();
  scene.fill(10);
  const results = NODES.map((name) => scene.beginCreating(name));
  scene.until("the answers", () => results.every((result) => result() !== null));
  const codes = results.map((result) => result()!).map((result) => (result.ok ? "ok" : result.code));
  expect(codes.sort()).toEqual(["exists", "exists", "ok"]);
  expect(scene.all(reads(10), "n3")).toEqual(numbers(10));
});

test("keys that were taken over do not come back after a drop, nor in a new keyspace of that name", () => {
  const scene = new Scene();
  scene.fill(3);
  expect(scene.create().ok).toBe(true);
  expect(scene.admin("n2", { type: "keyspace-drop", name: "p" }).ok).toBe(true);
  expect(scene.all(["get p:k0", "set p:k1 anew"], "n3")).toEqual([null, "OK"]);
  expect(scene.create({ replication: "paxos" }).ok).toBe(true);
  expect(scene.all(reads(3))).toEqual([null, "anew", null]);
});

describe("hidden keys", () => {
  test.each(["raft", "gossip", "paxos"] as const)(
    "go to a %s keyspace, which keeps what it has itself",
    (replication) => {
      const scene = new Scene(1);
      expect(scene.create({ replication }).ok).toBe(true);
      scene.do("n1", "set p:both visible");
      scene.hide("p:both", "hidden");
      scene.hide("p:only", "hidden");
      scene.pass(500);
      expect(scene.admin("n2", { type: "keyspace-take-over", name: "p" })).toMatchObject({
        ok: false,
        message: expect.stringMatching(/taken over 1 key .* 1 key of the same name \("p:both"\)/),
      });
      expect(scene.all(["get p:both", "get p:only"], "n3")).toEqual(["visible", "hidden"]);
      expect(scene.keysOfDefault()).toBe(1);
      expect(scene.admin("n2", { type: "keyspace-take-over", name: "p", discard: true }).ok).toBe(true);
      expect(scene.do("n3", "get p:both")).toBe("visible");
      expect(scene.keysOfDefault()).toBe(0);
    },
  );

  test("go to a keyspace that merges although a key with the same long beginning does not fit", () => {
    const scene = new Scene(1);
    expect(scene.create({ replication: "gossip", conflicts: "max" }).ok).toBe(true);
    const beginning = `p:${"k".repeat(200)}`;
    scene.hide(`${beginning}a`, "7");
    scene.hide(`${beginning}b`, "text");
    scene.pass(500);
    expect(scene.admin("n2", { type: "keyspace-take-over", name: "p" }).ok).toBe(false);
    expect(scene.do("n3", `get ${beginning}a`)).toBe("7");
    expect(scene.keysOfDefault()).toBe(1);
  });

  test("do not replace what a replica that is away has acknowledged in a keyspace that merges", () => {
    const scene = new Scene(1, 4);
    scene.all(["mset p:k hidden", "set p:brief v px 100000", "hset p:h a hidden b 2", "zadd p:z 1 a -inf b"]);
    expect(scene.create({ replication: "gossip", shards: 1 }).ok).toBe(true);
    scene.upgrade();
    const writes = ["set p:k visible", "hset p:h a visible", "zadd p:z 7 a"];
    const away = NODES.find((name) => name !== scene.keeper)!;
    const [near, other] = NODES.filter((name) => name !== away) as [string, string];
    scene.pass(500);
    for (const name of [near, other]) scene.host(name).crash();
    expect(scene.all(writes, away)).toEqual(["OK", 1, 1]);
    scene.pass(500);
    scene.host(away).crash();
    for (const name of [near, other]) scene.host(name).start();
    scene.pass(5000);
    expect(scene.admin(near, { type: "keyspace-take-over", name: "p" })).toMatchObject({ ok: true });
    scene.host(away).start();
    scene.pass(10_000);
    const looks = ["get p:k", "hmget p:h a b", "zcount p:z 7 7", "zcount p:z -inf -inf"];
    for (const at of NODES) expect(scene.all(looks, at)).toEqual(["visible", ["visible", "2"], 1, 1]);
    expect(scene.do(away, "pttl p:brief")).toBeGreaterThan(0);
  });

  test("reappear when a keyspace created by version 4 is dropped, and the reply says so", () => {
    const scene = new Scene(1, 4);
    scene.do("n1", "set p:old hidden");
    expect(scene.create().ok).toBe(true);
    scene.upgrade();
    const result = scene.admin("n1", { type: "keyspace-drop", name: "p" });
    expect(result).toMatchObject({ ok: true, detail: expect.stringContaining("shows 1 key again") });
    expect(scene.do("n2", "get p:old")).toBe("hidden");
  });
});
