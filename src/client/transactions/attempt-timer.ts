/** Times an optimistic attempt, to estimate how long the next one would take. */
import type { Millis } from "../../core/machine.ts";

/** A request that takes longer has probably waited out an outage, which says little about the next one. */
const LONGEST_USUAL_WAIT_MS = 3000;

export class AttemptTimer {
  readonly #began: Millis;
  readonly #clock: { now(): Millis };
  #excess = 0;

  constructor(clock: { now(): Millis }) {
    this.#began = clock.now();
    this.#clock = clock;
  }

  /** Only the slowest request is discounted, as concurrent ones wait for the same outage. */
  async request<R>(reply: Promise<R>): Promise<R> {
    const sent = this.#clock.now();
    try {
      return await reply;
    } finally {
      this.#excess = Math.max(this.#excess, this.#clock.now() - sent - LONGEST_USUAL_WAIT_MS);
    }
  }

  /** The time until `end`, without an unusual wait. */
  usualTimeUntil(end: Millis): Millis {
    return Math.max(0, end - this.#began - this.#excess);
  }
}
