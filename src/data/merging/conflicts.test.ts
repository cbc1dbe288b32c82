/** What docs/concepts/merging.md says about concurrent writes, case by case. */
import { expect, test } from "vitest";
import type { Plain } from "../data.testkit.ts";
import { REMOVAL_KEPT_MS } from "./lattices/index.ts";
import { type Replica, threeReplicas } from "./merging.testkit.ts";
import { checkRecords } from "./records.testkit.ts";
import { TOMBSTONE_MS } from "./stamped.ts";

const run = (replica: Replica, ...lines: string[]): Plain[] =>
  lines.map((line) => replica.run(...(line.split(" ") as [string, ...string[]])));

function meet(a: Replica, b: Replica): void {
  a.pull(b);
  b.pull(a);
  expect(a.items()).toEqual(b.items());
  checkRecords(a);
}

test("max compares numbers exactly, in values and fields", () => {
  const [a, b] = threeReplicas("max");
  run(a, "MSET k 9007199254740993 l +1.50e1", "HSET h f 10");
  run(b, "MSET k 9007199254740992 l 9", "HSET h f 9");
  meet(a, b);
  expect(run(b, "MGET k l", "HGET h f", "HVALS h")).toEqual([["9007199254740993", "15"], "10", ["10"]]);
});

test.each([
  "SET k x",
  "SET k inf",
  "MSET k 1 l nan",
  "HSET k f 1 g x",
  "INCR k",
  "HINCRBY k f 1",
  "SET k 1 EX 5",
  "SETEX k 5 1",
  "EXPIRE k 5",
])("min refuses %s and writes nothing", (line) => {
  const [a] = threeReplicas("min");
  expect(JSON.stringify(run(a, line))).toContain("conflicts max or min");
  expect(a.items()).toEqual({});
});

test("under max, a lower concurrent write survives the deletion of the maximum", () => {
  const [a, b] = threeReplicas("max");
  run(a, "SET k 100");
  meet(a, b);
  run(a, "DEL k");
  expect(run(b, "SET k 5", "GET k")[1]).toBe("100");
  meet(a, b);
  expect(a.run("GET", "k")).toBe("5");
});

test.each([
  ["latest", 1],
  ["timestamps", 0],
] as const)("with %s, an addition and a later removal that had not seen it leave %i", (conflicts, left) => {
  for (const removal of ["SREM s x", "DEL s", ".flush"]) {
    const [a, b] = threeReplicas(conflicts);
    run(a, "SADD s x");
    meet(a, b);
    run(a, "SADD s x");
    b.time++;
    run(b, removal);
    meet(a, b);
    expect(run(a, "SISMEMBER s x", "SCARD s", "EXISTS s", ".dbsize")).toEqual([left, left, left, left]);
  }
});

test("tombstones are invisible, and outlast their day while a replica is cut off", () => {
  const [a, b] = threeReplicas("timestamps");
  run(b, "SADD s seen z");
  meet(a, b);
  run(b, "SADD s unseen");
  a.time++;
  expect(run(a, "SREM s seen unseen", "SRANDMEMBER s 5", "SINTERCARD 1 s", ".next-expiry")).toEqual([
    1,
    ["z"],
    1,
    a.time + TOMBSTONE_MS,
  ]);
  a.time += TOMBSTONE_MS;
  run(a, ".expire");
  meet(a, b);
  expect(b.run("SMISMEMBER", "s", "seen", "unseen")).toEqual([0, 0]);
});

test.each([
  ["latest", "ZADD z 30 m", "ZADD z 20 m", "20"],
  ["max", "ZADD z 30 m", "ZADD z 20 m", "30"],
  ["latest", "ZINCRBY z 1 m", "ZINCRBY z 2 m", "13.5"],
  ["latest", "ZINCRBY z 1 m", "ZADD z 20 m", "21"],
  ["latest", "ZADD z 30 m", "ZREM z m", "30"],
  ["latest", "ZINCRBY z 1 m", "ZREM z m", "1"],
] as const)(
  "with %s and a score of 10.5, %s beside a later %s makes %s",
  (conflicts, first, second, score) => {
    const [a, b] = threeReplicas(conflicts);
    run(a, "ZADD z 10.5 m");
    meet(a, b);
    run(a, first);
    b.time++;
    run(b, second);
    meet(a, b);
    expect(a.run(".zscan", "z", "", 10, "*")).toEqual([null, ["m", score]]);
  },
);

test.each([
  ["INCRBY k #", "GET k", ["DEL k", "SET k 0", "MSET k 0", "PEXPIRE k 0", ".flush"]],
  ["HINCRBY k f #", "HGET k f", ["HDEL k f", "HSET k f 0", "DEL k", ".flush"]],
  ["ZINCRBY k # m", "ZSCORE k m", ["ZREM k m", "ZADD k 0 m", "ZREMRANGEBYRANK k 0 0", "DEL k"]],
])("%s at a replica that lacks a removal does not bring back the removed amount", (add, read, removals) => {
  for (const removal of removals) {
    const [a, b, c] = threeReplicas("latest");
    run(a, add.replace("#", "60"), add.replace("#", "40"));
    b.pull(a);
    run(b, removal);
    b.time += 10;
    run(b, ".expire");
    run(a, add.replace("#", "1"), add.replace("#", "2"));
    for (const delta of [...a.deltas, ...b.deltas]) c.merge(delta);
    b.pull(a);
    a.pull(b);
    const expected = run(threeReplicas("latest")[0], add.replace("#", "3"), read)[1];
    expect([removal, ...[a, b, c].flatMap((one) => run(one, read))]).toEqual([
      removal,
      expected,
      expected,
      expected,
    ]);
  }
});

test("a deleted counter share is invisible, and freed once its replica knows or is gone", () => {
  const [a, b, c] = threeReplicas("latest");
  run(a, "INCR k", "HINCRBY h a 1", "HSET h b 1");
  b.pull(a);
  run(b, "DEL k", "HDEL h a");
  expect(run(b, "GET k", "EXISTS k", ".dbsize", "HLEN h", "HKEYS h")).toEqual([null, 0, 1, 1, ["b"]]);
  expect(b.run(".hscan", "h", "", 10, "*")).toEqual([null, ["b", "1"]]);
  expect(run(b, "DEL h", ".dbsize")).toEqual([1, 0]);
  checkRecords(b);
  c.pull(b);
  meet(a, b);
  c.time += REMOVAL_KEPT_MS;
  c.run(".expire", c.time);
  expect([b.items(), c.items()]).toEqual([{}, {}]);
});

test("a concurrent deletion does not subtract from a counter that was restarted", () => {
  const [a, b] = threeReplicas("latest");
  run(a, "INCRBY k 5");
  b.pull(a);
  run(b, "DEL k");
  run(a, "DEL k", "INCRBY k 7", "INCR k");
  meet(b, a);
  expect(a.run("GET", "k")).toBe("8");
});

test("a subtotal from before version 6 is removed for good after it", () => {
  const [a, b, c] = threeReplicas("latest");
  a.clusterVersion = c.clusterVersion = 5;
  run(a, "INCR k", "INCR k");
  for (const other of [b, c]) {
    other.pull(a);
    run(other, "DEL k");
  }
  expect(c.items()).toEqual({});
  a.clusterVersion = 6;
  run(a, "INCR k");
  meet(a, b);
  expect(a.run("GET", "k")).toBe("1");
});

test("a deleted maximum does not return after lower writes, of which few are kept", () => {
  const [a, b] = threeReplicas("max");
  for (let offer = 100; offer > 50; offer--) a.run("SET", "k", offer);
  b.pull(a);
  expect(b.page().length).toBeLessThan(400);
  expect(run(b, "GET k", "DEL k")).toEqual(["100", 1]);
  run(a, "SET k 3", "SET k 5", "SET k 4");
  for (const delta of a.deltas) b.merge(delta);
  expect(b.run("GET", "k")).toBe("5");
  meet(a, b);
});

test.each([
  ["SET k old", "DEL k", "EXPIRE k 50", [null, -2]],
  ["SET k old EX 99", ".flush", "EXPIRE k 50", [null, -2]],
  ["SET k old EX 9", "DEL k", "EXPIRE k 50", [null, -2]],
  ["SET k old EX 9", ".flush", "PERSIST k", [null, -2]],
  ["INCR k", "DEL k", "EXPIRE k 50", [null, -2]],
  ["SET k old EX 9", "EXPIRE k 5", "PERSIST k", ["old", -1]],
  ["SET k old EX 9", "PERSIST k", "EXPIRE k 5", ["old", 5]],
  ["SET k old", "SET k new", "EXPIRE k 50", ["new", -1]],
  ["SET k old EX 9", "SET k new EX 20", "EXPIRE k 50", ["new", 20]],
  ["SET k old EX 9", "SET k new", "PERSIST k", ["new", -1]],
  ["INCR k", "SET k 7", "EXPIRE k 50", ["7", -1]],
  ["SET k old", "EXPIRE k 20", "EXPIRE k 50", ["old", 50]],
  ["SET k old EX 9", "EXPIRE k 20", "EXPIRE k 50", ["old", 50]],
  ["SET k old EX 9", "EXPIRE k 20", "PERSIST k", ["old", -1]],
])("after %s, %s beside a later %s leaves the value and TTL %j", (setup, first, second, left) => {
  const [a, b, c] = threeReplicas("latest");
  run(a, setup);
  b.pull(a);
  run(a, first);
  b.time++;
  expect(run(b, second)).toEqual([1]);
  for (const delta of [...b.deltas, ...a.deltas]) c.merge(delta);
  meet(a, b);
  for (const one of [a, c]) expect(run(one, "GET k", "TTL k")).toEqual(left);
});

test.each([
  ["GET k", "v"],
  ["DEL k", null],
  [".trim ", null],
])("a prolonged value has long expired at a replica that is cut off: %s there leaves %s", (line, left) => {
  const [a, b] = threeReplicas("latest");
  run(a, "SET k v", "PEXPIRE k 5");
  b.pull(a);
  run(a, "PERSIST k");
  for (const later of [10, REMOVAL_KEPT_MS, REMOVAL_KEPT_MS]) {
    b.time += later;
    b.run(".expire", a.time);
    expect(run(b, "GET k", ".dbsize")).toEqual([null, 0]);
  }
  checkRecords(b);
  run(b, line);
  meet(a, b);
  expect(b.run("GET", "k")).toBe(left);
});

test("replicas expire a value to the same tombstone, which is freed once it is stable", () => {
  const [a, b] = threeReplicas("latest");
  run(a, `SET k ${"v".repeat(1000)} PX 5`);
  b.pull(a);
  for (const one of [a, b]) {
    one.time += 10 * one.id;
    run(one, ".expire");
  }
  expect(a.items()).toEqual(b.items());
  expect(a.page().length).toBeLessThan(100);
  a.time += 60_000;
  a.run(".expire", a.time);
  expect(a.items()).toEqual({});
});

test("a counter's deletion waits for a replica that is cut off for a month and goes on adding", () => {
  const [a, b] = threeReplicas("latest");
  run(a, "INCRBY k 100", "HINCRBY h f 100");
  b.pull(a);
  run(b, "DEL k h");
  for (let round = 0; round < 3; round++) {
    run(a, "INCR k", "HINCRBY h f 1");
    b.time += REMOVAL_KEPT_MS;
    b.run(".expire", a.time);
  }
  meet(a, b);
  expect(run(b, "GET k", "HGET h f")).toEqual(["3", "3"]);
});

test("a deletion of a maximum counts as made before the last seven lower writes that it has not seen", () => {
  const [a, b] = threeReplicas("max");
  run(a, "SET k 100");
  b.pull(a);
  run(b, "DEL k");
  for (let offer = 20; offer > 0; offer--) a.run("SET", "k", offer);
  meet(a, b);
  expect(b.run("GET", "k")).toBe("7");
});

test.each([
  ["DEL k", -2],
  ["SET k y", -1],
  ["PERSIST k", -1],
  ["EXPIRE k 5", 5],
  ["GET k", 70],
  [".postpone k 0 9000000000000 11000", 71],
])("an expiry that a clock step postpones during %s at another replica leaves a TTL of %i", (line, ttl) => {
  const [a, b] = threeReplicas("latest");
  run(a, "SET k x EX 60");
  meet(a, b);
  run(b, line);
  run(a, ".postpone k 0 9000000000000 10000");
  b.merge(a.deltas.at(-1)!);
  expect(b.run("TTL", "k")).toBe(ttl);
  meet(a, b);
});

test.each([
  ["SET k 0 PX 50", "INCR k", "1"],
  ["SET k 0 PX 50", "INCR k, INCR k", "2"],
  ["INCR k, PEXPIRE k 50", "INCR k, EXPIRE k 9, INCR k", "2"],
])("after %s has expired, a replica that is late to notice spares %s", (before, after, left) => {
  const [a, b] = threeReplicas("latest");
  run(a, ...before.split(", "));
  b.pull(a);
  b.time = a.time += 100;
  run(a, ".expire", ...after.split(", "));
  b.merge(a.deltas.at(-1)!);
  run(b, ".expire");
  meet(a, b);
  expect(a.run("GET", "k")).toBe(left);
});

test.each(["EXPIRE k 9", "EXPIRE k 5, EXPIRE k 9"])("a counter expires though %s overtakes it", (lines) => {
  const [a, b] = threeReplicas("latest");
  run(a, "INCR k", ...lines.split(", "));
  b.merge(a.deltas.at(-1)!);
  run(b, "INCR k");
  meet(a, b);
  expect(run(a, "GET k", "TTL k")).toEqual(["2", 9]);
});

test.each(["INCRBY k 5", "SET k old"])("a resolution does not bring back the expired %s", (line) => {
  const [a, b] = threeReplicas("siblings");
  const [token] = b.run(".siblings", "k") as [string];
  run(a, line, "PEXPIRE k 50");
  b.pull(a);
  b.time += 100;
  expect(b.run(".resolve", "k", token, "1")).toEqual(a.run("SET", "other", "1"));
  meet(a, b);
  expect(b.run(".siblings", "k")).toEqual([expect.anything(), ["1"]]);
});

test.each([
  [13, null],
  [12, "1"],
])("at cluster version %i, an INCR that an expiry has not seen leaves %s", (version, left) => {
  const [a, b] = threeReplicas("latest");
  a.clusterVersion = b.clusterVersion = version;
  run(a, "INCRBY k 60");
  b.pull(a);
  run(b, "PEXPIRE k 5");
  b.time += 10;
  run(b, ".expire");
  run(a, "INCR k");
  b.pull(a);
  a.pull(b);
  expect([a.run("GET", "k"), b.run("GET", "k")]).toEqual([left, left]);
});
