/**
 * The keys of a shard in the order of their slots (data/RECORDS.md). It exists only while the shard gives
 * slots away, so that no other shard pays for it.
 */
import type { RecordWriter } from "../../core/records.ts";
import { ALL_SLOTS, slotNameOf } from "../../core/placement/slots.ts";
import { u64 } from "./header.ts";
import type { Span } from "../../core/placement/spans.ts";

const NO_VALUE = new Uint8Array(0);
const STOP = Uint8Array.of(1);

/** The record stands for no key: see `SlotIndex.noteGone`. */
export const isStop = (value: Uint8Array): boolean => value.length > 0;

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
