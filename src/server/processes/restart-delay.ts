/** Backoff for restarting a crashed process: short at first, longer while it keeps crashing. Pure. */
import type { Millis } from "../../core/machine.ts";

const FIRST_MS = 250;
const MAX_MS = 30_000;
/** A process that has served for this long counts as healthy. */
const WELL_AFTER_MS = 60_000;

export class RestartDelay {
  #next: Millis = FIRST_MS;

  /** `servedFor`: how long the process that died had been ready; 0 when it never was. */
  after(servedFor: Millis): Millis {
    if (servedFor >= WELL_AFTER_MS) this.#next = FIRST_MS;
    const delay = this.#next;
    this.#next = Math.min(MAX_MS, delay * 2);
    return delay;
  }
}
