/**
 * What stands in a record whose value is in a file of its own:
 *
 *     mark:16 file:u64 length:u32 crc32:u32
 *
 * The mark tells it from every value: 16 random bytes that the store drew for itself, and that nobody ever
 * sees.
 */

export const MARK_BYTES = 16;
export const REFERENCE_BYTES = 32;

export interface Reference {
  /** Numbers are never used again. */
  readonly file: number;
  /** The length of the value. */
  readonly length: number;
  readonly checksum: number;
}

export class References {
  readonly #mark: Uint8Array;

  constructor(mark: Uint8Array) {
    this.#mark = mark;
  }

  encode({ file, length, checksum }: Reference): Uint8Array {
    const bytes = new Uint8Array(REFERENCE_BYTES);
    bytes.set(this.#mark);
    const view = new DataView(bytes.buffer, MARK_BYTES);
    view.setBigUint64(0, BigInt(file));
    view.setUint32(8, length);
    view.setUint32(12, checksum);
    return bytes;
  }

  /** Returns null for an inline value. */
  decode(value: Uint8Array): Reference | null {
    if (value.length !== REFERENCE_BYTES) return null;
    for (let i = 0; i < MARK_BYTES; i++) if (value[i] !== this.#mark[i]) return null;
    const view = new DataView(value.buffer, value.byteOffset + MARK_BYTES);
    return {
      file: Number(view.getBigUint64(0)),
      length: view.getUint32(8),
      checksum: view.getUint32(12),
    };
  }
}
