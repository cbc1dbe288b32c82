/**
 * Gives deleted and replaced values a time limit. All other compacting and collecting waits until it pays off, which in
 * a quiet store it never does. So a store that was written to is *swept* once a day:
 *
 *     files    erase the free slots, and rewrite the old value files that hold a dead value
 *     tables   rewrite the tables that hold a dead record
 *     history  reopen LevelDB, whose manifest and `LOG` name keys
 *
 * The file `SWEPT` carries a sweep over restarts. It decides only when files are rewritten, so it is not synced.
 */
import { readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import type { FileSweep } from "../../../core/world.ts";
import { decodeChecked, encodeChecked } from "../checked-json.ts";
import { PRIVATE_FILE } from "../private.ts";
import type { Compactor } from "./compactor.ts";
import type { Database } from "./database.ts";
import { TableSweep } from "./table-sweep.ts";
import { nullIfMissing } from "./verify.ts";

const SWEPT_FILE = "SWEPT";
const PERIOD_MS = 24 * 3_600_000;
/** A step is followed by a pause this many times as long. */
const PAUSE_RATIO = 10;
const MAX_PAUSE_MS = 60_000;

type Position =
  | { readonly phase: "files"; readonly below: number }
  | { readonly phase: "tables"; readonly after: string }
  | { readonly phase: "history" | "finished" };

interface Progress {
  /** When the last sweep was due. */
  readonly dueAt: number;
  /** The number of LevelDB's last write before that sweep. */
  readonly sequence: number;
  readonly position: Position;
}

export interface SweeperHost {
  readonly database: Database;
  readonly compactor: Compactor;
  /** The time of day. */
  now(): number;
  /** Runs between other tasks of maintenance, unless the store has stopped. Reports a failure, and never rejects. */
  run(task: () => Promise<void>): Promise<void>;
}

export class Sweeper {
  /** Nothing is swept before this is set. */
  sweepFile: FileSweep | null = null;
  readonly #host: SweeperHost;
  #progress: Progress | null = null;
  #tables: TableSweep | null = null;
  #isBusy = false;

  constructor(host: SweeperHost) {
    this.#host = host;
  }

  /** Call it periodically. It begins a sweep that is due, and resumes one that had to wait. */
  wake(): void {
    if (this.#isBusy || this.sweepFile === null) return;
    this.#isBusy = true;
    void this.#go();
  }

  get awaitsReopening(): boolean {
    return this.#progress?.position.phase === "history";
  }

  onReopened(): Promise<void> {
    return this.#moveTo({ phase: "finished" });
  }

  async #go(): Promise<void> {
    const began = performance.now();
    const before = this.#progress;
    if (before?.position.phase === "files") await this.#sweepFiles(before.position.below);
    else await this.#host.run(() => this.#step());
    if (this.#progress === before) this.#isBusy = false;
    else {
      const pause = Math.min(PAUSE_RATIO * (performance.now() - began), MAX_PAUSE_MS);
      setTimeout(() => void this.#go(), pause).unref();
    }
  }

  async #step(): Promise<void> {
    if (!(await this.#host.database.hasWorkingSpace())) return;
    if (this.#progress === null) return this.#load();
    const { position } = this.#progress;
    return position.phase === "tables" ? this.#sweepTables(position.after) : this.#beginIfDue(this.#progress);
  }

  async #beginIfDue(last: Progress): Promise<void> {
    const { database } = this.#host;
    // Whole days keep each node to its own hour. They are negative if the clock was set back.
    const days = Math.trunc((this.#host.now() - last.dueAt) / PERIOD_MS);
    if (days === 0) return;
    // LevelDB's own log keeps values too.
    await database.flush();
    const { lastSequence: sequence } = await database.manifest();
    const position: Position =
      sequence === last.sequence ? last.position : { phase: "files", below: Number.MAX_SAFE_INTEGER };
    await this.#save({ dueAt: last.dueAt + days * PERIOD_MS, sequence, position });
  }

  async #sweepFiles(below: number): Promise<void> {
    // A file waits for its turn among the writes, and one of those may be waiting for maintenance.
    const swept = promisify(this.sweepFile!)(below) as Promise<number | null>;
    await Promise.allSettled([swept]);
    await this.#host.run(async () => {
      const file = await swept;
      if (file === null) return;
      await this.#moveTo(file === 0 ? { phase: "tables", after: "" } : { phase: "files", below: file });
    });
  }

  async #sweepTables(after: string): Promise<void> {
    const { database, compactor } = this.#host;
    // A long reader, such as a backup, would keep each table beside its replacement.
    if (database.views.isPinnedLong) return;
    this.#tables ??= await TableSweep.begin(database, compactor);
    const last = await this.#tables.step(after);
    if (last === after) return;
    if (last === null) this.#tables = null;
    await this.#moveTo(last === null ? { phase: "history" } : { phase: "tables", after: last });
  }

  async #load(): Promise<void> {
    const bytes = await readFile(join(this.#host.database.folder, SWEPT_FILE)).catch(nullIfMissing);
    const reading = bytes === null ? null : decodeChecked(bytes);
    if (reading?.type === "fields" && reading.isChecked)
      this.#progress = reading.fields as object as Progress;
    else {
      // So that the nodes of a cluster sweep at different times.
      const dueAt = this.#host.now() - Math.floor(Math.random() * PERIOD_MS);
      await this.#save({ dueAt, sequence: -1, position: { phase: "finished" } });
    }
  }

  #moveTo(position: Position): Promise<void> {
    return this.#save({ ...this.#progress!, position });
  }

  async #save(progress: Progress): Promise<void> {
    const path = join(this.#host.database.folder, SWEPT_FILE);
    await writeFile(`${path}.new`, encodeChecked({ ...progress }), { mode: PRIVATE_FILE });
    await rename(`${path}.new`, path);
    this.#progress = progress;
  }
}
