/** Hashes: every field is a record of its own. */
import { TYPES } from "../../../api/types/table.ts";
import { binaryString } from "../../../core/bytes.ts";
import type { RecordReader, RecordWriter } from "../../../core/records.ts";
import { Failure, MapReply, OK, type Reply } from "../../../core/reply.ts";
import { keyArg } from "../../engine/arguments.ts";
import { CANNOT_MERGE } from "../../engine/cannot-merge.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { type CommandFacts, readCommand, writeCommand } from "../../engine/define.ts";
import { findCollection, loadWhole, nameOf, wholeEntries } from "../../engine/elements.ts";
import { VALUE_TOO_LARGE, WRONG_TYPE, wrongArity } from "../../engine/failures.ts";
import { copyOf, elementCount, elementSpace, type Header, headerType } from "../../engine/header.ts";
import { removes } from "../../engine/key-events.ts";
import { elementSpaceToWrite, findKeyToWrite, storeCollection } from "../../engine/keys.ts";
import type { ShardContext } from "../../engine/shard-state.ts";
import { inPieces, mapped, valuesOf, type Work } from "../../engine/work.ts";
import { inOrder, withFields } from "./field-order.ts";

export const HASH = TYPES.hash.code;

export function findHash(
  records: RecordReader,
  args: Args,
  context: ShardContext,
): Header | undefined | Failure {
  return findCollection(records, context, keyArg(args, 0), HASH);
}

export function findHashToWrite(
  records: RecordWriter,
  key: string,
  context: ShardContext,
): Header | undefined | Failure {
  const header = findKeyToWrite(records, context, key);
  return header === undefined || headerType(header) === HASH ? header : WRONG_TYPE;
}

function valueOf(records: RecordReader, hash: Header | undefined, field: Uint8Array): Uint8Array | undefined {
  return hash === undefined ? undefined : records.get(elementSpace(hash), binaryString(field));
}

/** Stores the field and counts it if it is new. `value` is kept. */
export function storeField(
  records: RecordWriter,
  context: ShardContext,
  key: string,
  hash: Header | undefined,
  field: string,
  value: Uint8Array,
): void {
  const space = elementSpaceToWrite(context, hash);
  const added = hash === undefined || records.get(space, field) === undefined ? [field] : [];
  records.put(space, field, value);
  const count = (hash === undefined ? 0 : elementCount(hash)) + added.length;
  storeCollection(records, context, key, hash, HASH, count, (header) =>
    withFields(header, context.clusterVersion >= 4 ? added : [], []),
  );
}

/** How many fields are new, or why nothing was stored. */
function* setFields(
  records: RecordWriter,
  args: Args,
  context: ShardContext,
  name: string,
): Generator<void, number | Failure, unknown> {
  if (args.length % 2 === 0) return wrongArity(name);
  const key = keyArg(args, 0);
  const hash = findHashToWrite(records, key, context);
  if (hash instanceof Failure) return hash;
  for (let i = 1; i < args.length; i++) if (args[i]!.length > context.maxValueBytes) return VALUE_TOO_LARGE;

  const space = elementSpaceToWrite(context, hash);
  const added = new Set<string>();
  yield* inPieces(args, (arg, i) => {
    if (i % 2 === 0) return;
    const field = binaryString(arg);
    if (hash === undefined || records.get(space, field) === undefined) added.add(field);
    records.put(space, field, copyOf(args[i + 1]!));
  });
  const count = (hash === undefined ? 0 : elementCount(hash)) + added.size;
  storeCollection(records, context, key, hash, HASH, count, (header) =>
    withFields(header, context.clusterVersion >= 4 ? [...added] : [], []),
  );
  return added.size;
}

export function hset(records: RecordWriter, args: Args, context: ShardContext): Work {
  return setFields(records, args, context, "hset");
}

function* hmset(records: RecordWriter, args: Args, context: ShardContext): Work {
  const added = yield* setFields(records, args, context, "hmset");
  return added instanceof Failure ? added : OK;
}

function hsetnx(records: RecordWriter, args: Args, context: ShardContext): Reply {
  const key = keyArg(args, 0);
  const hash = findHashToWrite(records, key, context);
  if (hash instanceof Failure) return hash;
  if (valueOf(records, hash, args[1]!) !== undefined) return 0;
  if (Math.max(args[1]!.length, args[2]!.length) > context.maxValueBytes) return VALUE_TOO_LARGE;
  storeField(records, context, key, hash, keyArg(args, 1), copyOf(args[2]!));
  return 1;
}

function* hdel(records: RecordWriter, args: Args, context: ShardContext): Work {
  const key = keyArg(args, 0);
  const hash = findHashToWrite(records, key, context);
  if (hash instanceof Failure) return hash;
  if (hash === undefined) return 0;
  const space = elementSpace(hash);
  const removed: string[] = [];
  yield* inPieces(args.slice(1), (arg) => {
    const field = binaryString(arg);
    if (records.get(space, field) === undefined) return;
    records.delete(space, field);
    removed.push(field);
  });
  if (removed.length === 0) return 0;
  const count = elementCount(hash) - removed.length;
  storeCollection(records, context, key, hash, HASH, count, (header) => withFields(header, [], removed));
  return removed.length;
}

function hget(records: RecordReader, args: Args, context: ShardContext): Reply {
  const hash = findHash(records, args, context);
  return hash instanceof Failure ? hash : (valueOf(records, hash, args[1]!) ?? null);
}

function* hmget(records: RecordReader, args: Args, context: ShardContext): Work {
  const hash = findHash(records, args, context);
  if (hash instanceof Failure) return hash;
  return yield* valuesOf(args.slice(1), (field) => valueOf(records, hash, field) ?? null);
}

function hexists(records: RecordReader, args: Args, context: ShardContext): Reply {
  const hash = findHash(records, args, context);
  if (hash instanceof Failure) return hash;
  return valueOf(records, hash, args[1]!) === undefined ? 0 : 1;
}

function hstrlen(records: RecordReader, args: Args, context: ShardContext): Reply {
  const hash = findHash(records, args, context);
  return hash instanceof Failure ? hash : (valueOf(records, hash, args[1]!)?.length ?? 0);
}

function hlen(records: RecordReader, args: Args, context: ShardContext): Reply {
  const hash = findHash(records, args, context);
  if (hash instanceof Failure) return hash;
  return hash === undefined ? 0 : elementCount(hash);
}

type Entries = Exclude<ReturnType<typeof wholeEntries>, Failure>;

/** HGETALL, HKEYS and HVALS. */
function wholeHash(reply: (entries: Entries) => Work, facts: CommandFacts): CommandSpec {
  return readCommand({
    ...facts,
    cost: { work: "linear", written: "nothing", reply: "values" },
    syntax: "key",
    arity: 2,
    ranges: (records, args, context) => loadWhole(records, context, keyArg(args, 0), HASH),
    run(records, args, context) {
      const entries = wholeEntries(records, context, keyArg(args, 0), HASH);
      if (entries instanceof Failure) return entries;
      const hash = findHash(records, args, context);
      return reply(hash === undefined || hash instanceof Failure ? entries : inOrder(hash, entries));
    },
  });
}

function validateFields(name: "hset" | "hmset"): (args: Args) => Failure | null {
  return (args) => (args.length % 2 === 1 ? null : wrongArity(name));
}

function* fieldsAndValues(entries: Entries): Work {
  return new MapReply(yield* mapped(entries, (entry): [Reply, Reply] => [nameOf(entry), entry.value]));
}

export const hashCommands: readonly CommandSpec[] = [
  writeCommand({
    id: 128,
    name: "hset",
    cost: { work: "arguments", written: "arguments", reply: "small" },
    syntax: "key field value [field value ...]",
    doc: ["hash", "2.0.0", "Writes fields and counts the new ones"],
    arity: -4,
    keyFlags: ["RW update"],
    event: "h hset",
    validate: validateFields("hset"),
    run: hset,
  }),
  writeCommand({
    id: 130,
    name: "hmset",
    cost: { work: "arguments", written: "arguments", reply: "small" },
    syntax: "key field value [field value ...]",
    doc: ["hash", "2.0.0", "Like HSET, but answers OK"],
    arity: -4,
    keyFlags: ["RW update"],
    event: "h hset",
    validate: validateFields("hmset"),
    run: hmset,
  }),
  writeCommand({
    id: 129,
    name: "hsetnx",
    cost: { work: "constant", written: "arguments", reply: "small" },
    syntax: "key field value",
    doc: ["hash", "2.0.0", "Writes a field unless it is taken"],
    arity: 4,
    keyFlags: ["RW insert"],
    event: "h hset",
    cannotMerge: CANNOT_MERGE.first,
    run: hsetnx,
  }),
  writeCommand({
    id: 134,
    name: "hdel",
    cost: { work: "arguments", written: "arguments", reply: "small" },
    syntax: "key field [field ...]",
    doc: ["hash", "2.0.0", "Removes fields and counts those that were there"],
    arity: -3,
    keyFlags: ["RW delete"],
    event: removes("h hdel"),
    frees: true,
    run: hdel,
  }),
  readCommand({
    id: 131,
    name: "hget",
    cost: { work: "constant", written: "nothing", reply: "value" },
    syntax: "key field",
    doc: ["hash", "2.0.0", "Reads one field"],
    arity: 3,
    run: hget,
  }),
  readCommand({
    id: 132,
    name: "hmget",
    cost: { work: "arguments", written: "nothing", reply: "values" },
    syntax: "key field [field ...]",
    doc: ["hash", "2.0.0", "Reads several fields"],
    arity: -3,
    run: hmget,
  }),
  readCommand({
    id: 135,
    name: "hexists",
    cost: { work: "constant", written: "nothing", reply: "small" },
    syntax: "key field",
    doc: ["hash", "2.0.0", "Tells whether a field is there"],
    arity: 3,
    keyFlags: ["RO"],
    run: hexists,
  }),
  readCommand({
    id: 137,
    name: "hstrlen",
    cost: { work: "constant", written: "nothing", reply: "small" },
    syntax: "key field",
    doc: ["hash", "3.2.0", "Counts the bytes in a field"],
    arity: 3,
    keyFlags: ["RO"],
    run: hstrlen,
  }),
  readCommand({
    id: 136,
    name: "hlen",
    cost: { work: "constant", written: "nothing", reply: "small" },
    syntax: "key",
    doc: ["hash", "2.0.0", "Counts the fields"],
    arity: 2,
    keyFlags: ["RO"],
    run: hlen,
  }),
  wholeHash(fieldsAndValues, { id: 133, name: "hgetall", doc: ["hash", "2.0.0", "Reads a whole hash"] }),
  wholeHash((entries) => mapped(entries, nameOf), {
    id: 138,
    name: "hkeys",
    doc: ["hash", "2.0.0", "Lists the fields without their values"],
  }),
  wholeHash((entries) => mapped(entries, ({ value }) => value), {
    id: 139,
    name: "hvals",
    doc: ["hash", "2.0.0", "Lists the values without their fields"],
  }),
];
