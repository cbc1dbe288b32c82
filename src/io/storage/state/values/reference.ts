/**
 * What stands in a record whose value is in a slot:
 *
 *     mark:16 serial:u64 length:u32 crc32:u32 slot:u32
 *
 * Earlier releases (`old-data`) referred to a file, with the last two fields only if it is shared. Or they compressed the
 * value. Only `table` has its highest bit set:
 *
 *     mark:16 file:u64 length:u32 crc32:u32 [offset:u32 weight:u32]
 *     mark:16 table:u32 length:u16 codes
 *
 * The mark tells these from every value: 16 random bytes that the store drew for itself, and that nobody ever
 * sees.
 */
import { readU32, writeU32 } from "../../../../core/encoding/big-endian.ts";
import { Slabs } from "../../../../core/encoding/slabs.ts";

export const MARK_BYTES = 16;
const WHOLE_BYTES = 32;
const SLOT_BYTES = 36;
const PART_BYTES = 40;
const COMPRESSED_HEADER_BYTES = 22;
export const FIRST_TABLE = 2 ** 31;

interface Stored {
  /** Rises with each write. For a file of an earlier release, it is the file's number. */
  readonly serial: number;
  /** The length of the value. */
  readonly length: number;
  readonly checksum: number;
}

export interface SlotReference extends Stored {
  /** Its number in the file for values of this length. */
  readonly slot: number;
}

export interface FileReference extends Stored {
  /** Where the value begins in a shared file; 0 refers to a whole file. */
  readonly offset: number;
  /** The bytes of the file that count as used while this value is; 0 unless it is a sample (`old-data/file-list.ts`). */
  readonly weight: number;
}

export type Reference = SlotReference | FileReference;

export interface Compressed {
  readonly table: number;
  /** The length of the value. */
  readonly length: number;
  readonly codes: Uint8Array;
}

export const isSlot = (reference: Reference): reference is SlotReference => "slot" in reference;

const slabs = new Slabs(64 * 1024);

export class References {
  readonly #mark: Uint8Array;

  constructor(mark: Uint8Array) {
    this.#mark = mark;
  }

  encode({ serial, length, checksum, slot }: SlotReference): Uint8Array {
    const bytes = slabs.take(SLOT_BYTES);
    bytes.set(this.#mark);
    writeU32(bytes, 16, Math.floor(serial / 2 ** 32));
    writeU32(bytes, 20, serial >>> 0);
    writeU32(bytes, 24, length);
    writeU32(bytes, 28, checksum);
    writeU32(bytes, 32, slot);
    return bytes;
  }

  /** Returns null for a value that is not in a file. */
  decode(value: Uint8Array): Reference | null {
    const size = value.length;
    if (size !== SLOT_BYTES && size !== WHOLE_BYTES && size !== PART_BYTES) return null;
    if (!this.#isMarked(value) || readU32(value, 16) >= FIRST_TABLE) return null;
    const serial = readU32(value, 16) * 2 ** 32 + readU32(value, 20);
    const length = readU32(value, 24);
    const checksum = readU32(value, 28);
    if (size === SLOT_BYTES) return { serial, length, checksum, slot: readU32(value, 32) };
    if (size === WHOLE_BYTES) return { serial, length, checksum, offset: 0, weight: length };
    return { serial, length, checksum, offset: readU32(value, 32), weight: readU32(value, 36) };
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
