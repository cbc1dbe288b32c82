import { expect, test } from "vitest";
import { holdersOf, lagOf, standInsOf } from "./copies.ts";

const shardOf = (equal: boolean | null, roles: readonly string[]) => ({
  equal,
  replicas: roles.map((role, index) => ({ node: `n${index + 1}`, role, lag: null })),
});

test("a stand-in is not among the replicas", () => {
  const shard = shardOf(true, ["holder", "stand-in", "unreachable", "holder"]);
  expect(holdersOf(shard).map(({ node }) => node)).toEqual(["n1", "n3", "n4"]);
  expect(standInsOf(shard)).toEqual(["n2"]);
});

test.each([
  [true, ["holder", "holder", "holder"], "replicas are equal"],
  [false, ["holder", "holder", "unreachable"], "replicas differ"],
  [null, ["holder", "holder", "unreachable"], "unknown for n3"],
  [null, ["holder", "holder", "failed"], "unknown for n3"],
  [true, ["holder", "holder", "unreachable", "stand-in"], "hints wait at n4"],
  [true, ["holder", "holder", "holder", "stand-in"], "hints wait at n4"],
  [null, ["holder", "unreachable", "unreachable", "stand-in"], "hints wait at n4"],
])("with equal roots %s among %j, the lag is: %s", (equal, roles, text) => {
  expect(lagOf(shardOf(equal, roles))).toBe(text);
});
