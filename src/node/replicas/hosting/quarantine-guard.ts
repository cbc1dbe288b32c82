/**
 * The guard through which a replica runs its commands, so that quarantine (`src/node/replicas/quarantine`) can
 * intervene.
 */
import type { NodeId } from "../../../core/ids.ts";
import type { LoadedRange } from "../../../core/records.ts";
import type { LogIndex } from "../../../core/replication/machine.ts";
import type { Failure, Reply } from "../../../core/reply.ts";
import type { Batch, BatchObserver, Operation } from "../../../data/engine/log/batch.ts";

export interface AnyStep {
  readonly type: string;
  /** Set when a batch is done. */
  readonly replies?: readonly Reply[];
}

export interface Stepped<Step> {
  next(loaded?: readonly LoadedRange[]): Step;
}

export interface BatchState<Step> {
  start(batch: Batch, observer?: BatchObserver): Stepped<Step>;
}

export interface QuarantineGuard {
  /** The read replicas that must not get the log yet: they would apply a write that the others skip. */
  unfedReaders(): readonly NodeId[];
  /**
   * If false, the entry and all later ones have to wait. The replica is scheduled when that may have changed.
   */
  admits(index: LogIndex, command: Uint8Array): boolean;
  /** Starts an admitted entry. Operations that all replicas skip are answered with `quarantined`. */
  apply<Step extends AnyStep>(index: LogIndex, batch: Batch, state: BatchState<Step>): Stepped<Step>;
  /** `refused` makes the last step of a read that is quarantined, or throws an exception. */
  read<Step extends AnyStep>(
    operation: Operation,
    run: Stepped<Step>,
    refused: (reply: Failure) => Step,
  ): Stepped<Step>;
}
