/** RDB encoding of lengths and strings, the building blocks of all values. */
import { ByteReader, type ByteWriter } from "../../../core/bytes.ts";
import { charge } from "../../engine/work.ts";
import { check, type Input, UnsupportedValue } from "./input.ts";
import { integerText, type Unpack } from "./packed.ts";

/** Limits for one value. */
export interface Bounds {
  readonly elements: number;
  /** Total size of the value's strings after decompression. */
  readonly bytes: number;
  /** Reads listpacks as nodes do until all are upgraded (packed.ts). */
  readonly onlyOldWidths?: boolean;
}

const SPECIAL_STRING = 0xc0;
const COMPRESSED_STRING = 0xc3;

export class RdbReader {
  readonly input: Input;
  readonly bounds: Bounds;
  expandedBytes = 0;

  constructor(input: Input, bounds: Bounds) {
    this.input = input;
    this.bounds = bounds;
  }

  length(first = this.input.u8()): number {
    if (first < 0x40) return first;
    if (first < 0x80) return (first & 0x3f) * 256 + this.input.u8();
    check(first <= 0x81, "unknown encoding of a length");
    return (first === 0x81 ? this.input.u32() * 0x1_0000_0000 : 0) + this.input.u32();
  }

  /** A length of which all 64 bits matter. */
  long(): bigint {
    const first = this.input.u8();
    return first === 0x81
      ? (BigInt(this.input.u32()) << 32n) | BigInt(this.input.u32())
      : BigInt(this.length(first));
  }

  /** The elements of a string that holds a packed list. */
  unpacked(unpack: Unpack): Iterable<Uint8Array> {
    return unpack(this.string(), this.bounds.onlyOldWidths);
  }

  string(): Uint8Array {
    const first = this.input.u8();
    if (first < SPECIAL_STRING) {
      const bytes = this.input.raw(this.length(first));
      this.count(bytes.length);
      return bytes;
    }
    if (first !== COMPRESSED_STRING) return integerText(this.input, [1, 2, 4][first - SPECIAL_STRING]);
    const [compressed, length] = [this.length(), this.length()];
    this.count(length);
    return expand(this.input.raw(compressed), length);
  }

  count(bytes: number): void {
    this.expandedBytes += bytes;
    if (this.expandedBytes > this.bounds.bytes)
      throw new UnsupportedValue(`more than ${this.bounds.bytes} bytes`);
  }
}

export function writeLength(output: ByteWriter, length: number): void {
  if (length >= 0x4000) {
    output.u8(0x80);
    output.u32(length);
    return;
  }
  if (length >= 0x40) output.u8(0x40 | (length >> 8));
  output.u8(length & 0xff);
}

export function writeString(output: ByteWriter, bytes: Uint8Array): void {
  writeLength(output, bytes.length);
  output.raw(bytes);
}

export function writeLong(output: ByteWriter, value: bigint): void {
  output.u8(0x81);
  for (const half of [value >> 32n, value]) output.u32(Number(BigInt.asUintN(32, half)));
}

/** Three bytes stand for at most 264. */
const MAX_RATIO = 88;

/**
 * Decompresses Lehmann's LZF: `000 length:5` precedes literal bytes, and `length:3 distance:5 [length:8]
 * distance:8` repeats earlier ones.
 */
function expand(compressed: Uint8Array, length: number): Uint8Array {
  check(length <= compressed.length * MAX_RATIO, "LZF cannot expand that much");
  charge(length >>> 8);
  const input = new ByteReader(compressed);
  const output = new Uint8Array(length);
  for (let at = 0; at < length;) {
    const code = input.u8();
    const repeats = code >> 5;
    const end = at + (repeats === 0 ? code + 1 : repeats + 2 + (repeats === 7 ? input.u8() : 0));
    const distance = repeats === 0 ? 0 : (code & 31) * 256 + input.u8() + 1;
    check(end <= length && distance <= at, "LZF reaches outside its string");
    for (; at < end; at++) output[at] = distance === 0 ? input.u8() : output[at - distance]!;
  }
  input.end();
  return output;
}
