/**
 * Reads the files of an open store again and again, as `io/storage/leveldb/scrubber.ts` does with its tables,
 * and at the same pace.
 */
import { untilNextPeriod } from "../../../../core/algorithms/periods.ts";
import type { Millis } from "../../../../core/replication/machine.ts";
import type { Clock, DiskError, TimerHandle } from "../../../../core/world.ts";
import type { Reference } from "./reference.ts";
import type { UnneededFiles } from "./unneeded-files.ts";
import type { ValueFolder } from "./value-folder.ts";

const PAUSE: Millis = 5000;
/** Bytes read between two pauses; the last file may exceed this. */
const BYTES = 2 * 1024 * 1024;

export class ValueScrubber {
  readonly #clock: Clock;
  readonly #folder: ValueFolder;
  readonly #files: ReadonlyMap<number, Reference>;
  readonly #unneeded: UnneededFiles;
  readonly #report: (error: DiskError) => void;
  /** Files that come next in this round. */
  #left: number[] = [];
  #isFirstRound = true;
  #timer: TimerHandle | null = null;
  #stopped = false;

  /** `report` is called once and stops the scrubber. */
  constructor(
    clock: Clock,
    folder: ValueFolder,
    files: ReadonlyMap<number, Reference>,
    unneeded: UnneededFiles,
    report: (error: DiskError) => void,
  ) {
    this.#clock = clock;
    this.#folder = folder;
    this.#files = files;
    this.#unneeded = unneeded;
    this.#report = report;
  }

  start(): void {
    this.#timer = this.#clock.setTimer(untilNextPeriod(PAUSE, this.#clock.wall()), () => {
      if (this.#left.length === 0)
        this.#left = this.#isFirstRound ? this.#restOfRound() : [...this.#files.keys()];
      this.#isFirstRound = false;
      this.#look(BYTES);
    });
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  /** The wall clock decides where the first round begins, so that restarts do not read the same files each time. */
  #restOfRound(): number[] {
    const files = [...this.#files.values()];
    const total = files.reduce((sum, { length }) => sum + length, 0);
    let passed = (Math.floor(this.#clock.wall() / PAUSE) % Math.ceil(total / BYTES)) * BYTES;
    while (files.length > 0 && passed >= files.at(-1)!.length) passed -= files.pop()!.length;
    return files.map(({ file }) => file);
  }

  /** Skips the files that were removed since the round began. */
  #takeNext(): Reference | undefined {
    let next: Reference | undefined;
    while (next === undefined && this.#left.length > 0) next = this.#files.get(this.#left.pop()!);
    return next;
  }

  #look(bytes: number): void {
    if (this.#stopped) return;
    const reference = bytes > 0 ? this.#takeNext() : undefined;
    if (reference === undefined) return this.start();
    // Register as a reader, so that the file is not removed meanwhile.
    const reader = this.#unneeded.began(reference.file);
    this.#folder.read(reference, (error) => {
      this.#unneeded.ended(reader);
      if (error === null) this.#look(bytes - reference.length);
      // The file is read in the next round.
      else if (error.kind === "descriptors") this.#look(0);
      else if (!this.#stopped) this.#report(error);
    });
  }
}
