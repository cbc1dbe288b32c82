/** Strings as arrays of bits; bit 0 is the highest of the first byte. */
import type { RecordReader, RecordWriter } from "../../../core/records.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { failureOrNull, keyArg, offsetArg, optionName } from "../../engine/arguments/arguments.ts";
import { CANNOT_MERGE } from "../../engine/cannot-merge.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { readCommand, writeCommand } from "../../engine/define.ts";
import { SYNTAX_ERROR, WRONG_TYPE } from "../../engine/failures.ts";
import { bodyOffset, isString, stringValue } from "../../engine/records/header.ts";
import { EMPTY, findKeyToWrite, storeKey } from "../../engine/keys/keys.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { charge, isPieceFull, PIECE, PIECE_BYTES, type Work } from "../../engine/work.ts";
import { findString } from "./string-operands.ts";
import { fromBack, parseSpan, resolveSpan, stretchedString } from "./string-parts.ts";

export const BAD_OFFSET = new Failure("ERR bit offset is not an integer or out of range");
const BAD_BIT = new Failure("ERR bit is not an integer or out of range");
const NOT_A_BIT = new Failure("ERR The bit argument must be 1 or 0.");

export function parseOffset(arg: Uint8Array): number | Failure {
  const offset = offsetArg(arg);
  return offset instanceof Failure || offset < 0 ? BAD_OFFSET : offset;
}

/** The offset limit depends on the keyspace, and Redis checks it before parsing the bit. */
function validateOffset(args: Args): Failure | null {
  return failureOrNull(parseOffset(args[1]!));
}

function setbit(records: RecordWriter, args: Args, context: ShardContext): Reply {
  const offset = parseOffset(args[1]!);
  if (offset instanceof Failure) return offset;
  const byte = Math.floor(offset / 8);
  if (byte >= context.maxValueBytes) return BAD_OFFSET;
  const bit = offsetArg(args[2]!);
  if (bit !== 0 && bit !== 1) return BAD_BIT;
  const key = keyArg(args, 0);
  const old = findKeyToWrite(records, context, key);
  if (old !== undefined && !isString(old)) return WRONG_TYPE;

  const value = old === undefined ? EMPTY : stringValue(old);
  const mask = 0x80 >> (offset % 8);
  const previous = ((value[byte] ?? 0) & mask) === 0 ? 0 : 1;
  if (previous === bit && byte < value.length) return previous;
  const header = stretchedString(old, byte + 1, context);
  const at = bodyOffset(header) + byte;
  header[at] = bit === 1 ? header[at]! | mask : header[at]! & ~mask;
  storeKey(records, context, key, old, header);
  return previous;
}

/** Redis looks at the key before it reads the rest, so none of this is in a `validate`. */
function bitcount(records: RecordReader, args: Args, context: ShardContext): Reply | Work {
  const value = findString(records, context, args[0]!);
  if (!(value instanceof Uint8Array)) return value ?? 0;
  if (args.length === 1) return countBits(value);
  if (args.length !== 3 && args.length !== 4) return SYNTAX_ERROR;
  const asked = parseSpan(args);
  if (asked instanceof Failure) return asked;
  if (asked.start < 0 && asked.end < 0 && asked.start > asked.end) return 0;
  const unit = args.length === 4 ? optionName(args[3]!) : "byte";
  if (unit !== "bit" && unit !== "byte") return SYNTAX_ERROR;
  const span = resolveSpan(asked, unit === "bit" ? value.length * 8 : value.length);
  if (span === null) return 0;
  return unit === "bit"
    ? countBitSpan(value, span.start, span.end)
    : countBits(value.subarray(span.start, span.end + 1));
}

function* countBitSpan(value: Uint8Array, start: number, end: number): Work<number> {
  const first = start >>> 3;
  const last = end >>> 3;
  const outsideFirst = value[first]! & ~(0xff >> (start & 7));
  const outsideLast = value[last]! & (0x7f >> (end & 7));
  return (yield* countBits(value.subarray(first, last + 1))) - bitsOf(outsideFirst) - bitsOf(outsideLast);
}

const stepsOfScanning = (bytes: number): number => Math.floor((bytes * PIECE) / PIECE_BYTES);

function* countBits(bytes: Uint8Array): Work<number> {
  let count = 0;
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
    if (isPieceFull()) yield;
    const piece = bytes.subarray(at, at + PIECE_BYTES);
    count += bitsIn(piece);
    charge(stepsOfScanning(piece.length));
  }
  return count;
}

function bitsIn(bytes: Uint8Array): number {
  let count = 0;
  for (let i = 0; i < bytes.length; i++) count += bitsOf(bytes[i]!);
  return count;
}

function bitsOf(byte: number): number {
  const pairs = byte - ((byte >> 1) & 0x55);
  const nibbles = (pairs & 0x33) + ((pairs >> 2) & 0x33);
  return (nibbles + (nibbles >> 4)) & 0x0f;
}

function parseBitposBit(arg: Uint8Array): number | Failure {
  const bit = offsetArg(arg);
  if (bit instanceof Failure || bit === 0 || bit === 1) return bit;
  return NOT_A_BIT;
}

function* bitpos(records: RecordReader, args: Args, context: ShardContext): Work {
  const bit = parseBitposBit(args[1]!);
  if (bit instanceof Failure) return bit;
  const value = findString(records, context, args[0]!);
  if (!(value instanceof Uint8Array)) return value ?? (bit === 1 ? -1 : 0);
  if (args.length > 5) return SYNTAX_ERROR;
  const start = args.length > 2 ? offsetArg(args[2]!) : 0;
  if (start instanceof Failure) return start;
  const unit = args.length > 4 ? optionName(args[4]!) : "byte";
  if (unit !== "bit" && unit !== "byte") return SYNTAX_ERROR;
  const total = unit === "bit" ? value.length * 8 : value.length;
  const end = args.length > 3 ? offsetArg(args[3]!) : total - 1;
  if (end instanceof Failure) return end;

  const from = fromBack(start, total);
  const to = Math.min(fromBack(end, total), total - 1);
  if (from > to) return -1;
  const firstBit = unit === "bit" ? from : from * 8;
  const lastBit = unit === "bit" ? to : to * 8 + 7;
  let found = -1;
  for (let at = firstBit; found === -1 && at <= lastBit; at += 8 * PIECE_BYTES) {
    if (isPieceFull()) yield;
    const last = Math.min(lastBit, at + 8 * PIECE_BYTES - 1);
    found = findBit(value, bit, at, last);
    charge(stepsOfScanning(((found === -1 ? last : found) - at) / 8));
  }
  // Without an explicit end the string counts as followed by zeros.
  return found === -1 && bit === 0 && args.length < 4 ? value.length * 8 : found;
}

function findBit(value: Uint8Array, bit: number, firstBit: number, lastBit: number): number {
  const uninteresting = bit === 1 ? 0 : 0xff;
  for (let at = firstBit; at <= lastBit;) {
    const byte = value[Math.floor(at / 8)]!;
    if (byte === uninteresting) {
      at = (Math.floor(at / 8) + 1) * 8;
      continue;
    }
    if (((byte >> (7 - (at % 8))) & 1) === bit) return at;
    at++;
  }
  return -1;
}

export const bitCommands: readonly CommandSpec[] = [
  writeCommand({
    id: 56,
    name: "setbit",
    cost: { work: "constant", written: "value", reply: "small" },
    syntax: "key offset bit",
    doc: ["bitmap", "2.2.0", "Writes one bit and answers what it was"],
    arity: 4,
    event: "$ setbit",
    cannotMerge: CANNOT_MERGE.part,
    validate: validateOffset,
    run: setbit,
  }),
  readCommand({
    id: 57,
    name: "getbit",
    cost: { work: "constant", written: "nothing", reply: "small" },
    syntax: "key offset",
    doc: ["bitmap", "2.2.0", "Reads one bit"],
    arity: 3,
    validate: validateOffset,
    run(records, args, context) {
      const offset = parseOffset(args[1]!);
      if (offset instanceof Failure) return offset;
      const byte = Math.floor(offset / 8);
      if (byte >= context.maxValueBytes) return BAD_OFFSET;
      const value = findString(records, context, args[0]!) ?? EMPTY;
      if (value instanceof Failure) return value;
      return ((value[byte] ?? 0) & (0x80 >> (offset % 8))) === 0 ? 0 : 1;
    },
  }),
  readCommand({
    id: 58,
    name: "bitcount",
    cost: { work: "linear", written: "nothing", reply: "small" },
    syntax: "key [start end [BYTE|BIT]]",
    doc: ["bitmap", "2.6.0", "Tells how many bits are 1"],
    arity: -2,
    run: bitcount,
  }),
  readCommand({
    id: 59,
    name: "bitpos",
    cost: { work: "linear", written: "nothing", reply: "small" },
    syntax: "key bit [start [end [BYTE|BIT]]]",
    doc: ["bitmap", "2.8.7", "Tells where the first 0 or 1 is"],
    arity: -3,
    validate: (args) => failureOrNull(parseBitposBit(args[1]!)),
    run: bitpos,
  }),
];
