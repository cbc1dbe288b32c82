import { describe, expect, test } from "vitest";
import { binaryString } from "../../../core/bytes.ts";
import { call, plain, Shard, type Word } from "../../data.testkit.ts";
import { SeededRandom } from "../../engine/state/random.ts";
import { OUT_OF_MEMORY } from "../../engine/limits/bound.ts";
import { checkRecords } from "../../engine/records.testkit.ts";
import { KeyCounts } from "../../engine/state/shard-state.ts";
import { ShardMachine } from "../apply.ts";
import type { CandidatePage } from "./candidates.ts";

const OOM = { error: OUT_OF_MEMORY.message };
const DONE = { status: "OK" };

function bound(shard: Shard, limit: number, policy: string): void {
  shard.run(".bound", shard.machine.commandNumber, limit, policy);
  while (shard.machine.bound!.size?.isComplete === false) shard.run(".measure");
}

/** Keys with their versions, the first to go first. */
function candidates(shard: Shard): (readonly [string, number])[] {
  const [, , found] = shard.read(call(".candidates", "")) as CandidatePage;
  return found
    .toSorted((a, b) => a[2].value - b[2].value)
    .map(([key, version]) => [binaryString(key), version]);
}

const names = (shard: Shard): string[] => candidates(shard).map(([key]) => key);

function evaluate(shard: Shard, source: string): unknown {
  const outcome = shard.run(".script", "", ":0:1:1000:1", "", "eval", source, 0);
  return (outcome as readonly unknown[])[0];
}

describe("the size", () => {
  test.each([1, 2, 3])(
    "is exact after writes during the measuring, flushes and restarts (seed %i)",
    (seed) => {
      const random = new SeededRandom();
      random.reseed(seed, 0);
      const below = (count: number): number => Math.floor(random.next() * count);
      let shard = new Shard();
      const write = (): void => {
        const [key, other, text] = [`k${below(1300)}`, `k${below(1300)}`, "x".repeat(below(40))];
        const commands: readonly (readonly [string, ...Word[]])[] = [
          ["set", key, text, "px", 1 + below(500)],
          ["hset", key, below(3), text],
          ["hdel", key, below(3)],
          ["rpush", key, text],
          ["lmove", key, other, "left", "right"],
          ["zadd", key, below(9), text],
          ["xadd", key, "*", "f", text],
          ["rename", key, other],
          ["copy", key, other, "replace"],
          ["del", key],
          ["sadd", "big", below(9000)],
          ["srem", "big", below(9000)],
          [".script", "", ":0:1:1000:1", "", "eval", `redis.pcall('smove', '${key}', '${other}', 'm')`, 0],
          [".expire"],
        ];
        shard.time++;
        shard.run(...commands[below(commands.length)]!);
      };
      shard.run("sadd", "big", ...Array.from({ length: 6000 }, (_, at) => at));
      shard.write(...Array.from({ length: 1200 }, (_, at) => call(at % 2 ? "sadd" : "set", `k${at}`, "m")));
      shard.run(".bound", 1, 1e9, "allkeys-lru");
      let steps = 0;
      for (; !shard.machine.bound!.size!.isComplete; steps++) {
        for (let left = 30; left > 0; left--) write();
        shard.run(".measure");
        shard = Object.assign(new Shard(shard.records, shard.machine.encodeMeta()), { time: shard.time });
      }
      expect(steps).toBeGreaterThan(5);
      checkRecords(shard);
      shard.run(".flush");
      expect(shard.machine.bound!.size!.bytes).toBe(0);
      for (let left = 200; left > 0; left--) write();
      checkRecords(shard);
    },
  );

  test("is not kept without a limit, and an older catalog changes nothing", () => {
    const shard = new Shard();
    shard.run("sadd", "s", "m");
    const before = shard.records.dump();
    bound(shard, 1, "noeviction");
    shard.run(".bound", 9, 0, "noeviction");
    shard.run(".bound", 8, 1, "noeviction");
    expect([shard.machine.bound!.limit, shard.records.dump()]).toEqual([0, before]);
  });
});

describe("a full shard", () => {
  function full(): Shard {
    const shard = new Shard();
    shard.run("mset", "a", 1, "b", 2);
    bound(shard, 1, "noeviction");
    return shard;
  }

  test("refuses only what can add data", () => {
    const shard = full();
    expect([shard.run("set", "c", 1), shard.run("incr", "a"), shard.run("lpush", "l", 1)]).toEqual([
      OOM,
      OOM,
      OOM,
    ]);
    expect(shard.transaction([call("del", "a"), call("set", "c", 1)])).toEqual(OOM);
    expect([shard.run("get", "a"), shard.run("rename", "a", "c"), shard.run("expire", "c", 9)]).toEqual([
      "1",
      DONE,
      1,
    ]);
    expect([shard.run("del", "b", "c"), shard.run("set", "d", 1)]).toEqual([2, DONE]);
  });

  test("lets a script finish that has begun to write, or that allows it", () => {
    const shard = full();
    const refused = { error: expect.stringMatching(/^OOM /) };
    expect(evaluate(shard, "return redis.call('get', 'a')")).toBe("1");
    expect(evaluate(shard, "return redis.call('set', 'c', 1)")).toEqual(refused);
    expect(evaluate(shard, "#!lua\nreturn 1")).toEqual(refused);
    expect(evaluate(shard, "#!lua flags=no-writes\nreturn 1")).toBe(1);
    expect(evaluate(shard, "#!lua flags=allow-oom\nreturn redis.call('incr', 'a')")).toBe(2);
    expect(evaluate(shard, "redis.call('del', 'b') return redis.call('incr', 'a')")).toBe(3);
  });

  test("refuses only until there is something to evict again", () => {
    const shard = full();
    bound(shard, 1, "volatile-lru");
    const searched = shard.machine.commandNumber;
    shard.run(".evict-none", searched);
    expect(shard.run("set", "c", 1)).toEqual(OOM);
    shard.run("expire", "a", 100);
    // The leader's verdict may have been on its way.
    shard.run(".evict-none", searched);
    expect([shard.run("set", "c", 1), names(shard)]).toEqual([DONE, ["a"]]);
  });
});

describe("eviction", () => {
  test("orders keys by its policy", () => {
    const shard = new Shard();
    bound(shard, 1e6, "allkeys-lru");
    for (const [key, seconds] of [
      ["a", 20],
      ["b", 30],
      ["c", 10],
    ] as const)
      shard.run("set", key, 1, "ex", seconds);
    shard.run("set", "lasting", 1);
    for (let left = 50; left > 0; left--) shard.run("get", "b");
    shard.run("touch", "a");
    shard.run("exists", "c");
    const under = (policy: string): string[] => (bound(shard, 1e6, policy), names(shard));
    expect(under("allkeys-lru")).toEqual(["c", "lasting", "b", "a"]);
    expect(under("volatile-lru")).toEqual(["c", "b", "a"]);
    expect(under("volatile-ttl")).toEqual(["c", "a", "b"]);
    expect(under("allkeys-lfu")).toEqual(["c", "lasting", "a", "b"]);
    expect(shard.run("object", "freq", "b")).toBeGreaterThan(shard.run("object", "freq", "a") as number);
    expect(under("volatile-random").sort()).toEqual(["a", "b", "c"]);
  });

  test("spares rewritten and held keys, Kvorum's own types and objects, and stops at the limit", () => {
    const shard = new Shard();
    for (const key of ["rewritten", "held", "old", "needless", "app:served/{a}"]) shard.run("set", key, 1);
    expect(shard.run("ledger.append", "ledger", "entry")).not.toHaveProperty("error");
    bound(shard, 1e6, "allkeys-lru");
    const chosen = candidates(shard);
    expect(chosen.map(([key]) => key)).toEqual(["rewritten", "held", "old", "needless"]);
    shard.run("set", "rewritten", 2);
    const step = { type: "prepare", id: "0".repeat(24), decider: 1, timeoutMs: 1000, waits: false } as const;
    const later = { reads: [], writes: [] };
    shard.order({
      kind: "transaction",
      watched: [],
      calls: [call("incr", "held")],
      step: { ...step, later } as never,
    });
    expect(shard.machine.transactions.prepared.size).toBe(1);
    bound(shard, shard.machine.bound!.size!.bytes - 1, "allkeys-lru");
    expect(shard.run(".evict", 0, "ledger", 6, ...chosen.flat())).toBe(4);
    const left = plain(shard.read(call("mget", "rewritten", "held", "old", "needless")));
    expect([left, shard.run("exists", "ledger")]).toEqual([["2", "1", null, "1"], 1]);
    checkRecords(shard);
  });

  test("hits and misses count once for each key, also in the log", () => {
    const counts = new KeyCounts();
    const shard = new Shard();
    Object.assign(shard, { machine: new ShardMachine(shard.records, { counts }) });
    shard.write(call("sadd", "s", "m"), call("set", "a", 1));
    shard.write(call("sunion", "s", "none"), call("getex", "a"), call("getdel", "none"));
    evaluate(shard, "redis.call('sunion', 's', 'none')");
    expect(counts).toMatchObject({ hits: 3, misses: 3 });
  });

  test("TOUCH resets the idle time, also without a limit", () => {
    const shard = new Shard();
    shard.run("set", "a", 1);
    const later = shard.time + 5000;
    expect(shard.read(call("object", "idletime", "a"), later)).toBe(5);
    shard.read(call("touch", "a"), later);
    expect(shard.read(call("object", "idletime", "a"), later + 2000)).toBe(2);
  });
});
