/**
 * Notes what an operation does to keys whose elements are on offer to waiters, or have just been delivered
 * (data/commands/pops/SPEC.md). Such a key may be absent, so the history of changes does not show that it was
 * deleted.
 */

/** The expiry of elements whose key has been deleted or replaced: a moment that has always passed. */
const LONG_AGO = 1;

interface Note {
  readonly key: string;
  /** 0 stands for none. */
  readonly expiry: number;
}

export class OfferedKeys {
  /** Every key that has an offer, and some that had one. A key too many changes no result. */
  keys = new Set<string>();
  /** The same for deliveries. */
  delivered = new Set<string>();
  /** The expiries that the current operation has given to these keys, in order. */
  readonly notes: Note[] = [];

  noteExpiry(key: string, expiry: number): void {
    if ((this.keys.size > 0 && this.keys.has(key)) || (this.delivered.size > 0 && this.delivered.has(key)))
      this.notes.push({ key, expiry });
  }

  /** The key was deleted or given a whole new value. */
  noteReplacement(key: string): void {
    this.noteExpiry(key, LONG_AGO);
  }

  noteFlush(): void {
    for (const key of new Set([...this.keys, ...this.delivered])) this.noteReplacement(key);
  }
}
