/** Stands between one replica and the commands that it runs, for quarantine (`src/node/quarantine`). */
import type { LogIndex } from "../../../core/machine.ts";
import type { LoadedRange } from "../../../core/records.ts";
import type { Failure, Reply } from "../../../core/reply.ts";
import type { Batch, BatchObserver, Operation } from "../../../data/shard/batch.ts";

export interface AnyStep {
  readonly type: string;
  /** Of a batch that is done. */
  readonly replies?: readonly Reply[];
}

export interface Stepped<Step> {
  next(loaded?: readonly LoadedRange[]): Step;
}

export interface BatchState<Step> {
  start(batch: Batch, observer?: BatchObserver): Stepped<Step>;
}

export interface Sentry {
  /** False: the entry has to wait, and all behind it. The replica is scheduled when that may have changed. */
  admits(index: LogIndex, command: Uint8Array): boolean;
  /** Starts an admitted entry, without the operations that all replicas skip: their reply is `quarantined`. */
  apply<Step extends AnyStep>(index: LogIndex, batch: Batch, state: BatchState<Step>): Stepped<Step>;
  /** `refused` makes the last step of a read that is quarantined, or throws an exception. */
  read<Step extends AnyStep>(
    operation: Operation,
    run: Stepped<Step>,
    refused: (reply: Failure) => Step,
  ): Stepped<Step>;
}
