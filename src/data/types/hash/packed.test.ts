/** The rules of packed hashes (data/RECORDS.md). */
import { describe, expect, test } from "vitest";
import { extent, seeds } from "../../../../test/extent.ts";
import { encodeTerms } from "../../../api/types/hash/commit.ts";
import { SINCE } from "../../../core/versions.ts";
import { Dice, type Words } from "../../damage.testkit.ts";
import { call, plain, type Plain, Shard, type Word } from "../../data.testkit.ts";
import { bytesOfPiece, FATE } from "../../engine/keys/backup-pieces.ts";
import { checkRecords } from "../../engine/records.testkit.ts";
import { type Header, isPacked, keySpaceOf, RESERVED_IDS } from "../../engine/records/header.ts";
import { MAX_PACKED_BYTES, MAX_PACKED_FIELDS } from "../../engine/records/packed-hash.ts";
import { placed } from "../../scripts/scripts.testkit.ts";

const KEYS = ["a", "b", "c", "d"];

function unpacking(): Shard {
  const shard = new Shard();
  shard.clusterVersion = SINCE.packedHashes - 1;
  return shard;
}

const headerOf = (shard: Shard, key: string): Header | undefined => shard.records.get(keySpaceOf(0), key);

function formOf(shard: Shard, key: string): "absent" | "packed" | "unpacked" {
  const header = headerOf(shard, key);
  return header === undefined ? "absent" : isPacked(header) ? "packed" : "unpacked";
}

const pairs = (count: number): Word[] => Array.from({ length: count }, (_, at) => [`f${99 - at}`, at]).flat();

describe("the form", () => {
  test("a small hash is one record, which a write and a read touch alone", () => {
    const shard = new Shard();
    shard.run("hset", "a", "name", "Ada", "born", 1815);
    shard.run("hincrby", "a", "born", 1);
    expect(Object.keys(shard.records.dump())).toEqual([`${keySpaceOf(0)}/a`]);
    expect(shard.machine.read(call("hgetall", "a")).type).toBe("done");
    shard.run("del", "a");
    expect([shard.records.spaces.size, shard.records.dropped.size]).toEqual([0, 0]);
  });

  test.each<[string, Word[], Words]>([
    ["one more field", pairs(MAX_PACKED_FIELDS), ["hset", "a", "more", 1]],
    [
      "one more byte",
      ["f", "9".repeat(MAX_PACKED_BYTES - 5)],
      ["hset", "a", "f", "9".repeat(MAX_PACKED_BYTES - 4)],
    ],
    ["a carry", ["pad", "x".repeat(MAX_PACKED_BYTES - 13), "f", 9], ["hincrby", "a", "f", 1]],
    ["a deadline", pairs(3), ["hexpire", "a", 60, "fields", 1, "f98"]],
  ])("%s unpacks it for good, with its expiry and its order", (_, fields, [name, ...args]) => {
    const shard = new Shard();
    shard.run("hset", "a", ...fields);
    shard.run("expire", "a", 100);
    const names = shard.run("hkeys", "a") as string[];
    expect(formOf(shard, "a")).toBe("packed");
    shard.run(name, ...args);
    expect([formOf(shard, "a"), shard.run("ttl", "a")]).toEqual(["unpacked", 100]);
    expect((shard.run("hkeys", "a") as string[]).slice(0, names.length)).toEqual(names);
    shard.run("hset", "a", "last", 1);
    shard.run("hdel", "a", "more", ...names);
    expect(formOf(shard, "a")).toBe("unpacked");
    checkRecords(shard);
  });

  test("nothing is packed beside nodes of 1.4.0, and their hashes keep their records afterwards", () => {
    const shard = unpacking();
    shard.run("hset", "a", "z", 1, "y", 2);
    shard.clusterVersion = SINCE.packedHashes;
    shard.run("hset", "a", "x", 3);
    shard.run("hset", "b", "x", 3);
    expect([formOf(shard, "a"), formOf(shard, "b")]).toEqual(["unpacked", "packed"]);
    expect(shard.run("hkeys", "a")).toEqual(["z", "y", "x"]);
    // A new leader may not have heard of the upgrade yet.
    shard.clusterVersion--;
    expect([shard.run("hset", "b", "w", 4), shard.run("hvals", "b")]).toEqual([1, ["3", "4"]]);
    checkRecords(shard);
  });

  test("a scan goes on from its cursor after the hash was unpacked", () => {
    const shard = new Shard();
    shard.run("hset", "a", "d", 4, "b", 2, "a", 1, "c", 3);
    const [cursor, first] = shard.run(".hscan", "a", "", 2, "") as [string, Plain];
    shard.run("hset", "a", "a", "x".repeat(MAX_PACKED_BYTES));
    expect([first, shard.run(".hscan", "a", cursor, 2, "")]).toEqual([
      ["a", "1", "b", "2"],
      [null, ["c", "3", "d", "4"]],
    ]);
  });

  test("commands of two shards that pause in turn keep their fields apart", () => {
    const runs = ["x", "y"].map((field) => {
      const shard = new Shard();
      const hset = call("hset", "a", ...Array.from({ length: 3000 }, (_, at) => [field, at]).flat());
      const { time, seed, maxValueBytes, clusterVersion } = shard;
      const operations = [{ kind: "command", ...hset } as const];
      return { shard, run: shard.machine.start({ time, seed, maxValueBytes, clusterVersion, operations }) };
    });
    let turns = 0;
    for (; runs[0]!.shard.machine.busy; turns++) for (const { run } of runs) run.next();
    expect(turns).toBeGreaterThan(2);
    expect(runs.map(({ shard }) => shard.run("hgetall", "a"))).toEqual([
      { map: [["x", "2999"]] },
      { map: [["y", "2999"]] },
    ]);
  });
});

describe("from elsewhere", () => {
  const source = new Shard();
  source.run("hset", "a", "f", "12345", "g", "");
  const header = headerOf(source, "a")!;
  const restore = (shard: Shard, bytes: Uint8Array): Plain =>
    shard.run(".restore", 0, "t", "a", bytesOfPiece({ key: "a", follows: "", elements: [], header: bytes }));

  test("a restore takes a packed hash, unless nodes of 1.4.0 may still be replicas", () => {
    const [shard, mixed] = [new Shard(), unpacking()];
    expect([restore(shard, header), shard.run("hvals", "a")]).toEqual([[FATE.restored], ["12345", ""]]);
    expect(restore(mixed, header)).toEqual({ error: expect.stringContaining("unknown to this version") });
  });

  test("a restore refuses a header that is cut short, miscounted, or has a field twice", () => {
    const shard = new Shard();
    const cut = Array.from({ length: header.length - 1 }, (_, length) => header.subarray(0, length + 1));
    const twice = header.with(header.length - 1, "f".charCodeAt(0));
    for (const bytes of [...cut, header.with(9, 3), twice])
      expect(restore(shard, bytes)).toEqual({ error: expect.stringContaining("does not fit its type") });
    expect(shard.run("exists", "a")).toBe(0);
  });

  test("an import holds each field against the keyspace's limit for values", () => {
    const shard = new Shard();
    const exported = source.run(".export", "a") as string;
    shard.maxValueBytes = 4;
    expect(shard.run(".import", "b", exported)).toEqual({ error: expect.any(String) });
    shard.maxValueBytes = 5;
    expect([shard.run(".import", "b", exported), shard.run("hget", "b", "f")]).toEqual([
      { status: "OK" },
      "12345",
    ]);
  });
});

/** Hashes around the limits, in all their commands and in those for any key. */
function anyWords(dice: Dice): Words {
  const [key, other] = [dice.pick(KEYS), dice.pick(KEYS)];
  const field = (): string =>
    dice.below(200) === 0
      ? RESERVED_IDS
      : dice.pick(["", "m", "o", "s0", "\xfe\0", `f${dice.below(50)}`, `f${dice.below(9)}`]);
  const value = (): Word => dice.pick([dice.below(99), dice.below(99), "", "v".repeat(dice.below(9) ** 3)]);
  const fields = (): Word[] => ["fields", 2, field(), field()];
  const rare: Words[] = [
    ["hset", key, ...pairs(MAX_PACKED_FIELDS - dice.below(5))],
    ["hpexpire", key, dice.below(900), ...fields()],
    ["hgetex", key, ...dice.pick([[], ["persist"], ["px", 300]]), ...fields()],
    ["hsetex", key, ...dice.pick([[], ["fnx"], ["px", 300]]), "fields", 1, field(), value()],
    [dice.pick(["hgetdel", "hpersist", "hpttl"]), key, ...fields()],
    ["set", key, 1],
    ["sadd", key, "member"],
    ["copy", key, other, "replace"],
    ["rename", key, other],
    ["pexpire", key, dice.below(900)],
    ["persist", key],
    [".expire"],
  ];
  return dice.pick<Words>([
    dice.pick(rare),
    dice.pick(rare),
    ["del", key],
    ["hset", key, ...dice.many(6, () => [field(), value()])],
    ["hset", key, field(), value()],
    ["hsetnx", key, field(), value()],
    [dice.pick(["hincrby", "hincrbyfloat"]), key, field(), dice.below(999)],
    ["hdel", key, ...dice.many(6, () => [field()])],
    [dice.pick(["hget", "hexists", "hstrlen", "hmget"]), key, field()],
    [dice.pick(["hgetall", "hkeys", "hvals", "hlen", "type", "pttl", "get", "dump", ".entry"]), key],
    ["hrandfield", key, ...dice.pick([[], [3], [99], [-5, "withvalues"]])],
    [".hscan", key, field(), 1 + dice.below(9), dice.pick(["", "f*"])],
    [".hrange", key, field(), field(), 1 + dice.below(9), dice.below(2)],
    dice.pick<Words>([
      [".hload", key, other],
      ["object", "encoding", key],
    ]),
  ]);
}

const CALL_ALL = `
local replies = {}
for at, words in ipairs(cjson.decode(ARGV[1])) do replies[at] = redis.pcall(unpack(words)) end
return replies`;

/** The same dice make the same step on any shard that gives the same replies. */
function step(shard: Shard, dice: Dice): unknown {
  const [key, other] = [dice.pick(KEYS), dice.pick(KEYS)];
  const some = (): Words[] => Array.from({ length: 1 + dice.below(6) }, () => anyWords(dice));
  const isPublic = ([name]: Words): boolean => !name.startsWith(".");
  switch (dice.below(12)) {
    case 0: {
      const calls = some().map((words) => call(...words));
      return shard.order({
        kind: "transaction",
        calls,
        watched: [],
        ...dice.pick([{}, { mode: "atomic" } as const]),
      });
    }
    case 1: {
      const scripts = [some(), some()].map((all) => JSON.stringify(all.filter(isPublic)));
      return shard.write(...scripts.map((words) => placed(["eval", CALL_ALL, 0, words]))).map(plain);
    }
    case 2: {
      const [read, ...write] = dice.pick([
        [".export", ".import", other],
        ["dump", "restore", other, 0],
      ] as const);
      const value = shard.run(read, key);
      const options = read === "dump" ? ["replace"] : [];
      return typeof value === "string" ? shard.run(write[0], ...write.slice(1), value, ...options) : value;
    }
    case 3: {
      const removed = dice.many(4, () => [`f${dice.below(9)}`]);
      const version = shard.run(".version", key) as number;
      const terms = { version, expiry: dice.pick([null, 0, 500]), frees: false, removed: removed.length };
      const set = dice.many(4, () => [`f${dice.below(9)}`, "v".repeat(dice.below(20) ** 2)]);
      return shard.run(".hcommit", key, encodeTerms(terms), ...removed, ...set);
    }
    default: {
      const words = anyWords(dice);
      // Only in the log do replicas draw alike.
      return words[0] === "hrandfield" ? shard.write(call(...words)).map(plain) : shard.run(...words);
    }
  }
}

test.each(seeds(extent({ gate: 4, soak: 40 })))(
  "seed %i: replies, events and the size are those of a shard that packs nothing",
  (seed) => {
    const sides = [unpacking(), new Shard()].map((shard) => ({ shard, dice: new Dice(seed) }));
    const forms = new Map<string, string>();
    const changes = new Set<string>();
    for (let turn = 0; turn < 1000; turn++) {
      const [expected, actual] = sides.map(({ shard, dice }) => {
        const { history } = shard.machine;
        // Odd seeds count from the start, and even ones measure what is there.
        if (turn === (seed % 2 === 1 ? 0 : 500)) {
          shard.run(".bound", 1, 10_000_000, "allkeys-lru");
          for (let round = 0; round < 3; round++) shard.run(".measure");
        }
        const { revision } = history;
        shard.time += dice.below(20);
        const reply = step(shard, dice);
        const events = [false, true].map((causes) => history.after(revision, "", Infinity, causes));
        return { reply, events, bytes: shard.machine.bound?.size?.bytes };
      });
      expect(actual, `turn ${turn}`).toEqual(expected);
      for (const key of KEYS) {
        const form = formOf(sides[1]!.shard, key);
        changes.add(`${forms.get(key)} to ${form}`);
        forms.set(key, form);
        expect(formOf(sides[0]!.shard, key)).not.toBe("packed");
      }
      if (turn % 100 === 99) for (const { shard } of sides) checkRecords(shard);
    }
    expect([...changes]).toEqual(expect.arrayContaining(["packed to unpacked", "packed to absent"]));
    expect(sides[1]!.shard.machine.bound?.size?.isComplete).toBe(true);
  },
);
