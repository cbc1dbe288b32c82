/**
 * Removes files that no record refers to any more. A reader may still see an older state of the store, so a
 * file is removed only after the readers that can see it have finished. Files left at exit are found by the next
 * process.
 */
import type { Millis } from "../../../../core/replication/machine.ts";
import type { Clock, DiskError, Done, TimerHandle } from "../../../../core/world.ts";

const RETRY: Millis = 1000;

/** A logical time. */
type Moment = number;

interface Reader {
  readonly began: Moment;
  readonly lastFile: number;
  /** The files that wait for it. */
  readonly held: Unneeded[];
}

interface Unneeded {
  readonly file: number;
  readonly since: Moment;
}

export class UnneededFiles {
  readonly #clock: Clock;
  readonly #remove: (file: number, done: Done) => void;
  readonly #fail: (error: DiskError) => void;
  readonly #onRemoved: () => void;
  /** Rises whenever files are added. */
  #now: Moment = 0;
  readonly #readers = new Set<Reader>();
  /** Those that no reader can see. */
  readonly #files: number[] = [];
  #busy = false;
  /** Those that could not be removed for now, because the disk is full or another program has them open. */
  readonly #refused: number[] = [];
  #retry: TimerHandle | null = null;
  #stopped: (() => void) | null = null;

  constructor(
    clock: Clock,
    remove: (file: number, done: Done) => void,
    fail: (error: DiskError) => void,
    onRemoved: () => void,
  ) {
    this.#clock = clock;
    this.#remove = remove;
    this.#fail = fail;
    this.#onRemoved = onRemoved;
  }

  /** Registers a reader of the current state, until `ended` is called. It sees no file after `lastFile`. */
  began(lastFile = Infinity): Reader {
    const reader = { began: this.#now, lastFile, held: [] };
    this.#readers.add(reader);
    return reader;
  }

  ended(reader: Reader): void {
    this.#readers.delete(reader);
    this.#holdOrRemove(reader.held);
  }

  /** Files up to this number would wait for a reader. A scan is brief, and counts only once it holds up others. */
  get heldUpTo(): number {
    let last = 0;
    for (const { held, lastFile } of this.#readers)
      if (lastFile < Infinity || held.length > 0) last = Math.max(last, lastFile);
    return last;
  }

  /** Files that no reader can see still take space. */
  get isRemoving(): boolean {
    return this.#busy || this.#refused.length > 0;
  }

  add(files: readonly number[]): void {
    const since = ++this.#now;
    this.#holdOrRemove(files.map((file) => ({ file, since })));
  }

  #holdOrRemove(files: readonly Unneeded[]): void {
    if (files.length === 0) return;
    const readers = [...this.#readers];
    for (const each of files) {
      const reader = readers.find(({ began, lastFile }) => began < each.since && each.file <= lastFile);
      if (reader === undefined) this.#files.push(each.file);
      else reader.held.push(each);
    }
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
    this.#remove(first, (error) => {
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
