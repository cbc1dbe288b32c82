import { expect, test } from "vitest";
import type { ReadStep } from "../shard/apply.ts";
import type { BatchRun } from "../shard/apply.ts";
import type { CommandCall } from "./contract.ts";
import { call, plain, Shard } from "../data.testkit.ts";
import { PIECE } from "./work.ts";

const MANY = 3 * PIECE;
const members = Array.from({ length: MANY }, (_, i) => `m${String(i).padStart(5, "0")}`);
const pairs = members.flatMap((member) => [member, "v"]);

/** How often a run pauses, and what it answers. */
function finish(
  shard: Shard,
  run: BatchRun,
): { readonly pauses: number; readonly replies: readonly unknown[] } {
  let pauses = 0;
  let step = run.next();
  while (step.type !== "done") {
    if (step.type === "pause") pauses++;
    step = run.next(step.type === "load" ? step.requests.map((each) => shard.records.load(each)) : undefined);
  }
  return { pauses, replies: step.replies.map(plain) };
}

const start = (shard: Shard, ...calls: readonly CommandCall[]): BatchRun =>
  shard.machine.start({
    time: shard.time,
    seed: 1,
    maxValueBytes: 1000,
    operations: calls.map((each) => ({ kind: "command", ...each })),
  });

test("large writes yield, but are still atomic", () => {
  const shard = new Shard();
  const writes: readonly (readonly [CommandCall, unknown])[] = [
    [call("sadd", "s", ...members), MANY],
    [call("sadd", "r", ...members.slice(1)), MANY - 1],
    [call("hset", "h", ...pairs), MANY],
    [call("mset", ...pairs), { status: "OK" }],
    [call("sunionstore", "u", "s", "r"), MANY],
    [call("sinterstore", "i", "s", "r"), MANY - 1],
    [call("sdiffstore", "d", "s", "r"), 1],
    [call("copy", "s", "c"), 1],
    [call("srem", "s", ...members), MANY],
    [call("hdel", "h", ...members), MANY],
    [call("del", ...members), MANY],
  ];
  const found = writes.map(([write]) => finish(shard, start(shard, write)));
  expect(found.map(({ replies }) => replies[0])).toEqual(writes.map(([, reply]) => reply));
  expect(found.filter(({ pauses }) => pauses < 2)).toEqual([]);
  expect(shard.run("smembers", "d")).toEqual({ set: [members[0]] });
});

test("nothing is read or applied in a pause of a write", () => {
  const shard = new Shard();
  const run = start(shard, call("sadd", "s", ...members));
  expect(run.next().type).toBe("pause");
  expect(() => shard.machine.read(call("scard", "s"))).toThrow(/middle of a batch/);
  expect(() => start(shard, call("set", "a", 1))).toThrow(/middle of another/);
});

test("a long transaction pauses between its commands", () => {
  const shard = new Shard();
  const calls = members.map((member) => call("set", member, 1));
  const operations = [{ kind: "transaction", watched: [], calls }] as const;
  const run = shard.machine.start({ time: shard.time, seed: 1, maxValueBytes: 10, operations });
  expect(finish(shard, run).pauses).toBe(2);
  expect(shard.run("exists", ...members)).toBe(MANY);
});

test("reads pause too, and do not disturb each other", () => {
  const shard = new Shard();
  shard.run("sadd", "s", ...members);
  shard.run("hset", "h", ...pairs);
  shard.run("set", "gone", 1, "px", 10);
  const due = shard.time + 10;
  const missing = ["x", ...members.slice(1)];
  let one: ReadStep = shard.machine.read(call("smismember", "s", ...missing), undefined, shard.time);
  let other: ReadStep = shard.machine.read(call("exists", "gone", ...members), undefined, due);
  let third: ReadStep = shard.machine.read(call("hmget", "h", ...members), undefined, shard.time);
  const types: string[] = [];
  while (one.type === "pause" && other.type === "pause" && third.type === "pause") {
    types.push(one.type);
    one = one.next();
    other = other.next();
    third = third.next();
  }
  if (third.type === "pause") third = third.next();
  if (other.type === "pause") other = other.next();
  expect(types).toHaveLength(2);
  expect(one).toEqual({ type: "done", reply: missing.map((member) => (member === "x" ? 0 : 1)) });
  expect(other).toEqual({ type: "early", time: due });
  expect(third.type).toBe("done");
});

test("a collection too large to load is refused, never truncated", () => {
  const shard = new Shard();
  shard.run("sadd", "s", "a", "b");
  shard.runUnpacked("hset", "h", "f", "v");
  const cut = [{ entries: [], more: true }];
  for (const read of [call("smembers", "s"), call("hgetall", "h"), call("sunion", "s"), call("sdiff", "s")]) {
    let step = shard.machine.read(read, cut);
    while (step.type === "pause") step = step.next();
    expect(step.type === "done" && plain(step.reply)).toMatchObject({
      error: expect.stringContaining("too large"),
    });
  }
  const run = start(shard, call("copy", "s", "c"));
  expect(run.next().type).toBe("load");
  expect(run.next(cut)).toMatchObject({
    type: "done",
    replies: [{ message: expect.stringContaining("too large") }],
  });
  expect(shard.run("exists", "c")).toBe(0);
});
