/**
 * Reading and writing of binary formats, without Node's Buffer so that protocols stay portable.
 * Integers: `u8`, `u32` (big endian), `varint` (LEB128, non-negative, up to 2^53-1), `f64` (big endian).
 */
import { writeU32 } from "./encoding/big-endian.ts";
import { type Bytes, joined, Pieces } from "./encoding/pieces.ts";

/** Bytes, or a string with one character for each byte. */
export type Binary = Uint8Array | string;

/** Malformed bytes from a peer or a disk, never a bug of the caller. The message says where and why. */
export class CodecError extends Error {
  override readonly name = "CodecError";
}

const EMPTY = new Uint8Array(0);
/** Scratch space for converting doubles. A view on every buffer would cost more than the reads through it. */
const F64 = new Uint8Array(8);
const F64_VIEW = new DataView(F64.buffer);
const SMALLEST = 256;
/** A reused writer starts with the capacity that it last needed, up to this limit. */
const MAX_KEPT_BYTES = 1 << 16;
/** A slab that a large result has grown beyond this size is not kept for small results. */
const MAX_SLAB_BYTES = 1 << 20;

/**
 * V8 keeps arrays of up to so many bytes in its own heap, which makes them ten times cheaper than a view of a
 * buffer.
 */
export const ON_HEAP_BYTES = 64;

/**
 * The bytes, or a copy if they are a small part of their buffer. Use it for what is kept long and counted by its length:
 * a view keeps its whole buffer alive, such as the 64 KiB that a socket has read.
 */
export function unshared(bytes: Uint8Array): Uint8Array {
  // Asking a small array for its buffer would move it out of V8's heap.
  const isMost = bytes.length > ON_HEAP_BYTES && 2 * bytes.length >= bytes.buffer.byteLength;
  return isMost ? bytes : new Uint8Array(bytes);
}

const COPIED_ONE_BY_ONE = 24;
/** Payloads of at least this size are referenced instead of copied. */
export const LARGE_PAYLOAD_BYTES = 32 * 1024;

/**
 * A byte buffer that grows by doubling. `finish` returns the bytes written, without a copy unless they are
 * few, and resets the writer.
 *
 * With `slabs`, several results share one buffer of up to 64 KiB, which saves an allocation each. The buffer
 * lives as long as any of them, so use it for results with short or similar lifetimes. With `refers`, a large
 * `payload` is not copied before `finish`, and not at all by `finishInPieces`; such payloads must never
 * change.
 */
export class ByteWriter {
  #bytes: Uint8Array = EMPTY;
  /** Offset at which the current result begins. */
  #start = 0;
  #end = 0;
  #nextCapacity: number;
  readonly #slabs: boolean;
  readonly #refers: boolean;
  /** The parts of the result before `#start`, up to the last large payload. */
  #parts: Uint8Array[] | null = null;
  #partsBytes = 0;

  constructor(
    capacity = SMALLEST,
    { slabs = false, refers = false }: { readonly slabs?: boolean; readonly refers?: boolean } = {},
  ) {
    this.#nextCapacity = capacity;
    this.#slabs = slabs;
    this.#refers = refers;
  }

  get length(): number {
    return this.#partsBytes + this.#end - this.#start;
  }

  u8(value: number): void {
    this.reserve(1);
    this.#bytes[this.#end++] = value;
  }

  u32(value: number): void {
    this.reserve(4);
    writeU32(this.#bytes, this.#end, value);
    this.#end += 4;
  }

  f64(value: number): void {
    this.reserve(8);
    F64_VIEW.setFloat64(0, value);
    for (let i = 0; i < 8; i++) this.#bytes[this.#end++] = F64[i]!;
  }

  varint(value: number): void {
    this.reserve(8);
    this.#end = putVarint(this.#bytes, this.#end, value);
  }

  /** Raw bytes, without a length. */
  raw(bytes: Uint8Array): void {
    const { length } = bytes;
    this.reserve(length);
    const target = this.#bytes;
    let at = this.#end;
    this.#end += length;
    // For a few bytes, a loop is cheaper than calling `set`.
    if (length > COPIED_ONE_BY_ONE) copyInto(target, bytes, at);
    else for (let i = 0; i < length; i++) target[at++] = bytes[i]!;
  }

  /** A varint length, then the bytes. */
  bytes(bytes: Uint8Array): void {
    this.varint(bytes.length);
    this.raw(bytes);
  }

  /** Like `bytes`, for data that may be large. */
  payload(bytes: Uint8Array): void {
    this.varint(bytes.length);
    if (bytes.length < LARGE_PAYLOAD_BYTES || !this.#refers) {
      this.raw(bytes);
      return;
    }
    const before = this.#take();
    (this.#parts ??= []).push(before, bytes);
    this.#partsBytes += before.length + bytes.length;
  }

  /** Like `bytes`, also for a binary string. */
  binary(text: Binary): void {
    this.varint(text.length);
    this.reserve(text.length);
    putBinary(this.#bytes, text, this.#end);
    this.#end += text.length;
  }

  /** Returns the bytes written so far and resets the writer, which never modifies them again. */
  finish(): Uint8Array {
    return this.#parts === null ? this.#take() : joined(this.finishInPieces());
  }

  /** As `finish`, without a copy of large payloads. */
  finishInPieces(): Bytes {
    const parts = this.#parts;
    if (parts === null) return this.#take();
    if (this.#end > this.#start) parts.push(this.#take());
    this.#parts = null;
    this.#partsBytes = 0;
    return new Pieces(parts);
  }

  #take(): Uint8Array {
    const start = this.#start;
    const end = this.#end;
    if (end - start <= ON_HEAP_BYTES) {
      this.#end = start;
      return copyOf(this.#bytes, start, end);
    }
    const out = this.#bytes.subarray(start, end);
    if (this.#slabs && this.#bytes.length <= MAX_SLAB_BYTES) {
      this.#start = end;
    } else {
      this.#nextCapacity = Math.max(SMALLEST, Math.min(end, MAX_KEPT_BYTES));
      this.#bytes = EMPTY;
      this.#start = 0;
      this.#end = 0;
    }
    return out;
  }

  /** Makes room for so many more bytes. */
  reserve(more: number): void {
    if (this.#end + more > this.#bytes.length) this.#grow(more);
  }

  #grow(more: number): void {
    const length = this.#end - this.#start;
    // With slabs, only the unfinished result is copied to the new buffer.
    const grown = new Uint8Array(Math.max(length + more, length * 2, this.#nextCapacity));
    if (length > 0) grown.set(this.#bytes.subarray(this.#start, this.#end));
    if (this.#slabs) this.#nextCapacity = Math.min(MAX_KEPT_BYTES, this.#nextCapacity * 2);
    this.#bytes = grown;
    this.#start = 0;
    this.#end = length;
  }
}

/** Returns the offset behind the varint. */
export function putVarint(bytes: Uint8Array, offset: number, value: number): number {
  if (value >= 0x80) return putLongVarint(bytes, offset, value);
  bytes[offset] = value;
  return offset + 1;
}

/** Apart from `putVarint`, which is then short enough to be inlined. */
function putLongVarint(bytes: Uint8Array, offset: number, value: number): number {
  let at = offset;
  let large = value;
  for (; large > 0x7f_ff_ff_ff; large = Math.floor(large / 0x80)) bytes[at++] = large | 0x80;
  // Shifts are cheaper than divisions, but have only 32 bits.
  let rest = large | 0;
  for (; rest >= 0x80; rest >>= 7) bytes[at++] = rest | 0x80;
  bytes[at] = rest;
  return at + 1;
}

/** `target.set(bytes, at)` for the path of a request: V8 looks a typed array's method up at each call. */
export const copyInto = (target: Uint8Array, bytes: Uint8Array, at: number): void =>
  Uint8Array.prototype.set.call(target, bytes, at);

/** Like `copyInto`, for either form. */
export function putBinary(target: Uint8Array, source: Binary, at: number): void {
  if (typeof source !== "string") return copyInto(target, source, at);
  for (let i = 0, { length } = source; i < length; i++) target[at + i] = codeAt(source, i);
}

/** Undefined beyond the end. */
export const byteAt = (source: Binary, at: number): number | undefined =>
  typeof source !== "string" ? source[at] : at < source.length ? codeAt(source, at) : undefined;

function copyOf(bytes: Uint8Array, from: number, to: number): Uint8Array {
  if (to - from > COPIED_ONE_BY_ONE) return bytes.slice(from, to);
  const copy = new Uint8Array(to - from);
  for (let i = 0; i < copy.length; i++) copy[i] = bytes[from + i]!;
  return copy;
}

/** Reads what `ByteWriter` wrote. Every length is checked before memory is allocated for it. */
export class ByteReader {
  readonly #bytes: Uint8Array;
  /** The buffer of `#bytes` and its offset there, set by the first view: V8 does not inline those getters. */
  #buffer: ArrayBufferLike | null = null;
  #base = 0;
  #offset = 0;

  constructor(bytes: Uint8Array, offset = 0) {
    this.#bytes = bytes;
    this.#offset = offset;
  }

  get offset(): number {
    return this.#offset;
  }

  get remaining(): number {
    return this.#bytes.length - this.#offset;
  }

  u8(): number {
    this.#need(1);
    return this.#bytes[this.#offset++]!;
  }

  u32(): number {
    this.#need(4);
    const bytes = this.#bytes;
    const at = this.#offset;
    this.#offset += 4;
    return bytes[at]! * 0x1000000 + ((bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!);
  }

  f64(): number {
    this.#need(8);
    for (let i = 0; i < 8; i++) F64[i] = this.#bytes[this.#offset++]!;
    return F64_VIEW.getFloat64(0);
  }

  varint(): number {
    const first = this.u8();
    return first < 0x80 ? first : this.#longVarint(first);
  }

  /** Apart from `varint`, which is then short enough to be inlined. */
  #longVarint(first: number): number {
    let low = first & 0x7f;
    for (let shift = 7; shift < 28; shift += 7) {
      const byte = this.u8();
      low |= (byte & 0x7f) << shift;
      if (byte < 0x80) return low;
    }
    return this.#varintAbove28Bits(low);
  }

  #varintAbove28Bits(low: number): number {
    let value = low;
    let scale = 2 ** 28;
    for (;;) {
      const byte = this.u8();
      value += (byte & 0x7f) * scale;
      // After enough empty groups the scale is infinite, and the value NaN.
      if (!(value <= Number.MAX_SAFE_INTEGER))
        throw new CodecError(`varint over 2^53-1 at offset ${this.#offset}`);
      if (byte < 0x80) return value;
      scale *= 0x80;
    }
  }

  /** Passes so many bytes, and returns the offset of the first. */
  skip(length: number): number {
    this.#need(length);
    return (this.#offset += length) - length;
  }

  /** `length` raw bytes as a view into the source, not a copy. */
  raw(length: number): Uint8Array {
    this.#need(length);
    // Avoid `subarray`: on a Node Buffer it costs twice as much and returns another Buffer.
    if (this.#buffer === null) {
      this.#buffer = this.#bytes.buffer;
      this.#base = this.#bytes.byteOffset;
    }
    const out = new Uint8Array(this.#buffer, this.#base + this.#offset, length);
    this.#offset += length;
    return out;
  }

  /** Bytes with their length before them; a view, not a copy. */
  bytes(): Uint8Array {
    const length = this.varint();
    return length === 0 ? EMPTY : this.raw(length);
  }

  binary(): string {
    const length = this.varint();
    this.#need(length);
    this.#offset += length;
    return binaryStringOfPart(this.#bytes, this.#offset - length, this.#offset);
  }

  /** Throws unless everything has been read: trailing bytes indicate a different format. */
  end(): void {
    if (this.remaining !== 0)
      throw new CodecError(`${this.remaining} bytes left over at offset ${this.#offset}`);
  }

  #need(length: number): void {
    if (length > this.#bytes.length - this.#offset) throw this.#tooShort(length);
  }

  #tooShort(length: number): CodecError {
    return new CodecError(`need ${length} bytes at offset ${this.#offset}, have ${this.remaining}`);
  }
}

/**
 * One array for each short length: V8 takes arguments from an ordinary array much faster than from a typed
 * one.
 */
const SHORT_CODES: readonly number[][] = Array.from({ length: 65 }, (_, length) => [
  ...new Uint8Array(length),
]);

/** Bytes as a string with one char per byte: keys of maps, compact and comparable in byte order. */
export function binaryString(bytes: Uint8Array): string {
  if (bytes.length < SHORT_CODES.length) return shortBinaryString(bytes, bytes.length);
  if (bytes.length <= 4096) return String.fromCharCode.apply(null, bytes as unknown as number[]);
  let out = "";
  for (let i = 0; i < bytes.length; i += 4096) out += binaryString(bytes.subarray(i, i + 4096));
  return out;
}

export const stringOf = (source: Binary): string =>
  typeof source === "string" ? source : binaryString(source);

/** The first `length` bytes, 64 at most, as a binary string. */
export function shortBinaryString(bytes: Uint8Array, length: number): string {
  const codes = SHORT_CODES[length]!;
  for (let i = 0; i < length; i++) codes[i] = bytes[i]!;
  return String.fromCharCode.apply(null, codes);
}

/**
 * `text.charCodeAt(at)` for loops over strings of any origin. Once a place has met more than four of V8's kinds of
 * string, it looks the method up for each character.
 */
export const codeAt = (text: string, at: number): number => String.prototype.charCodeAt.call(text, at);

/** Makes no view of a short part, which would cost more than the string. */
export function binaryStringOfPart(bytes: Uint8Array, from: number, to: number): string {
  const codes = SHORT_CODES[to - from];
  if (codes === undefined) return binaryString(bytes.subarray(from, to));
  for (let i = from; i < to; i++) codes[i - from] = bytes[i]!;
  return String.fromCharCode.apply(null, codes);
}

/** The inverse of `binaryString`. */
export function binaryBytes(text: string): Uint8Array {
  const { length } = text;
  const out = new Uint8Array(length);
  for (let i = 0; i < length; i++) out[i] = codeAt(text, i);
  return out;
}

/** A copy of a binary string that is to outlive its request. In V8, a part of a string keeps the whole alive. */
export const ownString = (text: string): string => binaryString(binaryBytes(text));

export function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}

export const hexOf = (bytes: Uint8Array): string =>
  Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");

/** Throws `CodecError`. */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new CodecError(`malformed JSON: ${String(error)}`);
  }
}
