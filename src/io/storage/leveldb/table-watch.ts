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
  existsSync,
  fstatSync,
  openSync,
  readFileSync,
  readSync,
  readdirSync,
  statSync,
  watch,
} from "node:fs";
import { join } from "node:path";
import { isHeldByOthers } from "../../world/platform/files.ts";
import { lacksDescriptors } from "../descriptors.ts";
import { fileNumber } from "./manifest.ts";
import { damageOfTable, endsAsTable, MAGIC_BYTES } from "./table.ts";
import type { Damage } from "./table.ts";
import type { FileDamage } from "./errors.ts";
import { WATERMARK_FILE } from "./watermark.ts";

interface Seen {
  readonly size: number;
  readonly mtimeMs: number;
}

export class TableWatch {
  /** The sizes of the tables that lay below the watermark when the watch began, by name. */
  readonly unchanged = new Map<string, number>();
  /** Called when tables may have come or changed. */
  onChange: () => void = () => undefined;
  readonly #folder: string;
  readonly #finished = new Map<string, Seen>();
  /** The table that was last found unfinished. */
  #growing: string | null = null;
  /** Tables that could not be opened after an event. */
  readonly #postponed = new Set<string>();
  readonly #watcher: FSWatcher | null;
  #isWatching = true;
  #found: FileDamage | null = null;
  #report: ((damage: FileDamage) => void) | null = null;

  /**
   * Create the watch before verifying the tables, so that no change is missed in between. `unwatched` is
   * called if the system cannot report changes.
   */
  constructor(folder: string, unwatched: (error: Error) => void, watermark = -Infinity) {
    this.#folder = folder;
    this.#watcher = this.#watch((error) => {
      this.#isWatching = false;
      unwatched(error);
    });
    for (const name of existsSync(folder) ? readdirSync(folder) : []) {
      if (fileNumber(name, "table") === null) continue;
      const stats = statSync(join(folder, name), { throwIfNoEntry: false });
      if (stats !== undefined && stats.ctimeMs < watermark) {
        this.unchanged.set(name, stats.size);
        this.#finished.set(name, { size: stats.size, mtimeMs: stats.mtimeMs });
      } else if (this.#isWatching) this.#look(name);
    }
  }

  /** Whether each change so far was reported, and has left its table intact. */
  hasVerifiedAll(): boolean {
    // A copy, because a table may be postponed again.
    for (const name of Array.from(this.#postponed)) this.#look(name);
    return this.#isWatching && this.#found === null && this.#postponed.size === 0;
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
    if (name === growing || name === WATERMARK_FILE || fileNumber(name, "log") !== null) return;
    this.#growing = null;
    if (growing !== null) this.#look(growing);
    this.#look(name);
    this.onChange();
  }

  #look(name: string): void {
    if (this.#found !== null || fileNumber(name, "table") === null) return;
    let why: string | null = null;
    let offset = 0;
    this.#postponed.delete(name);
    try {
      const damage = this.#damageOf(name);
      if (damage === null) return;
      ({ offset, why } = damage);
    } catch (error) {
      if (lacksDescriptors(error) || isHeldByOthers(error)) {
        // This is not corruption. The table is checked on the next event, and by the scrubber.
        this.#growing = name;
        this.#postponed.add(name);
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
