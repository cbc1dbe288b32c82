/**
 * When background work goes on, and how much of it at once. It is done in pieces, each in a turn of the event loop of its own:
 *
 *     piece --a turn for everybody else--> did anybody use the store lately?
 *         no:  the next piece
 *         yes: a rest, and then the next one
 *
 * While nobody waits for an answer, work is done as fast as it can be. While somebody does, a short piece, which holds up the event loop, is followed by
 * a rest of three times its time, so that most requests do not meet it. A long one has mostly waited, for the disk or the processor, and the others
 * get as long: more would not help them, and the work would never end on a busy node.
 *
 * A piece may be larger the longer it had to wait. Where turns are short, a small one is hardly felt; where much goes on and turns are long, the
 * work needs its share, or it would fall behind what it follows.
 */
import type { Millis } from "../../core/machine.ts";
import type { Clock } from "../../core/world.ts";
import { OperationQueue } from "./disk/operation-queue.ts";

/** Counts what those who wait for an answer do. */
export interface Demand {
  uses: number;
}

/** The rest after a short piece, in times of the piece; up to so many milliseconds. */
const REST = 3;
const REST_OF_SHORT: Millis = 4;
/** Who was there comes again within this time, or is hardly there at all. No rest is longer either. */
const LATELY: Millis = 100;

const LEAST = 256;
/** Some 0.2 ms of work for each millisecond of waiting. */
const PER_MILLISECOND = 256;
const MOST = 4096;

/** Calls `finish` when it is done. `records`: how many it should take, if it has a choice. */
export type Piece = (finish: () => void, records: number) => void;

/** For one kind of work: its pieces are done one after another, in the order in which they came. */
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

  /** At once, if no other piece is under way and the last one has had its rest. */
  run(piece: Piece): void {
    const asked = this.#clock.now();
    this.#pieces.run((next) => {
      const began = this.#clock.now();
      const records = Math.floor((began - asked) * PER_MILLISECOND);
      piece(() => this.#finished(began, next), Math.min(MOST, Math.max(LEAST, records)));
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
      const rest = Math.min(Math.max(took, Math.min(REST * took, REST_OF_SHORT)), LATELY) - (now - ended);
      if (rest > 0 && now - this.#usedAt < LATELY) clock.setTimer(rest, next);
      else next();
    });
  }
}
