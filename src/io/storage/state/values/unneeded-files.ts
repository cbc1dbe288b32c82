/**
 * Removes files that no record refers to any more. A reader may still see an older state of the store, so a
 * file is removed only after all earlier readers have finished. Files left at exit are found by the next
 * process.
 */
import type { Millis } from "../../../../core/replication/machine.ts";
import type { Clock, DiskError, Done, TimerHandle } from "../../../../core/world.ts";

const RETRY: Millis = 1000;

/** The logical time at which a reader began. */
type Moment = number;

interface Unneeded {
  readonly file: number;
  readonly since: Moment;
}

export class UnneededFiles {
  readonly #clock: Clock;
  readonly #remove: (file: number, done: Done) => void;
  readonly #fail: (error: DiskError) => void;
  /** Rises whenever files are added. */
  #now: Moment = 0;
  /** The number of readers that began at each moment, earliest first. */
  readonly #readers = new Map<Moment, number>();
  #files: Unneeded[] = [];
  #busy = false;
  /** The retry after a removal failed because the disk is full. */
  #retry: TimerHandle | null = null;
  #stopped: (() => void) | null = null;

  constructor(clock: Clock, remove: (file: number, done: Done) => void, fail: (error: DiskError) => void) {
    this.#clock = clock;
    this.#remove = remove;
    this.#fail = fail;
  }

  /** Registers a reader of the current state, until `ended` is called. */
  began(): Moment {
    const moment = this.#now;
    this.#readers.set(moment, (this.#readers.get(moment) ?? 0) + 1);
    return moment;
  }

  ended(moment: Moment): void {
    const left = this.#readers.get(moment)! - 1;
    if (left > 0) this.#readers.set(moment, left);
    else {
      this.#readers.delete(moment);
      this.#next();
    }
  }

  /** A reader keeps the next file from being removed. */
  get isHeldUp(): boolean {
    const [earliest = this.#now] = this.#readers.keys();
    return earliest < (this.#files[0]?.since ?? 0);
  }

  add(files: readonly number[]): void {
    if (files.length === 0) return;
    const since = ++this.#now;
    for (const file of files) this.#files.push({ file, since });
    this.#next();
  }

  /** Removes no more files; `done` when none is being removed. */
  stop(done: () => void): void {
    this.#stopped = done;
    this.#retry?.cancel();
    if (!this.#busy) done();
  }

  #next(): void {
    if (this.#busy || this.#retry !== null || this.#stopped !== null) return;
    const first = this.#files[0];
    if (first === undefined || this.isHeldUp) return;
    this.#busy = true;
    this.#remove(first.file, (error) => {
      this.#busy = false;
      if (error === null) this.#files.shift();
      if (this.#stopped !== null) this.#stopped();
      else if (error === null) this.#next();
      else if (error.kind !== "full") this.#fail(error);
      else {
        this.#retry = this.#clock.setTimer(RETRY, () => {
          this.#retry = null;
          this.#next();
        });
      }
    });
  }
}
