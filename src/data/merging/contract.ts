/**
 * The interface of a shard in a merging keyspace: a flat map from *items* to dot stores, under one causal
 * context for the whole shard (Almeida, Shoker, Baquero 2018; one context for many objects: Gonçalves et al.
 * 2017, "DottedDB", without its per-node logs).
 *
 * An item is the unit of merging: a register, a key's counter, a set member or a hash field. Its address is
 * key, kind and part. Every write of an item takes its own dot, so a dot always has one address. **Removal
 * leaves nothing behind**: a dot that is in the context but not in the item was removed. There are no
 * tombstones to collect; a replica that returns after a year brings dots that the others already know, so
 * they are not resurrected.
 */
import type { OwnDelta, StateAnswer, StateQuery, Summary } from "../../core/merging.ts";
import type { Hash64 } from "../../core/hash64.ts";
import type { LoadedRange, RangeRequest } from "../../core/records.ts";
import type { Reply } from "../../core/reply.ts";
import type { Batch } from "../engine/batch.ts";
import type { CommandCall } from "../engine/contract.ts";
import type { PauseStep } from "../engine/work.ts";
import type { Trace } from "./reading.ts";

export interface LoadStep {
  readonly type: "load";
  readonly requests: readonly RangeRequest[];
}

/** The result of a batch of commands. */
export interface BatchDone {
  readonly type: "done";
  /** One per operation, in order. */
  readonly replies: readonly Reply[];
  /** The delta of all operations together; null if nothing changed. */
  readonly delta: OwnDelta | null;
}

export interface BatchRun {
  next(loaded?: readonly LoadedRange[]): LoadStep | PauseStep | BatchDone;
}

/**
 * `taken` is false if the delta was rejected because more than `maxCloud` events before it would be missing.
 */
export interface MergeDone {
  readonly type: "done";
  readonly taken: boolean;
}

export interface MergeRun {
  next(loaded?: readonly LoadedRange[]): LoadStep | PauseStep | MergeDone;
}

export interface ReadDone {
  readonly type: "done";
  readonly reply: Reply;
  /** Which items and ranges the read looked at. Null: the read did not ask for it. */
  readonly trace: Trace | null;
}

/** A trace in the form that `StateQuery` takes: the items read, and a summary of their contents. */
export interface Description {
  readonly type: "done";
  readonly what: Uint8Array;
  readonly digest: Hash64;
  /** Size of the items that it describes. */
  readonly bytes: number;
}

export interface DescriptionRun {
  next(loaded?: readonly LoadedRange[]): LoadStep | PauseStep | Description;
}

export interface ReadRun {
  next(loaded?: readonly LoadedRange[]): LoadStep | PauseStep | ReadDone;
}

export interface QueryRun {
  next(
    loaded?: readonly LoadedRange[],
  ): LoadStep | PauseStep | { readonly type: "done"; readonly answer: StateAnswer };
}

/**
 * Mirrors `ShardMachine`: nothing else is called during a batch or a merge; reads and queries run between
 * them.
 */
export interface MergingShardState {
  readonly summary: Summary;
  /** Keys of the shard, including those that are due but not yet freed. */
  readonly keys: number;
  /** Whether a batch or a merge is running. */
  readonly busy: boolean;
  /** Small; the host stores it with the applied index, in one atomic write with the records. */
  encodeMeta(): Uint8Array;
  /** The range to load first and pass to `open`: the leaves of the Merkle tree. */
  readonly opening: RangeRequest;
  open(loaded: LoadedRange): void;
  /** Begins a batch of commands of this replica. */
  start(batch: Batch): BatchRun;
  /**
   * Begins joining a delta. Malformed input throws `CodecError` in the first steps, before anything has
   * changed.
   */
  merge(delta: Uint8Array): MergeRun;
  /** Adopts the causal context of a replica that has nothing this one lacks. */
  adopt(context: Uint8Array): void;
  /** `now`: the wall clock; what expires is decided by it. `trace`: the trace is wanted. */
  read(call: CommandCall, now: number, trace: boolean): ReadRun;
  /** Describes a trace that has ranges. Must run before the state changes. */
  describe(trace: Trace): DescriptionRun;
  query(query: StateQuery): QueryRun;
}
