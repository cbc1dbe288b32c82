/**
 * How many tables LevelDB keeps open. A look-up in any other one opens it and reads its index and filter: with 1,700 tables and 1,000 open
 * ones, look-ups take three times as long as with all open.
 */
import { readFile } from "node:fs/promises";

/** LevelDB maps so many into memory, where they need no descriptor. */
const MAPPED = 1000;
/** Some 16 GiB of state. Each takes about 32 KiB of memory. */
const MOST = 8192;
/** Of the process' descriptors; the rest is for connections. */
const SHARE = 1 / 8;

/** `limits`: as in Linux' /proc/self/limits. */
export function openTablesUnder(limits: string): number {
  const descriptors = Number(/^Max open files\s+(\d+)/m.exec(limits)?.[1] ?? 0);
  return Math.min(MOST, MAPPED + Math.floor(descriptors * SHARE));
}

/** Where the system does not tell its limit, only what needs no descriptor. */
export const mostOpenTables = (): Promise<number> =>
  readFile("/proc/self/limits", "utf8").then(openTablesUnder, () => MAPPED);
