/**
 * Elementary functions with bit-identical results everywhere. `Math` differs between V8 versions and
 * processors, so it is used only where ECMAScript fixes the result: zeros, infinities, NaN. Other results are
 * summed as series in 128-bit fixed point and rounded at the end.
 */
import { charge } from "./state.ts";
import { decompose, frexp, isNegative, ldexp } from "./double-bits.ts";

const PLACES = 128;
const BITS = BigInt(PLACES);
const ONE = 1n << BITS;
/** Enough to reduce the largest double by multiples of pi. */
const WIDE_PLACES = 1280;
const WIDE_BITS = BigInt(WIDE_PLACES);
/** Below this, sin x and its kin round to x. */
const TINY = 1e-9;
const SERIES_STEPS = 600;

function toFixed(x: number, places = PLACES): bigint {
  const [mantissa, exponent] = decompose(x);
  const magnitude = mantissa << BigInt(exponent + places);
  return x < 0 ? -magnitude : magnitude;
}

const toDouble = (x: bigint, exponent = 0): number => ldexp(Number(x), exponent - PLACES);
const times = (a: bigint, b: bigint): bigint => (a * b) >> BITS;
const over = (a: bigint, b: bigint): bigint => (a << BITS) / b;
const isOrdinary = (x: number): boolean => x !== 0 && Number.isFinite(x);

/** The inverse tangent (sign -1) or hyperbolic tangent (sign 1) of a small number. */
function inverseTangent(x: bigint, sign: bigint, bits = BITS): bigint {
  charge(SERIES_STEPS);
  const ratio = sign * ((x * x) >> bits);
  let sum = 0n;
  for (let power = x, n = 1n; power > 1n || power < -1n; power = (power * ratio) >> bits, n += 2n)
    sum += power / n;
  return sum;
}

const wideArccot = (n: bigint): bigint => inverseTangent((1n << WIDE_BITS) / n, -1n, WIDE_BITS);
// Machin's formula.
const WIDE_HALF_PI = 8n * wideArccot(5n) - 2n * wideArccot(239n);
const HALF_PI = WIDE_HALF_PI >> (WIDE_BITS - BITS);
const LN_2 = 2n * inverseTangent(ONE / 3n, 1n);
const LN_10 = logarithm(10);

function logarithm(x: number): bigint {
  const [fraction, exponent] = frexp(x);
  const shift = fraction < Math.SQRT1_2 ? 1 : 0;
  const nearOne = toFixed(fraction, PLACES + shift);
  return 2n * inverseTangent(over(nearOne - ONE, nearOne + ONE), 1n) + BigInt(exponent - shift) * LN_2;
}

function exponential(x: bigint): [mantissa: bigint, exponent: number] {
  charge(SERIES_STEPS);
  const rest = x % LN_2;
  let sum = 0n;
  for (let term = ONE, n = 1n; term !== 0n; n++) {
    sum += term;
    term = times(term, rest) / n;
  }
  return [sum, Number(x / LN_2)];
}

export const exp = (x: number): number =>
  isOrdinary(x) ? toDouble(...exponential(toFixed(x))) : Math.exp(x);
export const log = (x: number): number => (x > 0 && x < Infinity ? toDouble(logarithm(x)) : Math.log(x));
export const log10 = (x: number): number =>
  x > 0 && x < Infinity ? toDouble(over(logarithm(x), LN_10)) : Math.log10(x);

export function pow(x: number, y: number): number {
  if (y === 2) return x * x;
  if (x === 1 || (x === -1 && Math.abs(y) === Infinity)) return 1;
  if (!isOrdinary(x) || !isOrdinary(y)) return x ** y;
  charge(8);
  if (x < 0) return Number.isInteger(y) ? (y % 2 === 0 ? 1 : -1) * pow(-x, y) : NaN;
  if (y === 0.5) return Math.sqrt(x);
  if (Number.isInteger(x) && Number.isInteger(y)) {
    if (x === 2) return ldexp(1, y);
    let product = 1;
    let left = Math.abs(y);
    for (; left > 0 && Number.isSafeInteger(product); left--) product *= x;
    if (left === 0 && y > 0) return product;
    if (left === 0 && Number.isSafeInteger(product)) return 1 / product;
  }
  return toDouble(...exponential(times(logarithm(x), toFixed(y))));
}

/** The sine of x plus so many quarter turns. */
function sine(x: number, quarters: bigint): bigint {
  charge(SERIES_STEPS);
  const wide = toFixed(x, WIDE_PLACES) + quarters * WIDE_HALF_PI;
  const angle = (wide % (4n * WIDE_HALF_PI)) >> (WIDE_BITS - BITS);
  const ratio = -times(angle, angle);
  let sum = 0n;
  for (let term = angle, n = 2n; term !== 0n; n += 2n) {
    sum += term;
    term = times(term, ratio) / (n * (n + 1n));
  }
  return sum;
}

/** An odd function whose slope at 0 is 1, given for positive numbers. */
function odd(positive: (x: number) => number): (x: number) => number {
  return (x) => (Math.abs(x) >= TINY ? Math.sign(x) * positive(Math.abs(x)) : x);
}

export const sin = odd((x) => (x < Infinity ? toDouble(sine(x, 0n)) : NaN));
export const cos = (x: number): number => (Number.isFinite(x) ? toDouble(sine(x, 1n)) : NaN);
export const tan = odd((x) => (x < Infinity ? toDouble(over(sine(x, 0n), sine(x, 1n))) : NaN));

/** `(e^x + sign * e^-x) / 2` */
function hyperbolic(x: number, sign: bigint): [mantissa: bigint, exponent: number] {
  const [mantissa, exponent] = exponential(toFixed(Math.min(x, 1000)));
  return [mantissa + sign * (over(ONE, mantissa) >> BigInt(2 * exponent)), exponent - 1];
}

export const sinh = odd((x) => toDouble(...hyperbolic(x, -1n)));
export const cosh = (x: number): number => (Number.isNaN(x) ? x : toDouble(...hyperbolic(Math.abs(x), 1n)));
export const tanh = odd((x) => toDouble(over(hyperbolic(x, -1n)[0], hyperbolic(x, 1n)[0])));

/** The angle of a point with y >= 0. */
function angleOf(y: bigint, x: bigint): bigint {
  if (x < 0n) return 2n * HALF_PI - angleOf(y, -x);
  if (y > x) return HALF_PI - angleOf(x, y);
  if (5n * y > 2n * x) return HALF_PI / 2n - inverseTangent(over(x - y, x + y), -1n);
  return inverseTangent(over(y, x), -1n);
}

export function atan2(y: number, x: number): number {
  if (Number.isNaN(x) || Number.isNaN(y)) return NaN;
  if (isNegative(y)) return -atan2(-y, x);
  if (y === 0) return isNegative(x) ? Math.PI : 0;
  if (y === Infinity) return atan2(1, Number.isFinite(x) ? 0 : Math.sign(x));
  if (x === -Infinity) return Math.PI;
  if (x > 0 && y / x < TINY * TINY) return y / x;
  return toDouble(angleOf(toFixed(y, WIDE_PLACES), toFixed(x, WIDE_PLACES)));
}

/** `sqrt(1 - x^2)`: the double's root, and a step of Newton's method. */
function otherLeg(x: number): bigint {
  const square = ONE - times(toFixed(x), toFixed(x));
  const root = toFixed(Math.sqrt(toDouble(square)));
  return root === 0n ? 0n : (root + over(square, root)) / 2n;
}

export const atan = odd((x) => atan2(x, 1));
export const asin = odd((x) => (x <= 1 ? toDouble(angleOf(toFixed(x), otherLeg(x))) : NaN));
export const acos = (x: number): number =>
  Math.abs(x) <= 1 ? toDouble(angleOf(otherLeg(x), toFixed(x))) : NaN;
