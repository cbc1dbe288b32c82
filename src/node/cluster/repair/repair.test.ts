/** Stories of records that have come back, or gone back to an older value, in virtual time. */
import { describe, expect, test } from "vitest";
import { extent, seeds } from "../../../../test/extent.ts";
import type { Replication } from "../../../core/replication/replications.ts";
import type { Reply } from "../../../core/reply.ts";
import type { Asked } from "../../../sim/stories.testkit.ts";
import { commandCall } from "../../../sim/operations/workload.ts";
import { shardStateOf } from "../../replicas/shard-applier.ts";
import { element, Harm, header, statesOf, unpackedHash } from "./harm.testkit.ts";

const many = (count: number, word: (i: number) => string): string =>
  Array.from({ length: count }, (_, i) => word(i)).join(" ");

const isRoot = (id: string): boolean => id.endsWith("\0\0\0\0\0\0");

const AFFECTED = ["u:counter", "u:gone", "u:hash", "u:list", "u:set", "u:ttl"];
const all = (state: string) => Object.fromEntries(AFFECTED.map((key) => [key, state]));

/** Each replica is wrong in other records, and two of them within one hash. */
function allDiffer(replication: Replication = "raft", seed = 1): Harm {
  const story = new Harm(3, replication, seed);
  story.run(
    unpackedHash("u:hash", "a 1 b 1 c 1"),
    "sadd u:set x y",
    "sadd u:purged p",
    "set u:counter 1",
    "set u:gone 1",
  );
  story.run("set u:ttl 1 ex 9000", "rpush u:list 1 2", "set u:twice 1");
  story.run("set u:intact 1");
  story.remember();
  story.run("hdel u:hash a b", "srem u:set x", "del u:purged u:gone u:twice", "set u:counter 100");
  story.run("persist u:ttl", "lpop u:list");
  story.revert("n1", element("a"), header("u:gone"), element("p"));
  story.revert("n2", element("b"), header("u:counter"), header("u:twice"), (letter) => letter === "x");
  story.revert("n3", element("x"), (letter, id) => letter === "e" && id.startsWith("l"));
  // These spread the harm to a count, and to the meta.
  story.run("sadd u:set x", "del u:twice");
  return story;
}

/** Writes to the damaged keys. */
class Writers {
  readonly #story: Harm;
  readonly #increments: Asked[] = [];
  readonly #fields: Asked[] = [];

  constructor(story: Harm) {
    this.#story = story;
  }

  readonly write = (through = "n1"): void => {
    this.#increments.push(this.#story.ask(through, "incr u:counter"));
    this.#fields.push(this.#story.ask(through, `hset u:hash f${this.#fields.length} 1`));
  };

  /** Returns how many writes have failed. */
  expectNoLoss(): number {
    const story = this.#story;
    const increments = story.answers(this.#increments).filter((answer) => typeof answer === "number");
    const added = Number(story.do("n1", "get u:counter")) - 100;
    expect(added).toBeGreaterThanOrEqual(increments.length);
    expect(added).toBeLessThanOrEqual(this.#increments.length);
    const acknowledged = story.answers(this.#fields).flatMap((answer, i) => (answer === 1 ? `f${i}` : []));
    expect(story.do("n1", "hkeys u:hash")).toEqual(expect.arrayContaining(acknowledged));
    expect(story.do("n1", "hmget u:hash a b c")).toEqual([null, null, "1"]);
    return 2 * this.#fields.length - increments.length - acknowledged.length;
  }
}

describe("a pause that a busy node has missed", () => {
  /** Has a follower stand still for longer than a pause lasts, before the pauses that `isMissed` chooses. */
  function repairWithBusyNode(isMissed: (pause: number) => boolean) {
    const story = allDiffer();
    const leader = story.leaderOf("u:hash");
    const busy = story.othersThan(leader).at(-1)!;
    const replica = leader.node!.running!.context.replicas.ordered(story.group)!;
    const pauseAt = replica.pauseAt.bind(replica);
    let pauses = 0;
    replica.pauseAt = (...call) => {
      if (isMissed(++pauses))
        story.cluster.network.setDelay(leader.name, busy.name, { min: 3200, max: 3200 });
      story.cluster.scheduler.after(1, () => story.cluster.network.setDelay(leader.name, busy.name, null));
      pauseAt(...call);
    };
    story.cluster.network.setFaults({ silenceCloses: false });
    return { story, result: story.verify({}) };
  }

  test.each([1, 2])("is repeated, if it was number %i", (missed) => {
    const { story, result } = repairWithBusyNode((pause) => pause === missed);
    expect(result.damage).toMatchObject({ remains: false });
    expect(statesOf(result)).toEqual(all("repaired"));
    story.expectClean();
  });

  test("is not repeated for ever", () => {
    const { result } = repairWithBusyNode(() => true);
    expect(result.damage).toMatchObject({ remains: true });
    expect(result.damage!.notes.at(-1)).toMatch(/^not finished: n\d: it did not answer/);
  });
});

test("of two replicas, the preferred one does not replace an intact collection with a damaged one", () => {
  const story = new Harm(2);
  story.run(unpackedHash("u:c", "a 1"));
  story.remember();
  story.run("del u:c", unpackedHash("u:c", "b 2"));
  story.revert("n1", header("u:c"));
  expect(statesOf(story.verify({ prefer: ["n1"] }))).toEqual({ "u:c": "preferred" });
  expect(story.do("n1", "hkeys u:c")).toEqual(["b"]);
  story.expectClean();
});

test("a node with a wrong replica does not heal while another node is wrong in another shard", () => {
  const story = new Harm();
  const shards = [
    { key: "u:gone", wrong: "n2", group: story.group },
    { key: "gone", wrong: "n3", group: story.host("n1").node!.groupOfKey(Buffer.from("gone"), 0)! },
  ];
  for (const { key, wrong, group } of shards) {
    story.group = group;
    story.run(`set ${key} 1`);
    story.remember();
    story.run(`del ${key}`);
    story.revert(wrong, header(key));
  }
  expect(story.verify().replicas.map(({ state }) => state)).toEqual(["equal", "equal", "wrong"]);
  story.pass(30_000);
  expect(story.statusOf("n3")).toMatchObject({
    id: 3,
    storage: { problem: expect.stringContaining("--repair") },
  });
  for (const { key, group } of shards) {
    story.group = group;
    expect(statesOf(story.verify({}))).toEqual({ [key]: "repaired" });
  }
  story.expectClean();
});

describe("replicas that all differ", () => {
  test.each(["raft", "primary", "chain", "active"] as const)(
    "%s: keys are named, and repaired during writes",
    (replication) => {
      const story = allDiffer(replication);
      const found = story.verify();
      expect(found.replicas.map(({ state }) => state)).toEqual(["differs", "differs", "differs"]);
      expect(statesOf(found)).toEqual(all("differs"));

      const writers = new Writers(story);
      const repaired = story.verify({}, writers.write);
      expect(repaired).toMatchObject({ equal: true, damage: { remains: false } });
      expect(statesOf(repaired)).toEqual(all("repaired"));
      writers.expectNoLoss();
      story.expectClean();
      expect(["get u:gone", "scard u:set", "lrange u:list 0 -1"].map((read) => story.do("n1", read))).toEqual(
        [null, 2, ["2"]],
      );
      const metas = story.names.map((name) =>
        shardStateOf(story.host(name).node!.running!.replicas.get(story.group))!.meta(),
      );
      expect(metas).toEqual([metas[0], metas[0], metas[0]]);
    },
  );

  test("a repair refuses no write to keys that no comparison has closed", () => {
    const story = allDiffer();
    const writers = new Writers(story);
    expect(statesOf(story.verify({}, writers.write))).toEqual(all("repaired"));
    expect(writers.expectNoLoss()).toBe(0);
  });

  test.each(seeds(extent({ gate: 3, soak: 120 })))(
    "a repair that a fault interrupts can be repeated, seed %i",
    (seed) => {
      const story = allDiffer((["raft", "primary", "chain", "active", "raft"] as const)[seed % 5], seed);
      const writers = new Writers(story);
      const victim = story.cluster.hosts[seed % 3]!;
      const through = story.othersThan(victim)[0]!;
      through.node!.admin({ type: "verify", group: story.group, repair: {} }, () => undefined);
      for (let left = (seed * 17) % 61; left > 0; left--) {
        writers.write(through.name);
        story.pass(5);
      }
      if (seed % 2 === 0) story.isolate(victim);
      else victim.crash();
      story.pass(10_000);
      expect(story.do(through.name, "set u:intact 2")).toBe("OK");
      if (seed % 2 === 0) story.cluster.network.heal();
      else victim.start();
      story.ready();
      story.pass(10_000);

      expect(story.verify({}, writers.write)).toMatchObject({ equal: true, damage: { remains: false } });
      writers.expectNoLoss();
      story.expectClean();
    },
  );

  test.each(["raft", "chain"] as const)("%s: nothing is repaired while a replica is down", (replication) => {
    const story = allDiffer(replication);
    story.host("n3").crash();
    story.pass(5000);
    const result = story.verify({ prefer: ["n1"] });
    expect(result.damage!.notes).toContain("not finished: a repair needs n3 too, up and on the same release");
    expect(statesOf(result)["u:gone"]).toBe("differs");
  });

  test("a replica that has numbered its commands differently, and so mixed up collections, is repaired", () => {
    const story = new Harm();
    story.run("set u:flag 1");
    story.remember();
    story.run("del u:flag");
    story.revert("n2", header("u:flag"));
    const script = "if redis.call('get', KEYS[1]) then redis.call('del', KEYS[1]) end";
    story.host("n1").node!.execute(commandCall("eval", script, "1", "u:flag"), {}, () => undefined);
    story.pass(500);
    story.run("sadd u:a a", "sadd u:b b", "sadd u:c c");
    let written = 0;
    const result = story.verify({}, () => story.ask("n1", `sadd u:new${written++} m`));
    expect(statesOf(result)).toMatchObject({ "u:a": "repaired", "u:b": "repaired", "u:c": "repaired" });
    story.expectClean();
    for (let i = 0; i < written; i++) expect(story.do("n2", `sismember u:new${i} m`)).toBe(1);
  });

  test("a collection of several pages, and a value of several pieces, are repaired", () => {
    const story = new Harm();
    story.run(`sadd u:set ${many(5000, (i) => `m${i}`)}`, "set u:long short");
    story.remember();
    story.run("srem u:set m0 m999", "setrange u:long 1048570 end");
    story.revert("n1", element("m0"), header("u:long"));
    story.revert("n2", element("m999"));
    expect(statesOf(story.verify({}))).toEqual({ "u:long": "repaired", "u:set": "repaired" });
    story.expectClean();
  });
});

test("a miscounted collection is recounted on all replicas, during writes", () => {
  const story = new Harm();
  story.run("sadd u:c a b");
  story.remember();
  story.run("srem u:c a");
  for (const name of story.names) story.revert(name, element("a"));
  let size = 2;
  expect(statesOf(story.verify({}, () => story.ask("n1", `sadd u:c ${size++}`)))).toEqual({
    "u:c": "recounted",
  });
  story.expectClean();
  expect(story.do("n1", "scard u:c")).toBe(size);
});

test("an intact hash decides which fields there are, and the majority their values", () => {
  const story = new Harm();
  story.run(unpackedHash("u:c", "a 1 b old"));
  story.remember();
  story.run("hdel u:c a", "hset u:c b new");
  for (const name of story.names) story.revert(name, element(name === "n3" ? "b" : "a"));
  expect(statesOf(story.verify({}))).toEqual({ "u:c": "preferred" });
  story.expectClean();
  expect(story.do("n1", "hvals u:c")).toEqual(["new"]);
});

test("an old header of a packed hash is replaced, also where the others have unpacked it since", () => {
  const story = new Harm();
  story.run("hset u:small a old", "hset u:grown a old");
  story.remember();
  story.run("hset u:small a new", `hset u:grown a new b ${"x".repeat(1000)}`);
  story.revert("n2", header("u:small"), header("u:grown"), element("b"));
  expect(statesOf(story.verify({}))).toEqual({ "u:grown": "repaired", "u:small": "repaired" });
  story.expectClean();
  expect(["small", "grown"].map((key) => story.do("n2", `hget u:${key} a`))).toEqual(["new", "new"]);
});

test("of two replicas, the operator has to prefer one", () => {
  const story = new Harm(2);
  story.run("set u:a old ex 9000");
  story.remember();
  story.run("set u:a new ex 8000");
  story.revert("n1", header("u:a"));
  expect(statesOf(story.verify({}))).toEqual({ "u:a": "undecided" });
  expect(statesOf(story.verify({ prefer: ["n9", "n2", "n1"] }))).toEqual({ "u:a": "preferred" });
  story.expectClean();
  expect(story.do("n1", "get u:a")).toBe("new");
});

describe("on a single node", () => {
  const DAMAGED = /^DAMAGED The collection "u:c" is damaged/;

  function harmed(
    before: readonly string[],
    after: string,
    ...choices: Parameters<Harm["revert"]>[1][]
  ): Harm {
    const story = new Harm(1);
    story.run(...before);
    story.remember();
    story.run(after);
    story.revert("n1", ...choices);
    return story;
  }

  describe.each([
    ["a set", ["sadd u:c a b"], "srem", "scard", 2, ["smembers u:c", "sunion u:none u:c", "zunion 1 u:c"]],
    ["a hash", [unpackedHash("u:c", "a 1 b 1")], "hdel", "hlen", 2, ["hkeys u:c", "dump u:c"]],
    [
      "a hash with deadlines",
      ["hset u:c a 1 b 1", "hexpire u:c 900 fields 1 b"],
      "hdel",
      "hlen",
      2,
      ["hkeys u:c"],
    ],
    [
      "a large one",
      [`hset u:c a 1 ${many(1100, (i) => `${i} 1`)}`, "hexpire u:c 900 fields 1 7"],
      "hdel",
      "hlen",
      1101,
      ["hkeys u:c"],
    ],
  ])("%s", (_, before, remove, count, size, reads) => {
    test.each([
      ["more", element("a"), size],
      ["fewer", header("u:c"), size - 1],
    ])("with %s elements than it counts is reported, and recounted", (_how, choice, found) => {
      const story = harmed(before, `${remove} u:c a`, choice);
      for (const read of reads) expect(story.do("n1", read)).toMatch(DAMAGED);
      expect(statesOf(story.verify())).toEqual({ "u:c": "damaged" });
      expect(statesOf(story.verify({}))).toEqual({ "u:c": "recounted" });
      story.expectClean();
      expect(story.do("n1", `${count} u:c`)).toBe(found);
      story.run(...reads);
    });
  });

  test.each(["1 a", "2 a b"])("a deadline that has come back is not counted as a field (%s)", (fields) => {
    const before = ["hset u:c a 1 b 1", `hexpire u:c 900 fields ${fields}`];
    const story = harmed(before, "hpersist u:c fields 1 a", (_, id) => id.endsWith("\xffda"));
    expect(statesOf(story.verify({}))).toEqual({ "u:c": "damaged" });
    expect(story.do("n1", "hlen u:c")).toBe(2);
    story.run("del u:c", "hset u:c a 1 b 1");
    story.expectClean();
  });

  test("a command in the log reports it too", () => {
    const story = harmed(["sadd u:c a b"], "srem u:c a", element("a"));
    expect(story.do("n1", "sunionstore u:d u:c")).toMatch(DAMAGED);
  });

  test("a count below zero is damage too", () => {
    const story = harmed(["sadd u:c a b"], "srem u:c a", element("a"));
    story.run("srem u:c a b");
    expect(story.do("n1", "smembers u:c")).toMatch(DAMAGED);
    expect(statesOf(story.verify({}))).toEqual({ "u:c": "removed" });
    story.expectClean();
  });

  test.each([
    ["rpush u:c a", "del u:c"],
    ["zadd u:c 1 a", "del u:c"],
    ["xadd u:c * a 1", "del u:c"],
    ["queue.add u:c a", "del u:c"],
    ["lock.acquire u:c me 900000", "del u:c"],
    ["sadd u:c a", "rename u:c u:d"],
  ])("the header that has outlived `%s` and `%s` is removed", (create, remove) => {
    const story = harmed([create], remove, header("u:c"));
    expect(statesOf(story.verify({}))).toEqual({ "u:c": "removed" });
    story.expectClean();
    expect(story.do("n1", "exists u:c")).toBe(0);
  });

  test("a write that depends on a repair survives a power cut right after it", () => {
    const story = harmed(["sadd u:c a"], "del u:c", header("u:c"));
    story.host("n1").node!.admin({ type: "verify", group: story.group, repair: {} }, () => undefined);
    story.host("n1").store.setDelay(100);
    story.until("the commit", () => story.logged.some((line) => line.includes("repairing a key")));
    expect(story.do("n1", "setnx u:c mine")).toBe(1);
    story.host("n1").store.setFull(true);
    story.host("n1").crash();
    story.host("n1").store.setFull(false);
    story.host("n1").start();
    story.ready();
    expect(story.do("n1", "get u:c")).toBe("mine");
  });

  const long = "x".repeat(400);

  test.each([
    [[`rpush u:c ${long} b`], "lpop u:c", "llen"],
    [[`zadd u:c 1 ${long} 2 b`], `zrem u:c ${long}`, "zcard"],
    [[`xadd u:c 1 a ${long}`, "xadd u:c 2 b 1"], "xdel u:c 1", "xlen"],
  ])(
    "a tree with a surplus record is named, and rebuilt by DUMP and RESTORE (%#)",
    (before, remove, count) => {
      const story = harmed(before, remove, (letter, id) => letter === "e" && id.endsWith("\0\x01"));
      expect(statesOf(story.verify({}))).toEqual({ "u:c": "damaged" });
      const script =
        "return redis.call('RESTORE', KEYS[1], math.max(0, redis.call('PTTL', KEYS[1])), redis.call('DUMP', KEYS[1]), 'REPLACE')";
      const replies: Reply[] = [];
      story
        .host("n1")
        .node!.execute(commandCall("eval", script, "1", "u:c"), {}, (reply) => replies.push(reply));
      story.until("the script", () => replies.length > 0);
      story.expectClean();
      expect(story.do("n1", `${count} u:c`)).toBe(1);
    },
  );

  test.each([
    [`rpush u:c ${many(600, String)}`, "lpop u:c", isRoot],
    [`xadd u:c 1 a ${long}`, "xadd u:c maxlen 1 2 a " + long, isRoot],
    [`zadd u:c ${many(300, (i) => `${i} x${i}`)}`, "zadd u:c 7.5 x7", (id: string) => id === "mx7"],
  ])(
    "a tree with an older record is named, although the number of records is right (%#)",
    (before, after, chosen) => {
      const story = harmed([before], after, (letter, id) => letter === "e" && chosen(id));
      expect(statesOf(story.verify({}))).toEqual({ "u:c": "damaged" });
    },
  );

  test("a page that its parent has counted differently is never read or dumped", () => {
    const story = harmed(
      [`rpush u:c ${many(600, String)}`],
      "rpush u:c x y",
      (letter, id) => letter === "e" && !isRoot(id),
    );
    for (const read of ["lrange u:c 0 -1", "dump u:c"]) expect(story.do("n1", read)).toMatch(DAMAGED);
  });

  test("intact trees of every shape are not named", () => {
    const story = new Harm(1);
    const text = (i: number): string =>
      String((i * 7919) % 1000).padStart([1, 119, 120, 121, 400][i % 5]!, "x");
    story.run(
      `rpush u:l ${many(900, text)}`,
      `zadd u:z -0 zero inf top ${many(900, (i) => `${i % 3} ${text(i)}`)}`,
    );
    for (let i = 1; i < 60; i++) story.run(`xadd u:x ${i} a ${text(i)}`);
    story.run(
      "xgroup create u:x readers 0",
      "xreadgroup group readers me streams u:x >",
      unpackedHash("u:h", "l\0\0\0\0\0\0 1"),
    );
    for (const left of [500, 40, 3, 1]) {
      expect(statesOf(story.verify())).toEqual({});
      story.run(`ltrim u:l -${left} -1`, `zremrangebyrank u:z 1 -${left}`, `xtrim u:x maxlen ${left}`);
      story.run("zunionstore u:copy 1 u:z", "zincrby u:z 1 zero");
    }
    story.expectClean();
  });

  test("a queue with a surplus record is named, and can be deleted", () => {
    const story = harmed(["queue.add u:c a"], "queue.add u:c b", header("u:c"));
    expect(statesOf(story.verify({}))).toEqual({ "u:c": "damaged" });
    story.run("del u:c");
    story.expectClean();
  });

  test("a read of a list that lacks a record fails, and the node goes on", () => {
    const story = harmed([`rpush u:c ${long} b`], "lpop u:c", (letter, id) => letter === "e" && isRoot(id));
    expect(story.do("n1", "lrange u:c 0 -1")).toMatch(DAMAGED);
    story.run("del u:c");
    story.expectClean();
  });

  test("a string that is back shows in the number of keys, and deleting it leaves a shard that opens", () => {
    const story = harmed(["set u:c 1"], "del u:c", header("u:c"));
    expect(story.verify().damage).toEqual({
      remains: true,
      keys: [],
      notes: ["n1: keys: 1 more than counted"],
    });
    story.run("del u:c");
    story.pass(3000);
    story.host("n1").crash();
    story.host("n1").start();
    story.ready();
    story.expectClean();
  });
});
