/** Converts integers to and from `number`, which is exact up to 2^53 - 1, or `bigint`. */
import { binaryString } from "../../core/bytes.ts";
import { KvorumError } from "../../core/errors.ts";
import { exactNumber } from "../calls/replies.ts";
import { invalidValue, InvalidValueError } from "../errors.ts";

/** Throws `InvalidValueError` for an integer that the application's type would change. */
export type IntegerType<N extends number | bigint> = (integer: bigint) => N;

export const asNumber: IntegerType<number> = exactNumber;
export const asBigint: IntegerType<bigint> = (integer) => integer;

/**
 * Converts a write's reply. If the type cannot hold it, throws `inexact-reply`, which is not definite: the
 * write was applied.
 */
export function answered<N extends number | bigint>(integer: bigint, type: IntegerType<N>): N {
  try {
    return type(integer);
  } catch (error) {
    if (!(error instanceof InvalidValueError)) throw error;
    throw new KvorumError(
      "inexact-reply",
      `The write was done, and its result is ${integer}. ${error.message}`,
    );
  }
}

/** Parses a stored decimal integer. Throws `InvalidValueError`. */
export function storedInteger(stored: Uint8Array): bigint {
  const text = binaryString(stored);
  if (/^-?\d+$/.test(text)) return BigInt(text);
  throw invalidValue("The key does not hold an integer");
}

/**
 * Encodes an integer argument. Throws a definite `bad-request` for a non-integer, or a number that may
 * already have been rounded.
 */
export function integer(value: number | bigint): number | bigint {
  if (typeof value === "bigint" || Number.isSafeInteger(value)) return value;
  const whole = Number.isInteger(value) ? "; beyond 2^53, give a bigint, such as 2n ** 60n" : "";
  throw new KvorumError(
    "bad-request",
    `${value} is not a whole number that JavaScript holds exactly${whole}.`,
  );
}
