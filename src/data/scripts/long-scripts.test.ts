import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { call, type Plain, plain, Shard } from "../data.testkit.ts";
import { MAX_ELEMENTS, ofProcess } from "../engine/limits/cost.ts";
import type { Operation } from "../engine/log/batch.ts";
import { checkRecords } from "../engine/records.testkit.ts";
import type { RunStep } from "../shard/apply.ts";
import { evaluate, failure, placed, send } from "./scripts.testkit.ts";

const LONG = "for i = 1, 2e6 do end";

function oldShard(): Shard {
  const shard = new Shard();
  shard.clusterVersion = 4;
  return shard;
}

describe("beyond the old limits, which hold until all nodes are upgraded", () => {
  test.each([
    ["local n = 0 for i = 1, 2e6 do n = n + 1 end return n", 2e6, /more than 5000000 steps/],
    ["local s='' for i=1,5000 do s=s..'item:'..i..',' end return #s", 48_893, /more than 64 MiB/],
    [
      "return coroutine.wrap(function() coroutine.yield(7) end)()",
      7,
      /nonexistent global variable 'coroutine'/,
    ],
    ["return server.call('incr', 'n') + #server.SERVER_NAME", 7, /nonexistent global variable 'server'/],
    [
      "for i = 1, 3e5 do end for i = 1, 300 do redis.call('scan', '1' .. ('0'):rep(23)) end return 1",
      1,
      /disk/,
    ],
  ])("%s", (script, reply, refusal) => {
    expect(evaluate(new Shard(), script)).toBe(reply);
    expect(evaluate(oldShard(), script)).toEqual(failure(refusal));
  });

  test("a library of Valkey", () => {
    const library = `#!lua name=l\nserver.register_function('f', function(_, args) ${LONG} return server.call('echo', args[1]) end)`;
    const shard = new Shard();
    shard.run(".function-load", "append", library);
    expect(send(shard, ["fcall", "f", 0, "x"])).toBe("x");
    expect(oldShard().run(".function-load", "append", library)).toEqual(failure(/'server'/));
  });
});

test("one script deletes 120,000 keys by pattern", () => {
  const shard = new Shard();
  evaluate(shard, "for i=1,120000 do redis.call('SET','k'..i,i) end");
  const script =
    "local all=redis.call('KEYS','k*') for _,k in ipairs(all) do redis.call('DEL',k) end return #all";
  expect(evaluate(shard, script)).toBe(120_000);
  expect(shard.machine.keys).toBe(0);
});

test.each([
  [/more than 200000000 steps/, "local s = ('x'):rep(1e6) while true do local _ = s == s end"],
  [/more than 384 MiB/, "local s = 'x' while true do s = s .. s end"],
  [
    /in one call/,
    "local s = ('x'):rep(1e6) tostring(setmetatable({}, {__tostring = function() while s == s do end end}))",
  ],
  [/wrote more than 256 MiB/, "for i = 1, 300 do redis.call('setrange', i, 1e6, 'x') end"],
  [
    /in a metamethod/,
    `${LONG} ${LONG} redis.call('ping') return setmetatable({}, {__index = function() return redis.call('smembers', 'other') end}).x`,
  ],
])("a long script that is stopped leaves nothing behind: %s", (reason, excess) => {
  const shard = new Shard();
  for (const key of ["old", "other"]) shard.run("sadd", key, "a");
  const script = `redis.call('del', 'old') redis.call('set', 'a', 1) pcall(function() ${excess} end)`;
  expect(evaluate(shard, script)).toEqual(failure(reason));
  expect([shard.run("smembers", "old"), shard.machine.keys]).toEqual([{ set: ["a"] }, 2]);
  checkRecords(shard);
});

test.each([
  "pcall(members, 's1') pcall(members, 's2')",
  "coroutine.wrap(members)('s1') table.sort({1, 2}, function() members('s2') end)",
  "local t = setmetatable({}, {__index = function(_, key) return members(key) end}) local a, b = t.s1, t.s2",
  `members('s1') ${LONG} string.gsub('s2', '.+', members)`,
])("each command runs once, wherever the script has to wait: %s", (body) => {
  const shard = new Shard();
  shard.run("sadd", "s1", "a");
  shard.run("sadd", "s2", "b");
  const script = `local seen = {}
    local function members(key) redis.call('incr', 'n') table.insert(seen, redis.call('smembers', key)[1]) end
    ${body} return {seen, redis.call('incr', 'n')}`;
  expect(evaluate(shard, script)).toEqual([["a", "b"], 3]);
});

test("a metamethod may run many commands, although it cannot pause between them", () => {
  const shard = new Shard();
  shard.run("set", "large", "x".repeat(1e6));
  const script = `local lengths = setmetatable({}, {__index = function(_, key) return redis.call('strlen', key) end})
    local s, sum = ('x'):rep(1e6), 0
    for i = 1, 200 do local _ = s == s end
    for i = 1, 100 do sum = sum + lengths.large end return sum`;
  expect(evaluate(shard, script)).toBe(1e8);
});

test("long scripts of two shards take turns, and keep their own arguments", () => {
  const script = `local n = 0 for i = 1, 2e5 do n = n + #ARGV[1] end return {n, redis.call('incrby', KEYS[1], n)}`;
  const runs = ["a", "bb"].map((name) => {
    const operations = [{ kind: "command", ...placed(["eval", script, 1, name, name]) } as const];
    return new Shard().machine.start({ time: 1, seed: 1, maxValueBytes: 100, clusterVersion: 5, operations });
  });
  let steps: RunStep[];
  let turns = 0;
  do {
    steps = runs.map((run) => run.next());
    turns++;
  } while (steps[0]!.type !== "done");
  expect(turns).toBeGreaterThan(15);
  expect(steps.map((step) => step.type === "done" && plain(step.replies))).toMatchObject([
    [{ 0: [2e5, 2e5] }],
    [{ 0: [4e5, 4e5] }],
  ]);
});

test.each([
  [LONG, 0],
  [`local a, b = ('x'):rep(2e7), ('y'):rep(2e7) ${LONG}`, 1],
  ["for i = 1, 40 do redis.call('setrange', i, 1e6, 'x') end", 1],
])("a script tells its host once that it holds much memory: %s", (script, times) => {
  const operations = [{ kind: "command", ...placed(["eval", script, 0]) } as const];
  const batch = { time: 1, seed: 1, maxValueBytes: 2e6, clusterVersion: 5, operations };
  const run = new Shard().machine.start(batch);
  let told = 0;
  for (let step = run.next(); step.type === "pause"; step = run.next()) if (step.isLarge === true) told++;
  expect(told).toBe(times);
});

test("a transaction that is all or nothing has the new limits too", () => {
  const calls = [placed(["eval", `${LONG} ${LONG} return 1`, 0]), call("incr", "n")];
  const replies = new Shard().order({ kind: "transaction", mode: "atomic", watched: [], calls });
  expect(replies).toMatchObject([{ 0: 1 }, 1]);
});

test("scripts see the version 7.4.0, and the one that older nodes have until all are upgraded", () => {
  expect(evaluate(new Shard(), "return redis.REDIS_VERSION_NUM")).toBe(0x07_04_00);
  expect(evaluate(oldShard(), "return redis.REDIS_VERSION_NUM")).toBe(0x07_00_0f);
});

test("cjson writes fields in Redis' order, and as older nodes do until all are upgraded", () => {
  const script = "return cjson.encode({z=1,a=2,m=3,b=4})";
  expect(evaluate(new Shard(), script)).toBe('{"a":2,"b":4,"m":3,"z":1}');
  expect(evaluate(oldShard(), script)).toBe('{"z":1,"a":2,"m":3,"b":4}');
});

test("a script may hold 96 MiB, or 384 MiB in an entry from before version 13, and its writes count too", () => {
  const keeping = (megabytes: number): string =>
    `local t = {} for i = 1, ${megabytes} do t[i] = ('x'):rep(1e6) end`;
  const [shard, old] = [new Shard(), new Shard()];
  old.clusterVersion = 12;
  const held = failure(/held more than 96 MiB/);
  expect([shard, old].map((each) => evaluate(each, `${keeping(110)} return #t`))).toEqual([held, 110]);
  expect(evaluate(shard, `for round = 1, 10 do ${keeping(30)} end return 1`)).toBe(1);
  expect(evaluate(shard, `${keeping(97)} return #t`)).toBe(97);
  expect(evaluate(shard, `${keeping(97)} for i = 1, 20000 do redis.call('set', i, i) end`)).toEqual(held);
  expect(shard.machine.keys).toBe(0);
});

test("a transaction reads 500,000 elements from version 13 on, and a read outside the log as many as its process allows", () => {
  const shard = new Shard();
  shard.run("sadd", "s", "a", "b", "c");
  const draw = call("srandmember", "s", -300_000);
  const refusals = (): boolean[] =>
    (shard.order({ kind: "transaction", watched: [], calls: [draw, draw] }) as Plain[]).map(
      (each) => !Array.isArray(each),
    );
  expect(refusals()).toEqual([false, true]);
  shard.clusterVersion = 12;
  expect(refusals()).toEqual([false, false]);

  onTestFinished(() => void (ofProcess.maxReadElements = MAX_ELEMENTS));
  ofProcess.maxReadElements = 2;
  expect(shard.run("smembers", "s")).toEqual(failure(/too large/));
  expect(evaluate(shard, "return #redis.call('smembers', 's')")).toBe(3);
});

test("a command returns a script 100,000 elements from version 13 on", () => {
  const shard = new Shard();
  shard.run("sadd", "s", "a", "b", "c");
  const draw = (count: number): Plain => evaluate(shard, `return #redis.call('srandmember', 's', -${count})`);
  expect([draw(100_000), draw(100_001)]).toEqual([100_000, failure(/^ERR/)]);
  shard.clusterVersion = 12;
  expect(draw(100_001)).toBe(100_001);
});

test("substrings that a short script has let go of do not count", () => {
  const script = "local s, n = ('x'):rep(3e5), 0 for i = 1, 5000 do n = n + #s:sub(1, 1e5) end return n";
  expect(evaluate(new Shard(), script)).toBe(5e8);
});

describe("a transaction or a log entry stores 250,000 elements from version 13 on", () => {
  const numbers = (length: number, from = 0): number[] => Array.from({ length }, (_, i) => from + i);
  const shard = new Shard();
  const most = call("copy", "large", "copy", "replace");
  const more = call("copy", "s", "other", "replace");
  const refused = failure(/stores at most 250000 elements/);

  beforeAll(() => {
    for (let from = 0; from < 249_000; from += 3000) shard.run("sadd", "large", ...numbers(3000, from));
    shard.run("sadd", "s", ...numbers(1500));
    shard.run("zadd", "long", ...numbers(400).flatMap((i) => [i, String(i).padEnd(200)]));
    shard.run("zadd", "z", ...numbers(5000));
  });

  test("whichever command stores or removes them, but for small pops and whole sets", () => {
    const whole = (name: string, key = "s"): Uint8Array => shard.read(call(name, key)) as Uint8Array;
    const large = [
      more,
      call("sunionstore", "other", "s"),
      call("zrangestore", "other", "long", 0, -1),
      call("restore", "other", 0, whole("dump")),
      call("restore", "other", 0, whole("dump", "long")),
      call(".import", "other", whole(".export")),
      call("zremrangebyrank", "z", 1, -1),
    ];
    const small = [call("zpopmin", "z"), call("zremrangebyrank", "z", 0, -1)];
    const replies = shard.transaction([most, ...large, ...small]);
    expect(replies).toEqual([1, ...large.map(() => refused), expect.any(Array), 2499]);
  });

  test("a write that the others of its entry leave no room for can be repeated", () => {
    expect(shard.write(most, more).map(plain)).toEqual([1, failure(/^OVERLOADED/)]);
    expect(shard.write(more)).toEqual([1]);
  });

  test("a prepared transaction is refused as a whole", () => {
    const later = { reads: [], writes: [] };
    const step = { type: "prepare", id: "t", waits: false, decider: 1, timeoutMs: 1000, later };
    const prepare = { kind: "transaction", watched: [], calls: [most, more], step } as unknown as Operation;
    expect(shard.order(prepare)).toEqual([expect.any(Number), refused]);
  });

  test("a larger collection is not read for another shard", () => {
    shard.run("sadd", "large", ...numbers(1001, -1001));
    expect(shard.transaction([call(".export", "large")])).toEqual([failure(/more than 250000 elements/)]);
  });

  test("an older entry is applied as it was", () => {
    shard.clusterVersion = 12;
    expect(shard.transaction([most, more])).toEqual([1, 1]);
  });
});
