/** The commands that set, read and remove the deadlines of fields, as in Redis 8. */
import { binaryString } from "../../../core/bytes.ts";
import type { RecordReader, RecordWriter } from "../../../core/records.ts";
import { Failure } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { keyArg } from "../../engine/arguments/arguments.ts";
import { EXPIRY_UNITS, type ExpiryUnit } from "../../engine/arguments/expiry-time.ts";
import { because } from "../../engine/cannot-merge.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { type CommandFacts, readCommand, writeCommand } from "../../engine/define.ts";
import { VALUE_TOO_LARGE } from "../../engine/failures.ts";
import { removes } from "../../engine/key-events.ts";
import { findCollection, findCollectionToWrite, NOTHING_TO_LOAD } from "../../engine/keys/elements.ts";
import { RESERVED_IDS } from "../../engine/records/header.ts";
import { copyOf } from "../../engine/records/slab.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { inPieces, mapped, valuesOf, type Work } from "../../engine/work.ts";
import {
  type AccessArguments,
  type ExpireArguments,
  type FieldExpiry,
  parseAccess,
  parseExpire,
  parseFields,
} from "./field-arguments.ts";
import { Fields, loadReservedNames, RESERVED_NAME } from "./fields.ts";
import { HASH, HDEL_ID } from "./hashes.ts";

const HPERSIST_ID = 828;

/** The replies for one field. */
const NO_FIELD = -2;
const NO_DEADLINE = -1;
const REFUSED = 0;
const DONE = 1;
const DELETED = 2;

/** Nothing is validated before it is ordered: Redis reports a key of the wrong type first. */
const COMMON = {
  peerVersion: SINCE.fieldExpiry,
  cannotMerge: because("the expiry of a field cannot be merged", "give each value a key of its own"),
} as const;

function open(records: RecordWriter, args: Args, context: ShardContext): Fields | Failure {
  const key = keyArg(args, 0);
  const hash = findCollectionToWrite(records, context, key, HASH);
  return hash instanceof Failure ? hash : new Fields(records, context, key, hash);
}

/** Keyspace notifications name the command that has the same effect. */
function notifyAs({ shard }: ShardContext, id: number): void {
  shard.history.command = id;
}

/** A field without a deadline counts as one that expires never. */
function permits({ condition, at }: ExpireArguments, current: number): boolean {
  if (condition === "nx") return current === 0;
  if (condition === "xx") return current !== 0;
  if (condition === "gt") return current !== 0 && at > current;
  return condition === null || current === 0 || at < current;
}

const expireCommand = (unit: ExpiryUnit, time: string, facts: CommandFacts): CommandSpec =>
  writeCommand({
    ...facts,
    ...COMMON,
    cost: { work: "arguments", written: "arguments", reply: "small" },
    syntax: `key ${time} [NX|XX|GT|LT] FIELDS count field [field ...]`,
    arity: -6,
    keyFlags: ["RW update"],
    event: "h hexpire",
    ranges: loadReservedNames,
    *run(records, args, context) {
      const hash = open(records, args, context);
      if (hash instanceof Failure) return hash;
      const parsed = parseExpire(args, unit, context.time, facts.name);
      if (parsed instanceof Failure) return parsed;
      if (hash.hasReservedName) return RESERVED_NAME;
      const replies = yield* mapped(parsed.fields, (arg) => {
        const field = binaryString(arg);
        if (hash.get(field) === undefined) return NO_FIELD;
        if (!permits(parsed, hash.deadlineOf(field))) return REFUSED;
        return hash.expire(field, parsed.at, unit) ? DONE : DELETED;
      });
      if (parsed.at <= context.time) notifyAs(context, HDEL_ID);
      yield* hash.save(records);
      return replies;
    },
  });

/** Seconds are rounded up, unlike those of TTL. */
const ttlCommand = ({ seconds, absolute }: ExpiryUnit, facts: CommandFacts): CommandSpec =>
  readCommand({
    ...facts,
    ...COMMON,
    cost: { work: "arguments", written: "nothing", reply: "small" },
    syntax: "key FIELDS count field [field ...]",
    arity: -5,
    run(records, args, context) {
      const key = keyArg(args, 0);
      const header = findCollection(records, context, key, HASH);
      if (header instanceof Failure) return header;
      const fields = parseFields(args);
      if (fields instanceof Failure) return fields;
      const hash = new Fields(records, context, key, header);
      return mapped(fields, (arg) => {
        const field = binaryString(arg);
        if (hash.get(field) === undefined) return NO_FIELD;
        const at = hash.deadlineOf(field);
        if (at === 0) return NO_DEADLINE;
        return Math.ceil(Math.max(0, at - (absolute ? 0 : context.clock)) / (seconds ? 1000 : 1));
      });
    },
  });

function* hpersist(records: RecordWriter, args: Args, context: ShardContext): Work {
  const hash = open(records, args, context);
  if (hash instanceof Failure) return hash;
  const fields = parseFields(args);
  if (fields instanceof Failure) return fields;
  const replies = yield* mapped(fields, (arg) => {
    const field = binaryString(arg);
    if (hash.get(field) === undefined) return NO_FIELD;
    return hash.persist(field) ? DONE : NO_DEADLINE;
  });
  yield* hash.save(records);
  return replies;
}

/** Reads the fields, and changes each one that exists. */
function* readAndChange(
  records: RecordWriter,
  hash: Fields,
  fields: Args,
  change: (field: string) => void,
): Work {
  const values = yield* valuesOf(fields, (arg) => {
    const field = binaryString(arg);
    const value = hash.get(field);
    if (value !== undefined) change(field);
    return value ?? null;
  });
  yield* hash.save(records);
  return values;
}

function hgetdel(records: RecordWriter, args: Args, context: ShardContext): Work | Failure {
  const hash = open(records, args, context);
  if (hash instanceof Failure) return hash;
  const fields = parseFields(args);
  if (fields instanceof Failure) return fields;
  return readAndChange(records, hash, fields, (field) => hash.delete(field));
}

const isTime = (expiry: AccessArguments["expiry"]): expiry is FieldExpiry =>
  expiry !== null && typeof expiry === "object";

const rangesOfAccess =
  (command: "hgetex" | "hsetex") => (records: RecordReader, args: Args, context: ShardContext) => {
    const parsed = parseAccess(args, context.time, command);
    return parsed instanceof Failure || !isTime(parsed.expiry)
      ? NOTHING_TO_LOAD
      : loadReservedNames(records, args, context);
  };

function hgetex(records: RecordWriter, args: Args, context: ShardContext): Work | Failure {
  const hash = open(records, args, context);
  if (hash instanceof Failure) return hash;
  const parsed = parseAccess(args, context.time, "hgetex");
  if (parsed instanceof Failure) return parsed;
  const { expiry, fields } = parsed;
  if (isTime(expiry) && hash.hasReservedName) return RESERVED_NAME;
  if (expiry === "persist") notifyAs(context, HPERSIST_ID);
  else if (isTime(expiry) && expiry.at <= context.time) notifyAs(context, HDEL_ID);
  return readAndChange(records, hash, fields, (field) => {
    if (expiry === "persist") hash.persist(field);
    else if (isTime(expiry)) hash.expire(field, expiry.at, expiry.unit);
  });
}

function* hsetex(records: RecordWriter, args: Args, context: ShardContext): Work {
  const parsed = parseAccess(args, context.time, "hsetex");
  if (parsed instanceof Failure) return parsed;
  const hash = open(records, args, context);
  if (hash instanceof Failure) return hash;
  const { expiry, condition, fields: pairs } = parsed;
  if (pairs.some(({ length }) => length > context.maxValueBytes)) return VALUE_TOO_LARGE;
  const fields = yield* mapped(
    pairs.filter((_, at) => at % 2 === 0),
    (arg) => binaryString(arg),
  );
  const isReserved = (field: string): boolean =>
    isTime(expiry) ? field >= RESERVED_IDS : hash.isReserved(field);
  if ((isTime(expiry) && hash.hasReservedName) || fields.some(isReserved)) return RESERVED_NAME;
  if (condition !== null) {
    const found = yield* mapped(fields, (field) => hash.get(field) !== undefined);
    if (found.includes(condition === "fnx")) return REFUSED;
  }
  yield* inPieces(fields, (field, at) => {
    hash.set(field, copyOf(pairs[2 * at + 1]!));
    if (isTime(expiry)) hash.expire(field, expiry.at, expiry.unit);
    else if (expiry === null) hash.persist(field);
  });
  if (isTime(expiry) && expiry.at <= context.time) notifyAs(context, HDEL_ID);
  yield* hash.save(records);
  return DONE;
}

export const fieldExpiryCommands: readonly CommandSpec[] = [
  expireCommand(EXPIRY_UNITS.ex, "seconds", {
    id: 820,
    name: "hexpire",
    doc: ["hash", "7.4.0", "Lets fields expire in so many seconds"],
  }),
  expireCommand(EXPIRY_UNITS.px, "ms", {
    id: 821,
    name: "hpexpire",
    doc: ["hash", "7.4.0", "Lets fields expire in so many milliseconds"],
  }),
  expireCommand(EXPIRY_UNITS.exat, "unix-seconds", {
    id: 822,
    name: "hexpireat",
    doc: ["hash", "7.4.0", "Lets fields expire at a time, in seconds since 1970"],
  }),
  expireCommand(EXPIRY_UNITS.pxat, "unix-ms", {
    id: 823,
    name: "hpexpireat",
    doc: ["hash", "7.4.0", "Lets fields expire at a time, in milliseconds since 1970"],
  }),
  ttlCommand(EXPIRY_UNITS.ex, {
    id: 824,
    name: "httl",
    doc: ["hash", "7.4.0", "Tells the seconds that fields have left"],
  }),
  ttlCommand(EXPIRY_UNITS.px, {
    id: 825,
    name: "hpttl",
    doc: ["hash", "7.4.0", "Tells the milliseconds that fields have left"],
  }),
  ttlCommand(EXPIRY_UNITS.exat, {
    id: 826,
    name: "hexpiretime",
    doc: ["hash", "7.4.0", "Tells when fields expire, in seconds since 1970"],
  }),
  ttlCommand(EXPIRY_UNITS.pxat, {
    id: 827,
    name: "hpexpiretime",
    doc: ["hash", "7.4.0", "Tells when fields expire, in milliseconds since 1970"],
  }),
  writeCommand({
    ...COMMON,
    id: HPERSIST_ID,
    name: "hpersist",
    cost: { work: "arguments", written: "arguments", reply: "small" },
    syntax: "key FIELDS count field [field ...]",
    doc: ["hash", "7.4.0", "Keeps fields from expiring"],
    arity: -5,
    keyFlags: ["RW update"],
    event: "h hpersist",
    run: hpersist,
  }),
  writeCommand({
    ...COMMON,
    id: 829,
    name: "hgetex",
    cost: { work: "arguments", written: "arguments", reply: "values" },
    syntax: "key [EX seconds|PX ms|EXAT unix-seconds|PXAT unix-ms|PERSIST] FIELDS count field [field ...]",
    doc: ["hash", "8.0.0", "Reads fields and changes when they expire"],
    arity: -5,
    event: "h hexpire",
    ranges: rangesOfAccess("hgetex"),
    run: hgetex,
  }),
  writeCommand({
    ...COMMON,
    id: 830,
    name: "hsetex",
    cost: { work: "arguments", written: "arguments", reply: "small" },
    syntax:
      "key [FNX|FXX] [EX seconds|PX ms|EXAT unix-seconds|PXAT unix-ms|KEEPTTL] FIELDS count field value [field value ...]",
    doc: ["hash", "8.0.0", "Writes fields and sets when they expire"],
    arity: -6,
    keyFlags: ["RW update"],
    event: ({ expires }) => (expires ? ["h hset", "h hexpire"] : ["h hset"]),
    ranges: rangesOfAccess("hsetex"),
    run: hsetex,
  }),
  writeCommand({
    id: 831,
    name: "hgetdel",
    cost: { work: "arguments", written: "arguments", reply: "values" },
    syntax: "key FIELDS count field [field ...]",
    doc: ["hash", "8.0.0", "Reads fields and removes them"],
    arity: -5,
    keyFlags: ["RW access delete"],
    event: removes("h hdel"),
    cannotMerge: because("both sides of a partition would take the same field", "HMGET and then HDEL"),
    frees: true,
    peerVersion: SINCE.fieldExpiry,
    run: hgetdel,
  }),
];
