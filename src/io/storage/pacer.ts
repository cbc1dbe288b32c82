/**
 * Paces background work. The work is done in pieces, each in its own event-loop turn:
 *
 *     piece --yield for one turn--> was the store used recently?
 *         no:  the next piece
 *         yes: a pause, then the next piece
 *
 * Without foreground requests, work runs at full speed. With them, a short piece, which blocks the event
 * loop, is followed by a pause of three times its duration, so most requests do not meet it. A long piece has
 * mostly waited for the disk or the CPU, and is followed by an equal pause: more would not help requests, and
 * the work would never finish on a busy node.
 *
 * The longer a piece had to wait, the larger it may be. When turns are short, a small piece is barely
 * noticed; when they are long, the work needs its share to keep up.
 */
import type { Millis } from "../../core/replication/machine.ts";
import type { Clock } from "../../core/world.ts";
import { OperationQueue } from "./disk/operation-queue.ts";

/** Counts foreground operations. */
export interface Demand {
  uses: number;
}

/** The pause after a short piece as a multiple of its duration, capped at `REST_OF_SHORT`. */
const REST = 3;
const REST_OF_SHORT: Millis = 4;
/** Foreground use within this time counts as recent. Also the longest pause. */
const RECENT_USE_MS: Millis = 100;

const MIN_RECORDS = 256;
/** Some 0.2 ms of work for each millisecond of waiting. */
const PER_MILLISECOND = 256;
const MAX_RECORDS = 4096;

/** One piece of work, which calls `finish` when done. `records` is its suggested size. */
export type Piece = (finish: () => void, records: number) => void;

/** Copying or checksumming so many bytes takes about as long as handling a record. */
const BYTES_PER_RECORD = 1024;

/** How many of a piece's `records` one with this value counts as. */
export const weightOf = (value: Uint8Array): number => 1 + Math.floor(value.length / BYTES_PER_RECORD);

/** Runs the pieces of one kind of work sequentially, in order of arrival. */
export class Pacer {
  readonly #clock: Pick<Clock, "now" | "defer" | "setTimer">;
  readonly #demand: Readonly<Demand>;
  readonly #pieces = new OperationQueue();
  #usesSeen = 0;
  #usedAt: Millis = -Infinity;

  constructor(clock: Pick<Clock, "now" | "defer" | "setTimer">, demand: Readonly<Demand>) {
    this.#clock = clock;
    this.#demand = demand;
  }

  /** Runs the piece at once if no other is running and the last pause has ended. */
  run(piece: Piece): void {
    const asked = this.#clock.now();
    this.#pieces.run((next) => {
      const began = this.#clock.now();
      const records = Math.floor((began - asked) * PER_MILLISECOND);
      piece(() => this.#finished(began, next), Math.min(MAX_RECORDS, Math.max(MIN_RECORDS, records)));
    });
  }

  #finished(began: Millis, next: () => void): void {
    const clock = this.#clock;
    const ended = clock.now();
    clock.defer(() => {
      const now = clock.now();
      if (this.#demand.uses !== this.#usesSeen) {
        this.#usesSeen = this.#demand.uses;
        this.#usedAt = now;
      }
      const took = ended - began;
      const rest =
        Math.min(Math.max(took, Math.min(REST * took, REST_OF_SHORT)), RECENT_USE_MS) - (now - ended);
      if (rest > 0 && now - this.#usedAt < RECENT_USE_MS) clock.setTimer(rest, next);
      else next();
    });
  }
}
