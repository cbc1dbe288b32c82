/** Strings: setting and getting whole values. */
import { type Binary, binaryString, stringOf } from "../../../core/bytes.ts";
import type { RecordReader, RecordWriter } from "../../../core/records.ts";
import { Failure, OK, type Reply } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { failureOrNull, keyArg, optionName } from "../../engine/arguments/arguments.ts";
import { EXPIRY_UNITS, type ExpiryUnit, positiveExpireMoment } from "../../engine/arguments/expiry-time.ts";
import { because, CANNOT_MERGE } from "../../engine/cannot-merge.ts";
import type { Args, BinaryArgs, CommandSpec } from "../../engine/contract.ts";
import { allKeys, type CommandFacts, everyOtherKey, readCommand, writeCommand } from "../../engine/define.ts";
import { SYNTAX_ERROR, VALUE_TOO_LARGE, WRONG_TYPE, wrongArity } from "../../engine/failures.ts";
import { setsString } from "../../engine/key-events.ts";
import {
  bodyOffset,
  expireAt,
  type Header,
  headerType,
  isString,
  stringValue,
  withExpiry,
} from "../../engine/records/header.ts";
import {
  findKey,
  findKeyToReplace,
  findKeyToWrite,
  removeKey,
  storeKey,
  storeString,
} from "../../engine/keys/keys.ts";
import { CHECKS_ITSELF } from "../../engine/keys/protected-keys.ts";
import { setAll, setAllIfAbsent } from "../../engine/plans.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { inPieces, valuesOf, type Work } from "../../engine/work.ts";
import { CANNOT_COMPARE, type Comparison, holds } from "./comparing.ts";
import { parseStringOptions } from "./string-options.ts";

/** What GET answers for this header. */
function valueReply(header: Header | undefined): Uint8Array | null | Failure {
  if (header === undefined) return null;
  return isString(header) ? stringValue(header) : WRONG_TYPE;
}

/** The keys of plain reads and writes seldom recur soon enough to repay the cache of `keyArg`. */
const plainKey = (args: BinaryArgs): string => stringOf(args[0]!);

function get(records: RecordReader, args: BinaryArgs, context: ShardContext): Reply {
  return valueReply(findKey(records, context, plainKey(args)));
}

function set(records: RecordWriter, args: BinaryArgs, context: ShardContext): Reply {
  const value = args[1]!;
  if (value.length > context.maxValueBytes) return VALUE_TOO_LARGE;
  if (args.length > 2) return setWithOptions(records, args, context);
  const key = plainKey(args);
  const old = findKeyToReplace(records, context, key);
  const refusal = old && context.whyKeyStays(records, key, headerType(old));
  if (refusal) return refusal;
  storeString(records, context, key, old, value, 0);
  return OK;
}

function hasGetOption(args: BinaryArgs): boolean {
  for (let at = 2; at < args.length; at++)
    if (args[at]!.length === 3 && optionName(args[at]!) === "get") return true;
  return false;
}

function setWithOptions(records: RecordWriter, args: BinaryArgs, context: ShardContext): Reply {
  const options = parseStringOptions(args, 2, "set");
  if (options instanceof Failure) return options;
  const { condition, operand, expiry } = options;
  if (operand !== null && context.clusterVersion < SINCE.redis8) return SYNTAX_ERROR;
  const moment = expiryMoment(expiry, context, "set");
  if (moment instanceof Failure) return moment;

  const key = keyArg(args, 0);
  const find = options.get || operand !== null ? findKeyToWrite : findKeyToReplace;
  const old = find(records, context, key);
  const previous = options.get ? valueReply(old) : null;
  if (previous instanceof Failure) return previous;
  const goesAhead =
    operand === null
      ? condition !== (old === undefined ? "xx" : "nx")
      : holds(condition as Comparison, operand, old);
  if (goesAhead instanceof Failure) return goesAhead;
  if (!goesAhead) return options.get ? previous : null;
  const refusal = old && context.whyKeyStays(records, key, headerType(old));
  if (refusal) return refusal;

  const kept = expiry === "keep" && old !== undefined ? expireAt(old) : moment;
  storeString(records, context, key, old, args[1]!, kept, unitOf(expiry));
  return options.get ? previous : OK;
}

type ExpiryOption = { readonly arg: Binary; readonly unit: ExpiryUnit } | string | null;

export const unitOf = (expiry: ExpiryOption): ExpiryUnit | null =>
  expiry === null || typeof expiry === "string" ? null : expiry.unit;

/** The moment that an EX, PX, EXAT or PXAT option means; 0 without one. */
export function expiryMoment(expiry: ExpiryOption, context: ShardContext, command: string): number | Failure {
  return expiry === null || typeof expiry === "string"
    ? 0
    : positiveExpireMoment(expiry.arg, expiry.unit, context.time, command);
}

/** Redis reads SET's duration before it looks at the key. */
function validateSet(args: Args): Failure | null {
  if (args.length === 2) return null;
  const options = parseStringOptions(args, 2, "set");
  if (options instanceof Failure) return options;
  const { expiry } = options;
  return typeof expiry === "object" && expiry !== null
    ? validateDuration(expiry.arg, expiry.unit, "set")
    : null;
}

/** At time 0, only what fails at every time fails. */
function validateDuration(arg: Binary, unit: ExpiryUnit, command: string): Failure | null {
  return failureOrNull(positiveExpireMoment(arg, unit, 0, command));
}

function whySetCannotMerge(args: Args): string | null {
  if (args.length === 2) return null;
  const options = parseStringOptions(args, 2, "set");
  if (options instanceof Failure) return null;
  if (options.operand !== null) return CANNOT_COMPARE;
  if (options.condition !== null) return CANNOT_MERGE.first;
  return options.get ? CANNOT_MERGE.previous : null;
}

/** SETEX and PSETEX: key, duration, value. */
function setExpiring(unit: ExpiryUnit, facts: CommandFacts): CommandSpec {
  const { name } = facts;
  return writeCommand({
    ...facts,
    cost: { work: "constant", written: "arguments", reply: "small" },
    arity: 4,
    takesStrings: true,
    keyFlags: ["OW update"],
    event: setsString,
    validate: (args) => validateDuration(args[1]!, unit, name),
    destroys: CHECKS_ITSELF,
    run(records, args, context) {
      const moment = positiveExpireMoment(args[1]!, unit, context.time, name);
      if (moment instanceof Failure) return moment;
      const value = args[2]!;
      if (value.length > context.maxValueBytes) return VALUE_TOO_LARGE;
      const key = keyArg(args, 0);
      const old = findKeyToReplace(records, context, key);
      const refusal = old && context.whyKeyStays(records, key, headerType(old));
      if (refusal) return refusal;
      storeString(records, context, key, old, value, moment, unit);
      return OK;
    },
  });
}

function getex(records: RecordWriter, args: Args, context: ShardContext): Reply {
  const options = parseStringOptions(args, 1, "getex");
  if (options instanceof Failure) return options;
  const key = keyArg(args, 0);
  const old = findKeyToWrite(records, context, key);
  const value = valueReply(old);
  if (value instanceof Failure || old === undefined || options.expiry === null) return value;

  const moment = expiryMoment(options.expiry, context, "getex");
  if (moment instanceof Failure) return moment;
  if (moment !== 0 && moment <= context.time) removeKey(records, context, key, old);
  else if (moment !== 0 || expireAt(old) !== 0)
    storeKey(records, context, key, old, withExpiry(old, context.version, moment), unitOf(options.expiry));
  return value;
}

/** MSET and MSETNX: key, value, key, value, … */
function validatePairs(name: "mset" | "msetnx"): (args: Args) => Failure | null {
  return (args) => (args.length % 2 === 0 ? null : wrongArity(name));
}

function refusePairs(args: Args, context: ShardContext, name: "mset" | "msetnx"): Failure | null {
  if (args.length % 2 !== 0) return wrongArity(name);
  for (let i = 1; i < args.length; i += 2)
    if (args[i]!.length > context.maxValueBytes) return VALUE_TOO_LARGE;
  return null;
}

function storePairs(records: RecordWriter, args: Args, context: ShardContext): Work<void> {
  return inPieces(args, (arg, i) => {
    if (i % 2 === 1) return;
    const key = binaryString(arg);
    storeString(records, context, key, findKeyToReplace(records, context, key), args[i + 1]!, 0);
  });
}

export const stringCommands: readonly CommandSpec[] = [
  readCommand({
    id: 32,
    name: "get",
    cost: { work: "constant", written: "nothing", reply: "value" },
    syntax: "key",
    doc: ["string", "1.0.0", "Reads a string"],
    arity: 2,
    takesStrings: true,
    run: get,
  }),
  readCommand({
    id: 44,
    name: "strlen",
    cost: { work: "constant", written: "nothing", reply: "small" },
    syntax: "key",
    doc: ["string", "2.2.0", "Counts the bytes of a string"],
    arity: 2,
    keyFlags: ["RO"],
    run(records, args, context) {
      const header = findKey(records, context, keyArg(args, 0));
      if (header === undefined) return 0;
      return isString(header) ? header.length - bodyOffset(header) : WRONG_TYPE;
    },
  }),
  readCommand({
    id: 40,
    name: "mget",
    cost: { work: "arguments", written: "nothing", reply: "values" },
    syntax: "key [key ...]",
    doc: ["string", "1.0.0", "Reads several strings"],
    arity: -2,
    keys: allKeys,
    acrossShards: "array",
    run(records, args, context) {
      return valuesOf(args, (key) => {
        const value = valueReply(findKey(records, context, binaryString(key)));
        return value instanceof Failure ? null : value;
      });
    },
  }),
  writeCommand({
    id: 33,
    name: "set",
    cost: { work: "constant", written: "arguments", reply: "value", asksForValue: hasGetOption },
    syntax:
      "key value [NX|XX|IFEQ value|IFNE value|IFDEQ digest|IFDNE digest] [GET] [EX seconds|PX ms|EXAT unix-seconds|PXAT unix-ms|KEEPTTL]",
    doc: ["string", "1.0.0", "Writes a string, replacing whatever the key held"],
    arity: -3,
    takesStrings: true,
    keyFlags: ["OW update"],
    event: setsString,
    cannotMerge: whySetCannotMerge,
    validate: validateSet,
    destroys: CHECKS_ITSELF,
    run: set,
  }),
  writeCommand({
    id: 34,
    name: "setnx",
    cost: { work: "constant", written: "arguments", reply: "small" },
    syntax: "key value",
    doc: ["string", "1.0.0", "Writes a string unless the key is taken"],
    arity: 3,
    keyFlags: ["OW insert"],
    event: "$ set",
    cannotMerge: CANNOT_MERGE.first,
    run(records, args, context) {
      const value = args[1]!;
      if (value.length > context.maxValueBytes) return VALUE_TOO_LARGE;
      const key = keyArg(args, 0);
      if (findKeyToReplace(records, context, key) !== undefined) return 0;
      storeString(records, context, key, undefined, value, 0);
      return 1;
    },
  }),
  setExpiring(EXPIRY_UNITS.ex, {
    id: 35,
    name: "setex",
    syntax: "key seconds value",
    doc: ["string", "2.0.0", "Writes a string that lives for so many seconds"],
  }),
  setExpiring(EXPIRY_UNITS.px, {
    id: 36,
    name: "psetex",
    syntax: "key ms value",
    doc: ["string", "2.6.0", "Writes a string that lives for so many milliseconds"],
  }),
  writeCommand({
    id: 37,
    name: "getset",
    cost: { work: "constant", written: "arguments", reply: "value" },
    syntax: "key value",
    doc: ["string", "1.0.0", "Swaps a string for another and answers the old one"],
    arity: 3,
    event: "$ set",
    cannotMerge: CANNOT_MERGE.previous,
    run(records, args, context) {
      const value = args[1]!;
      if (value.length > context.maxValueBytes) return VALUE_TOO_LARGE;
      const key = keyArg(args, 0);
      const old = findKeyToWrite(records, context, key);
      const previous = valueReply(old);
      if (previous instanceof Failure) return previous;
      storeString(records, context, key, old, value, 0);
      return previous;
    },
  }),
  writeCommand({
    id: 38,
    name: "getdel",
    cost: { work: "constant", written: "arguments", reply: "value" },
    syntax: "key",
    doc: ["string", "6.2.0", "Reads a string and removes it"],
    arity: 2,
    keyFlags: ["RW access delete"],
    cannotMerge: CANNOT_MERGE.previous,
    frees: true,
    run(records, args, context) {
      const key = keyArg(args, 0);
      const old = findKeyToWrite(records, context, key);
      const previous = valueReply(old);
      if (previous instanceof Failure || old === undefined) return previous;
      removeKey(records, context, key, old);
      return previous;
    },
  }),
  writeCommand({
    id: 39,
    name: "getex",
    cost: { work: "constant", written: "value", reply: "value" },
    syntax: "key [EX seconds|PX ms|EXAT unix-seconds|PXAT unix-ms|PERSIST]",
    doc: ["string", "6.2.0", "Reads a string and changes how long it lives"],
    arity: -2,
    event: ({ gone, expires }) => [gone ? "g del" : expires ? "g expire" : "g persist"],
    cannotMerge: because("it is a read and a write", "use GET and EXPIRE"),
    validate: (args) => failureOrNull(parseStringOptions(args, 1, "getex")),
    run: getex,
  }),
  writeCommand({
    id: 41,
    name: "mset",
    cost: { work: "arguments", written: "arguments", reply: "small" },
    syntax: "key value [key value ...]",
    doc: ["string", "1.0.1", "Writes several strings, all or none"],
    arity: -3,
    keys: everyOtherKey,
    keyFlags: ["OW update"],
    event: "$ set",
    validate: validatePairs("mset"),
    apart: setAll,
    *run(records, args, context) {
      const refused = refusePairs(args, context, "mset");
      if (refused !== null) return refused;
      yield* storePairs(records, args, context);
      return OK;
    },
  }),
  writeCommand({
    id: 42,
    name: "msetnx",
    cost: { work: "arguments", written: "arguments", reply: "small" },
    syntax: "key value [key value ...]",
    doc: ["string", "1.0.1", "Writes several strings unless one of the keys is taken"],
    arity: -3,
    keys: everyOtherKey,
    keyFlags: ["OW insert"],
    event: "$ set",
    cannotMerge: CANNOT_MERGE.first,
    validate: validatePairs("msetnx"),
    apart: setAllIfAbsent,
    *run(records, args, context) {
      const refused = refusePairs(args, context, "msetnx");
      if (refused !== null) return refused;
      let found = false;
      yield* inPieces(args, (arg, i) => {
        found ||= i % 2 === 0 && findKeyToReplace(records, context, binaryString(arg)) !== undefined;
      });
      if (found) return 0;
      yield* storePairs(records, args, context);
      return 1;
    },
  }),
];
