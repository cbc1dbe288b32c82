/** Removes the value files of earlier releases that nobody needs. Files left at exit are found by the next start. */
import type { Millis } from "../../../../../core/replication/machine.ts";
import type { Clock, DiskError, TimerHandle } from "../../../../../core/world.ts";
import { FOLDER, type ValueDisk } from "../value-folder.ts";
import { oldFileName } from "./file-list.ts";

const RETRY: Millis = 1000;

export class FileRemoval {
  readonly #clock: Clock;
  readonly #disk: ValueDisk;
  readonly #fail: (error: DiskError) => void;
  readonly #onRemoved: () => void;
  readonly #files: number[] = [];
  #busy = false;
  /** Those that could not be removed for now, because the disk is full or another program has them open. */
  readonly #refused: number[] = [];
  #retry: TimerHandle | null = null;
  #stopped: (() => void) | null = null;

  constructor(clock: Clock, disk: ValueDisk, fail: (error: DiskError) => void, onRemoved: () => void) {
    this.#clock = clock;
    this.#disk = disk;
    this.#fail = fail;
    this.#onRemoved = onRemoved;
  }

  /** Files that no reader can see still take space. */
  get isRemoving(): boolean {
    return this.#busy || this.#refused.length > 0;
  }

  add(file: number): void {
    this.#files.push(file);
    this.#next();
  }

  /** Removes no more files; `done` when none is being removed. */
  stop(done: () => void): void {
    this.#stopped = done;
    this.#retry?.cancel();
    if (!this.#busy) done();
  }

  #next(): void {
    if (this.#busy || this.#stopped !== null) return;
    const first = this.#files.shift();
    if (first === undefined) return;
    this.#busy = true;
    this.#disk.discard(`${FOLDER}/${oldFileName(first)}`, (error) => {
      this.#busy = false;
      if (this.#stopped !== null) return this.#stopped();
      if (error?.kind === "full" || error?.kind === "locked") this.#tryLater(first);
      else if (error !== null) return this.#fail(error);
      this.#next();
      if (!this.isRemoving) this.#onRemoved();
    });
  }

  #tryLater(file: number): void {
    this.#refused.push(file);
    this.#retry ??= this.#clock.setTimer(RETRY, () => {
      this.#retry = null;
      for (const each of this.#refused.splice(0)) this.#files.push(each);
      this.#next();
    });
  }
}
