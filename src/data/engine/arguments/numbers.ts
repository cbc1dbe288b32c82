/** Parses and adds the 64-bit integers of commands, with the syntax and the overflow rules of Redis. */
import { type Binary, putBinary } from "../../../core/bytes.ts";

/**
 * A 64-bit signed integer: a `number` while that is safe, a `bigint` beyond 2^53, so that counters rarely
 * allocate.
 */
export type Int = number | bigint;

export const LONG_MAX = 0x7fff_ffff_ffff_ffffn;
export const LONG_MIN = -0x8000_0000_0000_0000n;

/** Digits of 2^63. */
const MAX_DIGITS = 19;

const ZERO = 0x30;
const NINE = 0x39;
const MINUS = 0x2d;

const scratch = new Uint8Array(MAX_DIGITS + 1);

/** Parses a whole argument as `parseIntegerAt` does. */
export function parseInteger(arg: Binary): Int | undefined {
  if (typeof arg !== "string") return parseIntegerAt(arg, 0);
  if (arg.length > scratch.length) return undefined;
  putBinary(scratch, arg, 0);
  return parseIntegerAt(scratch, 0, arg.length);
}

/**
 * Parses the integer in `bytes[start..end)`, or returns undefined. As strict as Redis' string2ll: no plus
 * sign, spaces, leading zeros or minus zero, and nothing outside 64 bits.
 */
export function parseIntegerAt(bytes: Uint8Array, start: number, end = bytes.length): Int | undefined {
  const negative = bytes[start] === MINUS;
  const first = negative ? start + 1 : start;
  const digits = end - first;
  if (digits < 1 || digits > MAX_DIGITS) return undefined;
  if (bytes[first] === ZERO) return digits === 1 && !negative ? 0 : undefined;
  for (let i = first; i < end; i++) if (bytes[i]! < ZERO || bytes[i]! > NINE) return undefined;
  let value = 0;
  for (let i = first; i < end; i++) value = value * 10 + (bytes[i]! - ZERO);
  // Each step is exact while the sum is safe, and rounding never takes a larger sum below 2^53.
  if (value > Number.MAX_SAFE_INTEGER) return parseLong(bytes, first, end, negative);
  return negative ? -value : value;
}

function parseLong(bytes: Uint8Array, first: number, end: number, negative: boolean): Int | undefined {
  const magnitude = BigInt(String.fromCharCode(...bytes.subarray(first, end)));
  return fitting(negative ? -magnitude : magnitude);
}

/** The sum, or undefined when it leaves 64 bits. */
export function addIntegers(a: Int, b: Int): Int | undefined {
  if (typeof a === "number" && typeof b === "number") {
    const sum = a + b;
    if (Number.isSafeInteger(sum)) return sum;
  }
  return fitting(BigInt(a) + BigInt(b));
}

/** The shortest representation, or undefined outside 64 bits. */
export function fitting(value: bigint): Int | undefined {
  if (value > LONG_MAX || value < LONG_MIN) return undefined;
  const small = Number(value);
  return Number.isSafeInteger(small) ? small : value;
}

/** Clamps a count or offset to ±(2^53-1); any value beyond that is "too many" anyway. */
export function clampToSafe(value: Int): number {
  return Math.min(Math.max(Number(value), -Number.MAX_SAFE_INTEGER), Number.MAX_SAFE_INTEGER);
}
