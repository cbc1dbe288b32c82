import { describe, expect, test, vi } from "vitest";
import { hashSlotOfText, keyGroupOf, shardOfSlot } from "../../core/placement/hash-slot.ts";
import { SINCE } from "../../core/versions.ts";
import { bytes, call, type Plain, plain, Shard } from "../data.testkit.ts";
import type { CommandCall } from "../engine/contract.ts";
import { checkRecords } from "../engine/records.testkit.ts";
import type { Scope } from "../engine/state/scope.ts";
import { evaluate, failure, placed, send } from "./scripts.testkit.ts";
import { sha1 } from "./sha1.ts";
import { MAX_SCRIPTS } from "./sources.ts";

const changedKeys = (shard: Shard, after: number): string[][] =>
  shard.machine.history
    .after(after, "", 1 << 20)
    .events.map(({ changes }) => changes.map((change) => ("key" in change ? change.key : "")));

describe("a limit leaves nothing behind, and pcall does not catch it", () => {
  test.each([
    [/steps/, "pcall(function() while true do end end)"],
    [/allocated|steps/, "local s = 'x' pcall(function() while true do s = s .. s end end)"],
    [/nested/, "local function f() return 1 + f() end pcall(f)"],
    [
      /records/,
      "redis.call('setrange', 'big', 1000000, 'x') while true do redis.pcall('setbit', 'big', 1, 1) redis.pcall('append', 'big', 'x') end",
    ],
    [/disk/, "for i = 1, 300000 do end while true do redis.call('scan', '1' .. string.rep('0', 23)) end"],
    [/returned/, "local s, t = string.rep('x', 2^20), {} for i = 1, 17 do t[i] = s end return t"],
    [/published/, "local s = string.rep('x', 2^20) while true do redis.pcall('publish', 'c', s) end"],
    [/steps/, "local t = {} t[1], t[2] = t, t return t"],
  ])("%s: %s", (reason, excess) => {
    const shard = new Shard();
    // The old limits are reached sooner.
    shard.clusterVersion = 4;
    shard.run("sadd", "old", "a");
    const { revision } = shard.machine.history;
    const script = `redis.call('del', 'old') redis.call('setex', 'a', 9, 1) redis.call('set', 'b', 1) redis.call('publish', 'c', 'm') ${excess}`;
    const replies = shard.transaction([
      call("set", "before", 1),
      placed(["eval", script, 0]),
      call("set", "after", 1),
    ]);
    expect((replies as Plain[])[1]).toEqual([failure(reason), true, [], []]);
    expect([shard.run("smembers", "old"), shard.run("exists", "a", "b", "big")]).toEqual([{ set: ["a"] }, 0]);
    expect(changedKeys(shard, revision)).toEqual([["before", "after"]]);
    checkRecords(shard);
  });
});

test("a script that waits for ranges does everything once, and the same on every replica", () => {
  const shard = new Shard();
  for (const key of ["s1", "s2", "s3"]) shard.run("sadd", key, "a", "b", "c");
  const { revision } = shard.machine.history;
  const script = `
    local drawn = tostring(math.random())
    redis.call('set', 'drawn', drawn) redis.call('publish', 'c', 'm') redis.log(2, 'once')
    for i = 1, 3 do redis.call('incr', 'n') redis.call('sadd', 'popped' .. i, redis.call('spop', 's' .. i)) end
    return {redis.call('get', 'drawn') == drawn, redis.call('get', 'n'), #redis.call('smembers', 's1')}`;
  expect(plain(shard.write(placed(["eval", script, 0])))).toEqual([
    [[1, "3", 2], true, shard.machine.publications.last.number, [[2, "once"]]],
  ]);
  expect(shard.machine.publications.ofBatch.map(({ messages }) => plain(messages))).toEqual([[["c", "m"]]]);
  expect(changedKeys(shard, revision).map((keys) => keys.length)).toEqual([8]);
  const replica = new Shard();
  for (const entry of shard.log) replica.apply(entry);
  expect(replica.records.dump()).toEqual(shard.records.dump());
  checkRecords(shard);
});

test("unpacked hashes need no range once their names have been seen", () => {
  const shard = new Shard();
  for (let i = 1; i <= 50; i++) shard.runUnpacked("hset", `job${i}`, "name", "n", "data", i);
  const load = vi.spyOn(shard.records, "load");
  const script = "local last for i = 1, 50 do last = redis.call('hgetall', 'job' .. i) end return last";
  expect(evaluate(shard, script)).toEqual(["name", "n", "data", "50"]);
  expect(load).toHaveBeenCalledTimes(1);
  // These two have the same FNV-1a.
  shard.run("hset", "job50", "costarring", 1, "liquid", 2);
  for (let i = 0; i < 2; i++) expect(evaluate(shard, script)).toHaveLength(8);
});

test("scans see every key once, also through tonumber and over several scripts", () => {
  const shard = new Shard();
  evaluate(shard, "for i = 1, 12000 do redis.call('set', 'k' .. i, i) end");
  const loop =
    "local at, n = 0, 0 repeat local r = redis.call('scan', at) at, n = tonumber(r[1]), n + #r[2] until at == 0";
  expect(evaluate(shard, `${loop} return {n, #redis.call('keys', 'k*')}`)).toEqual([12_000, 12_000]);
  const step = "local r = redis.call('scan', ARGV[1], 'count', 7000) return {r[1], #r[2]}";
  const [cursor] = evaluate(shard, step, 0) as [string];
  expect(evaluate(shard, step, cursor)).toEqual(["0", 5000]);
});

test("TIME is the log's, and grows also while that stands still", () => {
  const shard = new Shard();
  shard.time = 5007;
  const times = [1, 2].map(() => evaluate(shard, "return redis.call('time')"));
  expect(times).toEqual([
    ["5", "7000"],
    ["5", "7001"],
  ]);
});

test.each<[Partial<Scope>, string, unknown]>([
  [{ others: ["app"] }, "apple:1", 1],
  [{ others: ["app"] }, "app:1", failure(/"app:1" is not in the script's keyspace 'default'/)],
  [{ keyspace: "app" }, "app:1", 1],
  [{ keyspace: "app" }, "apple:1", failure(/not in the script's keyspace 'app'/)],
  [{ shards: 2 }, "x{b}", 1],
  [{ shards: 2 }, "x{a}", failure(/another shard/)],
  [{ maxKeyBytes: 2 }, "abc", failure(/allows 2/)],
])("in the scope %j, the undeclared key %s", (scope, key, reply) => {
  expect(send(new Shard(), ["eval", "return redis.call('incr', ARGV[1])", 0, key], scope)).toEqual(reply);
});

test("the records say which scripts are known, and the oldest make room", () => {
  const shard = new Shard();
  const bySha = (at: Shard): Plain => send(at, ["evalsha", sha1(bytes("return 7")), 0]);
  evaluate(shard, "return 7");
  expect(bySha(new Shard(shard.records.snapshot(), shard.machine.encodeMeta()))).toBe(7);
  expect(bySha(new Shard())).toEqual(failure(/^NOSCRIPT/));
  shard.write(...Array.from({ length: MAX_SCRIPTS - 1 }, (_, i) => call(".script-copy", `--${i}`)));
  expect(bySha(shard)).toBe(7);
  evaluate(shard, "return 8");
  expect(bySha(shard)).toEqual(failure(/^NOSCRIPT/));
  shard.run(".script-flush");
  expect(shard.records.dump()).toEqual({});
});

test("a function remembers nothing from one call to the next", () => {
  const shard = new Shard();
  shard.run(
    ".function-load",
    "append",
    "#!lua name=l\nlocal n = 0 redis.register_function('f', function() n = n + 1 return n end)",
  );
  expect([1, 2].map(() => send(shard, ["fcall", "f", 0]))).toEqual([1, 1]);
});

test("in a transaction that is all or nothing, a script sees what came before it, and its error undoes its writes", () => {
  const shard = new Shard();
  const atomically = (...calls: CommandCall[]): Plain =>
    shard.order({ kind: "transaction", mode: "atomic", watched: [], calls });
  const script = placed(["eval", "redis.call('sadd', 'b', 1) assert(#redis.call('smembers', 'a') == 1)", 0]);
  expect(atomically(script)).toEqual(failure(/assertion failed/));
  expect(shard.run("exists", "b")).toBe(0);
  expect(atomically(call("sadd", "a", 1), script, call("sadd", "c", 1))).toHaveLength(3);
  expect(shard.watch("c").version).toBeGreaterThan(shard.watch("b").version);
  checkRecords(shard);
});

test("a script's first SCAN keeps to its COUNT, and later ones take long steps", () => {
  const shard = new Shard();
  for (let i = 0; i < 50; i++) shard.run("set", `k${i}`, i);
  const script = "local page = redis.call('scan', 0) return {#page[2], #redis.call('scan', page[1])[2]}";
  expect(evaluate(shard, script)).toEqual([10, 40]);
});

test("searching a long list does not make a script start over each time", () => {
  const shard = new Shard();
  shard.run("rpush", "l", ...Array.from({ length: 1500 }, (_, i) => i));
  const script =
    "for i = 1, 1e6 do end for i = 1, 80 do redis.call('lrem', 'l', 0, i) end return redis.call('llen', 'l')";
  expect(evaluate(shard, script)).toBe(1420);
});

test("a script lists keys only if no match can lie outside its shard", () => {
  const shard = new Shard();
  const own = { shard: shardOfSlot(hashSlotOfText("{a}"), 4), shards: 4 };
  const cases: readonly (readonly [Partial<Scope>, allowed: string, refused: string, why: RegExp])[] = [
    [
      { others: ["carts"] },
      "cache:* carts cart:* [^c]* x*",
      "* *:1 car* carts:1 c?rts:* [a-d]*",
      /keyspaces/,
    ],
    [{ keyspace: "carts" }, "carts:* carts:a?", "* carts* cart?:* other:*", /keyspaces/],
    [own, "{a}* x:{a}:? \\{a\\}* {a}", "* *{a}* ?{a}* {a* {}{a}* {b}* {b}", /shards/],
    [{ ...own, keyspace: "_db1" }, "{a}*", "*", /shards/],
  ];
  for (const [scope, allowed, refused, why] of cases) {
    const run = (call: string, pattern = ""): unknown =>
      send(shard, ["eval", `redis.call(${call}) return 1`, 0, pattern], scope);
    for (const call of ["'keys', ARGV[1]", "'scan', 0, 'match', ARGV[1]"]) {
      for (const pattern of allowed.split(" ")) expect([pattern, run(call, pattern)]).toEqual([pattern, 1]);
      for (const pattern of refused.split(" "))
        expect([pattern, run(call, pattern)]).toEqual([pattern, failure(why)]);
    }
    for (const call of ["'dbsize'", "'randomkey'", "'scan', 0"]) expect(run(call)).toEqual(failure(why));
  }
});

test("in an entry from before version 13, a script lists the keys of its shard", () => {
  const shard = new Shard();
  shard.clusterVersion = SINCE.wholeAnswers - 1;
  shard.run("set", "a", 1);
  const script = "return {redis.call('keys', '*'), redis.call('dbsize'), redis.call('randomkey')}";
  for (const scope of [
    { others: ["carts"], shards: 4 },
    { isKeyGroup: true, shard: keyGroupOf(Buffer.from("a")), shards: 8 },
  ])
    expect(send(shard, ["eval", script, 0], scope)).toEqual([["a"], 1, "a"]);
});
