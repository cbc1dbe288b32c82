/** Strings: parts of values. */
import type { RecordWriter } from "../../../core/records.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { failureOrNull, integerArg, keyArg, offsetArg } from "../../engine/arguments/arguments.ts";
import { clampToSafe, type Int } from "../../engine/arguments/numbers.ts";
import { CANNOT_MERGE } from "../../engine/cannot-merge.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { type CommandFacts, readCommand, writeCommand } from "../../engine/define.ts";
import { VALUE_TOO_LARGE, WRONG_TYPE } from "../../engine/failures.ts";
import {
  bodyOffset,
  expireAt,
  type Header,
  isString,
  newHeader,
  STRING,
} from "../../engine/records/header.ts";
import { EMPTY, findKeyToWrite, storeKey } from "../../engine/keys/keys.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { findString } from "./string-operands.ts";

const OFFSET_OUT_OF_RANGE = new Failure("ERR offset is out of range");

/**
 * Returns a header with the value of `old` (if any) zero-padded to at least `length`, for the caller to fill
 * in and store. The expiry is kept.
 */
export function stretchedString(old: Header | undefined, length: number, context: ShardContext): Header {
  if (old === undefined) return newHeader(STRING, context.version, 0, length);
  const body = bodyOffset(old);
  const header = newHeader(STRING, context.version, expireAt(old), Math.max(length, old.length - body));
  header.set(old.subarray(body), body);
  return header;
}

function append(records: RecordWriter, args: Args, context: ShardContext): Reply {
  const key = keyArg(args, 0);
  const old = findKeyToWrite(records, context, key);
  if (old !== undefined && !isString(old)) return WRONG_TYPE;
  const before = old === undefined ? 0 : old.length - bodyOffset(old);
  const suffix = args[1]!;
  const length = before + suffix.length;
  if (length > context.maxValueBytes) return VALUE_TOO_LARGE;
  const header = stretchedString(old, length, context);
  header.set(suffix, bodyOffset(header) + before);
  storeKey(records, context, key, old, header);
  return length;
}

function setrange(records: RecordWriter, args: Args, context: ShardContext): Reply {
  const offset = parseSetrange(args);
  if (offset instanceof Failure) return offset;
  const key = keyArg(args, 0);
  const old = findKeyToWrite(records, context, key);
  if (old !== undefined && !isString(old)) return WRONG_TYPE;
  const before = old === undefined ? 0 : old.length - bodyOffset(old);
  const patch = args[2]!;
  if (patch.length === 0) return before;
  if (offset + patch.length > context.maxValueBytes) return VALUE_TOO_LARGE;
  const header = stretchedString(old, offset + patch.length, context);
  header.set(patch, bodyOffset(header) + offset);
  storeKey(records, context, key, old, header);
  return header.length - bodyOffset(header);
}

function parseSetrange(args: Args): number | Failure {
  const offset = offsetArg(args[1]!);
  return offset instanceof Failure || offset >= 0 ? offset : OFFSET_OUT_OF_RANGE;
}

/** From `start` to `end`, inclusive. */
export interface Span<T extends Int = Int> {
  readonly start: T;
  readonly end: T;
}

export function parseSpan(args: Args): Span | Failure {
  const start = integerArg(args[1]!);
  if (start instanceof Failure) return start;
  const end = integerArg(args[2]!);
  return end instanceof Failure ? end : { start, end };
}

/** A span whose negative ends count from the back, cut to [0, length). Null when nothing is in it. */
export function resolveSpan({ start, end }: Span, length: number): Span<number> | null {
  if (start < 0 && end < 0 && start > end) return null;
  const from = fromBack(clampToSafe(start), length);
  const to = Math.min(fromBack(clampToSafe(end), length), length - 1);
  return from > to ? null : { start: from, end: to };
}

/** An index that may count from the back, not before the beginning. */
export function fromBack(index: number, length: number): number {
  return Math.max(index < 0 ? length + index : index, 0);
}

export function partOf(value: Uint8Array, asked: Span): Uint8Array {
  const span = resolveSpan(asked, value.length);
  return span === null ? EMPTY : value.subarray(span.start, span.end + 1);
}

const getrangeCommand = (facts: CommandFacts): CommandSpec =>
  readCommand({
    ...facts,
    cost: { work: "constant", written: "nothing", reply: "value" },
    syntax: "key start end",
    arity: 4,
    validate: (args) => failureOrNull(parseSpan(args)),
    run(records, args, context) {
      const asked = parseSpan(args);
      if (asked instanceof Failure) return asked;
      const value = findString(records, context, args[0]!) ?? EMPTY;
      return value instanceof Failure ? value : partOf(value, asked);
    },
  });

export const stringPartCommands: readonly CommandSpec[] = [
  writeCommand({
    id: 43,
    name: "append",
    cost: { work: "constant", written: "value", reply: "small" },
    syntax: "key value",
    doc: ["string", "2.0.0", "Extends a string at its end"],
    arity: 3,
    keyFlags: ["RW insert"],
    event: "$ append",
    cannotMerge: CANNOT_MERGE.part,
    run: append,
  }),
  writeCommand({
    id: 47,
    name: "setrange",
    cost: { work: "constant", written: "value", reply: "small" },
    syntax: "key offset value",
    doc: ["string", "2.2.0", "Writes bytes at an offset, padding with zeros up to it"],
    arity: 4,
    keyFlags: ["RW update"],
    event: "$ setrange",
    cannotMerge: CANNOT_MERGE.part,
    validate: (args) => failureOrNull(parseSetrange(args)),
    run: setrange,
  }),
  getrangeCommand({
    id: 45,
    name: "getrange",
    doc: ["string", "2.4.0", "Reads the bytes between two offsets, both included"],
  }),
  getrangeCommand({ id: 46, name: "substr", doc: ["string", "1.0.0", "An older name of GETRANGE"] }),
];
