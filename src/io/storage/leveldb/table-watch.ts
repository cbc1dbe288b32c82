/**
 * Notices at once when a finished table of an open store changes, which LevelDB never does: it would answer from what is there now, or merge
 * it into a new table under a new checksum. The file is verified within the event, before anything else is read.
 *
 * The system reports writes by any process of this machine. What a medium returns wrongly by itself raises no event: that is for the scrubber.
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
import type { FileDamage } from "./verify.ts";

interface Seen {
  readonly size: number;
  readonly mtimeMs: number;
}

export class TableWatch {
  readonly #folder: string;
  readonly #finished = new Map<string, Seen>();
  /** The table that was last found without an end. */
  #growing: string | null = null;
  readonly #watcher: FSWatcher | null;
  #found: FileDamage | null = null;
  #report: ((damage: FileDamage) => void) | null = null;

  /** To be made before the tables are verified, so that nothing changes unseen in between. `unwatched`: the system reports no changes, and why. */
  constructor(folder: string, unwatched: (error: Error) => void) {
    this.#folder = folder;
    this.#watcher = this.#watch(unwatched);
    if (this.#watcher !== null) for (const name of readdirSync(folder)) this.#look(name);
  }

  /** The first damage, which may have been found already. */
  onDamage(report: (damage: FileDamage) => void): void {
    this.#report = report;
    if (this.#found !== null) report(this.#found);
  }

  /**
   * Before LevelDB opens the store. A process may have ended between finishing a table and naming it in the manifest: LevelDB gives
   * the number of such a leftover to a new table, which is no damage.
   */
  forgetAllBut(inUse: readonly string[]): void {
    const kept = new Set(inUse);
    for (const name of this.#finished.keys()) if (!kept.has(name)) this.#finished.delete(name);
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
   * Each block of a table that is being written raises an event, faster than the file can be looked at: that would hold up the event loop for as long as
   * a merge lasts. So it is looked at again when LevelDB turns to another table or to its manifest, which it does before it reads records from the new one.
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
        // That is no damage. The table is looked at with the next event, and by the scrubber.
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
      // Others may change its rights, or link it for a backup.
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
