/** The commands of hashes. */
import { TYPES } from "../../../api/types/table.ts";
import { type Binary, binaryBytes } from "../../../core/bytes.ts";
import type { RecordReader, RecordWriter, LoadedRecord } from "../../../core/records.ts";
import { Failure, MapReply, OK, type Reply } from "../../../core/reply.ts";
import { failureOrNull, integerArg, keyArg } from "../../engine/arguments/arguments.ts";
import {
  addLongDoubles,
  type FiniteLongDouble,
  formatLongDouble,
  parseLongDouble,
  ZERO,
} from "../../engine/arguments/long-double.ts";
import { addIntegers, parseInteger } from "../../engine/arguments/numbers.ts";
import { CANNOT_MERGE } from "../../engine/cannot-merge.ts";
import type { Args, BinaryArgs, CommandSpec } from "../../engine/contract.ts";
import { type CommandFacts, readCommand, writeCommand } from "../../engine/define.ts";
import {
  NOT_A_FLOAT,
  VALUE_TOO_LARGE,
  WOULD_BE_NAN,
  WOULD_OVERFLOW,
  wrongArity,
} from "../../engine/failures.ts";
import { removes } from "../../engine/key-events.ts";
import { drawn, type Expiring, loadSample, parseDraw } from "../../engine/keys/draws.ts";
import {
  findCollection,
  findCollectionToWrite,
  loadWhole,
  nameOf,
  readsCollection,
  wholeEntries,
} from "../../engine/keys/elements.ts";
import { hasDeadlines, type Header, RESERVED_IDS } from "../../engine/records/header.ts";
import { copyOf } from "../../engine/records/slab.ts";
import { idOf } from "../../engine/records/record-ids.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { atOnce, endsPiece, inPieces, mapped, valuesOf, type Work } from "../../engine/work.ts";
import { countDue, countLive, findField, liveFields } from "./deadlines.ts";
import { inOrder } from "./field-order.ts";
import { FieldWriter } from "./field-writer.ts";
import { Fields, RESERVED_NAME } from "./fields.ts";

export const HASH = TYPES.hash.code;

export const HDEL_ID = 134;

const valueOf = (
  records: RecordReader,
  context: ShardContext,
  hash: Header | undefined,
  field: Binary,
): Uint8Array | undefined => hash && findField(records, context, hash, idOf(field));

/** Stores the field, which keeps its deadline, and counts it if it is new. */
function storeField(
  records: RecordWriter,
  context: ShardContext,
  key: string,
  hash: Header | undefined,
  field: string,
  value: Binary,
): Failure | null {
  if (hash !== undefined && hasDeadlines(hash)) {
    if (field >= RESERVED_IDS) return RESERVED_NAME;
    const fields = new Fields(records, context, key, hash);
    fields.set(field, copyOf(value));
    atOnce(fields.save(records));
    return null;
  }
  const fields = new FieldWriter(records, context, key, hash);
  fields.set(field, value);
  fields.save();
  return null;
}

/** A field that is overwritten loses its deadline. */
function* setExpiringFields(records: RecordWriter, args: BinaryArgs, fields: Fields): Work<number | Failure> {
  let added = 0;
  for (let i = 1; i < args.length; i += 2) {
    const field = keyArg(args, i);
    if (fields.isReserved(field)) return RESERVED_NAME;
    if (fields.set(field, copyOf(args[i + 1]!))) added++;
    else fields.persist(field);
    if (endsPiece(i + 1)) yield;
  }
  yield* fields.save(records);
  return added;
}

function* deleteExpiringFields(records: RecordWriter, args: BinaryArgs, fields: Fields): Work<number> {
  let removed = 0;
  yield* inPieces(args.slice(1), (arg) => {
    const field = idOf(arg);
    if (fields.get(field) === undefined) return;
    fields.delete(field);
    removed++;
  });
  yield* fields.save(records);
  return removed;
}

/** How many fields are new, or why nothing was stored. */
function* setFields(
  records: RecordWriter,
  args: BinaryArgs,
  context: ShardContext,
  name: string,
): Work<number | Failure> {
  if (args.length % 2 === 0) return wrongArity(name);
  const key = keyArg(args, 0);
  const hash = findCollectionToWrite(records, context, key, HASH);
  if (hash instanceof Failure) return hash;
  for (let i = 1; i < args.length; i++) if (args[i]!.length > context.maxValueBytes) return VALUE_TOO_LARGE;
  if (hash !== undefined && hasDeadlines(hash))
    return yield* setExpiringFields(records, args, new Fields(records, context, key, hash));

  const fields = new FieldWriter(records, context, key, hash);
  let added = 0;
  for (let i = 1; i < args.length; i++) {
    if (endsPiece(i)) yield;
    if (i % 2 === 1 && fields.set(keyArg(args, i), args[i + 1]!)) added++;
  }
  fields.save();
  return added;
}

export function hset(records: RecordWriter, args: BinaryArgs, context: ShardContext): Work {
  return setFields(records, args, context, "hset");
}

function* hdel(records: RecordWriter, args: BinaryArgs, context: ShardContext): Work {
  const key = keyArg(args, 0);
  const hash = findCollectionToWrite(records, context, key, HASH);
  if (hash instanceof Failure) return hash;
  if (hash === undefined) return 0;
  if (hasDeadlines(hash))
    return yield* deleteExpiringFields(records, args, new Fields(records, context, key, hash));
  const fields = new FieldWriter(records, context, key, hash);
  let removed = 0;
  yield* inPieces(args.slice(1), (arg) => {
    if (fields.delete(idOf(arg))) removed++;
  });
  fields.save();
  return removed;
}

type Entries = readonly LoadedRecord[];

function* replyWhenDone(entries: Work<Entries>, reply: (entries: Entries) => Work): Work {
  return yield* reply(yield* entries);
}

/** HGETALL, HKEYS and HVALS. */
function wholeHash(reply: (entries: Entries) => Work, facts: CommandFacts): CommandSpec {
  return readCommand({
    ...facts,
    cost: { work: "linear", written: "nothing", reply: "values" },
    syntax: "key",
    arity: 2,
    takesStrings: true,
    ranges: (records, args, context) => loadWhole(records, context, keyArg(args, 0), HASH),
    run(records, args, context) {
      const entries = wholeEntries(records, context, keyArg(args, 0), HASH);
      if (entries instanceof Failure) return entries;
      const hash = findCollection(records, context, keyArg(args, 0), HASH);
      if (hash === undefined || hash instanceof Failure) return reply(entries);
      const ordered = context.loaded[0]?.inserted ?? inOrder(hash, entries);
      return hasDeadlines(hash)
        ? replyWhenDone(liveFields(records, context, hash, ordered), reply)
        : reply(ordered);
    },
  });
}

function validateFields(name: "hset" | "hmset"): (args: Args) => Failure | null {
  return (args) => (args.length % 2 === 1 ? null : wrongArity(name));
}

function* fieldsAndValues(entries: Entries): Work {
  return new MapReply(yield* mapped(entries, (entry): [Reply, Reply] => [nameOf(entry), entry.value]));
}

const EXPIRING: Expiring = { countDue, live: liveFields };

export const hashCommands: readonly CommandSpec[] = [
  writeCommand({
    id: 128,
    name: "hset",
    cost: { work: "arguments", written: "arguments", reply: "small" },
    syntax: "key field value [field value ...]",
    doc: ["hash", "2.0.0", "Writes fields and counts the new ones"],
    arity: -4,
    takesStrings: true,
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
    takesStrings: true,
    keyFlags: ["RW update"],
    event: "h hset",
    validate: validateFields("hmset"),
    *run(records, args, context) {
      const added = yield* setFields(records, args, context, "hmset");
      return added instanceof Failure ? added : OK;
    },
  }),
  writeCommand({
    id: 129,
    name: "hsetnx",
    cost: { work: "constant", written: "arguments", reply: "small" },
    syntax: "key field value",
    doc: ["hash", "2.0.0", "Writes a field unless it is taken"],
    arity: 4,
    takesStrings: true,
    keyFlags: ["RW insert"],
    event: "h hset",
    cannotMerge: CANNOT_MERGE.first,
    run(records, args, context) {
      const key = keyArg(args, 0);
      const hash = findCollectionToWrite(records, context, key, HASH);
      if (hash instanceof Failure) return hash;
      if (valueOf(records, context, hash, args[1]!) !== undefined) return 0;
      if (Math.max(args[1]!.length, args[2]!.length) > context.maxValueBytes) return VALUE_TOO_LARGE;
      return storeField(records, context, key, hash, keyArg(args, 1), args[2]!) ?? 1;
    },
  }),
  writeCommand({
    id: HDEL_ID,
    name: "hdel",
    cost: { work: "arguments", written: "arguments", reply: "small" },
    syntax: "key field [field ...]",
    doc: ["hash", "2.0.0", "Removes fields and counts those that were there"],
    arity: -3,
    takesStrings: true,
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
    takesStrings: true,
    run: readsCollection(
      HASH,
      (hash, records, args, context) => valueOf(records, context, hash, args[1]!) ?? null,
    ),
  }),
  readCommand({
    id: 132,
    name: "hmget",
    cost: { work: "arguments", written: "nothing", reply: "values" },
    syntax: "key field [field ...]",
    doc: ["hash", "2.0.0", "Reads several fields"],
    arity: -3,
    takesStrings: true,
    run: readsCollection(HASH, (hash, records, args, context) =>
      valuesOf(args.slice(1), (field) => valueOf(records, context, hash, field) ?? null),
    ),
  }),
  readCommand({
    id: 135,
    name: "hexists",
    cost: { work: "constant", written: "nothing", reply: "small" },
    syntax: "key field",
    doc: ["hash", "2.0.0", "Tells whether a field is there"],
    arity: 3,
    takesStrings: true,
    keyFlags: ["RO"],
    run: readsCollection(HASH, (hash, records, args, context) =>
      valueOf(records, context, hash, args[1]!) === undefined ? 0 : 1,
    ),
  }),
  readCommand({
    id: 137,
    name: "hstrlen",
    cost: { work: "constant", written: "nothing", reply: "small" },
    syntax: "key field",
    doc: ["hash", "3.2.0", "Counts the bytes in a field"],
    arity: 3,
    takesStrings: true,
    keyFlags: ["RO"],
    run: readsCollection(
      HASH,
      (hash, records, args, context) => valueOf(records, context, hash, args[1]!)?.length ?? 0,
    ),
  }),
  readCommand({
    id: 136,
    name: "hlen",
    cost: { work: "constant", written: "nothing", reply: "small" },
    syntax: "key",
    doc: ["hash", "2.0.0", "Counts the fields"],
    arity: 2,
    takesStrings: true,
    keyFlags: ["RO"],
    run: readsCollection(HASH, (hash, records, _args, context) => countLive(records, context, hash)),
  }),
  readCommand({
    id: 142,
    name: "hrandfield",
    cost: { work: "linear", written: "nothing", reply: "values" },
    syntax: "key [count [WITHVALUES]]",
    doc: ["hash", "6.2.0", "Draws fields at random"],
    arity: -2,
    pairs: true,
    validate: (args) => failureOrNull(parseDraw(args, "withvalues")),
    ranges: (records, args, context) =>
      loadSample(records, args, context, HASH, parseDraw(args, "withvalues"), EXPIRING),
    run: (records, args, context) =>
      drawn(records, args, context, HASH, parseDraw(args, "withvalues"), EXPIRING),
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

const NOT_AN_INTEGER_FIELD = new Failure("ERR hash value is not an integer");
const NOT_A_FLOAT_FIELD = new Failure("ERR hash value is not a float");
const INFINITE_INCREMENT = new Failure("ERR value is NaN or Infinity");

function hincrby(records: RecordWriter, args: BinaryArgs, context: ShardContext): Reply {
  const increment = integerArg(args[2]!);
  if (increment instanceof Failure) return increment;
  const key = keyArg(args, 0);
  const hash = findCollectionToWrite(records, context, key, HASH);
  if (hash instanceof Failure) return hash;
  const field = keyArg(args, 1);
  const stored = findField(records, context, hash, field);
  const value = stored === undefined ? 0 : parseInteger(stored);
  if (value === undefined) return NOT_AN_INTEGER_FIELD;
  const sum = addIntegers(value, increment);
  if (sum === undefined) return WOULD_OVERFLOW;
  if (field.length > context.maxValueBytes) return VALUE_TOO_LARGE;
  return storeField(records, context, key, hash, field, String(sum)) ?? sum;
}

function parseIncrement(arg: Uint8Array): FiniteLongDouble | Failure {
  const increment = parseLongDouble(arg);
  if (increment === undefined) return NOT_A_FLOAT;
  return typeof increment === "string" ? INFINITE_INCREMENT : increment;
}

function hincrbyfloat(records: RecordWriter, args: Args, context: ShardContext): Reply {
  const increment = parseIncrement(args[2]!);
  if (increment instanceof Failure) return increment;
  const key = keyArg(args, 0);
  const hash = findCollectionToWrite(records, context, key, HASH);
  if (hash instanceof Failure) return hash;
  const field = keyArg(args, 1);
  const stored = findField(records, context, hash, field);
  const value = stored === undefined ? ZERO : parseLongDouble(stored);
  if (value === undefined) return NOT_A_FLOAT_FIELD;
  const sum = addLongDoubles(value, increment);
  if (sum === undefined || typeof sum === "string") return WOULD_BE_NAN;
  if (field.length > context.maxValueBytes) return VALUE_TOO_LARGE;
  const text = binaryBytes(formatLongDouble(sum));
  return storeField(records, context, key, hash, field, text) ?? text;
}

/** Hash fields as numbers. */
export const hashCounterCommands: readonly CommandSpec[] = [
  writeCommand({
    id: 140,
    name: "hincrby",
    cost: { work: "constant", written: "arguments", reply: "small" },
    syntax: "key field amount",
    doc: ["hash", "2.0.0", "Adds a whole number to a field"],
    arity: 4,
    takesStrings: true,
    event: "h hincrby",
    validate: (args) => failureOrNull(integerArg(args[2]!)),
    run: hincrby,
  }),
  writeCommand({
    id: 141,
    name: "hincrbyfloat",
    cost: { work: "constant", written: "arguments", reply: "small" },
    syntax: "key field amount",
    doc: ["hash", "2.6.0", "Adds a decimal number to a field"],
    arity: 4,
    event: "h hincrbyfloat",
    cannotMerge: CANNOT_MERGE.floats("HINCRBY"),
    validate: (args) => failureOrNull(parseIncrement(args[2]!)),
    run: hincrbyfloat,
  }),
];
