/**
 * Reads the listed values of an open store again and again, as `io/storage/leveldb/scrubber.ts` does with its tables,
 * and at the same pace.
 */
import { untilNextPeriod } from "../../../../core/algorithms/periods.ts";
import type { Millis } from "../../../../core/replication/machine.ts";
import type { Done, TimerHandle } from "../../../../core/world.ts";
import { successor } from "../keys.ts";
import type { BackgroundHost } from "./background.ts";
import { placeOf } from "./value-folder.ts";
import { LIST_START, type Listed, type ListPage } from "./value-list.ts";

const PAUSE: Millis = 5000;
/** What is read between two pauses; the last value may exceed the bytes. */
const STEP_BYTES = 2 * 1024 * 1024;
const STEP_VALUES = 256;

/** Divides the list into steps while a start reads it, so that restarts do not scrub the same values each time. */
export class ScrubberSteps {
  readonly #starts: Uint8Array[] = [];
  #bytes = Infinity;
  #values = 0;

  note({ key, reference }: Listed): void {
    if (this.#bytes >= STEP_BYTES || this.#values >= STEP_VALUES) {
      this.#starts.push(Uint8Array.from(key));
      this.#bytes = this.#values = 0;
    }
    this.#bytes += reference.length;
    this.#values++;
  }

  /** Where the first step begins, for a start at this time of the wall clock. */
  startAt(wall: Millis): Uint8Array {
    return this.#starts[Math.floor(wall / PAUSE) % this.#starts.length] ?? LIST_START;
  }
}

export class ValueScrubber {
  readonly #host: BackgroundHost;
  #from: Uint8Array;
  #timer: TimerHandle | null = null;

  constructor(host: BackgroundHost, from: Uint8Array) {
    this.#host = host;
    this.#from = from;
  }

  start(): void {
    const { clock } = this.#host;
    this.#timer = clock.setTimer(untilNextPeriod(PAUSE, clock.wall()), () => this.#step());
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #step(): void {
    const { list, readers } = this.#host;
    if (this.#host.isStopped()) return;
    if (list.size === 0) return this.start();
    const reader = readers.began();
    const ended: Done = (error) => {
      readers.ended(reader);
      if (error !== null) this.#host.failUnlessShort(error);
      if (!this.#host.isStopped()) this.start();
    };
    list.read(this.#from, STEP_VALUES, (error, page) =>
      error === null ? this.#verify(page!, 0, STEP_BYTES, ended) : ended(error),
    );
  }

  #verify(page: ListPage, at: number, bytes: number, done: Done): void {
    const entry = page.entries[at];
    if (entry === undefined) this.#from = page.next ?? LIST_START;
    if (entry === undefined || bytes <= 0 || this.#host.isStopped()) return done(null);
    this.#host.folder.read(placeOf(entry.reference), (error) => {
      if (error !== null) return done(error);
      this.#from = successor(entry.key);
      this.#verify(page, at + 1, bytes - entry.reference.length, done);
    });
  }
}
