/** How long a shard's answers usually take, so that a far shard's calls are not sent again for no reason. */
import type { Millis } from "../../core/machine.ts";

/** Weight of the latest answer in the mean. */
const WEIGHT = 1 / 8;
/** An answer is overdue after this multiple of the usual time. */
const OVERDUE = 3;
/** The configured timeout grows by at most this factor: answers that waited for a failover count too. */
const MAX_STRETCH = 4;

export class AnswerTimes {
  /** Kept apart: a leader answers reads by itself, and asks other nodes for writes. 0: not known yet. */
  #reads: Millis = 0;
  #writes: Millis = 0;

  add(isWrite: boolean, time: Millis): void {
    if (isWrite) this.#writes = averaged(this.#writes, time);
    else this.#reads = averaged(this.#reads, time);
  }

  timeout(isWrite: boolean, configured: Millis): Millis {
    const overdue = OVERDUE * (isWrite ? this.#writes : this.#reads);
    return Math.min(Math.max(configured, overdue), MAX_STRETCH * configured);
  }
}

const averaged = (mean: Millis, time: Millis): Millis => (mean === 0 ? time : mean + WEIGHT * (time - mean));
