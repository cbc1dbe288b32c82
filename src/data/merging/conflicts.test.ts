/** What docs/concepts/conflicts.md says about concurrent writes, case by case. */
import { expect, test } from "vitest";
import type { Plain } from "../data.testkit.ts";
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

test("a losing offer survives a concurrent deletion, and another replica's deleted maximum does not", () => {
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

test("tombstones are invisible and go after a day: what they removed stays away, an addition that they never met counts", () => {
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
  expect(b.run("SMISMEMBER", "s", "seen", "unseen")).toEqual([0, 1]);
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
