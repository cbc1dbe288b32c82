/** P5 to P8 of data/commands/pops/SPEC.md, on one shard. */
import { expect, test } from "vitest";
import { groupId, nodeId } from "../../core/ids.ts";
import { SWEEP_PERIOD_MS } from "../commands/pops/deliveries.ts";
import { GRACE_MS } from "../commands/pops/line.ts";
import { call, type Plain, plain, Shard } from "../data.testkit.ts";
import { checkRecords } from "../engine/records.testkit.ts";
import { NO_CLAIM } from "../engine/transactions/holds.ts";
import { attemptId, VERDICT } from "../engine/log/transaction-steps.ts";
import { evaluate } from "../scripts/scripts.testkit.ts";

/** Each waiter has an owner of its own. */
const attempt = (shard: Shard, waiter: string, command: string, name = ".wish-turn"): Plain =>
  shard.run(name, waiter.padEnd(11, "-"), ...command.split(" "));
const elements = (shard: Shard, key = "l"): Plain => shard.run("lrange", key, 0, -1);
const PREPARE = {
  type: "prepare",
  waits: false,
  decider: groupId(2),
  timeoutMs: 1,
  later: NO_CLAIM,
} as const;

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
    const prepare = { ...PREPARE, id };
    if (isHeld) shard.order({ kind: "transaction", step: prepare, watched: [], calls: [call("llen", key)] });
    shard.write(closing);
    expect([shard.machine.hasOffers, shard.machine.keys]).toEqual([isHeld, isHeld ? 0 : 1]);
    shard.order({ kind: "transaction", step: { type: "finish", id, commit: true }, watched: [], calls: [] });
    expect([shard.machine.hasOffers, shard.machine.keys]).toEqual([false, 1]);
  }
});

/** Lets the offers become overdue. */
function giveUp(shard: Shard): void {
  shard.time += GRACE_MS;
  shard.run(".expire");
}

/** `x` is on offer from `l`, and `y` from `z`. Both keys are absent, and the shard has restarted since. */
function offering(): Shard {
  const shard = new Shard();
  attempt(shard, "a", "blpop l 0");
  attempt(shard, "b", "bzpopmin z 0");
  shard.write(call("rpush", "l", "x"), call("zadd", "z", 1, "y"), call("rpush", "other", "o"));
  shard.write(call("zadd", "scores", 1, "o"), call("set", "text", "o"));
  return new Shard(shard.records.snapshot(), shard.machine.encodeMeta());
}

test.each([
  ["del l z", [], []],
  ["unlink l; rpush l o", ["o"], ["y"]],
  [".flush", [], []],
  ["set l v px 1; sadd z v; srem z v", [], []],
  ["set l v pxat 1; bitop not z none", [], []],
  ["rename other l; copy scores z replace", ["o"], ["o"]],
  ["sort other alpha store l; zunionstore z 1 scores", ["o"], ["o"]],
  ["sinterstore l none; zunionstore z 1 none", [], []],
  ["pexpire l 5; expire z -1; persist z", [], []],
  ["pexpire l 5; persist l; pexpire z 5 xx", ["x"], ["y"]],
  ["set l v xx; msetnx z v text v; del other", ["x"], ["y"]],
])("P8: after %s, offers that return leave %j and %j", (commands, list, members) => {
  const [abandoned, collected] = [offering(), offering()];
  for (const shard of [abandoned, collected])
    for (const [name, ...words] of commands.split("; ").map((command) => command.split(" ")))
      shard.run(name!, ...words);
  giveUp(abandoned);
  expect([elements(abandoned), abandoned.run("zrange", "z", 0, -1)]).toEqual([list, members]);
  expect(abandoned.records.spaces.has("w")).toBe(false);
  checkRecords(abandoned);
  expect(attempt(collected, "a", "blpop l 0")).toEqual([["l", "x"]]);
});

test("P8: a deletion counts if its script or transaction takes effect, and only for earlier offers", () => {
  const shard = offering();
  const undone = "redis.call('del', 'z') string.rep('x', 2^30)";
  shard.order({ kind: "transaction", mode: "rehearsal", watched: [], calls: [call("del", "z")] });
  expect(evaluate(shard, undone)).toHaveProperty("error");
  attempt(shard, "c", "blpop l 0");
  evaluate(shard, "redis.call('del', 'l') redis.call('rpush', 'l', 'later')");
  giveUp(shard);
  expect([elements(shard), shard.run("zrange", "z", 0, -1)]).toEqual([["later"], ["y"]]);
});

test("P8: an element returns with the time to live that its key had, or was given since", () => {
  const shard = new Shard();
  const moment = shard.time + 60_000;
  attempt(shard, "a", "blpop l 0");
  attempt(shard, "b", "blpop m 0");
  shard.transaction([call("rpush", "l", "x"), call("pexpireat", "l", moment)]);
  shard.write(call("rpush", "m", "x"), call("pexpireat", "m", moment));
  shard.run(".line-leave", "list", "a".padEnd(11, "-"), "l");
  giveUp(shard);
  expect([shard.run("pexpiretime", "l"), shard.run("pexpiretime", "m")]).toEqual([moment, moment]);
  checkRecords(shard);
});

test.each([
  ["RENAME or MOVE", call(".export", "l"), 4],
  ["SWAPDB", call(".list-shard", "l", "", 9), 5],
])("P7: offers return before %s reads their keys for another shard", (_what, asked, keys) => {
  const shard = offering();
  const step = { ...PREPARE, id: attemptId(1, nodeId(1), 1) };
  const verdict = shard.order({ kind: "transaction", step, watched: [], calls: [asked] });
  expect(shard.machine.keys).toBe(keys);
  expect(verdict).toEqual([VERDICT.done, [plain(shard.read(asked))]]);
});

test.each([
  ["rename", ["x"]],
  ["renamenx", ["x"]],
  [".move", ["x"]],
  ["sort", []],
])("P8: after %s has removed its key in a later round, an offer that returns leaves %j", (whole, list) => {
  const shard = offering();
  const id = attemptId(1, nodeId(1), 1);
  const round = { kind: "transaction", watched: [] } as const;
  shard.order({ ...round, step: { ...PREPARE, id }, calls: [call("rpush", "l", "moved")] });
  for (const later of [call(".export", "l"), call(".part", "l", whole, "del")])
    shard.order({ ...round, step: { type: "extend", id }, calls: [later] });
  shard.order({ ...round, step: { type: "finish", id, commit: true }, calls: [] });
  giveUp(shard);
  expect(elements(shard)).toEqual(list);
  checkRecords(shard);
});

/** Collects the offers of `offering`, and restarts. Returns the shard, and a function that returns both elements. */
function delivering(): [Shard, () => void] {
  const before = offering();
  const [list, members] = [
    attempt(before, "a", "blpop l 0", ".woken-turn"),
    attempt(before, "b", "bzpopmin z 0", ".late-turn"),
  ];
  expect([list, members]).toEqual([
    [["l", "x"], 0],
    [["z", "y", expect.anything()], 0],
  ]);
  const shard = new Shard(before.records.snapshot(), before.machine.encodeMeta());
  return [
    shard,
    () =>
      shard.write(call(".undeliver", 0, "lpush", "l", "x"), call(".undeliver", 0, "zadd", "z", "nx", 1, "y")),
  ];
}

test.each([
  ["exists l", ["x"], ["y"]],
  ["del l z", [], []],
  ["unlink l; rpush l o", ["o"], ["y"]],
  [".flush", [], []],
  ["set l v; del l; sadd z v; srem z v", [], []],
  ["rename other l; copy scores z replace", ["o"], ["o"]],
  ["rpush l o; rename l m", ["x"], ["y"]],
  ["pexpire l 5; expire z -1; persist z", [], []],
  ["pexpire l 5; persist l; pexpire z 5 xx", ["x"], ["y"]],
])("P8: after %s, delivered elements that return leave %j and %j", (commands, list, members) => {
  const [shard, undeliver] = delivering();
  for (const [name, ...words] of commands.split("; ").map((command) => command.split(" ")))
    shard.run(name!, ...words);
  giveUp(shard);
  undeliver();
  expect([elements(shard), shard.run("zrange", "z", 0, -1)]).toEqual([list, members]);
  checkRecords(shard);
});

test("P8: a deletion ends earlier deliveries, and later ones return with their time to live", () => {
  const [shard, undeliver] = delivering();
  const moment = shard.time + 60_000;
  shard.write(call("del", "l"), call("rpush", "l", "later"), call("pexpireat", "l", moment));
  expect(attempt(shard, "c", "blpop l 0", ".woken-turn")).toEqual([["l", "later"], 1]);
  undeliver();
  shard.run(".undeliver", 1, "lpush", "l", "later");
  expect([elements(shard), shard.run("pexpiretime", "l")]).toEqual([["later"], moment]);
});

test("P8: elements return if their key's record was displaced, unless they had ended before", () => {
  const [shard] = delivering();
  shard.run(".undeliver", 3, "lpush", "l", "x");
  shard.run(".undeliver", 3, "lpush", "forgotten", "x");
  shard.run(".undeliver", -1, "lpush", "forgotten", "ended");
  expect([elements(shard), shard.run("lrange", "forgotten", 0, -1)]).toEqual([["x"], ["x"]]);
});

test("deliveries outlast one sweep, and leave no record after the next", () => {
  const [shard, undeliver] = delivering();
  const sweep = (): void => {
    expect(shard.run(".next-expiry")).toBe(shard.time + SWEEP_PERIOD_MS);
    shard.time += SWEEP_PERIOD_MS;
    shard.run(".expire");
  };
  sweep();
  undeliver();
  expect(elements(shard)).toEqual(["x"]);
  sweep();
  expect(shard.records.spaces.has("w")).toBe(false);
});
