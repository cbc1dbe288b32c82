/**
 * Like `JSON.parse`, but rejects numbers that would be silently rounded. Other languages write integers that
 * a JavaScript number cannot hold (9007199254740993 would become 9007199254740992).
 */
import { invalidValue } from "../errors.ts";

/** Only a number with this many digits, or a three-digit exponent, can be unrepresentable. */
const SUSPICIOUS = /[\d.]{16}|[eE]\+?\d{3}/;
/** Matches numbers, and strings so that their digits are skipped. */
const STRINGS_AND_NUMBERS = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/gs;

/** Throws `SyntaxError` for invalid JSON, `InvalidValueError` for a number that would be rounded. */
export function parseJson(text: string): unknown {
  const value: unknown = JSON.parse(text);
  const token = roundedNumberIn(text);
  if (token === undefined) return value;
  const message = `The number ${token.slice(0, 40)} would become ${Number(token)} in JavaScript: read it as text(), or with a codec of your own (integers: bigint()).`;
  throw invalidValue(message);
}

export const roundedNumberIn = (json: string): string | undefined =>
  SUSPICIOUS.test(json)
    ? json.match(STRINGS_AND_NUMBERS)?.find((token) => token[0] !== '"' && !isHeld(token))
    : undefined;

/**
 * Below 2^53 a literal stands for the nearest double, as usual. Beyond that it must equal the double exactly,
 * or as JavaScript prints it.
 */
function isHeld(literal: string): boolean {
  const number = Number(literal);
  if (Math.abs(number) <= Number.MAX_SAFE_INTEGER) return true;
  if (!Number.isFinite(number)) return false;
  const given = decimal(literal);
  return given === decimal(String(number)) || given === decimal(String(BigInt(number)));
}

/** Normalizes a literal: its digits without leading and trailing zeros, and the last digit's power of ten. */
function decimal(literal: string): string {
  const [, sign, whole, fraction = "", exponent = "0"] = /^(-?)(\d+)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/.exec(
    literal,
  )!;
  const digits = `${whole}${fraction}`.replace(/^0+/, "");
  const significant = digits.replace(/0+$/, "");
  return `${sign}${significant}e${Number(exponent) - fraction.length + digits.length - significant.length}`;
}
