/** Measures how long one kind of disk operation takes, including operations that never complete. */
import type { Millis } from "../../core/replication/machine.ts";
import type { Clock } from "../../core/world.ts";

/** The upper bounds of the buckets of `Latency.totals`. */
export const LATENCY_BOUNDS: readonly Millis[] = [0.25, 1, 2.5, 5, 15, 50, 150, 500, 1500, 5000, Infinity];

export class Latency {
  /** Of all completed operations: their number by bucket, and the sums of their durations and of the squares. */
  readonly totals = { counts: LATENCY_BOUNDS.map(() => 0), sum: 0, squares: 0 };
  readonly #clock: Clock;
  #pending = 0;
  #allowance: Millis = 0;
  /** When an operation last completed, or began while none was pending. Queueing is not counted. */
  #since: Millis = -Infinity;
  #last: Millis = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** `allowance`: the time that the operation may take for its size, which is not counted. */
  begin(allowance: Millis): void {
    if (this.#pending++ === 0) this.#since = this.#clock.now();
    this.#allowance += allowance;
  }

  /** Takes the same `allowance` as `begin`. */
  end(allowance: Millis): void {
    const now = this.#clock.now();
    this.#last = Math.max(0, now - this.#since - this.#allowance);
    const took = now - this.#since;
    this.totals.counts[LATENCY_BOUNDS.findIndex((bound) => took <= bound)]!++;
    this.totals.sum += took;
    this.totals.squares += this.#last ** 2;
    this.#since = now;
    this.#pending--;
    this.#allowance -= allowance;
  }

  /** The duration of the last operation, or the wait for the next one if that is longer. */
  get current(): Millis {
    if (this.#pending === 0) return this.#last;
    return Math.max(this.#last, this.#clock.now() - this.#since - this.#allowance);
  }

  get idleFor(): Millis {
    return this.#pending > 0 ? 0 : this.#clock.now() - this.#since;
  }
}
