/**
 * The keys of a shard in the order of their slots (data/RECORDS.md). It exists only while the shard gives
 * slots away, so that no other shard pays for it.
 */
import { ByteReader, CodecError } from "../../../core/bytes.ts";
import { ALL_SLOTS, slotNameOf } from "../../../core/placement/slots.ts";
import type { Span } from "../../../core/placement/spans.ts";
import type { LoadedRecord, RecordWriter } from "../../../core/records.ts";
import { u64 } from "./header.ts";
import { copyOf } from "./slab.ts";

const NO_VALUE = new Uint8Array(0);
const STOP = Uint8Array.of(1);

const SLOT_BYTES = 2;

/** A pack lists keys of one slot, each after its length. It ends with the key that reaches one of these. */
export const PACK = { keys: 128, bytes: 4096 } as const;

/** Throws `CodecError`. */
export function keysOfPack(pack: Uint8Array): string[] {
  const keys: string[] = [];
  for (const reader = new ByteReader(pack); reader.remaining > 0;) keys.push(reader.binary());
  return keys;
}

/** Throws `CodecError`. */
export function slotOfPack(pack: Uint8Array): string {
  const keys = keysOfPack(pack);
  if (pack.length <= STOP.length || keys.length > PACK.keys) throw new CodecError("it has a wrong size");
  return slotNameOf(keys[0]!);
}

export const isPack = ({ value }: LoadedRecord): boolean => value.length > STOP.length;

/** The keys that a record of the index lists. Those of a pack may be gone, or be listed again elsewhere. */
export function keysOf(record: LoadedRecord): readonly string[] {
  if (isPack(record)) return keysOfPack(record.value);
  return record.value.length === 0 ? [record.id.slice(SLOT_BYTES)] : [];
}

/** Where a record's nth key stands in the index. Never beyond the record, so a load from there includes it. */
export const positionOf = (record: LoadedRecord, nth: number): string =>
  isPack(record) ? record.id.slice(0, -1) + String.fromCharCode(nth) : record.id;

export class SlotIndex {
  /** The number of the command that began it. A space that was dropped is never used again. */
  readonly id: number;
  /** Keys of lower slots are left out. */
  readonly lowest: string;
  /** Keys from here on that are older than the index have yet to be added. Null: it is complete. */
  unread: string | null;
  readonly space: string;

  constructor(id: number, lowest: string, unread: string | null) {
    this.id = id;
    this.lowest = lowest;
    this.unread = unread;
    this.space = `h${u64(id)}`;
  }

  /** Whether it has all keys of this slot and of the higher ones. */
  covers(slot: string): boolean {
    return this.unread === null && this.lowest <= slot;
  }

  add(records: RecordWriter, key: string): void {
    const slot = slotNameOf(key);
    if (slot >= this.lowest) records.put(this.space, slot + key, NO_VALUE);
  }

  /** `name` must be new. The id has the hash tag of another slot, so that no key's record can have it too. */
  addPack(records: RecordWriter, slot: string, name: string, pack: Uint8Array): void {
    const tag = slot === slotNameOf("a") ? "{b}" : "{a}";
    records.put(this.space, `${slot}${tag}${name}\xff`, copyOf(pack));
  }

  remove(records: RecordWriter, key: string): void {
    const slot = slotNameOf(key);
    if (slot >= this.lowest) records.delete(this.space, slot + key);
  }

  /**
   * Leaves a record where these slots began. A store looks for the first record beyond a range, and would
   * otherwise step over all deletions above the next slice. Only the empty key, in slot 0, has such an id.
   */
  noteGone(records: RecordWriter, { from, to }: Span): void {
    if (from === ALL_SLOTS.from || from.length > ALL_SLOTS.from.length) return;
    records.delete(this.space, to);
    records.put(this.space, from, STOP);
  }
}
