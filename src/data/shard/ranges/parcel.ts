/** The encoding in which records travel between shards. */
import { ByteReader, ByteWriter } from "../../../core/bytes.ts";
import { readList, writeList } from "../../../core/encoding/fields.ts";
import type { LoadedRange } from "../../../core/records.ts";
import type { Args } from "../../engine/contract.ts";
import { writeRecord } from "../../engine/keys/backup-pieces.ts";
import { copyOf } from "../../engine/records/slab.ts";
import { PIECE } from "../../engine/work.ts";

type Entries = LoadedRange["entries"];

/** The most records that are loaded for a parcel. */
export const MAX_RECORDS = 8 * PIECE;

/** The kinds of part. A part's owner is nothing, the wait queue's id, or a collection's key or space. */
export const PART = { headers: 0, elements: 1, places: 2, deliveries: 3, replies: 4, removals: 5 } as const;

/** (kind u8 | owner | count varint | (id | value) × count) to its end, each with its length. */
export class Parcel {
  readonly #writer = new ByteWriter(1024);
  #room: number;

  constructor(bytes: number) {
    this.#room = bytes;
  }

  /**
   * Adds as many entries as fit, at least one in an empty parcel. Returns them, and the id to resume from if
   * some are left.
   */
  add(kind: number, owner: string, { entries, more }: LoadedRange): [taken: Entries, next: string | null] {
    const writer = this.#writer;
    const left = entries.findIndex(({ id, value }, i) => {
      this.#room -= id.length + value.length;
      return this.#room < 0 && i + writer.length > 0;
    });
    const taken = left < 0 ? entries : entries.slice(0, left);
    writer.u8(kind);
    writer.binary(owner);
    writeList(writer, taken, writeRecord);
    return [taken, entries[left]?.id ?? (more ? `${taken.at(-1)!.id}\0` : null)];
  }

  finish(): Uint8Array {
    return this.#writer.finish();
  }
}

export interface Part {
  readonly kind: number;
  readonly owner: string;
  readonly entries: Entries;
}

/** Throws `CodecError`. */
export function unpack(parcels: Args): readonly Part[] {
  const parts: Part[] = [];
  for (const reader of parcels.map((parcel) => new ByteReader(parcel)))
    while (reader.remaining > 0)
      parts.push({
        kind: reader.u8(),
        owner: reader.binary(),
        entries: readList(reader, () => ({ id: reader.binary(), value: copyOf(reader.bytes()) })),
      });
  return parts;
}
