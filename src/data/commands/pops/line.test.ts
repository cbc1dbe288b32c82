import { expect, test } from "vitest";
import { Shard } from "../../data.testkit.ts";

test("a long line outlasts a flush, and leaves no records", () => {
  const shard = new Shard();
  const waiters = Array.from({ length: 300 }, (_, i) => `some-owner${i}`);
  const ask = (waiter: string): unknown => shard.run(".in-turn", waiter, "blpop", "a", "b", "b", 0);
  for (const waiter of waiters) ask(waiter);
  shard.run(".flush");
  const last = waiters.pop()!;
  for (const waiter of waiters) {
    shard.run("rpush", "b", waiter);
    expect(ask(last)).toHaveLength(2);
    expect(ask(waiter)).toEqual([["b", waiter]]);
  }
  shard.run(".line-leave", "list", last, "a", "b");
  expect(shard.records.spaces.get("w")?.size ?? 0).toBe(0);
});
