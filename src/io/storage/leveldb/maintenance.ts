/** Decides when an open store compacts and reopens, and runs one such task at a time. */
import type { Compactor, Scan } from "./compactor.ts";
import type { Database } from "./database.ts";
import { Sweeper } from "./sweeper.ts";

export interface MaintenanceOptions {
  /** By how much LevelDB's manifest and `LOG` grow together before both are begun anew. */
  readonly maxHistoryBytes: number;
  /** How often their sizes are checked. */
  readonly historyCheckMs: number;
  /** The time of day, which says when a sweep is due. */
  readonly now: () => number;
  /** Called when work in the background failed without harm to the store. It is tried again later. */
  readonly onMaintenanceFailed: (error: Error) => void;
}

/** A cause such as a file system without hard links will last. */
const CHECKS_SKIPPED_AFTER_FAILURE = 100;
/** Scans that are quicker than this pass few dead records. */
const SLOW_SCAN_MS = 1;
/** One scan is inspected whenever slow scans have taken this long together, so the costly ones mostly are. */
const INSPECT_AFTER_MS = 50;
/** Inspecting and compacting for scans pause this many times as long as they took. */
const PAUSE_RATIO = 10;
const MAX_PAUSE_MS = 60_000;

export class Maintenance {
  readonly sweeper: Sweeper;
  readonly #database: Database;
  readonly #compactor: Compactor;
  readonly #options: MaintenanceOptions;
  readonly #timer: NodeJS.Timeout;
  readonly #waiting = new Set<string>();
  #last: Promise<void> = Promise.resolve();
  #checksToSkip = 0;
  #slowMs = 0;
  #pausedUntil = 0;

  /** `onSplitKey` is called if the first rule of `reads.ts` has not held. */
  constructor(database: Database, compactor: Compactor, options: MaintenanceOptions, onSplitKey: () => void) {
    this.#database = database;
    this.#compactor = compactor;
    this.#options = options;
    const run = (task: () => Promise<void>): Promise<void> => this.run("sweep", task);
    this.sweeper = new Sweeper({ database, compactor, now: options.now, run });
    const removeUnpinned = (): void => void this.run("unpinned", () => database.removeUnpinned());
    database.views.onUnpinned = removeUnpinned;
    const check = (): void => {
      void this.run("split", async () => {
        if ((await database.manifest()).hasEverSplit) onSplitKey();
      });
      void this.run("history", () => this.#trimHistory());
      removeUnpinned();
      this.freeCleared();
      this.#freeReplaced();
      this.sweeper.wake();
    };
    this.#timer = setInterval(check, options.historyCheckMs).unref();
  }

  /** Queues a task, unless one of its kind is waiting. Never rejects. */
  run(
    kind: "history" | "scan" | "cleared" | "replaced" | "reclaim" | "range" | "unpinned" | "split" | "sweep",
    task: () => Promise<void>,
  ): Promise<void> {
    if (this.#waiting.has(kind)) return Promise.resolve();
    this.#waiting.add(kind);
    const start = async (): Promise<void> => {
      this.#waiting.delete(kind);
      try {
        if (this.#database.isWorking) await task();
      } catch (error) {
        // A store that has failed says so in each write, and one that is closing refuses reads.
        if (this.#database.isWorking) this.#options.onMaintenanceFailed(error as Error);
      }
    };
    return (this.#last = this.#last.then(start));
  }

  /** Time only selects the scans to inspect. Counts decide, so a busy machine causes no compaction. */
  scanned(range: Scan, count: number, tookMs: number): void {
    if (tookMs < SLOW_SCAN_MS || performance.now() < this.#pausedUntil) return;
    this.#slowMs += tookMs;
    if (this.#slowMs < INSPECT_AFTER_MS) return;
    this.#slowMs = 0;
    this.#pausedUntil = Infinity;
    void this.run("scan", () => this.#inspect(range, count));
  }

  freeCleared(): void {
    void this.run("cleared", () => this.#compactor.freeCleared());
  }

  /** Resolves when no task runs. */
  stop(): Promise<void> {
    clearInterval(this.#timer);
    return this.#last;
  }

  #freeReplaced(): void {
    void this.run("replaced", async () => {
      if (await this.#compactor.freeReplaced()) this.#freeReplaced();
    });
  }

  async #inspect(range: Scan, count: number): Promise<void> {
    const began = performance.now();
    try {
      const span = await this.#compactor.deadSpanOf(range, count);
      if (span === null || !(await this.#database.hasWorkingSpace())) return;
      await this.#compactor.compact(span);
    } finally {
      const now = performance.now();
      this.#pausedUntil = now + Math.min(PAUSE_RATIO * (now - began), MAX_PAUSE_MS);
    }
  }

  async #trimHistory(): Promise<void> {
    if (this.#checksToSkip-- > 0) return;
    this.#checksToSkip = CHECKS_SKIPPED_AFTER_FAILURE;
    if (!this.sweeper.awaitsReopening) await this.#database.trimHistory(this.#options.maxHistoryBytes);
    else if (await this.#database.trimHistory(null)) await this.sweeper.onReopened();
    this.#checksToSkip = 0;
  }
}
