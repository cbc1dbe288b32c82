/** What a comparison with Redis cannot show: time, bounds and records. */
import { expect, test } from "vitest";
import { type Plain, Shard } from "../../data.testkit.ts";

function run(shard: Shard, line: string): Plain {
  const [name, ...words] = line.split(" ");
  return shard.run(name!, ...words);
}

test("ids follow the log time and never go back, also in a stream that was emptied", () => {
  const shard = new Shard();
  const ids = [5000, 5000, 4000, 6000].map((time) => {
    shard.time = time;
    return run(shard, "xadd s maxlen 0 * f v");
  });
  expect(ids).toEqual(["5000-0", "5000-1", "5000-2", "6000-0"]);
  run(shard, "xsetid s 7000-18446744073709551615");
  expect(run(shard, "xadd s * f v")).toBe("7001-0");
});

test("an entry can be claimed once it has been idle for long enough, by one consumer", () => {
  const shard = new Shard();
  for (const line of ["xadd s 1 f v", "xgroup create s g 0", "xreadgroup group g ann streams s >"])
    run(shard, line);
  shard.time += 999;
  expect(run(shard, "xclaim s g bob 1000 1 justid")).toEqual([]);
  expect(run(shard, "xpending s g idle 999 - + 9")).toEqual([["1-0", "ann", 999, 1]]);
  shard.time += 1;
  expect(run(shard, "xclaim s g bob 1000 1 justid")).toEqual(["1-0"]);
  expect(run(shard, "xclaim s g cy 1000 1 justid")).toEqual([]);
});

test("groups and entries leave no records behind, and refusals none either", () => {
  const shard = new Shard();
  const records = (): number => Object.keys(shard.records.dump()).length;
  run(shard, "xadd s maxlen 0 * f v");
  const empty = records();
  for (let i = 0; i < 300; i++) run(shard, `xadd s * f ${"v".repeat(2 * i)}`);
  run(shard, "xgroup create s g 0");
  for (const name of "abc") run(shard, `xreadgroup group g ${name.repeat(400)} count 100 streams s >`);
  run(shard, "xautoclaim s g d 0 - count 150");
  for (const line of ["xgroup delconsumer s g d", "xgroup destroy s g", "xtrim s maxlen ~ 0"])
    run(shard, line);
  shard.maxValueBytes = 2000;
  expect(run(shard, `xadd t * ${"f".repeat(1500)} ${"v".repeat(1500)}`)).toEqual({
    error: "ERR Elements are too large to be stored",
  });
  expect(run(shard, `xgroup create t ${"g".repeat(1025)} 0 mkstream`)).toEqual({
    error: "ERR the name of a group or consumer has at most 1024 bytes",
  });
  expect(records()).toBe(empty);
});
