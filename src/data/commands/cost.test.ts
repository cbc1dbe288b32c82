import { describe, expect, test } from "vitest";
import { extent } from "../../../test/extent.ts";
import { Failure, type Reply, SetReply } from "../../core/reply.ts";
import { bytes, call, MapRecords, Shard, type Word } from "../data.testkit.ts";
import { admitsArguments } from "../engine/arguments/arguments.ts";
import type { CommandCall, CommandSpec } from "../engine/contract.ts";
import { SeededRandom } from "../engine/state/random.ts";
import { hasSmallReply, MAX_REPLY_BYTES, maxBytesWritten } from "../engine/limits/cost.ts";
import { sizeOfReply, withoutPause } from "../engine/limits/meter.ts";
import type { Operation } from "../engine/log/batch.ts";
import { encodeScope } from "../engine/state/scope.ts";
import { PIECE_WORK, stepsOfBytes } from "../engine/work.ts";
import { allCommands } from "../shard/command-table.ts";
import { argumentsFor, fixture, measure, type Measured, times, VALUE_BYTES } from "./cost.testkit.ts";

const data = fixture();
const { shard } = data;

const alone = (asked: CommandCall): Operation => ({ kind: "command", ...asked });
const callOf = (name: string, words: readonly Word[]): CommandCall => ({
  ...call(name),
  args: words.map(bytes),
});
const textOf = (reply: Reply | undefined): string => (reply instanceof Failure ? reply.message : "done");

/** The ways in which a call has exceeded what its descriptor states. */
function excesses({ spec: { cost }, args }: CommandCall, measured: Measured): string[] {
  const { accesses, writtenBytes, pauses, longestPiece, replies } = measured;
  const argumentBytes = args.reduce((sum, { length }) => sum + length, 0);
  // Of a tree: a path of pages for each argument, and the members of a sorted set in its tree and its index.
  const overhead = 2 * argumentBytes + 16 * 1024 + 256 * args.length;
  const maxAccesses = { constant: 24, arguments: 24 + 8 * args.length, page: 10_000 };
  const maxWritten = { nothing: 0, arguments: cost.work === "page" ? 128 * 1024 + overhead : overhead };
  const maxReply = { small: 4096 + 160 * args.length, value: 4096 + VALUE_BYTES, values: MAX_REPLY_BYTES };
  const bound = (bounds: Readonly<Record<string, number>>, kind: string): number => bounds[kind] ?? Infinity;
  const checks = {
    accesses: accesses <= bound(maxAccesses, cost.work),
    pauses: pauses === 0 || cost.work !== "constant",
    // A piece ends with the element that fills it.
    piece: longestPiece <= 1.5 * PIECE_WORK + stepsOfBytes(argumentBytes) + 2 * args.length,
    written:
      writtenBytes <= bound(maxWritten, cost.written) &&
      writtenBytes <= maxBytesWritten(cost, args, VALUE_BYTES) + maxWritten.arguments,
    reply: sizeOfReply(replies[0]!) <= maxReply[hasSmallReply(cost, args) ? "small" : cost.reply],
  };
  return Object.entries(checks).flatMap(([name, holds]) => (holds ? [] : [name]));
}

/** Until so many calls were done, not refused, or it gives up. */
function explore(spec: CommandSpec, wanted: number): { done: number; problems: string[] } {
  const random = new SeededRandom();
  random.reseed(1, spec.id);
  const problems: string[] = [];
  let done = 0;
  for (let attempt = 0; done < wanted && attempt < 25 * (wanted + 1); attempt++) {
    const args = argumentsFor(spec, data, [12, 1, 0][attempt % 3]!, () => random.next());
    if (!admitsArguments(spec.arity, args.length) || spec.validate?.(args)) continue;
    const measured = measure(shard, [alone({ spec, args })]);
    if (!(measured.replies[0] instanceof Failure)) done++;
    const words = args.slice(0, 6).map((arg) => String.fromCharCode(...arg.subarray(0, 12)));
    const shown = JSON.stringify({ ...measured, replies: sizeOfReply(measured.replies[0]!) });
    for (const excess of excesses({ spec, args }, measured))
      problems.push(`${excess} of ${spec.name} ${words.join(" ")}: ${shown}`);
  }
  return { done, problems };
}

test("every command stays within the cost that it states, in short pieces", () => {
  const wanted = extent({ gate: 1, soak: 40 });
  const results = allCommands.map((spec) => ({ spec, ...explore(spec, wanted) }));
  expect(results.flatMap(({ problems }) => problems.slice(0, 2))).toEqual([]);
  // A command that was always refused has shown nothing. Scripts run as `.script`, further down.
  const unseen = results.filter(({ spec, done }) => done === 0 && spec.doc !== undefined && !spec.script);
  // No shard runs MOVE: its two keys are never in one, so it always becomes `.export`, `.import` and DEL.
  expect(unseen.map(({ spec }) => spec.name)).toEqual(["move"]);
});

test("DUMP and RESTORE cost what they do in released versions, which apply the same log", () => {
  const payload = shard.run("dump", "number") as string;
  const calls = [call("dump", "number"), call("restore", "new", 1, payload, "absttl")];
  expect(calls.map((asked) => measure(shard, [alone(asked)]).work)).toEqual([3, 4]);
});

describe("a short but expensive command", () => {
  const repeated = (count: number, ...words: Word[]): Word[] => times(count, () => words);

  test.each<[RegExp, string, Word[]]>([
    [/256 MiB/, "srandmember", ["heavy-set", -20_000]],
    [/256 MiB/, "hrandfield", ["heavy-hash", -20_000, "withvalues"]],
    [/too many elements/, "zrandmember", ["heavy-zset", -20_000]],
    [/256 MiB/, "mget", repeated(10_000, "large", "larger")],
    [/256 MiB/, "hmget", ["heavy-hash", ...repeated(10_000, "m1", "m2")]],
    [/too many elements/, "sort", ["heavy-list", "alpha", ...repeated(1000, "get", "#"), "store", "new"]],
    [/30000000 steps/, "bitop", ["or", "new", ...repeated(70_000, "large")]],
    [/30000000 steps/, "zunionstore", ["new", 13_000, ...repeated(13_000, "zset")]],
    [/30000000 steps/, "zinter", [13_000, ...repeated(13_000, "zset")]],
    [/between two stars/, ".sscan", ["heavy-set", "", 10, `*${"a".repeat(30_000)}b*`]],
  ])("is refused early, and writes nothing: %s %s", (limit, name, words) => {
    const { replies, work, writtenBytes } = measure(shard, [alone(callOf(name, words))]);
    expect(textOf(replies[0])).toMatch(limit);
    expect(work).toBeLessThan(100_000);
    expect(writtenBytes).toBe(0);
  });

  test.each<[string, Word[]]>([
    ["exists", repeated(500, "large", "larger")],
    ["mget", repeated(400, "large", "larger")],
    ["bitop", ["xor", "new", ...repeated(15, "large", "larger")]],
    ["pfcount", repeated(400, "sketch")],
    ["lcs", ["text", "text"]],
    ["zunion", [5000, ...repeated(5000, "heavy-set")]],
    ["zinter", [5000, ...repeated(2500, "heavy-zset", "heavy-set")]],
    ["sdiff", ["set", ...times(5, (i) => `none${i}`), "heavy-set", ...repeated(5000, "heavy-set", "none")]],
  ])("or is done in pieces: %s", (name, words) => {
    const measured = measure(shard, [alone(callOf(name, words))]);
    expect(textOf(measured.replies[0])).toBe("done");
    expect(excesses(callOf(name, words), measured)).toEqual([]);
    expect(measured.pauses).toBeGreaterThan(1);
  });

  test("an operand that is named again counts again, with its own weight", () => {
    const other = new Shard();
    other.run("zadd", "z", 1, "a", 2, "b");
    other.run("sadd", "s", "b", "c");
    const combined = (name: string): unknown =>
      other.run(name, 4, "z", "s", "z", "s", "weights", 1, 10, 100, 1000, "withscores");
    expect(combined("zunion")).toEqual([
      ["a", { double: 101 }],
      ["c", { double: 1010 }],
      ["b", { double: 1212 }],
    ]);
    expect(combined("zinter")).toEqual([["b", { double: 1212 }]]);
  });

  test("operands of several shards are not combined in one piece if they are too large together", () => {
    const keys = times(41, String);
    const elements = Array.from({ length: 100_000 }, () => null);
    const outcome = ({ spec, args }: CommandCall, answer: (i: number) => Reply): unknown =>
      withoutPause(() => spec.apart!(args, 0).acts(keys.map((_, i) => answer(i))));
    const refusal = { code: "too-large", message: expect.stringMatching(/4000000 steps/) };
    expect(outcome(call("sunion", ...keys), () => new SetReply(elements))).toMatchObject(refusal);
    expect(outcome(call("zdiff", 41, ...keys), (i) => (i === 0 ? [] : [...elements, null]))).toMatchObject(
      refusal,
    );
  });

  test("a set that is named many times is loaded once, whatever the records cache", () => {
    class Uncached extends MapRecords {
      override get(space: string, id: string): Uint8Array | undefined {
        return super.get(space, id)?.slice();
      }
    }
    const other = new Shard(new Uncached());
    other.run("sadd", "set", ...times(1001, String));
    expect(other.run("sunionstore", "new", ...repeated(1000, "set"))).toBe(1001);
  });
});

describe("the costs of commands add up", () => {
  const multi = (calls: CommandCall[]): Operation => ({ kind: "transaction", watched: [], calls });
  const outcomes = (replies: readonly Reply[]): string[] => [...new Set(replies.map(textOf))];
  const gets = times(1100, () => call("get", "large"));
  const copies = (count: number): CommandCall[] => times(count, (i) => call("copy", "heavy-hash", `new${i}`));

  test("in MULTI, further large replies and writes are refused, and small commands are done", () => {
    const calls = [...gets, ...copies(400), call("set", "a", 1, "ex", 10)];
    const { replies, longestPiece, writtenBytes } = measure(shard, [multi(calls)]);
    const all = replies[0] as Reply[];
    expect(outcomes(all)).toEqual([
      "done",
      expect.stringMatching(/reply would exceed 256 MiB/),
      expect.stringMatching(/256 MiB would be written/),
    ]);
    expect(textOf(all.at(-1))).toBe("done");
    expect(writtenBytes).toBeLessThan(257 * 2 ** 20);
    expect(longestPiece).toBeLessThan(1.5 * PIECE_WORK);
  });

  test("also where an option asks for the value", () => {
    const { replies } = measure(shard, [multi(times(1100, () => call("set", "large", 1, "nx", "get")))]);
    expect(outcomes(replies[0] as Reply[])).toEqual(["done", expect.stringMatching(/reply would exceed/)]);
  });

  test("but not in the log of an older version", () => {
    const { replies } = measure(shard, [multi([...gets, ...copies(400)])], 4);
    expect(outcomes(replies[0] as Reply[])).toEqual(["done"]);
  });

  test("a transaction that is all or nothing, or is prepared, is refused as a whole", () => {
    const calls = [call("set", "a", 1), ...copies(400)];
    const step = {
      type: "prepare",
      id: "t",
      waits: false,
      decider: 1,
      timeoutMs: 1000,
      later: { reads: [], writes: [] },
    };
    const atomic = measure(shard, [{ kind: "transaction", watched: [], calls, mode: "atomic" }]);
    const prepared = measure(shard, [{ ...multi(calls), step } as Operation]);
    expect(textOf(atomic.replies[0])).toMatch(/would be written/);
    expect(textOf((prepared.replies[0] as Reply[])[1])).toMatch(/would be written/);
    expect(atomic.writtenBytes + prepared.writtenBytes).toBe(0);
  });

  test("a value that is read or written again counts once", () => {
    const reads = measure(shard, [multi(times(5000, () => call("getbit", "large", 1)))]);
    expect(reads.work).toBeLessThan(6000);
    const writes = measure(shard, [multi(times(1100, (i) => call("setbit", "large", 0, i % 2)))]);
    expect(outcomes(writes.replies[0] as Reply[])).toEqual(["done"]);
  });

  test("a pipeline pauses between its commands, and its entry holds a bounded amount", () => {
    const { replies, longestPiece, writtenBytes } = measure(
      shard,
      [...copies(800), call("del", "set")].map(alone),
    );
    expect(outcomes(replies)).toEqual(["done", expect.stringMatching(/^OVERLOADED .* 512 MiB/)]);
    expect(replies.at(-1)).toBe(1);
    expect(writtenBytes).toBeLessThan(513 * 2 ** 20);
    expect(longestPiece).toBeLessThan(1.5 * PIECE_WORK);
  });
});

describe("a script", () => {
  const scope = encodeScope({
    keyspace: "",
    others: [],
    shard: 0,
    shards: 1,
    maxKeyBytes: 100,
    mayPublish: true,
  });
  const script = (source: string): CommandCall => call(".script", "", scope, "", "eval", source, 0);
  const replyOf = (source: string, version?: number): string =>
    textOf((measure(shard, [alone(script(source))], version).replies[0] as Reply[])[0]);
  // The script's own reads use up all but some 30,000 of its accesses.
  const spending = (reads: number): string => `for i = 1, ${reads} do redis.call('STRLEN', 'large') end `;
  const nearlySpent = spending(19_330);

  const LCS = "redis.call('LCS', 'text', 'text', 'LEN')";

  test.each([
    LCS,
    "for j = 1, 200 do redis.call('PFCOUNT', 'sketch') end",
    "for j = 1, 100 do redis.call('INCRBYFLOAT', 'number', '1e-4900') end",
    "redis.pcall('SRANDMEMBER', 'heavy-set', -100000)",
  ])("is charged for what its commands compute: %s", (command) => {
    expect(replyOf(`${nearlySpent} for i = 1, 5 do ${command} end`)).toMatch(/^SCRIPTLIMIT/);
  });

  test("is charged as before in the log of an older version", () => {
    expect(replyOf(`${spending(3770)} for i = 1, 5 do ${LCS} end`, 4)).toBe("done");
    expect(replyOf(nearlySpent)).toBe("done");
  });

  test("is charged also within a transaction that is all or nothing", () => {
    const calls = [script(`${nearlySpent} for i = 1, 5 do ${LCS} end`)];
    const { replies } = measure(shard, [{ kind: "transaction", watched: [], calls, mode: "atomic" }]);
    expect(textOf(replies[0])).toMatch(/^SCRIPTLIMIT/);
  });
});
