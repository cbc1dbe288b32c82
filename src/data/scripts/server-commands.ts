/**
 * Script versions of the commands that the Redis endpoint normally answers itself. They use the script's
 * shard and the log time.
 */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import type { RecordWriter } from "../../core/records.ts";
import { Failure, OK, type Reply, Status } from "../../core/reply.ts";
import { OTHER_DATABASE, parseDatabase } from "../commands/databases.ts";
import { memoryUsage } from "../commands/memory-usage.ts";
import { shardChannel } from "../commands/shard-channels.ts";
import { optionName } from "../engine/arguments/arguments.ts";
import { parseInteger } from "../engine/arguments/numbers.ts";
import { parseScanOptions } from "../engine/arguments/scan-options.ts";
import type { Args } from "../engine/contract.ts";
import { firstKey, noKeys } from "../engine/define.ts";
import { NOT_AN_INTEGER, wrongArity } from "../engine/failures.ts";
import { EMPTY } from "../engine/keys/keys.ts";
import type { Task } from "../engine/work.ts";
import { formatNumber } from "../lua/index.ts";
import { nextScriptTime } from "./script-time.ts";

export interface Server {
  readonly records: RecordWriter;
  /** Log time, in milliseconds. */
  readonly time: number;
  /** The cursors that this script was given, by what is left of them after `tonumber`. */
  readonly cursors: Map<string, string>;
  /** False in entries from before all nodes had version 5. */
  readonly isUpgraded: boolean;
  /** The script's database. Null in entries from before there were several. */
  readonly database: number | null;
  perform(name: string, args: Args): Task<Reply>;
  /** Null if the shard has all keys that fit the pattern. */
  refuseListing(pattern: string): Failure | null;
  /** Returns the number of listeners. */
  publish(channel: Uint8Array, message: Uint8Array): number;
  info(args: Args): Reply;
  pubsub(args: Args): Reply;
}

export interface ServerCommand {
  readonly arity: number;
  readonly access: "read" | "publish";
  keys(args: Args): readonly number[];
  answer(server: Server, args: Args): Reply | Task<Reply>;
}

export const NOT_ALLOWED = new Failure("ERR This Redis command is not allowed from script");

type Page = readonly [next: Uint8Array | null, found: readonly Reply[]];

/** Each step of a scan waits for the disk, so it looks at no fewer records. */
const MIN_STEP_RECORDS = 1000;
const MAX_STEP_RECORDS = 10_000;
/** Then three digits for each byte of the position. Too long to pass for a cursor of the endpoint. */
const CURSOR_PREFIX = "1".padEnd(21, "0");

const bulk = (value: number): Uint8Array => binaryBytes(String(value));

const read = (
  arity: number,
  answer: ServerCommand["answer"],
  keys: ServerCommand["keys"] = noKeys,
): ServerCommand => ({
  arity,
  access: "read",
  keys,
  answer,
});

const elementScan = (name: string): ServerCommand =>
  read(-3, (server, [key, ...rest]) => scan(server, name, key, rest), firstKey);

export const SERVER_COMMANDS: ReadonlyMap<string, ServerCommand> = new Map(
  Object.entries({
    ping: read(-1, (_, args) => (args.length > 1 ? wrongArity("ping") : (args[0] ?? new Status("PONG")))),
    echo: read(2, (_, [text]) => text!),
    select: read(2, select),
    time: read(1, time),
    dbsize: read(1, (server) => server.refuseListing("*") ?? server.perform(".dbsize", [])),
    randomkey: read(1, (server) => server.refuseListing("*") ?? server.perform(".randomkey", [])),
    keys: read(2, (server, args) => server.refuseListing(binaryString(args[0]!)) ?? keys(server, args)),
    scan: read(-2, (server, args) => scan(server, ".scan", undefined, args)),
    hscan: elementScan(".hscan"),
    sscan: elementScan(".sscan"),
    zscan: elementScan(".zscan"),
    publish: publishing((name) => name),
    spublish: publishing(shardChannel),
  }),
);

/** From `SINCE.costs` on. For older entries they are in `NOT_FOR_SCRIPTS`. */
export const NEWER_SERVER_COMMANDS: ReadonlyMap<string, ServerCommand> = new Map(
  Object.entries({
    info: read(-1, (server, args) => server.info(args)),
    pubsub: read(-2, (server, args) => server.pubsub(args)),
    memory: read(-2, memory, (args) => (args.length > 1 ? [1] : [])),
  }),
);

/** Commands that scripts may not call: they block, depend on the connection or node, or span shards. */
export const NOT_FOR_SCRIPTS: ReadonlySet<string> = new Set(
  `blpop brpop blmove brpoplpush bzpopmin bzpopmax
  acl asking auth client cluster command config debug discard exec flushall flushdb function hello info kvorum latency memory multi psubscribe
  pubsub punsubscribe quit readonly readwrite reset role script slowlog ssubscribe subscribe sunsubscribe unsubscribe unwatch wait watch`.split(
    /\s+/,
  ),
);

function select({ database: own }: Server, [index]: Args): Reply {
  if (own !== null) {
    const chosen = parseDatabase(index!);
    return chosen instanceof Failure ? chosen : chosen === own ? OK : OTHER_DATABASE;
  }
  const database = parseInteger(index!);
  if (database === undefined) return NOT_AN_INTEGER;
  return database === 0 ? OK : new Failure("ERR DB index is out of range");
}

function* memory(server: Server, [subcommand, ...args]: Args): Task<Reply> {
  if (optionName(subcommand!) !== "usage") return NOT_ALLOWED;
  if (args.length === 0) return wrongArity("memory|usage");
  const estimate = memoryUsage(args);
  for (let reply: Reply = null; ;) {
    const step = estimate.next(reply);
    if (step.done === true) return step.value;
    reply = yield* server.perform(...step.value);
    if (reply instanceof Failure) return reply;
  }
}

function publishing(channelOf: (name: Uint8Array) => Uint8Array): ServerCommand {
  return {
    arity: 3,
    access: "publish",
    keys: noKeys,
    answer: (server, [name, message]) => server.publish(channelOf(name!), message!),
  };
}

/**
 * TIME never repeats within a shard, although a batch has one timestamp: rate limiters use it as a sorted-set
 * member.
 */
function time({ records, time: now }: Server): Reply {
  const microseconds = nextScriptTime(records, now);
  return [bulk(Math.floor(microseconds / 1e6)), bulk(microseconds % 1e6)];
}

function* keys(server: Server, [pattern]: Args): Task<Reply> {
  if (pattern!.length === 0) return (yield* server.perform("exists", [EMPTY])) === 1 ? [EMPTY] : [];
  const all: Reply[] = [];
  for (let from: Uint8Array | null = EMPTY; from !== null;) {
    const page = yield* server.perform(".scan", [from, bulk(MAX_STEP_RECORDS), pattern!, EMPTY]);
    if (page instanceof Failure) return page;
    const [next, found] = page as Page;
    all.push(...found);
    from = next;
  }
  return all;
}

function* scan(
  server: Server,
  name: string,
  key: Uint8Array | undefined,
  [cursor, ...rest]: Args,
): Task<Reply> {
  const given = binaryString(cursor!);
  const scope = key === undefined ? "" : ` ${binaryString(key)}`;
  const from = positionOf(server.cursors.get(given + scope) ?? given);
  if (from === null) return new Failure("ERR invalid cursor");
  const options = parseScanOptions(rest, name.slice(1), server.isUpgraded ? ["novalues"] : []);
  if (options instanceof Failure) return options;
  const refusal =
    key === undefined
      ? server.refuseListing(options.match === null ? "*" : binaryString(options.match))
      : null;
  if (refusal !== null) return refusal;
  // A script that returns the cursor to its caller, as Bull's removeJobs does, relies on COUNT to bound its
  // work.
  const shortest = key === undefined && server.cursors.size === 0 ? 1 : MIN_STEP_RECORDS;
  const step = [from, bulk(Math.max(options.count, shortest)), options.match ?? EMPTY];
  const page = yield* server.perform(name, key === undefined ? [...step, options.type] : [key, ...step]);
  if (page instanceof Failure) return page;
  const [position, all] = page as Page;
  const found = options.noValues ? all.filter((_, i) => i % 2 === 0) : all;
  const next = position === null ? "0" : cursorOf(position);
  server.cursors.set(formatNumber(Number(next), 17) + scope, next);
  if (options.match?.length !== 0) return [binaryBytes(next), found];
  // To a shard the empty pattern means all, and to Redis only the empty name.
  const width = (name === ".hscan" && !options.noValues) || name === ".zscan" ? 2 : 1;
  return [binaryBytes(next), found.filter((_, i) => (found[i - (i % width)] as Uint8Array).length === 0)];
}

const cursorOf = (position: Uint8Array): string =>
  CURSOR_PREFIX + Array.from(position, (byte) => String(byte).padStart(3, "0")).join("");

function positionOf(cursor: string): Uint8Array | null {
  if (cursor === "0") return EMPTY;
  if (!cursor.startsWith(CURSOR_PREFIX) || cursor.length % 3 !== 0 || /\D/.test(cursor)) return null;
  return Uint8Array.from(cursor.slice(CURSOR_PREFIX.length).match(/.../g) ?? [], Number);
}
