/** BITOP. Shorter strings count as followed by zeros. */
import { binaryString } from "../../../core/bytes.ts";
import { Failure } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { keyArg, optionName } from "../../engine/arguments/arguments.ts";
import { CANNOT_MERGE } from "../../engine/cannot-merge.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { allKeys, writeCommand } from "../../engine/define.ts";
import { SYNTAX_ERROR } from "../../engine/failures.ts";
import { EMPTY, findKeyToReplace, clearFoundKey, storeString } from "../../engine/keys/keys.ts";
import { answering } from "../../engine/plans.ts";
import {
  atOnce,
  charge,
  endsPiece,
  expectWork,
  PIECE,
  PIECE_BYTES,
  stepsOfBytes,
  type Work,
} from "../../engine/work.ts";
import { findStrings, type Operand, withStrings } from "./string-operands.ts";

const ONE_SOURCE = new Failure("ERR BITOP NOT must be called with a single source key.");

/** The operators of Redis 8.2. All but ONE set the first source against the union of the others. */
const NEWER_OPERATORS: ReadonlySet<string> = new Set(["diff", "diff1", "andor", "one"]);

const versionFor = (args: Args): number => (NEWER_OPERATORS.has(optionName(args[0]!)) ? SINCE.redis8 : 0);

function validate(args: Args): Failure | null {
  const operator = optionName(args[0]!);
  if (operator === "not") return args.length === 3 ? null : ONE_SOURCE;
  if (["and", "or", "xor", "one"].includes(operator)) return null;
  if (!NEWER_OPERATORS.has(operator)) return SYNTAX_ERROR;
  return args.length > 3
    ? null
    : new Failure(`ERR BITOP ${operator.toUpperCase()} must be called with at least two source keys.`);
}

const stepsOfFolding = (bytes: number): number => Math.floor((2 * PIECE * bytes) / PIECE_BYTES);

function fold(operator: string, target: Uint8Array, source: Uint8Array): void {
  const { length } = source;
  if (operator === "and") for (let i = 0; i < length; i++) target[i]! &= source[i]!;
  else if (operator === "or") for (let i = 0; i < length; i++) target[i]! |= source[i]!;
  else if (operator === "xor") for (let i = 0; i < length; i++) target[i]! ^= source[i]!;
  else for (let i = 0; i < length; i++) target[i] = ~source[i]!;
}

/** Like `fold`, for the newer operators, which keep a second string of the same length beside the result. */
function foldBeside(
  operator: string,
  isFirst: boolean,
  target: Uint8Array,
  beside: Uint8Array,
  source: Uint8Array,
): void {
  const { length } = source;
  if (operator === "one")
    for (let i = 0; i < length; i++) {
      // `beside` has the bits that any earlier source had.
      target[i] = (target[i]! & ~source[i]!) | (source[i]! & ~beside[i]!);
      beside[i]! |= source[i]!;
    }
  else if (isFirst) (operator === "diff" ? target : beside).set(source);
  else if (operator === "diff") for (let i = 0; i < length; i++) target[i]! &= ~source[i]!;
  else if (operator === "diff1") for (let i = 0; i < length; i++) target[i]! |= source[i]! & ~beside[i]!;
  else for (let i = 0; i < length; i++) target[i]! |= source[i]! & beside[i]!;
}

function lengthened(bytes: Uint8Array, length: number): Uint8Array<ArrayBuffer> {
  charge(stepsOfBytes(length));
  const longer = new Uint8Array(length);
  longer.set(bytes);
  return longer;
}

function* combine(args: Args, operands: Iterable<Operand>): Work<Uint8Array | Failure> {
  const refusal = validate(args);
  if (refusal !== null) return refusal;
  const operator = optionName(args[0]!);
  const isNewer = NEWER_OPERATORS.has(operator);
  let result = EMPTY;
  let beside = EMPTY;
  let shortest = Infinity;
  let seen = 0;
  let sincePause = 0;
  const repeats = new Map<string, number>();
  for (const key of args.slice(2).map(binaryString)) repeats.set(key, (repeats.get(key) ?? 0) + 1);
  for (const operand of operands) {
    if (operand instanceof Failure) return operand;
    const source = operand ?? EMPTY;
    // A key that is named many times is refused at its first.
    const key = binaryString(args[2 + seen]!);
    const left = repeats.get(key)!;
    repeats.set(key, left - 1);
    expectWork(left * stepsOfFolding(source.length));
    shortest = Math.min(shortest, source.length);
    if (source.length > result.length) {
      result = lengthened(result, source.length);
      if (isNewer) beside = lengthened(beside, source.length);
    }
    for (let at = 0; at < source.length; at += PIECE_BYTES) {
      const piece = source.subarray(at, at + PIECE_BYTES);
      if (isNewer) foldBeside(operator, seen === 0, result.subarray(at), beside.subarray(at), piece);
      else fold(seen === 0 && operator === "and" ? "or" : operator, result.subarray(at), piece);
      charge(stepsOfFolding(piece.length));
      sincePause += piece.length;
      if (sincePause >= PIECE_BYTES) yield;
      sincePause %= PIECE_BYTES;
    }
    if (endsPiece(++seen)) yield;
  }
  return operator === "and" ? result.fill(0, shortest) : result;
}

export const bitopCommand: CommandSpec = writeCommand({
  id: 194,
  name: "bitop",
  cost: { work: "operands", written: "value", reply: "small" },
  syntax: "(AND|OR|XOR|NOT|DIFF|DIFF1|ANDOR|ONE) destination key [key ...]",
  doc: ["bitmap", "2.6.0", "Combines strings bit by bit, and stores the result"],
  arity: -4,
  keys: (args) => allKeys(args).slice(1),
  keyFlags: ["OW update", "RO access"],
  event: "$ set",
  cannotMerge: CANNOT_MERGE.moves,
  validate,
  apart: (args) =>
    withStrings(args.slice(2), (operands) => {
      const result = atOnce(combine(args, operands));
      if (result instanceof Failure) return answering(result);
      return answering(result.length, [result.length > 0 ? ["set", args[1]!, result] : ["del", args[1]!]]);
    }),
  *run(records, args, context) {
    if (context.clusterVersion < versionFor(args)) return SYNTAX_ERROR;
    const result = yield* combine(args, findStrings(records, context, args.slice(2)));
    if (result instanceof Failure) return result;
    const key = keyArg(args, 1);
    const old = findKeyToReplace(records, context, key);
    if (result.length > 0) storeString(records, context, key, old, result, 0);
    else clearFoundKey(records, context, key, old);
    return result.length;
  },
});
