/** Reading arguments the way Redis does, with its errors. */
import type { Binary } from "../../../core/bytes.ts";
import { Failure } from "../../../core/reply.ts";
import type { Args, BinaryArgs } from "../contract.ts";
import { NOT_AN_INTEGER, NOT_POSITIVE, outsideRange } from "../failures.ts";
import { idOf, lowerCaseOf } from "../records/record-ids.ts";
import { clampToSafe, LONG_MAX, LONG_MIN, parseInteger, type Int } from "./numbers.ts";

/** Longer than any option's name. */
const MAX_OPTION_BYTES = 16;

/** The argument as an option name, in lower case. */
export function optionName(arg: Binary): string {
  return arg.length > MAX_OPTION_BYTES ? "" : lowerCaseOf(arg);
}

/**
 * Iterates over the options from `args[from]` on. Those named in `valued` take the next argument as their
 * value, which is undefined if the arguments end first.
 */
export function* optionsIn(
  args: Args,
  from: number,
  valued: readonly string[],
): Generator<readonly [name: string, value: Uint8Array | undefined], void, void> {
  for (let at = from; at < args.length; at++) {
    const name = optionName(args[at]!);
    yield [name, valued.includes(name) ? args[++at] : undefined];
  }
}

/** The argument as a key, member or field. */
export function keyArg(args: BinaryArgs, index: number): string {
  return idOf(args[index]!);
}

export function integerArg(arg: Binary): Int | Failure {
  return parseInteger(arg) ?? NOT_AN_INTEGER;
}

/** Parses an offset or count, clamped to ±(2^53-1). */
export function offsetArg(arg: Binary): number | Failure {
  const value = parseInteger(arg);
  return value === undefined ? NOT_AN_INTEGER : clampToSafe(value);
}

/** A count that may be negative; the smallest 64-bit integer, which has no opposite, is refused. */
export function signedCountArg(arg: Binary): number | Failure {
  const value = parseInteger(arg);
  if (value === undefined) return NOT_AN_INTEGER;
  return value === LONG_MIN ? outsideRange(`-${LONG_MAX}`, `${LONG_MAX}`) : clampToSafe(value);
}

/** Parses a non-negative count; any other argument yields `otherwise`. */
export function countArg(arg: Binary, otherwise: Failure = NOT_POSITIVE): number | Failure {
  const value = parseInteger(arg);
  return value === undefined || value < 0 ? otherwise : clampToSafe(value);
}

/** For `validate`: the failure, if it is one. */
export function failureOrNull(parsed: unknown): Failure | null {
  return parsed instanceof Failure ? parsed : null;
}

/** Checks an argument count against an arity, which includes the command name. */
export function admitsArguments(arity: number, count: number): boolean {
  return arity >= 0 ? count + 1 === arity : count + 1 >= -arity;
}
