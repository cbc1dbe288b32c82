/**
 * What stands in a record whose value is in a file. The last two fields are there only if the file is shared:
 *
 *     mark:16 file:u64 length:u32 crc32:u32 [offset:u32 weight:u32]
 *
 * Or in a record that an earlier release has compressed (`old-data`). Only `table` has its highest bit set:
 *
 *     mark:16 table:u32 length:u16 codes
 *
 * The mark tells both from every value: 16 random bytes that the store drew for itself, and that nobody ever
 * sees.
 */
import { readU32, writeU32 } from "../../../../core/encoding/big-endian.ts";
import { Slabs } from "../../../../core/encoding/slabs.ts";

export const MARK_BYTES = 16;
const WHOLE_BYTES = 32;
const PART_BYTES = 40;
const COMPRESSED_HEADER_BYTES = 22;
export const FIRST_TABLE = 2 ** 31;

export interface Reference {
  /** Numbers are never used again. */
  readonly file: number;
  /** The length of the value. */
  readonly length: number;
  readonly checksum: number;
  /** Where the value begins in a shared file; 0 refers to a whole file. */
  readonly offset: number;
  /** The bytes of the file that count as used while this value is; 0 unless it is a sample (`file-list.ts`). */
  readonly weight: number;
}

export interface Compressed {
  readonly table: number;
  /** The length of the value. */
  readonly length: number;
  readonly codes: Uint8Array;
}

export const isWhole = ({ offset }: Reference): boolean => offset === 0;

const slabs = new Slabs(64 * 1024);

export class References {
  readonly #mark: Uint8Array;

  constructor(mark: Uint8Array) {
    this.#mark = mark;
  }

  encode(reference: Reference): Uint8Array {
    const bytes = slabs.take(isWhole(reference) ? WHOLE_BYTES : PART_BYTES);
    bytes.set(this.#mark);
    writeU32(bytes, 16, Math.floor(reference.file / 2 ** 32));
    writeU32(bytes, 20, reference.file >>> 0);
    writeU32(bytes, 24, reference.length);
    writeU32(bytes, 28, reference.checksum);
    if (isWhole(reference)) return bytes;
    writeU32(bytes, 32, reference.offset);
    writeU32(bytes, 36, reference.weight);
    return bytes;
  }

  /** Returns null for a value that is not in a file. */
  decode(value: Uint8Array): Reference | null {
    const isPart = value.length === PART_BYTES;
    if (!isPart && value.length !== WHOLE_BYTES) return null;
    if (!this.#isMarked(value) || readU32(value, 16) >= FIRST_TABLE) return null;
    const length = readU32(value, 24);
    return {
      file: readU32(value, 16) * 2 ** 32 + readU32(value, 20),
      length,
      checksum: readU32(value, 28),
      offset: isPart ? readU32(value, 32) : 0,
      weight: isPart ? readU32(value, 36) : length,
    };
  }

  /** Returns null for any other value. */
  decodeCompressed(value: Uint8Array): Compressed | null {
    if (!this.#isMarked(value) || readU32(value, 16) < FIRST_TABLE) return null;
    const codes = value.subarray(COMPRESSED_HEADER_BYTES);
    return { table: readU32(value, 16), length: (value[20]! << 8) | value[21]!, codes };
  }

  #isMarked(value: Uint8Array): boolean {
    if (value.length < COMPRESSED_HEADER_BYTES) return false;
    for (let i = 0; i < MARK_BYTES; i++) if (value[i] !== this.#mark[i]) return false;
    return true;
  }
}
