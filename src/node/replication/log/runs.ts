/**
 * Runs a replica's commands and reads to completion, including those that load records or span several
 * event-loop turns.
 */
import type { LoadedRange } from "../../../core/records.ts";
import type { Reply } from "../../../core/reply.ts";
import type { DiskError } from "../../../core/world.ts";
import type { Run, RunStep } from "../hosting/applier.ts";
import { forOneTurn } from "../hosting/one-turn.ts";
import type { OrderedReplica } from "./ordered-replica.ts";

export class Runs {
  readonly #replica: OrderedReplica;

  constructor(replica: OrderedReplica) {
    this.#replica = replica;
  }

  /** `done` is called in this turn unless there is much to do, or records have to be loaded on the way. */
  finish(run: Run, done: (replies: readonly Reply[]) => void, loaded?: readonly LoadedRange[]): void {
    const step = forOneTurn(this.#replica.host.clock, this.#replica.records, run, loaded);
    if (step.type === "done") {
      done(step.replies);
      return;
    }
    this.prepareNext(step, (ranges) => {
      this.#replica.guard(() => this.finish(run, done, ranges));
      this.#replica.onProgress();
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
      if (this.#replica.isStopped) return;
      if (error === null) goOn(loaded);
      else this.#replica.fail(error);
    };
    if (step.type === "load") this.#replica.records.load(step.requests, next);
    else this.#replica.host.clock.defer(() => next(null));
  }
}
