import type { Millis } from "../../../core/machine.ts";
import type { Clock } from "../../../core/world.ts";

/**
 * How many groups that a node leads would be awake if none went back to sleep early. To count those that beat together would not do: a
 * crowd that dozes would seem to have gone, and wake up to be one again.
 *
 * Each group counts once in a period, and a period counts until the next one is over.
 */
export class Crowd {
  readonly #clock: Clock;
  readonly #length: Millis;
  #period = 0;
  #present = 0;
  #previous = 0;

  /** `length`: of a period; as long as a group stays awake after a request. */
  constructor(clock: Clock, length: Millis) {
    this.#clock = clock;
    this.#length = length;
  }

  get size(): number {
    this.#advance();
    return Math.max(this.#present, this.#previous);
  }

  /** A group is awake, or was asked in its sleep. `countedIn`: what this returned to it the last time. */
  count(countedIn: number | null): number {
    this.#advance();
    if (countedIn !== this.#period) this.#present++;
    return this.#period;
  }

  #advance(): void {
    const period = Math.floor(this.#clock.now() / this.#length);
    if (period === this.#period) return;
    this.#previous = period === this.#period + 1 ? this.#present : 0;
    this.#present = 0;
    this.#period = period;
  }
}
