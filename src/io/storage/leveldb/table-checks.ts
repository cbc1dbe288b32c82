/**
 * Decides which tables a start verifies, and runs the checks of the open store: the watch and the scrubber. It stores
 * their progress (`watermark.ts`), so that a restart continues them instead of reading all tables again.
 */
import { statSync } from "node:fs";
import { setImmediate } from "node:timers/promises";
import type { Verification } from "../../../core/world.ts";
import type { FileDamage } from "./errors.ts";
import { Scrubber } from "./scrubber.ts";
import { TableWatch } from "./table-watch.ts";
import { forgetProgress, type Progress, readProgress, WatermarkFile } from "./watermark.ts";

/** How soon the watermark follows new tables. The next start verifies those that it has not passed. */
const SAVE_DELAY_MS = 250;

export class TableChecks implements Verification {
  readonly watch: TableWatch;
  readonly #folder: string;
  /** Counts this run as unclosed. */
  readonly #earlier: Progress | null;
  readonly #alwaysVerifiedBytes: number;
  /** Stays at the time of the start if the system reports no changes. */
  #watermark = Date.now();
  #trust: "undecided" | "trusted" | "distrusted" = "undecided";
  #file: WatermarkFile | null = null;
  #scrubber: Scrubber | null = null;
  #problem: (error: Error) => void = () => undefined;
  #timer: NodeJS.Timeout | null = null;

  private constructor(
    folder: string,
    earlier: Progress | null,
    alwaysVerifiedBytes: number,
    unwatched: (error: Error) => void,
  ) {
    this.#folder = folder;
    this.#earlier = earlier && { ...earlier, unclosedRuns: earlier.unclosedRuns + 1 };
    this.#alwaysVerifiedBytes = alwaysVerifiedBytes;
    this.watch = new TableWatch(folder, unwatched, earlier?.watermark);
  }

  /** Call before the store is verified. Writes nothing, as another process may have the store. */
  static async begin(
    folder: string,
    alwaysVerifiedBytes: number,
    unwatched: (error: Error) => void,
  ): Promise<TableChecks> {
    return new TableChecks(folder, await readProgress(folder), alwaysVerifiedBytes, unwatched);
  }

  maySkip(bytes: number): boolean {
    return this.#earlier !== null && bytes > this.#alwaysVerifiedBytes;
  }

  isUnchanged(path: string): boolean {
    try {
      return statSync(`${this.#folder}/${path}`).ctimeMs < (this.#earlier?.watermark ?? -Infinity);
    } catch {
      // Reading the file then reports what is wrong with it.
      return false;
    }
  }

  /** The sizes of the tables that this start need not read, by name. */
  skipped(): ReadonlyMap<string, number> {
    const { unchanged } = this.watch;
    return this.maySkip([...unchanged.values()].reduce((sum, size) => sum + size, 0)) ? unchanged : new Map();
  }

  /** Call once this process holds LevelDB's lock. */
  async opened(): Promise<void> {
    this.#file = await WatermarkFile.open(this.#folder, this.#earlier !== null);
    if (this.#earlier !== null) await this.#file.write(this.#earlier);
  }

  /** `report` is called for damage, and `problem` when a file cannot be read or written. */
  start(report: (damage: FileDamage) => void, problem: (error: Error) => void): void {
    this.#problem = problem;
    this.#scrubber = new Scrubber(this.#folder, report, problem);
    this.#scrubber.position = this.#earlier?.scrubbed ?? 0;
    this.#scrubber.onStep = () => this.#save();
    this.watch.onChange = () => {
      this.#timer ??= setTimeout(() => this.#save(), SAVE_DELAY_MS).unref();
    };
    this.watch.onDamage(report);
  }

  trust(): void {
    if (this.#trust !== "undecided") return;
    this.#trust = "trusted";
    this.#save();
  }

  distrust(): void {
    if (this.#trust === "distrusted") return;
    this.#trust = "distrusted";
    try {
      forgetProgress(this.#folder);
    } catch (error) {
      queueMicrotask(() => this.#problem(error as Error));
    }
  }

  async close(): Promise<void> {
    this.#scrubber?.stop();
    this.watch.close();
    this.#cancelTimer();
    const file = this.#file;
    this.#file = null;
    if (this.#trust === "trusted") await file?.write(this.#progress(0)).catch(this.#problem);
    await file?.close();
  }

  #cancelTimer(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
  }

  #save(): void {
    this.#cancelTimer();
    if (this.#trust === "trusted") this.#write().catch(this.#problem);
  }

  async #write(): Promise<void> {
    const now = Date.now();
    // After a pause of the process, the changes made meanwhile are only reported in the next turn.
    for (let turn = 0; turn < 2; turn++) await setImmediate();
    if (this.#file === null) return;
    if (this.watch.hasVerifiedAll()) this.#watermark = now;
    await this.#file.write(this.#progress(this.#earlier?.unclosedRuns ?? 0));
  }

  #progress(unclosedRuns: number): Progress {
    return { watermark: this.#watermark, scrubbed: this.#scrubber!.position, unclosedRuns };
  }
}
