/** P5 to P7 of data/commands/pops/SPEC.md, on one shard. */
import { expect, test } from "vitest";
import { groupId, nodeId } from "../../core/ids.ts";
import { call, type Plain, Shard } from "../data.testkit.ts";
import { NO_CLAIM } from "../engine/holds.ts";
import { checkRecords } from "../engine/records.testkit.ts";
import { attemptId } from "../engine/transaction-steps.ts";

/** Each waiter has an owner of its own. */
const attempt = (shard: Shard, waiter: string, command: string, name = ".wish-turn"): Plain =>
  shard.run(name, waiter.padEnd(11, "-"), ...command.split(" "));
const elements = (shard: Shard, key = "l"): Plain => shard.run("lrange", key, 0, -1);

test("P5: waiters are served in order after the whole transaction, once each, and leave no record", () => {
  const shard = new Shard();
  attempt(shard, "a", "blpop k l 0");
  attempt(shard, "b", "brpop l 0");
  shard.transaction([call("rpush", "k", "x"), call("rpush", "l", 1, 2, 3), call("rpop", "l")]);
  expect([elements(shard, "k"), elements(shard)]).toEqual([[], ["1"]]);
  const restarted = new Shard(shard.records.snapshot(), shard.machine.encodeMeta());
  expect(attempt(restarted, "b", "brpop l 0", ".last-turn")).toEqual([["l", "2"]]);
  expect(attempt(restarted, "a", "blpop k l 0")).toEqual([["k", "x"]]);
  expect(restarted.records.spaces.has("w")).toBe(false);
  checkRecords(restarted);
});

test("P1: a waiter that pops for itself is not overtaken, and its leaving serves the next", () => {
  const shard = new Shard();
  attempt(shard, "a", "blpop l 0", ".in-turn");
  attempt(shard, "b", "blpop l 0");
  shard.run("rpush", "l", 1, 2);
  expect(elements(shard)).toEqual(["1", "2"]);
  expect(attempt(shard, "a", "blpop l 0", ".in-turn")).toEqual([["l", "1"]]);
  expect(elements(shard)).toEqual([]);
});

test("many large elements, or a batch of an older version, are left to the waiter", () => {
  const shard = new Shard();
  attempt(shard, "a", "blmpop 0 1 l left count 2");
  attempt(shard, "b", "blpop m 0");
  shard.run("rpush", "l", "x".repeat(20_000), "y".repeat(20_000));
  shard.clusterVersion = 4;
  shard.run("rpush", "m", "x");
  expect([shard.run("llen", "l"), shard.run("llen", "m")]).toEqual([2, 1]);
});

test.each([
  ["range", "p:l", call(".range-freeze", 1, "a", "z")],
  ["prefix", "p:l", call(".prefix-assign", 1, "p", "p", "closed")],
])("P7: offers return before a %s moves, or as soon as their key is free", (_what, key, closing) => {
  for (const isHeld of [false, true]) {
    const shard = new Shard();
    const id = attemptId(1, nodeId(1), 1);
    attempt(shard, "a", `blpop ${key} 0`);
    shard.run("rpush", key, "x");
    const prepare = {
      type: "prepare",
      id,
      waits: false,
      decider: groupId(2),
      timeoutMs: 1,
      later: NO_CLAIM,
    } as const;
    if (isHeld) shard.order({ kind: "transaction", step: prepare, watched: [], calls: [call("llen", key)] });
    shard.write(closing);
    expect([shard.machine.hasOffers, shard.machine.keys]).toEqual([isHeld, isHeld ? 0 : 1]);
    shard.order({ kind: "transaction", step: { type: "finish", id, commit: true }, watched: [], calls: [] });
    expect([shard.machine.hasOffers, shard.machine.keys]).toEqual([false, 1]);
  }
});
