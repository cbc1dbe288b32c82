/** What docs/CONFLICTS.md says about concurrent writes, case by case. */
import { expect, test } from "vitest";
import type { Plain } from "../data.testkit.ts";
import { type Replica, threeReplicas } from "./merging.testkit.ts";
import { checkRecords } from "./records.testkit.ts";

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
