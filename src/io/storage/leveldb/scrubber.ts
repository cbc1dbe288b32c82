/**
 * Continuously verifies the tables of an open store, so that corruption is found before it is read or
 * compacted into a new table. One table (2 MiB, 3 to 6 ms of work) every five seconds: under 0.1% of a core,
 * and 35 GB a day. A round goes from the newest table to the oldest, so that new tables cannot prolong it.
 */
import { readdir, stat } from "node:fs/promises";
import { untilNextPeriod } from "../../../core/algorithms/periods.ts";
import { isHeldByOthers } from "../../world/platform/files.ts";
import { lacksDescriptors } from "../descriptors.ts";
import { restrictFolder } from "../private.ts";
import { fileNumber } from "./manifest.ts";
import { damageOfTableFile, tablesInUse } from "./verify.ts";
import type { FileDamage } from "./errors.ts";

const PAUSE_MS = 5000;
/** A folder modified less than this before it was listed may have changed again with the same timestamp. */
const SETTLED_MS = 1000;

const numberOf = (table: string): number => fileNumber(table, "table")!;

export class Scrubber {
  /** The number of the table that was verified last. Set it to resume an earlier round. */
  position = 0;
  /** Called after each step that found no damage. */
  onStep: () => void = () => undefined;
  readonly #folder: string;
  readonly #report: (damage: FileDamage) => void;
  readonly #problem: (error: Error) => void;
  #left: string[] = [];
  /** The cached listing, with the folder's modification time. */
  #listed: { readonly at: number; readonly tables: readonly string[] } | null = null;
  #timer: NodeJS.Timeout | null = null;
  #stopped = false;

  /** `report` is called once and stops the scrubber. `problem` is called when a file cannot be read. */
  constructor(folder: string, report: (damage: FileDamage) => void, problem: (error: Error) => void) {
    this.#folder = folder;
    this.#report = report;
    this.#problem = problem;
    this.#rest();
  }

  stop(): void {
    this.#stopped = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
  }

  #rest(): void {
    if (this.#stopped) return;
    this.#timer = setTimeout(() => void this.#look(), untilNextPeriod(PAUSE_MS, Date.now()));
    // It keeps no process alive.
    this.#timer.unref();
  }

  async #look(): Promise<void> {
    try {
      const damage = await this.step();
      if (this.#stopped) return;
      if (damage === null) {
        this.onStep();
        this.#rest();
      } else this.#report(damage);
    } catch (error) {
      if (lacksDescriptors(error) || isHeldByOthers(error)) this.#rest();
      else if (!this.#stopped) this.#problem(error as Error);
    }
  }

  /** Looks at the next table. */
  async step(): Promise<FileDamage | null> {
    if (this.#left.length === 0) {
      const tables = await this.#list();
      const rest = tables.filter((table) => numberOf(table) < this.position);
      this.#left = rest.length > 0 ? rest : [...tables];
    }
    const file = this.#left.pop();
    if (file === undefined) return null;
    const damage = await damageOfTableFile(this.#folder, file);
    this.position = numberOf(file);
    if (damage === null) return null;
    // A table may be unfinished, or obsolete and partly removed. Only then is the manifest read.
    const isInUse = (await tablesInUse(this.#folder))?.includes(damage.file) ?? false;
    return isInUse ? damageOfTableFile(this.#folder, damage.file) : null;
  }

  /** A store in which nothing is written keeps its files, and is not listed again. */
  async #list(): Promise<readonly string[]> {
    const { mtimeMs: at } = await stat(this.#folder);
    if (this.#listed?.at === at) return this.#listed.tables;
    const isSettled = Date.now() - at > SETTLED_MS;
    // LevelDB makes its files as the umask says.
    await restrictFolder(this.#folder);
    const tables = (await readdir(this.#folder)).filter((name) => fileNumber(name, "table") !== null);
    tables.sort((a, b) => numberOf(a) - numberOf(b));
    this.#listed = isSettled ? { at, tables } : null;
    return tables;
  }
}
