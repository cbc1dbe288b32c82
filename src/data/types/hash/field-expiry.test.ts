import * as fc from "fast-check";
import { expect, test } from "vitest";
import { tries } from "../../../../test/extent.ts";
import { binaryBytes } from "../../../core/bytes.ts";
import { call, plain, Shard } from "../../data.testkit.ts";
import { bytesOfPiece } from "../../engine/keys/backup-pieces.ts";
import { elementSpace, keySpaceOf, RESERVED_IDS } from "../../engine/records/header.ts";
import { checkRecords } from "../../engine/records.testkit.ts";
import { evaluate, failure } from "../../scripts/scripts.testkit.ts";

const HOUR = 3_600_000;

/** Time passes, and the leader frees what is due. */
function pass(shard: Shard, milliseconds: number): void {
  shard.time += milliseconds;
  while (shard.run(".expire") === shard.machine.logTime);
}

/** Only the log time advances. */
function tick(shard: Shard, milliseconds: number): void {
  shard.time += milliseconds;
  shard.run("del", "nothing");
}

/** `a` expires in 100 ms, `b` in 200, and `c` never. */
function shardWithHash(): Shard {
  const shard = new Shard();
  shard.run("hset", "h", "a", 1, "b", 2, "c", 3);
  shard.run("hpexpire", "h", 100, "fields", 1, "a");
  shard.run("hpexpire", "h", 200, "fields", 1, "b");
  return shard;
}

const left = (shard: Shard, key = "h") => shard.run("hpttl", key, "fields", 3, "a", "b", "c");

test("commands agree with a model, whether or not expired fields have been removed", async () => {
  const field = fc.constantFrom("a", "b", "c", "", "x".repeat(200), "\xff");
  const action = fc.constantFrom(
    ..."hset hsetnx hincrby hdel hgetdel hpexpire hsetex hpersist tick pass".split(" "),
  );
  const property = fc.property(fc.array(fc.tuple(action, field, fc.nat(9)), { minLength: 40 }), (steps) => {
    const shard = new Shard();
    const model = new Map<string, { value: number; at: number }>();
    for (const [name, id, n] of steps) {
      const old = model.get(id);
      const check = (reply: unknown, ...words: (string | number)[]): void =>
        expect(shard.run(name, "h", ...words)).toEqual(reply);
      if (name === "tick" || name === "pass") (name === "tick" ? tick : pass)(shard, n);
      else if (name === "hset" || name === "hsetnx") {
        check(old ? 0 : 1, id, n);
        if (name === "hset" || !old) model.set(id, { value: n, at: Infinity });
      } else if (name === "hincrby") {
        model.set(id, { value: (old?.value ?? 0) + n, at: old?.at ?? Infinity });
        check(model.get(id)!.value, id, n);
      } else if (name === "hsetex") {
        check(1, "px", n, "fields", 1, id, n);
        model.set(id, { value: n, at: shard.time + n });
      } else if (name === "hpexpire") {
        check([old ? (n === 0 ? 2 : 1) : -2], n, "fields", 1, id);
        if (old) old.at = shard.time + n;
      } else if (name === "hpersist") {
        check([old ? (old.at === Infinity ? -1 : 1) : -2], "fields", 1, id);
        if (old) old.at = Infinity;
      } else {
        if (name === "hdel") check(old ? 1 : 0, id);
        else check([old ? String(old.value) : null], "fields", 1, id);
        model.delete(id);
      }
      for (const [each, { at }] of model) if (at <= shard.time) model.delete(each);
      const names = [...model.keys()];
      const pairs = names.map((each) => [each, String(model.get(each)!.value)]);
      expect([
        shard.run("hgetall", "h"),
        shard.run("hlen", "h"),
        shard.run("exists", "h"),
        shard.run("hexists", "h", id),
        (shard.run("hrandfield", "h", 10) as string[]).toSorted(),
        shard.run(".hscan", "h", "", 7, ""),
      ]).toEqual([
        { map: pairs },
        model.size,
        Math.min(1, model.size),
        Number(model.has(id)),
        names.toSorted(),
        [null, names.toSorted().flatMap((each) => pairs[names.indexOf(each)]!)],
      ]);
    }
    checkRecords(shard);
  });
  await fc.assert(property, { ...tries(30), seed: 1 });
});

test("fields are removed in bounded steps, and the key goes with the last", () => {
  const shard = new Shard();
  const fields = Array.from({ length: 1200 }, (_, i) => `f${i}`);
  shard.run("hsetex", "h", "px", 100, "fields", fields.length, ...fields.flatMap((field) => [field, 1]));
  shard.run("hsetex", "h", "px", 200, "fields", 1, "last", 1);
  expect(shard.expiries).toContain(shard.time + 100);
  expect(shard.run(".next-expiry")).toBe(shard.time + 100);
  tick(shard, 100);
  expect([shard.run("hlen", "h"), shard.run("hrandfield", "h", -2)]).toEqual([1, ["last", "last"]]);
  const { time } = shard;
  expect([1, 2, 3].map(() => shard.run(".expire"))).toEqual([time, time, time + 100]);
  checkRecords(shard);
  pass(shard, 100);
  expect(shard.records.dump()).toEqual({});
});

test("a hash whose last deadline is gone has the records of one that never had any", () => {
  const shard = shardWithHash();
  shard.run("hpersist", "h", "fields", 2, "a", "b");
  const other = new Shard();
  // The first deadline has unpacked the first hash, which gave it the id 2.
  other.run("del", "h");
  other.runUnpacked("hset", "h", "a", 1, "b", 2, "c", 3);
  for (let i = 0; i < 2; i++) other.run("hset", "h", "a", 1);
  expect(shard.records.dump()).toEqual(other.records.dump());
});

test("a read whose clock is ahead of the log hides a field only once the log has come that far", () => {
  const shard = shardWithHash();
  const start = shard.time;
  expect(shard.machine.read(call("hget", "h", "c"), undefined, start + 250).type).toBe("done");
  expect(shard.machine.read(call("hget", "h", "a"), undefined, start + 250)).toEqual({
    type: "early",
    time: start + 100,
  });
  expect(shard.machine.read(call("hlen", "h"), undefined, start + 250)).toEqual({
    type: "early",
    time: start + 200,
  });
});

test("WATCH notices a field that has expired, also before it is removed", () => {
  const shard = shardWithHash();
  const watched = [shard.watch("h")];
  expect(shard.transaction([call("hget", "h", "a")], watched)).toEqual(["1"]);
  shard.time += 100;
  expect(shard.transaction([call("hget", "h", "a")], watched)).toEqual({ nullArray: true });
});

test("deadlines follow the hash to another key or shard, and go with it", () => {
  const shard = shardWithHash();
  shard.run("pexpire", "h", HOUR);
  shard.run("copy", "h", "copied");
  shard.run("rename", "h", "renamed");
  shard.run(".import", "imported", shard.run(".export", "renamed") as string);
  const keys = ["copied", "renamed", "imported"];
  for (const key of keys) expect([left(shard, key), shard.run("pttl", key)]).toEqual([[100, 200, -1], HOUR]);
  checkRecords(shard);
  pass(shard, 200);
  for (const key of keys)
    expect(shard.records.spaces.get(elementSpace(shard.records.get(keySpaceOf(0), key)!))!.size).toBe(1);
  shard.run("hpexpire", "copied", 100, "fields", 1, "c");
  shard.run("set", "copied", 1);
  checkRecords(shard);
  shard.run("hpexpire", "renamed", 100, "fields", 1, "c");
  shard.run(".flush");
  expect(shard.records.dump()).toEqual({});
});

test("a dump has the deadlines, and RESTORE leaves out the fields that have expired since", () => {
  const shard = shardWithHash();
  shard.run("hdel", "h", "c");
  const payload = shard.run("dump", "h") as string;
  const restored = (milliseconds: number): unknown[] => {
    tick(shard, milliseconds);
    expect(shard.run("restore", "copy", HOUR, payload, "replace")).toEqual(shard.run("set", "ok", 1));
    checkRecords(shard);
    return [left(shard, "copy"), shard.run("pttl", "copy")];
  };
  expect(restored(0)).toEqual([[100, 200, -2], HOUR]);
  expect(restored(150)).toEqual([[-2, 50, -2], HOUR]);
  expect(restored(50)).toEqual([[-2, -2, -2], -2]);
  shard.clusterVersion = 4;
  expect(JSON.stringify(shard.run("restore", "old", 0, payload))).toContain("a hash whose fields expire");
});

test("a backup restores deadlines, but not before all nodes know them", () => {
  const { records, time } = shardWithHash();
  const header = records.get(keySpaceOf(0), "h")!;
  const { entries: elements } = records.load({ space: elementSpace(header), from: "", limit: 100 });
  const piece = bytesOfPiece({ key: "h", follows: "", elements, header });
  const target = new Shard();
  target.clusterVersion = 4;
  expect(JSON.stringify(target.run(".restore", 0, "t", "h", piece))).toContain("its type is unknown");
  target.clusterVersion = 5;
  target.run(".restore", 0, "t", "h", piece);
  expect([left(target), target.run(".next-expiry")]).toEqual([[100, 200, -1], time + 100]);
});

test("a lifetime that began in a clock jump goes on when the log time is set back", () => {
  const shardAfterRewind = (): Shard => {
    const shard = new Shard();
    pass(shard, HOUR);
    shard.run("hset", "h", "a", 1, "b", 2, "c", 3);
    shard.run("hpexpire", "h", 100, "fields", 1, "a");
    shard.run("hpexpireat", "h", shard.time + 100, "fields", 1, "b");
    pass(shard, -HOUR);
    expect(shard.run(".rewind")).toBe(HOUR);
    return shard;
  };
  const shard = shardAfterRewind();
  expect(left(shard)).toEqual([100, HOUR + 100, -1]);
  pass(shard, 100);
  expect(left(shard)).toEqual([-2, HOUR, -1]);
  checkRecords(shard);

  // It was the clock that was behind, and the stored deadline holds again.
  const corrected = shardAfterRewind();
  pass(corrected, HOUR + 1);
  expect(left(corrected)).toEqual([99, 99, -1]);
  checkRecords(corrected);
});

test("no field can reach the records of the deadlines", () => {
  const shard = shardWithHash();
  const refused = { error: expect.stringContaining("cannot have a field that begins with") as string };
  const name = `${RESERVED_IDS}da`;
  expect([shard.run("hget", "h", name), shard.run("hdel", "h", name)]).toEqual([null, 0]);
  for (const command of ["hset", "hsetnx", "hincrby"])
    expect(shard.run(command, "h", name, 1)).toEqual(refused);
  expect(shard.run("hsetex", "new", "ex", 1, "fields", 1, name, 1)).toEqual(refused);
  shard.run("hset", "plain", name, 1, "a", 1);
  expect(shard.run("hexpire", "plain", 1, "fields", 1, "a")).toEqual(refused);
  expect(plain(shard.write(call("hgetdel", "plain", "fields", 1, binaryBytes(name)))[0]!)).toEqual(["1"]);
  checkRecords(shard);
});

test("a full shard lets fields expire, and counts what that frees", () => {
  const shard = shardWithHash();
  shard.run(".bound", shard.machine.commandNumber, 1, "noeviction");
  while (shard.machine.bound!.size?.isComplete === false) shard.run(".measure");
  expect([
    shard.run("hsetex", "h", "px", 100, "fields", 1, "d", 4),
    shard.run("hpersist", "h", "fields", 1, "a"),
    shard.run("hgetex", "h", "px", 300, "fields", 1, "a"),
    shard.run("hpexpire", "h", 300, "fields", 1, "c"),
  ]).toEqual([failure(/^OOM /), [1], ["1"], [1]]);
  pass(shard, 200);
  checkRecords(shard);
  pass(shard, 100);
  expect(shard.machine.bound!.size!.bytes).toBe(0);
});

test("HGETALL loads the whole space of a small hash, which can be cached, and only the fields of a large one", () => {
  const shard = shardWithHash();
  const isWhole = (): boolean => {
    const step = shard.machine.read(call("hgetall", "h"));
    return step.type === "load" && !shard.records.load(step.requests[0]!).more;
  };
  expect(isWhole()).toBe(true);
  shard.run("hset", "h", ...Array.from({ length: 2000 }, (_, i) => i));
  expect(isWhole()).toBe(false);
  expect(shard.run("hkeys", "h")).toHaveLength(1003);
});

test("scripts have HSCAN NOVALUES only once all nodes are upgraded", () => {
  const shard = new Shard();
  shard.clusterVersion = 4;
  shard.run("hset", "h", "a", 1);
  const script = "return redis.pcall('hscan', 'h', 0, 'novalues')";
  expect(evaluate(shard, script)).toEqual(failure(/syntax error/));
  shard.clusterVersion = 5;
  expect(evaluate(shard, script)).toEqual(["0", ["a"]]);
});
