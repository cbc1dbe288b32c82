/** Limits of ledgers. Each keeps a command within a few milliseconds. */

export const MOST_ENTRY_BYTES = 1024 * 1024;
/** Entries per append, and per page. */
export const MOST_ENTRIES = 1000;
export const MOST_APPEND_BYTES = 4 * MOST_ENTRY_BYTES;
/** A page ends with the entry that reaches this. */
export const PAGE_BYTES = 1024 * 1024;

/** One LEDGER.VERIFY lets other shards work in between, but the writes of its own shard wait for it. */
export const MOST_CHECKED = 10_000;
export const MOST_CHECKED_BYTES = 16 * 1024 * 1024;
