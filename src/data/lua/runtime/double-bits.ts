/** Doubles as their bits. NaN has no sign or payload here, as JavaScript does not promise to keep them. */
const view = new DataView(new ArrayBuffer(8));

export const TWO_32 = 0x1_0000_0000;
export const TWO_63 = TWO_32 * 0x8000_0000;

export function isNegative(x: number): boolean {
  return x < 0 || Object.is(x, -0);
}

/** The magnitude of a finite number as `mantissa * 2^exponent`. */
export function decompose(x: number): [mantissa: bigint, exponent: number] {
  view.setFloat64(0, Math.abs(x));
  const biased = view.getUint16(0) >> 4;
  const fraction = BigInt.asUintN(52, view.getBigUint64(0));
  return biased === 0 ? [fraction, -1074] : [fraction | (1n << 52n), biased - 1075];
}

/** For exponents from -1022 to 1023. */
function powerOfTwo(exponent: number): number {
  view.setUint32(0, (exponent + 1023) << 20);
  view.setUint32(4, 0);
  return view.getFloat64(0);
}

export function frexp(x: number): [fraction: number, exponent: number] {
  if (x === 0 || !Number.isFinite(x)) return [x, 0];
  const lift = Math.abs(x) < 1 ? 64 : 0;
  view.setFloat64(0, x * powerOfTwo(lift));
  const head = view.getUint16(0);
  view.setUint16(0, (head & 0x800f) | (1022 << 4));
  return [view.getFloat64(0), ((head >> 4) & 0x7ff) - 1022 - lift];
}

export function ldexp(x: number, by: number): number {
  const [fraction, exponent] = frexp(x);
  const total = Math.max(-2000, Math.min(2000, exponent + by));
  return fraction * powerOfTwo(total >> 1) * powerOfTwo(total - (total >> 1));
}

/** C's cast to a 64-bit integer, as x86-64 does it. */
export function toLong(x: number): number {
  return Math.abs(x) < TWO_63 ? Math.trunc(x) + 0 : -TWO_63;
}

/** C's cast to an unsigned one, except that negative numbers stay negative. */
export function toUnsignedLong(x: number): number {
  if (x >= 2 * TWO_63) return 0;
  return x >= TWO_63 ? x : toLong(x);
}

/** The low `size` bytes of an integer in two's complement. Bytes are big-endian throughout. */
export function integerBytes(integer: number, size: number): string {
  let bytes = "";
  for (let i = 0, rest = integer; i < size; i++, rest = Math.floor(rest / 256)) {
    bytes = String.fromCharCode(i < 8 ? rest & 0xff : 0) + bytes;
  }
  return bytes;
}

/** Reads an integer of at most 8 bytes. */
export function readInteger(bytes: string, at: number, size: number, signed: boolean): number {
  if (size > 4)
    return readInteger(bytes, at, size - 4, signed) * TWO_32 + readInteger(bytes, at + size - 4, 4, false);
  let integer = signed && bytes.charCodeAt(at) > 127 ? -1 : 0;
  for (let i = 0; i < size; i++) integer = integer * 256 + bytes.charCodeAt(at + i);
  return integer;
}

export function floatBytes(x: number, size: number): string {
  if (Number.isNaN(x)) return (size === 4 ? "\xff\xc0" : "\xff\xf8").padEnd(size, "\0");
  if (size === 4) view.setFloat32(0, x);
  else view.setFloat64(0, x);
  let bytes = "";
  for (let i = 0; i < size; i++) bytes += String.fromCharCode(view.getUint8(i));
  return bytes;
}

export function readFloat(bytes: string, at: number, size: number): number {
  for (let i = 0; i < size; i++) view.setUint8(i, bytes.charCodeAt(at + i));
  return size === 4 ? view.getFloat32(0) : view.getFloat64(0);
}
