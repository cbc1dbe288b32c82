/** Reads LevelDB's integers: little-endian, or of variable length. */
import { CodecError } from "../../../core/bytes.ts";

export class LevelReader {
  readonly #bytes: Buffer;
  #at: number;

  constructor(bytes: Uint8Array, at = 0) {
    this.#bytes = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#at = at;
  }

  get position(): number {
    return this.#at;
  }

  get remaining(): number {
    return this.#bytes.length - this.#at;
  }

  u8(): number {
    return this.#bytes[this.#skip(1)]!;
  }

  u32(): number {
    return this.#bytes.readUInt32LE(this.#skip(4));
  }

  /** Sequence and file numbers: they never come near 2^53. */
  u64(): number {
    const low = this.u32();
    return this.u32() * 2 ** 32 + low;
  }

  varint(): number {
    let value = 0;
    for (let factor = 1; factor <= 2 ** 63; factor *= 128) {
      const byte = this.u8();
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
    }
    throw new CodecError("a number that is too long");
  }

  /** Passes length-prefixed bytes. */
  skipSlice(): void {
    this.#skip(this.varint());
  }

  /** Returns a view, not a copy. */
  take(length: number): Buffer {
    return this.#bytes.subarray(this.#skip(length), this.#at);
  }

  /** Returns where the skipped bytes begin. */
  #skip(length: number): number {
    if (length > this.remaining)
      throw new CodecError(`${length} bytes are expected, ${this.remaining} are left`);
    this.#at += length;
    return this.#at - length;
  }
}
