/** Numbers from and to text, as C's `strtod` and `printf` have them. */
import { charge } from "./state.ts";
import { decompose, isNegative, ldexp } from "./double-bits.ts";

const NUMERAL =
  /([-+]?)(?:0x(?=\.?[\da-f])([\da-f]*)(?:\.([\da-f]*))?(?:p([-+]?\d+))?|((?:\d+(?:\.\d*)?|\.\d+)(?:e[-+]?\d+)?)|(inf(?:inity)?)|nan)/iy;
/** Bounds what the regular expression may have to keep for backtracking. */
const MAX_NUMERAL_LENGTH = 4096;

/** The longest number that starts at `start`. */
export function scanNumber(text: string, start: number): [value: number, end: number] | undefined {
  NUMERAL.lastIndex = 0;
  const found = NUMERAL.exec(text.slice(start, start + MAX_NUMERAL_LENGTH));
  if (found === null) return undefined;
  const [whole, sign, hex, fraction = "", exponent = "0", decimal, infinite] = found;
  let value = infinite === undefined ? NaN : Infinity;
  if (decimal !== undefined) value = Number(decimal);
  else if (hex !== undefined)
    value = ldexp(Number(`0x${hex}${fraction}`), Number(exponent) - 4 * fraction.length);
  return [sign === "-" ? -value : value, start + whole.length];
}

export function isDigit(code: number): boolean {
  return code >= 48 && code <= 57;
}

export function skipSpace(text: string, start: number): number {
  let at = start;
  for (; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code !== 32 && (code < 9 || code > 13)) break;
  }
  return at;
}

export function parseNumber(text: string): number | undefined {
  if (text.length > 0 && text.length < 16) {
    let integer = 0;
    let at = 0;
    while (at < text.length && isDigit(text.charCodeAt(at)))
      integer = integer * 10 + (text.charCodeAt(at++) - 48);
    if (at === text.length) return integer;
  }
  const found = scanNumber(text, skipSpace(text, 0));
  if (found === undefined) return undefined;
  const end = skipSpace(text, found[1]);
  return end === text.length || text[end] === "\0" ? found[0] : undefined;
}

/** Whether `x * 10^places` is halfway between two integers. C then rounds to even, JavaScript rounds up. */
function isTie(x: number, places: number): boolean {
  if (ldexp(x, places + 1) % 2 !== 1) return false;
  return places >= 0 || decompose(x)[0] % 5n ** BigInt(-places) === 0n;
}

/** Undoes rounding up, if that led to an odd digit. */
function toEven(digits: string): string {
  return digits.slice(0, -1) + String(Number(digits.at(-1)) & ~1);
}

function significant(x: number, count: number): [digits: string, exponent: number] {
  const text = x.toExponential(count - 1);
  const e = text.indexOf("e");
  const digits = text[0]! + text.slice(2, e);
  const exponent = Number(text.slice(e + 1));
  charge(30 + count * (count > 15 ? 4 + (Math.abs(exponent) >> 4) : 1));
  return [isTie(x, count - 1 - exponent) ? toEven(digits) : digits, exponent];
}

function withPoint(whole: string, fraction: string, always: boolean): string {
  return fraction !== "" || always ? `${whole}.${fraction}` : whole;
}

function exponentSuffix(exponent: number): string {
  return `e${exponent < 0 ? "-" : "+"}${String(Math.abs(exponent)).padStart(2, "0")}`;
}

function fixed(x: number, places: number, alternate: boolean): string {
  charge(x < 1e21 ? 30 + 4 * places : 500);
  if (x >= 1e21) return withPoint(BigInt(x).toString(), "0".repeat(places), alternate);
  const text = x.toFixed(places);
  return (isTie(x, places) ? toEven(text) : text) + (alternate && places === 0 ? "." : "");
}

function general(x: number, count: number, alternate: boolean): string {
  const [digits, exponent] = significant(x, count);
  let end = count;
  if (!alternate) while (end > 1 && digits[end - 1] === "0") end--;
  if (exponent < -4 || exponent >= count) {
    return withPoint(digits[0]!, digits.slice(1, end), alternate) + exponentSuffix(exponent);
  }
  if (exponent < 0) return `0.${"0".repeat(-exponent - 1)}${digits.slice(0, end)}`;
  return withPoint(digits.slice(0, exponent + 1), digits.slice(exponent + 1, end), alternate);
}

/** `%e`, `%f` or `%g`, with a precision below 100. `alternate` is the flag `#`. */
export function formatFloat(x: number, style: string, precision: number, alternate: boolean): string {
  // The NaN that arithmetic gives on x86-64.
  if (Number.isNaN(x)) return "-nan";
  if (isNegative(x)) return `-${formatFloat(-x, style, precision, alternate)}`;
  if (x === Infinity) return "inf";
  if (style === "f") return fixed(x, precision, alternate);
  if (style === "g") return general(x, Math.max(precision, 1), alternate);
  const [digits, exponent] = significant(x, precision + 1);
  return withPoint(digits[0]!, digits.slice(1), alternate) + exponentSuffix(exponent);
}

/** `%.14g`, or with another number of digits. */
export function formatNumber(x: number, digits = 14): string {
  if (Number.isSafeInteger(x) && !Object.is(x, -0)) {
    const text = String(x);
    charge(text.length);
    if (text.length <= digits) return text;
  }
  return formatFloat(x, "g", digits, false);
}
