/** Limits of ledgers. Each keeps a command within a few milliseconds. */

export const MAX_ENTRY_BYTES = 1024 * 1024;
/** Entries per append, and per page. */
export const MAX_ENTRIES = 1000;
export const MAX_APPEND_BYTES = 4 * MAX_ENTRY_BYTES;
/** A page ends with the entry that reaches this. */
export const PAGE_BYTES = 1024 * 1024;

/** One LEDGER.VERIFY lets other shards work in between, but the writes of its own shard wait for it. */
export const MAX_CHECKED_ENTRIES = 10_000;
export const MAX_CHECKED_BYTES = 16 * 1024 * 1024;
