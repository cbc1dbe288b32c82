/** Tries commands on a shard with large values of every type, and counts what they cost, piece by piece. */
import type { LoadedRange, RangeRequest } from "../../core/records.ts";
import type { Reply } from "../../core/reply.ts";
import { PEER_VERSION } from "../../core/world.ts";
import { bytes, call, Shard, type Word } from "../data.testkit.ts";
import type { CommandSpec } from "../engine/contract.ts";
import { Meter } from "../engine/limits/meter.ts";
import type { Operation } from "../engine/log/batch.ts";
import { decodeShardState } from "../engine/state/shard-state.ts";
import { TrialRecords } from "../engine/transactions/trial-records.ts";
import { BatchRun } from "../shard/apply.ts";
import { OperationContext } from "./operation-context.ts";

export const VALUE_BYTES = 256 * 1024;
export const ELEMENTS = 2500;

export const times = <T>(count: number, make: (i: number) => T | readonly T[]): T[] =>
  Array.from({ length: count }, (_, i) => make(i)).flat() as T[];

/** For each group of commands: keys with many elements, and with large ones. */
const KEYS: Readonly<Record<string, readonly string[]>> = {
  string: ["large", "larger", "text", "number"],
  bitmap: ["large", "larger"],
  hyperloglog: ["sketch"],
  hash: ["hash", "heavy-hash"],
  set: ["set", "heavy-set"],
  list: ["list", "heavy-list"],
  "sorted-set": ["zset", "heavy-zset"],
  geo: ["places"],
  stream: ["stream", "heavy-stream"],
  queue: ["queue"],
  ledger: ["ledger"],
  lock: ["lock"],
  directory: ["directory"],
};
const ALL_KEYS = Object.values(KEYS).flat();

export interface Fixture {
  readonly shard: Shard;
  /** What the placeholders of a syntax may stand for. Others are numbers. */
  readonly words: Readonly<Record<string, readonly Word[]>>;
}

export function fixture(): Fixture {
  const shard = new Shard();
  const run = (name: string, ...words: Word[]): unknown => {
    const reply = shard.run(name, ...words);
    if (typeof reply === "object" && reply !== null && "error" in reply)
      throw new Error(JSON.stringify(reply));
    return reply;
  };
  const large = (i: number): Uint8Array => new Uint8Array(VALUE_BYTES).fill(97 + i);
  run("mset", "large", large(0), "larger", large(1), "text", "ab".repeat(800), "number", 1);
  run("pfadd", "sketch", ...times(ELEMENTS, String));
  run("hset", "hash", ...times(ELEMENTS, (i) => [`m${i}`, "1"]));
  run("hset", "heavy-hash", ...times<Word>(3, (i) => [`m${i}`, large(i)]));
  run("sadd", "set", ...times(ELEMENTS, (i) => `m${i}`));
  run("sadd", "heavy-set", "m1", ...times(3, large));
  run("rpush", "list", ...times(ELEMENTS, (i) => `m${i % 3}`));
  run("rpush", "heavy-list", ...times(3, large));
  run("zadd", "zset", ...times<Word>(ELEMENTS, (i) => [i, `m${i}`]));
  run("zadd", "heavy-zset", 0, "m1", ...times<Word>(3, (i) => [i, large(i)]));
  run("geoadd", "places", ...times<Word>(ELEMENTS, (i) => [1 + i / ELEMENTS, 1, `m${i}`]));
  shard.write(...times(ELEMENTS / 2, (i) => call("xadd", "stream", `${i + 1}-0`, "f", "v")));
  for (const i of [1, 2, 3]) run("xadd", "heavy-stream", `${i}-0`, "f", large(i));
  for (const key of KEYS["stream"]!) {
    run("xgroup", "create", key, "g", 0);
    run("xreadgroup", "group", "g", "c", "count", 2, "streams", key, ">");
  }
  run("queue.add", "queue", large(0), "id", "1-0", ...times(300, () => ["job", "data"]));
  const [[[, receipt]]] = run("queue.take", "queue") as [[[string, string]]];
  run("ledger.append", "ledger", large(0), "more", ...times(300, String));
  const root = (run("ledger.head", "ledger") as unknown[]).filter((part) => typeof part === "string");
  const token = JSON.stringify(run("lock.acquire", "lock", "m1", 60_000)).match(/\d+/g)!;
  const lease = JSON.stringify(run("directory.join", "directory", "http://a", "name", "m1")).match(/\d+/g)!;
  run("directory.lookup", "directory", ...times(200, (i) => `m${i}`));
  const names = ["m1", "m2"];
  const values = [...names, "m1", large(2)];
  const each = (placeholders: string, words: readonly Word[]) =>
    placeholders.split(" ").map((name) => [name, words]);
  const words = Object.fromEntries([
    ...each("member member1 member2 field owner server reporter name pivot consumer zone", names),
    ...each("value element data result", values),
    ...each("id last-id", ["1-0", "2-0", "0", "99999-0"]),
    ...each("start min", [0, "-", "-inf"]),
    ...each("stop end max", [-1, "+", "+inf"]),
    ...each("milliseconds seconds", [100_000]),
    ...each("count", [1, 2, 200, ELEMENTS, -ELEMENTS]),
    ...each("offset", [0, 1, VALUE_BYTES - 1]),
    ...each("longitude latitude bit", [1]),
    ...each("radius width height", [1, 1_000_000]),
    ["group", ["g"]],
    ["type", ["u8", "i64"]],
    ["pattern", ["#", "nosort"]],
    ["state", ["waiting", "active"]],
    ["url", ["http://b"]],
    ["receipt", [receipt]],
    ["root", root],
    ["token", token],
    ["lease", lease],
    ["payload", ["hash", "heavy-list", "zset", "stream"].map((key) => run("dump", key) as string)],
  ]) as Fixture["words"];
  return { shard, words };
}

type Syntax = string | { readonly optional: boolean; readonly choices: readonly (readonly Syntax[])[] };

function parseSyntax(tokens: string[], optional = false): Syntax {
  const choices: Syntax[][] = [[]];
  for (let token = tokens.shift(); token !== undefined && !"])".includes(token); token = tokens.shift()) {
    if (token === "|") choices.push([]);
    else choices.at(-1)!.push("[(".includes(token) ? parseSyntax(tokens, token === "[") : token);
  }
  return { optional, choices };
}

/**
 * Arguments after a command's own syntax; for an internal command, any. What may repeat does so `repeats`
 * times.
 */
export function argumentsFor(
  { syntax, doc, subcommands, arity }: CommandSpec,
  { words }: Fixture,
  repeats: number,
  random: () => number,
): Uint8Array[] {
  const pick = <T>(from: readonly T[]): T => from[Math.floor(random() * from.length)]!;
  const keys = KEYS[doc?.[0] ?? ""] ?? ALL_KEYS;
  if (doc === undefined) {
    const any = (i: number): Word => pick(i === 0 ? keys : ["", "", 1, 1, 10_000, "m1", "g", "get", "$"]);
    return times(Math.abs(arity) - 1, any).map(bytes);
  }
  const wordFor = (name: string): Word => {
    if (!/^[a-z]/.test(name)) return name;
    if (name === "numkeys") return 1 + repeats;
    if (/^(key\d?|source|destination|newkey)$/.test(name)) return pick(name === "newkey" ? ["new"] : keys);
    return pick(words[name] ?? [0, 1, 2]);
  };
  const expand = (node: Syntax): Word[] => {
    if (typeof node === "string") return [wordFor(node)];
    const parts = pick(node.choices);
    if (parts.at(-1) === "...") return times(repeats, () => parts.slice(0, -1).flatMap(expand));
    return node.optional && random() < 0.65 ? [] : parts.flatMap(expand);
  };
  const [word, subcommand] = subcommands === undefined ? [] : pick([...subcommands]);
  const text = word === undefined ? syntax : `${word.toUpperCase()} key ${subcommand!.syntax ?? ""}`;
  return expand(parseSyntax(text.match(/[[\]()|]|[^\s[\]()|]+/g) ?? [])).map(bytes);
}

export interface Measured {
  readonly replies: readonly Reply[];
  /** As the records have seen them, without the meter. */
  readonly accesses: number;
  readonly writtenBytes: number;
  readonly pauses: number;
  /** In steps. */
  readonly work: number;
  readonly longestPiece: number;
}

class CountingMeter extends Meter {
  steps = 0;

  override charge(steps: number): void {
    this.steps += steps;
    super.charge(steps);
  }
}

class CountingRecords extends TrialRecords {
  accesses = 0;
  writtenBytes = 0;

  override get(space: string, id: string): Uint8Array | undefined {
    this.accesses++;
    return super.get(space, id);
  }

  override put(space: string, id: string, value: Uint8Array | null): void {
    this.accesses++;
    if (value !== null) this.writtenBytes += id.length + value.length;
    super.put(space, id, value);
  }
}

/** Applies one entry on a draft, so that the shard stays as it is. */
export function measure(
  shard: Shard,
  operations: readonly Operation[],
  clusterVersion = PEER_VERSION,
): Measured {
  const records = new CountingRecords(shard.records);
  const state = decodeShardState(shard.machine.encodeMeta(), records, { bytes: 0, changes: 0 });
  const meter = new CountingMeter();
  const context = new OperationContext(state, () => undefined, meter);
  const batch = { time: shard.time, seed: 1, maxValueBytes: shard.maxValueBytes, clusterVersion, operations };
  const run = new BatchRun(records, state, context, batch, undefined, () => undefined);
  const load = (range: RangeRequest): LoadedRange =>
    records.merge(range, shard.records.load(records.widen(range)));
  let [pauses, longestPiece] = [0, 0];
  for (let loaded: LoadedRange[] | undefined; ;) {
    const before = meter.steps;
    const step = run.next(loaded);
    longestPiece = Math.max(longestPiece, meter.steps - before);
    const { accesses, writtenBytes } = records;
    if (step.type === "done")
      return { replies: step.replies, accesses, writtenBytes, pauses, work: meter.steps, longestPiece };
    if (step.type === "pause") pauses++;
    loaded = step.type === "load" ? step.requests.map(load) : undefined;
  }
}
