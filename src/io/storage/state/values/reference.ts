/**
 * What stands in a record whose value is in a file. The last two fields are there only if the file is shared:
 *
 *     mark:16 file:u64 length:u32 crc32:u32 [offset:u32 weight:u32]
 *
 * The mark tells it from every value: 16 random bytes that the store drew for itself, and that nobody ever
 * sees.
 */
import { readU32, writeU32 } from "../../../../core/encoding/big-endian.ts";
import { Slabs } from "../../../../core/encoding/slabs.ts";

export const MARK_BYTES = 16;
const WHOLE_BYTES = 32;
const PART_BYTES = 40;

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

  /** Returns null for an inline value. */
  decode(value: Uint8Array): Reference | null {
    const isPart = value.length === PART_BYTES;
    if (!isPart && value.length !== WHOLE_BYTES) return null;
    for (let i = 0; i < MARK_BYTES; i++) if (value[i] !== this.#mark[i]) return null;
    const length = readU32(value, 24);
    return {
      file: readU32(value, 16) * 2 ** 32 + readU32(value, 20),
      length,
      checksum: readU32(value, 28),
      offset: isPart ? readU32(value, 32) : 0,
      weight: isPart ? readU32(value, 36) : length,
    };
  }
}
