/** What a comparison with Redis cannot show: time, bounds and records. */
import { expect, test } from "vitest";
import { type Plain, Shard } from "../../data.testkit.ts";
import { SeededRandom } from "../../engine/state/random.ts";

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

const fieldOf = (reply: Plain, name: string): Plain | undefined =>
  (reply as readonly { map: [string, Plain][] }[])[0]!.map.find(([field]) => field === name)?.[1];

test("the lag of a group is the number of its unread entries, or unknown", () => {
  const random = new SeededRandom();
  let known = 0;
  for (let seed = 0; seed < 20; seed++) {
    random.reseed(seed, 0);
    const below = (limit: number): number => Math.floor(random.next() * limit);
    const shard = new Shard();
    run(shard, "xgroup create s g 0 mkstream");
    for (let step = 0, last = 0; step < 40; step++) {
      const lines = [
        `xdel s ${last - below(4)}`,
        `xtrim s maxlen ${below(6)}`,
        `xtrim s maxlen ${below(3)} acked`,
        `xreadgroup group g ann count ${1 + below(3)} noack streams s >`,
      ];
      run(shard, lines[below(8)] ?? `xadd s ${++last} f v`);
      const info = run(shard, "xinfo groups s");
      const unread = run(shard, `xrange s (${fieldOf(info, "last-delivered-id") as string} +`) as Plain[];
      if (fieldOf(info, "lag") === null) continue;
      known++;
      expect(fieldOf(info, "lag")).toBe(unread.length);
    }
  }
  expect(known).toBeGreaterThan(500);
});

test("a consumer is idle since it last asked, and inactive since it last got an entry", () => {
  const shard = new Shard();
  const times = (): unknown[] =>
    ["idle", "inactive"].map((name) => fieldOf(run(shard, "xinfo consumers s g"), name));
  for (const line of ["xgroup create s g 0 mkstream", "xreadgroup group g ann streams s >"]) run(shard, line);
  expect(times()).toEqual([0, -1]);
  for (const line of ["xadd s 1 f v", "xreadgroup group g ann streams s >"]) run(shard, line);
  shard.time += 70;
  run(shard, "xreadgroup group g ann streams s >");
  shard.time += 5;
  run(shard, "set other 1");
  expect(times()).toEqual([5, 75]);
});

test("a dump keeps released entries apart from those of a consumer with an empty name", () => {
  const shard = new Shard();
  for (const line of ["xadd s 1 f v", "xadd s 2 f v", "xgroup create s g 0"]) run(shard, line);
  shard.run("xreadgroup", "group", "g", "", "streams", "s", ">");
  run(shard, "xnack s g fatal ids 1 2");
  shard.run("restore", "t", 0, run(shard, "dump s") as string);
  expect(run(shard, "xpending t g - + 9")).toEqual([
    ["1-0", "", 0, 1],
    ["2-0", "", -1, 2n ** 63n - 1n],
  ]);
});

test("until all nodes are upgraded, commands answer and write as the older version does", () => {
  const shard = new Shard();
  shard.clusterVersion = 4;
  run(shard, "xgroup create s g 0 mkstream");
  const before = shard.records.dump();
  for (const line of ["xreadgroup group g ann streams s >", "xautoclaim s g ann 0 -"]) run(shard, line);
  for (const line of [
    "xtrim s maxlen 0 acked",
    "xreadgroup group g ann claim 0 streams s >",
    "set k v ifne w",
    "bitop one k a b",
    "zunionstore k 1 z aggregate count",
  ])
    expect(run(shard, line)).toEqual({ error: "ERR syntax error" });
  expect(shard.records.dump()).toEqual(before);
  for (let id = 1; id <= 150; id++) run(shard, `xadd s ${id} f v`);
  expect(run(shard, "xtrim s maxlen ~ 0 limit 10")).toBe(10);
  shard.clusterVersion = 5;
  expect(run(shard, "xtrim s maxlen ~ 0 limit 10")).toBe(0);
});

test("XTRIM ~ measures a stream's own entries after trimming another with equal ids and sizes", () => {
  const removed = ["1", "x", "1"].map((character) => {
    const shard = new Shard();
    // Redis encodes a number in fewer bytes than a text of its length, so more of them fit in a block.
    for (let id = 1; id <= 110; id++) run(shard, `xadd s ${id}${` f ${character.repeat(18)}`.repeat(3)}`);
    return run(shard, "xtrim s maxlen ~ 5");
  });
  expect(removed).toEqual([100, 60, 100]);
});
