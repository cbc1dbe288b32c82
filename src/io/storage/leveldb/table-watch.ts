/**
 * Detects any modification of a finished table of an open store. LevelDB never modifies one and would not
 * notice: it would serve the new content, or compact it into a new table under a new checksum. The file is
 * verified within the event, before anything else is read.
 *
 * The system reports writes by any process on this machine. Silent media corruption raises no event, and is
 * left to the scrubber.
 */
import {
  type FSWatcher,
  closeSync,
  fstatSync,
  openSync,
  readFileSync,
  readSync,
  readdirSync,
  watch,
} from "node:fs";
import { join } from "node:path";
import { isHeldByOthers } from "../../world/platform/files.ts";
import { lacksDescriptors } from "../descriptors.ts";
import { fileNumber } from "./manifest.ts";
import { damageOfTable, endsAsTable, MAGIC_BYTES } from "./table.ts";
import type { Damage } from "./table.ts";
import type { FileDamage } from "./errors.ts";

interface Seen {
  readonly size: number;
  readonly mtimeMs: number;
}

export class TableWatch {
  readonly #folder: string;
  readonly #finished = new Map<string, Seen>();
  /** The table that was last found unfinished. */
  #growing: string | null = null;
  readonly #watcher: FSWatcher | null;
  #found: FileDamage | null = null;
  #report: ((damage: FileDamage) => void) | null = null;

  /**
   * Create the watch before verifying the tables, so that no change is missed in between. `unwatched` is
   * called if the system cannot report changes.
   */
  constructor(folder: string, unwatched: (error: Error) => void) {
    this.#folder = folder;
    this.#watcher = this.#watch(unwatched);
    if (this.#watcher !== null) for (const name of readdirSync(folder)) this.#look(name);
  }

  /** Reports the first corruption, which may have been found already. */
  onDamage(report: (damage: FileDamage) => void): void {
    this.#report = report;
    if (this.#found !== null) report(this.#found);
  }

  /**
   * Call before LevelDB opens the store. A process may have died between finishing a table and adding it to
   * the manifest. LevelDB reuses the number of such a leftover, which is not corruption.
   */
  forgetAllBut(inUse: ReadonlyMap<number, unknown>): void {
    for (const name of this.#finished.keys())
      if (!inUse.has(fileNumber(name, "table")!)) this.#finished.delete(name);
  }

  close(): void {
    this.#watcher?.close();
  }

  #watch(unwatched: (error: Error) => void): FSWatcher | null {
    try {
      const watcher = watch(this.#folder, { persistent: false }, (_, name) => {
        if (name !== null) this.#changed(name);
      });
      return watcher.on("error", unwatched);
    } catch (error) {
      unwatched(error as Error);
      return null;
    }
  }

  /**
   * Every block written to a new table raises an event, faster than the file can be checked; checking each
   * would block the event loop for a whole compaction. So the table is rechecked when LevelDB turns to
   * another table or its manifest, which it does before reading from the new table.
   */
  #changed(name: string): void {
    const growing = this.#growing;
    if (name === growing || fileNumber(name, "log") !== null) return;
    this.#growing = null;
    if (growing !== null) this.#look(growing);
    this.#look(name);
  }

  #look(name: string): void {
    if (this.#found !== null || fileNumber(name, "table") === null) return;
    let why: string | null = null;
    let offset = 0;
    try {
      const damage = this.#damageOf(name);
      if (damage === null) return;
      ({ offset, why } = damage);
    } catch (error) {
      if (lacksDescriptors(error) || isHeldByOthers(error)) {
        // This is not corruption. The table is checked on the next event, and by the scrubber.
        this.#growing = name;
        return;
      }
      // LevelDB removes tables as it goes.
      this.#finished.delete(name);
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return;
      why = (error as Error).message;
    }
    this.#found = { file: name, offset, why };
    this.#report?.(this.#found);
  }

  #damageOf(name: string): Damage | null {
    const file = openSync(join(this.#folder, name), "r");
    try {
      const { size, mtimeMs } = fstatSync(file);
      const before = this.#finished.get(name);
      // Other programs may change the table's permissions, or link it for a backup.
      if (before?.size === size && before.mtimeMs === mtimeMs) return null;
      if (before === undefined && !hasEnd(file, size)) {
        this.#growing = name;
        return null;
      }
      this.#finished.set(name, { size, mtimeMs });
      return before === undefined ? null : damageOfTable(readFileSync(file));
    } finally {
      closeSync(file);
    }
  }
}

function hasEnd(file: number, size: number): boolean {
  const end = Buffer.alloc(MAGIC_BYTES);
  readSync(file, end, 0, MAGIC_BYTES, Math.max(0, size - MAGIC_BYTES));
  return endsAsTable(end);
}
