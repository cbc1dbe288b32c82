/**
 * Runs (src/server/resp/SPEC.md) that want the same keys go one after the other, whereas their commands would hold no
 * keys and share log entries. So if most runs of a node stand in a long line, it takes none for a while.
 */
import type { Millis } from "../../../core/replication/machine.ts";
import { failureReply } from "../../../data/engine/failures.ts";
import type { Commit } from "./attempt.ts";

const SHORT_LINE = 8;
/** A run in line costs as many rounds as so many commands one by one. */
const ROUNDS_OF_RUN = 4;
const MAX_SHARE_IN_LINE = 3 / 4;
const REFUSING_MS = 5000;

export const TOO_MANY_RUNS = failureReply("contended", "Too many pipelines have waited for the same keys.");

export class RunContention {
  #open = 0;
  readonly #inLine = new Set<Commit>();
  #refusesUntil: Millis = -Infinity;

  /** False: the run is refused. */
  begin(now: Millis): boolean {
    if (now < this.#refusesUntil) return false;
    this.#open++;
    return true;
  }

  /** For a run that has met a held key. False: it gives up. */
  joinsLine(run: Commit, now: Millis): boolean {
    const most = Math.max(
      SHORT_LINE,
      run.transaction.calls.length / ROUNDS_OF_RUN,
      MAX_SHARE_IN_LINE * this.#open,
    );
    if (this.#inLine.add(run).size > most) this.#refusesUntil = now + REFUSING_MS;
    return now >= this.#refusesUntil;
  }

  end(run: Commit): void {
    this.#open--;
    this.#inLine.delete(run);
  }
}
