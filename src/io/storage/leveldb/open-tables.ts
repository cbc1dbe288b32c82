/**
 * How many tables LevelDB keeps open. A look-up in any other one opens it and reads its index and filter:
 * with 1,700 tables and 1,000 open ones, look-ups take three times as long as with all open.
 */

/** LevelDB memory-maps this many tables, which then need no descriptor. */
const MAPPED = 1000;
/** Some 16 GiB of state. Each takes about 32 KiB of memory. */
const MAX_OPEN_TABLES = 8192;
/** The tables' share of the process's descriptors; value files take as many. */
const SHARE = 1 / 16;

/** How many descriptors tables may take, out of the `limit` of the process. */
export const tableDescriptors = (limit: number): number =>
  Math.min(MAX_OPEN_TABLES - MAPPED, Math.floor(limit * SHARE));

/** If the system's limit is unknown, only memory-mapped tables are kept open. */
export const openTablesUnder = (limit: number | null): number => MAPPED + tableDescriptors(limit ?? 0);
