/**
 * Runs a replica's commands and reads to completion, including those that load records or span several
 * event-loop turns.
 */
import type { LoadedRange } from "../../../core/records.ts";
import type { Reply } from "../../../core/reply.ts";
import type { Clock, DiskError } from "../../../core/world.ts";
import type { ShardRecords } from "../../../io/storage/state/records.ts";
import type { Run, RunStep } from "../hosting/applier.ts";
import { forOneTurn } from "../hosting/one-turn.ts";

export interface RunsHost {
  readonly clock: Clock;
  /** Runs work that may meet a broken invariant or an unreadable disk. */
  guard(work: () => void): void;
  isStopped(): boolean;
  fail(error: Error): void;
  /** A run has made progress in a turn of its own, which may unblock others. */
  onProgress(): void;
}

export class Runs {
  readonly #host: RunsHost;
  readonly #records: ShardRecords;

  constructor(host: RunsHost, records: ShardRecords) {
    this.#host = host;
    this.#records = records;
  }

  /** `done` is called in this turn unless there is much to do, or records have to be loaded on the way. */
  finish(run: Run, done: (replies: readonly Reply[]) => void, loaded?: readonly LoadedRange[]): void {
    const step = forOneTurn(this.#host.clock, this.#records, run, loaded);
    if (step.type === "done") {
      done(step.replies);
      return;
    }
    this.prepareNext(step, (ranges) => {
      this.#host.guard(() => this.finish(run, done, ranges));
      this.#host.onProgress();
    });
  }

  /**
   * Waits for what a run needs next: records from disk, or a later turn. Does not call back once the replica
   * has stopped.
   */
  prepareNext(
    step: Exclude<RunStep, { readonly type: "done" }>,
    goOn: (loaded?: readonly LoadedRange[]) => void,
  ): void {
    const next = (error: DiskError | null, loaded?: readonly LoadedRange[]): void => {
      if (this.#host.isStopped()) return;
      if (error === null) goOn(loaded);
      else this.#host.fail(error);
    };
    if (step.type === "load") this.#records.load(step.requests, next);
    else this.#host.clock.defer(() => next(null));
  }
}
