/** Strings as numbers: 64-bit integers, and long doubles as Redis has them on x86. */
import { type Binary, binaryBytes } from "../../../core/bytes.ts";
import type { RecordWriter } from "../../../core/records.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { failureOrNull, integerArg, keyArg } from "../../engine/arguments/arguments.ts";
import {
  addLongDoubles,
  formatLongDouble,
  parseLongDouble,
  ZERO,
} from "../../engine/arguments/long-double.ts";
import { addIntegers, type Int, LONG_MIN, parseIntegerAt } from "../../engine/arguments/numbers.ts";
import { CANNOT_MERGE } from "../../engine/cannot-merge.ts";
import type { Args, BinaryArgs, CommandSpec } from "../../engine/contract.ts";
import { writeCommand } from "../../engine/define.ts";
import {
  NOT_A_FLOAT,
  NOT_AN_INTEGER,
  WOULD_BE_NAN,
  WOULD_OVERFLOW,
  WRONG_TYPE,
} from "../../engine/failures.ts";
import { bodyOffset, isString, stringValue } from "../../engine/records/header.ts";
import { findKeyToWrite, storeText } from "../../engine/keys/keys.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";

const DECREMENT_OVERFLOW = new Failure("ERR decrement would overflow");

function addToKey(records: RecordWriter, args: BinaryArgs, context: ShardContext, increment: Int): Reply {
  const key = keyArg(args, 0);
  const old = findKeyToWrite(records, context, key);
  let value: Int | undefined = 0;
  if (old !== undefined) {
    if (!isString(old)) return WRONG_TYPE;
    value = parseIntegerAt(old, bodyOffset(old));
    if (value === undefined) return NOT_AN_INTEGER;
  }
  const sum = addIntegers(value, increment);
  if (sum === undefined) return WOULD_OVERFLOW;
  storeText(records, context, key, old, String(sum));
  return sum;
}

export function parseDecrement(arg: Binary): Int | Failure {
  const decrement = integerArg(arg);
  if (decrement instanceof Failure) return decrement;
  return decrement === LONG_MIN ? DECREMENT_OVERFLOW : decrement;
}

/** Redis looks at the key before it reads the increment. */
function incrbyfloat(records: RecordWriter, args: Args, context: ShardContext): Reply {
  const key = keyArg(args, 0);
  const old = findKeyToWrite(records, context, key);
  if (old !== undefined && !isString(old)) return WRONG_TYPE;
  const value = old === undefined ? ZERO : parseLongDouble(stringValue(old));
  const increment = parseLongDouble(args[1]!);
  if (value === undefined || increment === undefined) return NOT_A_FLOAT;
  const sum = addLongDoubles(value, increment);
  if (sum === undefined || typeof sum === "string") return WOULD_BE_NAN;
  const text = formatLongDouble(sum);
  storeText(records, context, key, old, text);
  return binaryBytes(text);
}

const COUNTER = {
  cost: { work: "constant", written: "arguments", reply: "small" },
  event: "$ incrby",
} as const;

export const counterCommands: readonly CommandSpec[] = [
  writeCommand({
    ...COUNTER,
    id: 72,
    name: "incr",
    syntax: "key",
    doc: ["string", "1.0.0", "Adds 1 to a counter"],
    arity: 2,
    takesStrings: true,
    run: (records, args, context) => addToKey(records, args, context, 1),
  }),
  writeCommand({
    ...COUNTER,
    id: 73,
    name: "decr",
    syntax: "key",
    doc: ["string", "1.0.0", "Takes 1 from a counter"],
    arity: 2,
    takesStrings: true,
    run: (records, args, context) => addToKey(records, args, context, -1),
  }),
  writeCommand({
    ...COUNTER,
    id: 74,
    name: "incrby",
    syntax: "key amount",
    doc: ["string", "1.0.0", "Adds a whole number to a counter"],
    arity: 3,
    takesStrings: true,
    validate: (args) => failureOrNull(integerArg(args[1]!)),
    run(records, args, context) {
      const increment = integerArg(args[1]!);
      return increment instanceof Failure ? increment : addToKey(records, args, context, increment);
    },
  }),
  writeCommand({
    ...COUNTER,
    id: 75,
    name: "decrby",
    syntax: "key amount",
    doc: ["string", "1.0.0", "Takes a whole number from a counter"],
    arity: 3,
    takesStrings: true,
    validate: (args) => failureOrNull(parseDecrement(args[1]!)),
    run(records, args, context) {
      const decrement = parseDecrement(args[1]!);
      return decrement instanceof Failure ? decrement : addToKey(records, args, context, -decrement);
    },
  }),
  writeCommand({
    id: 76,
    name: "incrbyfloat",
    cost: { work: "constant", written: "arguments", reply: "small" },
    syntax: "key amount",
    doc: ["string", "2.6.0", "Adds a decimal number to a counter"],
    arity: 3,
    event: "$ incrbyfloat",
    cannotMerge: CANNOT_MERGE.floats("INCRBY"),
    run: incrbyfloat,
  }),
];
