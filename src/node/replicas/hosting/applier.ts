/** The state machine to which a replica applies committed commands: a shard's data types, or the catalog. */
import type { WatchedKey } from "../../../api/operation.ts";
import type { LoadedRange, RangeRequest } from "../../../core/records.ts";
import type { LogIndex, Millis } from "../../../core/replication/machine.ts";
import type { Reply } from "../../../core/reply.ts";
import type { Bound } from "../../../data/engine/limits/bound.ts";
import type { Operation } from "../../../data/engine/log/batch.ts";
import type { Blocker } from "../../../data/engine/transactions/holds.ts";
import type { Prepared } from "../../../data/engine/transactions/open-transactions.ts";
import type { AttemptId } from "../../../data/engine/log/transaction-steps.ts";
import type { Refusals } from "../refusals.ts";

export type RunStep =
  | { readonly type: "load"; readonly requests: readonly RangeRequest[] }
  /** To be continued in a later turn of the event loop. */
  | { readonly type: "pause"; readonly isLarge?: true }
  /** One reply per operation of the command. */
  | { readonly type: "done"; readonly replies: readonly Reply[] };

/** A command in progress. `next` runs until it pauses, needs records loaded, or is done. */
export interface Run {
  next(loaded?: readonly LoadedRange[]): RunStep;
}

/**
 * The read met a key that has expired by the caller's clock. Repeat it once the log time has reached `time`.
 */
export interface EarlyStep {
  readonly type: "early";
  readonly time: Millis;
}

export interface ReadRun {
  next(loaded?: readonly LoadedRange[]): RunStep | EarlyStep;
}

export interface Applier {
  /** A command that changes nothing. Default: an empty batch. */
  readonly noChange?: Uint8Array;
  /** Wall-clock time up to which the log has decided what expires. */
  readonly logTime: Millis;
  /**
   * Shards only: the number of the last command, and where the current history began
   * (data/shard/new-history.ts).
   */
  readonly commandNumber?: number;
  readonly floor?: number;
  /** Shards only: the size limit. */
  readonly bound?: Bound | null;
  readonly evictor?: RoomMaker;
  /** Shards only: the writes that have met damage. */
  readonly refusals?: Refusals;
  /** If false, the command and all later ones have to wait (`QuarantineGuard`). */
  admits?(index: LogIndex, command: Uint8Array): boolean;
  /** Starts a committed command, one at a time. `known`: its operations, if this node proposed it. */
  apply(index: LogIndex, command: Uint8Array, known: readonly Operation[] | null): Run;
  /**
   * Starts a read of the current state, hiding keys that have expired by `now` (wall clock). Never changes
   * anything.
   */
  read(operation: Operation, now: Millis): ReadRun;
  /** Transactions over several shards that hold keys here. */
  readonly prepared: ReadonlyMap<AttemptId, Prepared>;
  /** The prepared transactions that block a read. `waited`: the read has waited before. */
  blockersOf(read: Operation, now: Millis, waited: boolean): readonly Blocker<AttemptId>[];
  /** Whether the key has been written since it had that version, as far as the log is applied. */
  isOutdated?(watched: WatchedKey): boolean;
  /** State to persist besides the records. It is stored atomically with the applied index. */
  meta(): Uint8Array;
  /** After a snapshot was installed: take over its records and meta. */
  restore(): void;
  /** Stops the work in progress. No further calls follow, unless it is reopened. */
  close(): void;
  /** The replica of the next protocol generation takes it over. */
  reopen?(): void;
}

/** What makes room for the writes that wait at a size limit. */
export interface RoomMaker {
  /** How often it has begun to ask the other shards for room, and which of these polls last found none. */
  readonly polls: number;
  readonly lastVainPoll: number;
  onWritesHeld(areHeld: boolean): void;
}
