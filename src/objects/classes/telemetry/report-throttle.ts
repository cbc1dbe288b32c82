import type { Millis } from "../../../core/replication/machine.ts";

const REPORT_EVERY_MS = 60_000;
const MAX_PROBLEMS = 1_000;

/** Lets a problem that each retry meets again reach `onError` once a minute. */
export class ReportThrottle {
  /** The oldest first. */
  readonly #reportedAt = new Map<string, Millis>();

  admits(problem: string, now: Millis): boolean {
    for (const [old, at] of this.#reportedAt) {
      if (now - at < REPORT_EVERY_MS && this.#reportedAt.size <= MAX_PROBLEMS) break;
      this.#reportedAt.delete(old);
    }
    if (this.#reportedAt.has(problem)) return false;
    this.#reportedAt.set(problem, now);
    return true;
  }
}
