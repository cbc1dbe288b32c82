/** Scores: read from arguments as Redis does, and stored as eight bytes that sort as the numbers do. */
import { type Binary, putBinary, stringOf } from "../../../core/bytes.ts";
import { readU32, writeU32 } from "../../../core/encoding/big-endian.ts";
import { parseLongDouble } from "../../engine/arguments/long-double.ts";
import { parseInteger } from "../../engine/arguments/numbers.ts";
import { bytesOf } from "../../engine/records/slab.ts";

export const SCORE_BYTES = 8;

const SIGN = 0x8000_0000;
const bits = new DataView(new ArrayBuffer(SCORE_BYTES));

/** The score and then the member. Minus zero is stored as zero. */
export function encodeScore(score: number, member?: Binary): Uint8Array {
  const bytes = new Uint8Array(SCORE_BYTES + (member?.length ?? 0));
  bits.setFloat64(0, score + 0);
  const flip = score < 0 ? -1 : 0;
  writeU32(bytes, 0, bits.getInt32(0) ^ (flip | SIGN));
  writeU32(bytes, 4, bits.getInt32(4) ^ flip);
  if (member !== undefined) putBinary(bytes, member, SCORE_BYTES);
  return bytes;
}

export function decodeScore(bytes: Uint8Array, at = 0): number {
  const flip = bytes[at]! < 0x80 ? -1 : 0;
  bits.setInt32(0, readU32(bytes, at) ^ (flip | SIGN));
  bits.setInt32(4, readU32(bytes, at + 4) ^ flip);
  return bits.getFloat64(0);
}

/** The first key after all that begin with this score. */
export function beyondScore(score: number): Uint8Array {
  const bytes = encodeScore(score);
  let at = SCORE_BYTES - 1;
  while (bytes[at] === 0xff) bytes[at--] = 0;
  bytes[at]!++;
  return bytes;
}

const DECIMAL = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i;
const ZERO = /^[+-]?(?:0x[0.]*(?:p|$)|[0.]*(?:e|$))/i;
const INFINITE = /^[+-]?inf(?:inity)?$/i;

/** Undefined for what is no number, or too large or too small for a double. */
export function parseDouble(bytes: Binary): number | undefined {
  const whole = parseInteger(bytes);
  if (whole !== undefined) return Number(whole);
  const value = nearestDouble(bytes);
  if (value === undefined || (value !== 0 && Number.isFinite(value))) return value;
  return (value === 0 ? ZERO : INFINITE).test(stringOf(bytes)) ? value : undefined;
}

/** What C's strtod makes of the whole text. */
export function nearestDouble(bytes: Binary): number | undefined {
  const whole = parseInteger(bytes);
  if (whole !== undefined) return Number(whole);
  const text = stringOf(bytes);
  if (text === "-inf" || text === "+inf") return text === "+inf" ? Infinity : -Infinity;
  if (DECIMAL.test(text)) return Number(text);
  const long = parseLongDouble(bytesOf(bytes));
  if (long === undefined) return undefined;
  if (typeof long === "string") return long === "+inf" ? Infinity : -Infinity;
  // Hexadecimal. By way of decimal digits, because `**` on numbers may differ between engines.
  const { significand, exponent } = long;
  return Number(
    exponent >= 0 ? significand << BigInt(exponent) : `${significand * 5n ** BigInt(-exponent)}e${exponent}`,
  );
}
