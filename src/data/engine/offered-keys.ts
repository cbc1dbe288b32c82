/**
 * Notes what an operation does to keys whose elements are on offer to waiters (data/commands/pops/SPEC.md).
 * Such a key may be absent, so the history of changes does not show that it was deleted.
 */

/** The expiry of elements whose key has been deleted or replaced: a moment that has always passed. */
const LONG_AGO = 1;

export class OfferedKeys {
  /** Every key that has an offer, and some that had one. A key too many changes no result. */
  keys = new Set<string>();
  /** The expiries that the current operation has given to these keys, in order; 0 stands for none. */
  readonly notes: { readonly key: string; readonly expiry: number }[] = [];

  noteExpiry(key: string, expiry: number): void {
    if (this.keys.size > 0 && this.keys.has(key)) this.notes.push({ key, expiry });
  }

  /** The key was deleted or given a whole new value. */
  noteReplacement(key: string): void {
    this.noteExpiry(key, LONG_AGO);
  }

  noteFlush(): void {
    for (const key of this.keys) this.noteReplacement(key);
  }
}
