import { expect, test, vi } from "vitest";
import { call, type Plain, Shard } from "../../data.testkit.ts";
import { SeededRandom } from "../../engine/state/random.ts";
import { checkRecords } from "../../engine/records.testkit.ts";
import { inPipeline, MAX_PIPELINE_BYTES } from "./pipeline.ts";

const words = (line: string): [string, ...string[]] => line.split(" ") as [string, ...string[]];
const pipeline = (shard: Shard, ...lines: string[]): Plain =>
  shard.run(".pop-pipeline", "k", ...lines.flatMap((line) => inPipeline(call(...words(line)))!));

test("a pipeline gives the replies, records and revisions of its commands one by one", () => {
  const lines = ["rpush k a b", "brpop k 0", "bzpopmin k 0", "blpop k 0", "zadd k 1 a 2 b", "bzpopmax k 0"];
  const [together, apart] = [new Shard(), new Shard()];
  expect(pipeline(together, ...lines)).toEqual(lines.map((line) => apart.run(...words(line))));
  expect(together.records.spaces).toEqual(apart.records.spaces);
  checkRecords(together);
});

test("pipelines on a list of many pages give the records and events of their commands one by one", () => {
  const [together, apart] = [new Shard(), new Shard()];
  const random = new SeededRandom();
  const pick = <T>(...choices: T[]): T => choices[Math.floor(random.next() * choices.length)]!;
  const element = (): string => String(random.next()).padEnd(pick(1, 300, 300, 400), "x");
  const push = (): string => `${pick("lpush", "rpush")} k ${element()}`;
  const pop = (): string => `${pick("blpop", "brpop")} k 0`;
  const times = (length: number, make: () => string): string[] => Array.from({ length }, make);
  for (const shard of [together, apart]) {
    shard.maxValueBytes = 500;
    shard.run("rpush", "k", "first");
    shard.run("expire", "k", 100);
  }
  const pipelines = [
    times(60, push),
    times(80, () => `${push()};${pop()}`).flatMap((pair) => pair.split(";")),
    [pop(), `rpush k a ${"x".repeat(501)}`, push()],
    [push(), "zadd k 1 a", pop()],
    [...times(60, pop), ...times(60, push)],
    [...times(61, pop), push(), push()],
  ];
  const events = ({ machine }: Shard): unknown => machine.history.after(0, "", Infinity, true);
  for (const lines of pipelines) {
    expect(pipeline(together, ...lines)).toEqual(lines.map((line) => apart.run(...words(line))));
    expect(together.records.dump()).toEqual(apart.records.dump());
    checkRecords(together);
  }
  expect(events(together)).toEqual(events(apart));
});

test("a pipeline writes the page of a list once", () => {
  const shard = new Shard();
  shard.run("rpush", "k", "a", "b");
  const put = vi.spyOn(shard.records, "put");
  pipeline(shard, "blpop k 0", "rpush k c", "blpop k 0", "rpush k d");
  expect(put.mock.calls.filter(([, id]) => id !== "k")).toHaveLength(1);
});

test.each(["blpop", "bzpopmin"])("a pipeline stops before a %s that would wait", (pop) => {
  const shard = new Shard();
  expect(pipeline(shard, "rpush k a", "blpop k 0", `${pop} k 0`, "rpush k b")).toEqual([1, ["k", "a"]]);
  expect(shard.run("exists", "k")).toBe(0);
});

test("P1: a pipeline does not overtake a waiter", () => {
  const shard = new Shard();
  shard.run(".in-turn", "first-waiter", "blpop", "k", 0);
  shard.run("rpush", "k", "a");
  expect(pipeline(shard, "blpop k 0", "rpush k b")).toEqual([]);
});

test("a pipeline stops once its replies are large", () => {
  const shard = new Shard();
  shard.run("rpush", "k", "x".repeat(MAX_PIPELINE_BYTES), "y");
  expect(pipeline(shard, "blpop k 0", "blpop k 0")).toHaveLength(1);
});
