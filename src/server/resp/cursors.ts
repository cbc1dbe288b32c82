/**
 * A table of the positions of unfinished scans. A RESP cursor is a 64-bit number, too small for the key at
 * which a scan resumes, so it refers to an entry here. The least recently used entry is evicted, and its
 * cursor then gets a definite error instead of wrong results.
 */
import { randomInt } from "node:crypto";
import type { SlotSet } from "./cluster/slot-set.ts";

export interface ScanPosition {
  /** What the cursor belongs to: "SCAN", or the command and its key. A cursor is of no use elsewhere. */
  readonly scope: string;
  /** The shard that is being walked, in a scan over shards; else 0. */
  readonly group: number;
  /** Where the shard's own scan goes on. */
  readonly from: Uint8Array;
  /** For a cluster-aware client: the slots being scanned, and those scanned so far including these. */
  readonly slots?: { readonly walked: SlotSet; readonly seen: SlotSet };
}

interface Entry {
  readonly position: ScanPosition;
  readonly bytes: number;
  /** The preceding cursor. A client that presents this one will not use that one again. */
  readonly previous: number;
}

const SERIAL_BITS = 31;
/** The limit for all positions together. Only kilobyte-sized keys approach it. */
const MAX_BYTES = 64 * 1024 * 1024;

export class CursorTable {
  readonly #limit: number;
  /** In order of last use. */
  readonly #entries = new Map<number, Entry>();
  /**
   * A random per-server number above the serial, so that other servers do not mistake these cursors for their
   * own.
   */
  readonly #base = randomInt(1, 2 ** 21) * 2 ** SERIAL_BITS;
  #serial = 0;
  #bytes = 0;

  constructor(limit: number) {
    this.#limit = limit;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** A number below 2^53, never 0. `previous` is the cursor that the client came with, or 0. */
  save(position: ScanPosition, previous: number): number {
    const reached = this.#entries.get(previous);
    // A step may be retried after a lost reply, so the last cursor stays valid. The one before it is dropped.
    if (reached !== undefined) this.#forget(reached.previous);
    this.#serial = (this.#serial + 1) % 2 ** SERIAL_BITS;
    const cursor = this.#base + this.#serial;
    const ranges = position.slots === undefined ? 0 : 2 * position.slots.seen.ranges.length;
    const bytes = position.scope.length + position.from.length + 128 + 32 * ranges;
    this.#entries.set(cursor, { position, bytes, previous });
    this.#bytes += bytes;
    for (const oldest of this.#entries.keys()) {
      if (this.#entries.size <= this.#limit && this.#bytes <= MAX_BYTES) break;
      this.#forget(oldest);
    }
    return cursor;
  }

  #forget(cursor: number): void {
    const entry = this.#entries.get(cursor);
    if (entry === undefined) return;
    this.#entries.delete(cursor);
    this.#bytes -= entry.bytes;
  }

  find(cursor: number, scope: string): ScanPosition | undefined {
    const entry = this.#entries.get(cursor);
    if (entry === undefined || entry.position.scope !== scope) return undefined;
    this.#entries.delete(cursor);
    this.#entries.set(cursor, entry);
    return entry.position;
  }
}
