/** Wraps checks, reads and batches so that the detector knows which operation is running. */
import type { IncidentReport, Fingerprint } from "../../../api/quarantine.ts";
import { InvariantError } from "../../../core/assert.ts";
import type { LoadedRange } from "../../../core/records.ts";
import type { Failure } from "../../../core/reply.ts";
import type { CommandCall } from "../../../data/engine/contract.ts";
import { failureReply } from "../../../data/engine/failures.ts";
import { refuseMalformed } from "../../../data/engine/malformed.ts";
import type { Batch, BatchObserver, Operation } from "../../../data/engine/log/batch.ts";
import type { AnyStep, BatchState, Stepped } from "../hosting/quarantine-guard.ts";
import type { Applying, Detector } from "./detector.ts";
import { identify } from "./operations.ts";
import type { QuarantineStore } from "./store.ts";

const refuse = (store: QuarantineStore, report: IncidentReport): Failure =>
  failureReply("quarantined", store.refuse(report));

/**
 * `refuseMalformed` under watch. It runs wherever a client connects, so a request that crashes it could reach
 * every node.
 */
export function watchedCheck(
  detector: Detector,
  store: QuarantineStore,
  operation: Operation & CommandCall,
): Failure | null {
  const known = store.quarantined.find(operation);
  if (known !== undefined) return refuse(store, known);
  try {
    detector.enter(operation, null, "check");
    const refusal = refuseMalformed(operation);
    detector.leave(false);
    return refusal;
  } catch (error) {
    const report = detector.threw(error);
    if (report === null) throw error;
    return refuse(store, report);
  }
}

export class WatchedRead<Step extends AnyStep> implements Stepped<Step> {
  readonly #detector: Detector;
  readonly #store: QuarantineStore;
  readonly #operation: Operation;
  readonly #run: Stepped<Step>;
  readonly #refused: (reply: Failure) => Step;

  constructor(
    detector: Detector,
    store: QuarantineStore,
    operation: Operation,
    run: Stepped<Step>,
    refused: (reply: Failure) => Step,
  ) {
    this.#detector = detector;
    this.#store = store;
    this.#operation = operation;
    this.#run = run;
    this.#refused = refused;
  }

  next(loaded?: readonly LoadedRange[]): Step {
    const detector = this.#detector;
    // The read may have passed the router before it was quarantined.
    const known = this.#store.quarantined.find(this.#operation);
    if (known !== undefined) return this.#refuse(known);
    try {
      detector.enter(this.#operation, null);
      const step = this.#run.next(loaded);
      detector.leave(step.type === "done");
      return step;
    } catch (error) {
      // A read changes nothing, so the process can go on. A broken invariant stops its replica, as always.
      const report = detector.threw(error);
      if (report === null || error instanceof InvariantError) throw error;
      return this.#refuse(report);
    }
  }

  #refuse(report: IncidentReport): Step {
    return this.#refused(refuse(this.#store, report));
  }
}

export class WatchedBatch<Step extends AnyStep> implements Stepped<Step>, BatchObserver {
  readonly #detector: Detector;
  readonly #applying: Applying;
  readonly #operations: readonly Operation[];
  readonly #run: Stepped<Step>;
  #done = 0;

  constructor(detector: Detector, applying: Applying, batch: Batch, state: BatchState<Step>) {
    this.#detector = detector;
    this.#applying = applying;
    this.#operations = batch.operations;
    this.#run = state.start(batch, this);
  }

  next(loaded?: readonly LoadedRange[]): Step {
    try {
      this.#enter();
      const step = this.#run.next(loaded);
      this.#detector.leave(false);
      return step;
    } catch (error) {
      // The state in memory is half changed: only a replay from disk restores it.
      this.#detector.threw(error);
      throw error;
    }
  }

  onOperationDone(): void {
    this.#detector.leave(true);
    this.#done++;
    this.#enter();
  }

  #enter(): void {
    if (this.#done < this.#operations.length)
      this.#detector.enter(this.#operations[this.#done]!, this.#applying);
  }
}

/** Runs a batch as if it did not contain these, and answers them `quarantined`. */
export function skipping<Step extends AnyStep>(
  skipped: readonly Fingerprint[],
  batch: Batch,
  start: (rest: Batch) => Stepped<Step>,
): Stepped<Step> {
  const refusals = batch.operations
    .map(identify)
    .map((fingerprint) =>
      skipped.includes(fingerprint)
        ? failureReply("quarantined", `All replicas skip it (fingerprint ${fingerprint}).`)
        : null,
    );
  const run = start({ ...batch, operations: batch.operations.filter((_, at) => refusals[at] === null) });
  return {
    next(loaded) {
      const step = run.next(loaded);
      const { replies } = step;
      let next = 0;
      return replies === undefined
        ? step
        : { ...step, replies: refusals.map((refusal) => refusal ?? replies[next++]!) };
    },
  };
}
