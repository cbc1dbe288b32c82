/**
 * Counts the entries of a shard's expiry index, for INFO. The count is in memory only, so no command in the log
 * may depend on it. A replica that has started with keys catches up page by page, once somebody asks.
 */
import type { LoadedRange } from "../../../core/records.ts";
import { expiryId, splitExpiryId } from "../records/header.ts";

export class ExpiringKeys {
  count = 0;
  /** The id from which the index is not counted yet; null: all of it is. */
  unread: string | null;
  /** Expiries are summed up as distances from this one, because their own sum would be rounded. */
  #base = 0;
  #sum = 0;

  constructor(unread: string | null = null) {
    this.unread = unread;
  }

  /** In wall-clock milliseconds. */
  get meanExpiry(): number {
    return this.count === 0 ? 0 : this.#base + this.#sum / this.count;
  }

  /** `change` is 1 for an entry that was added, and -1 for one that was deleted. */
  note(expiry: number, key: string, change: 1 | -1): void {
    if (this.unread === null || expiryId(expiry, key) < this.unread) this.#add(expiry, change);
  }

  /** Takes a page that was loaded from `unread` on. Another read may have counted it meanwhile. */
  catchUp({ entries, more }: LoadedRange): void {
    const { unread } = this;
    if (unread === null) return;
    const fresh = entries.filter(({ id }) => id >= unread);
    for (const { id } of fresh) this.#add(splitExpiryId(id).expiry, 1);
    if (!more) this.unread = null;
    else if (fresh.length > 0) this.unread = `${fresh.at(-1)!.id}\0`;
  }

  copy(): ExpiringKeys {
    const copy = new ExpiringKeys(this.unread);
    copy.count = this.count;
    copy.#base = this.#base;
    copy.#sum = this.#sum;
    return copy;
  }

  #add(expiry: number, change: number): void {
    if (this.count === 0) {
      this.#base = expiry;
      this.#sum = 0;
    }
    this.count += change;
    this.#sum += change * (expiry - this.#base);
  }
}
