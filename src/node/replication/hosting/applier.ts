/** What a replica applies committed commands to: a shard's data types, or the catalog. */
import type { LogIndex, Millis } from "../../../core/machine.ts";
import type { LoadedRange, RangeRequest } from "../../../core/records.ts";
import type { Reply } from "../../../core/reply.ts";
import type { Operation } from "../../../data/shard/batch.ts";
import type { WatchedKey } from "../../../data/engine/contract.ts";
import type { Obstacle } from "../../../data/shard/transactions/holds.ts";
import type { Prepared } from "../../../data/shard/transactions/open.ts";
import type { AttemptId } from "../../../data/shard/transactions/steps.ts";

export type RunStep =
  | { readonly type: "load"; readonly requests: readonly RangeRequest[] }
  /** To be continued in a later turn of the event loop. */
  | { readonly type: "pause" }
  /** One reply per operation of the command. */
  | { readonly type: "done"; readonly replies: readonly Reply[] };

/** A command half way: `next` goes on until a pause, until it needs records that have to be loaded, or is done. */
export interface Run {
  next(loaded?: readonly LoadedRange[]): RunStep;
}

/** A key that the read met is due by the caller's clock: it is to be repeated once the log time has reached `time`. */
export interface EarlyStep {
  readonly type: "early";
  readonly time: Millis;
}

export interface ReadRun {
  next(loaded?: readonly LoadedRange[]): RunStep | EarlyStep;
}

export interface Applier {
  /** Wall-clock time up to which the log has decided what expires. */
  readonly logTime: Millis;
  /** Only of shards: the number of the last command, and where the present history began (data/shard/new-history.ts). */
  readonly commandNumber?: number;
  readonly floor?: number;
  /** False: the command has to wait, and all behind it (`Sentry`). */
  admits?(index: LogIndex, command: Uint8Array): boolean;
  /** Starts a committed command. One at a time. `known`: what it was made of, where this node made it. */
  apply(index: LogIndex, command: Uint8Array, known: readonly Operation[] | null): Run;
  /** Starts a read of the present state, without what has expired by `now` (wall clock). Never changes anything. */
  read(operation: Operation, now: Millis): ReadRun;
  /** Transactions over several shards that hold keys here. */
  readonly prepared: ReadonlyMap<AttemptId, Prepared>;
  /** Those of them that a read has to wait for. `waited`: it has done so before. */
  obstaclesTo(read: Operation, now: Millis, waited: boolean): readonly Obstacle<AttemptId>[];
  /** Whether the key has been written since it had that version, as far as the log is applied. */
  isOutdated?(watched: WatchedKey): boolean;
  /** What has to survive besides the records; stored with the applied index, atomically. */
  meta(): Uint8Array;
  /** After a snapshot was installed: take over its records and meta. */
  restore(): void;
  /** Nothing is asked of it any more: stops what it has under way. */
  close(): void;
}
