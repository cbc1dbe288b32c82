/** Times an optimistic attempt, to estimate how long the next one would take. */
import type { Millis } from "../../core/machine.ts";

export class AttemptTimer {
  readonly began: Millis;
  /** A request that waited longer, for an outage or under heavy contention, says little about the next one. */
  readonly longestUsualWait: Millis;
  readonly #clock: { now(): Millis };
  #excess = 0;

  /** `timeout` is that of all attempts together. */
  constructor(clock: { now(): Millis }, timeout: Millis) {
    this.began = clock.now();
    this.longestUsualWait = timeout / 10;
    this.#clock = clock;
  }

  /** Only the slowest request is discounted, as concurrent ones wait for the same outage. */
  async request<R>(reply: Promise<R>): Promise<R> {
    const sent = this.#clock.now();
    try {
      return await reply;
    } finally {
      this.#excess = Math.max(this.#excess, this.#clock.now() - sent - this.longestUsualWait);
    }
  }

  /** The time until `end`, without an unusual wait. */
  usualTimeUntil(end: Millis): Millis {
    return Math.max(0, end - this.began - this.#excess);
  }
}
