/** How long a shard's answers usually take, so that a far shard's calls are not sent again for no reason. */
import type { Millis } from "../../core/replication/machine.ts";
import type { Consistency } from "../../core/replication/replications.ts";

/** Weight of the latest answer in the mean. */
const WEIGHT = 1 / 8;
/** An answer is overdue after this multiple of the usual time. */
const OVERDUE = 3;
/** The configured timeout grows by at most this factor: answers that waited for a failover count too. */
const MAX_STRETCH = 4;
/** Reads that always take this long have far to go, as in `src/node/network/peers/round-trips.ts`. */
const FAR_MS = 25;
/** A far read is hedged no sooner than after this multiple of the quickest answers. */
const HEDGE_MARGIN = 1.25;

export class AnswerTimes {
  /** What a write takes when it waits for no other. 0: not known yet. */
  quickestWrite: Millis = 0;
  /** Kept apart: a leader answers reads by itself, and asks other nodes for writes. 0: not known yet. */
  #reads: Millis = 0;
  #writes: Millis = 0;
  /**
   * The quickest recent answers to reads that may be hedged. It falls at once and rises slowly, so it follows
   * the distance, which delays every answer, and not one slow node, whose reads a hedge answers.
   */
  readonly #quickest: Record<Consistency, Millis> = { linearizable: 0, sequential: 0, stale: 0 };

  add(isWrite: boolean, time: Millis): void {
    if (isWrite && (this.#writes === 0 || time < this.quickestWrite)) this.quickestWrite = time;
    if (isWrite) this.#writes = averaged(this.#writes, time);
    else this.#reads = averaged(this.#reads, time);
  }

  addHedgeable(consistency: Consistency, time: Millis): void {
    const before = this.#quickest[consistency];
    this.#quickest[consistency] = Math.min(time, before + WEIGHT * (time - before));
  }

  /** A hedge that leaves before any answer can arrive would only double every read. */
  hedgeDelay(consistency: Consistency, configured: Millis): Millis {
    const quickest = this.#quickest[consistency];
    return quickest < FAR_MS ? configured : Math.max(configured, HEDGE_MARGIN * quickest);
  }

  timeout(isWrite: boolean, configured: Millis): Millis {
    const overdue = OVERDUE * (isWrite ? this.#writes : this.#reads);
    return Math.min(Math.max(configured, overdue), MAX_STRETCH * configured);
  }
}

const averaged = (mean: Millis, time: Millis): Millis => (mean === 0 ? time : mean + WEIGHT * (time - mean));
