import { expect, test } from "vitest";
import { SINCE } from "../../../core/versions.ts";
import { Shard } from "../../data.testkit.ts";
import { SeededRandom } from "../../engine/state/random.ts";

test("attempts that may bypass the line give the replies and records of those that may not", () => {
  const [direct, inLine] = [new Shard(), new Shard()];
  inLine.clusterVersion = SINCE.popsWithoutLine - 1;
  const random = new SeededRandom();
  const pick = (...choices: string[]): string => choices[Math.floor(random.next() * choices.length)]!;
  for (let step = 0; step < 600; step++) {
    const turn = `${pick(".in-turn", ".wish-turn", ".last-turn")} some-owner${pick("1", "2")}`;
    const attempt = `${turn} ${pick("blpop k 0", "brpop k 0", "bzpopmin k 0", "blmpop 0 1 k left count 2")}`;
    const change = pick(
      `rpush k a${step} b`,
      `lpush k ${step}`,
      `zadd k 1 ${step} 2 b`,
      "del k",
      "pexpire k 2",
    );
    const [name, ...args] = pick(attempt, change).split(" ");
    inLine.time = ++direct.time;
    expect(direct.run(name!, ...args)).toEqual(inLine.run(name!, ...args));
  }
  expect(direct.records.dump()).toEqual(inLine.records.dump());
});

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
