/**
 * Quorum reads: a *question* asks other replicas whether they see the same data. Short reads of one turn
 * share a question, which the machine and the other replicas treat as one read of all their items.
 *
 * ```
 *   read here ──▶ gathered ──▶ asked ──▶ the same everywhere ──▶ the reply that it had
 *                                   └──▶ merged here ──▶ read again
 * ```
 */
import { PendingMap } from "../../../core/algorithms/pending-map.ts";
import type { Hash64 } from "../../../core/encoding/hash64.ts";
import type { ErrorCode } from "../../../core/errors.ts";
import type { RequestId } from "../../../core/ids.ts";
import type { LogIndex } from "../../../core/replication/machine.ts";
import type { Seen } from "../../../core/replication/seen.ts";
import type { Reply } from "../../../core/reply.ts";
import { type MergingShard, type Reading, Trace } from "../../../data/merging/index.ts";
import type { Request } from "../request.ts";
import type { StateAccess } from "./state-access.ts";

export interface QuestionParts {
  readonly state: MergingShard;
  readonly access: StateAccess;
  appliedIndex(): LogIndex;
  /** The epoch of the quorum sets. */
  epoch(): number;
  newRequest(): RequestId;
  /** Whether the others see the same: `onReady` or `settle` follows. */
  ask(id: RequestId, r: number | null, reading: Uint8Array, digest: Hash64): void;
}

/** A read that has run here, and waits for the other replicas to confirm it. */
export interface QuorumRead {
  readonly request: Request;
  /** Rounds so far. The set of items that the read accesses may grow with the other replicas' answers. */
  readonly rounds: number;
  readonly reading: Reading;
  /** What this replica had in one epoch says nothing about the quorums of another. */
  readonly epoch: number;
  /** Undefined if the reply is too large to keep while waiting. */
  reply: Reply | undefined;
  readonly seen: Seen;
}

/**
 * `anew`: the shared question was refused as too large, or the holders have changed, so the read starts over and asks
 * alone.
 */
type ReadAgain = (read: QuorumRead, anew: boolean) => void;

/** Reads of one state, which have not been asked about yet. */
interface Gathering {
  readonly r: number | null;
  readonly index: LogIndex;
  readonly trace: Trace;
  readonly reads: QuorumRead[];
}

/**
 * One differing item makes the whole question be sent, merged and repaired, and each item takes a place in
 * the scoped causal context.
 */
const MAX_ITEMS = 16;
const MAX_BYTES = 4096;
/** A read that accessed more bytes is run again instead of keeping its reply. */
const MAX_KEPT_BYTES = 16 << 10;

export class QuorumReads {
  readonly #parts: QuestionParts;
  readonly #readAgain: ReadAgain;
  #gathering: Gathering | null = null;
  readonly #asked = new PendingMap<RequestId, readonly QuorumRead[]>();
  /** Reads waiting for the other replicas' data to be applied at `index`. */
  #waiting: { readonly index: LogIndex; readonly reads: readonly QuorumRead[] }[] = [];

  constructor(parts: QuestionParts, readAgain: ReadAgain) {
    this.#parts = parts;
    this.#readAgain = readAgain;
  }

  /** Must be called while the state is as the read saw it. */
  add(read: QuorumRead, r: number | null, trace: Trace, alone: boolean): void {
    const isShort = trace.scopes.length === 0 && trace.points.length <= MAX_ITEMS && trace.bytes <= MAX_BYTES;
    if (alone || !isShort) {
      this.#ask([read], r, trace);
      return;
    }
    if (this.#gathering !== null && !this.#fits(this.#gathering, r, trace)) this.#askGathered();
    const gathering = (this.#gathering ??= this.#gather(r));
    gathering.trace.include(trace);
    gathering.reads.push(read);
  }

  /** `merged`: the others had something else, which is applied at `index`. */
  onReady(id: RequestId, index: LogIndex, merged: boolean): void {
    const reads = this.#take(id);
    if (reads === undefined) return;
    if (index > this.#parts.appliedIndex() && merged) {
      this.#waiting.push({ index, reads });
      return;
    }
    for (const read of reads) {
      if (read.epoch !== this.#parts.epoch()) this.#readAgain(read, true);
      else if (merged || read.reply === undefined) this.#readAgain(read, false);
      else read.request.succeed(read.reply, read.seen);
    }
  }

  onApplied(index: LogIndex): void {
    if (this.#waiting.length === 0) return;
    const due = this.#waiting.filter((waiting) => waiting.index <= index);
    if (due.length === 0) return;
    this.#waiting = this.#waiting.filter((waiting) => waiting.index > index);
    for (const { reads } of due) for (const read of reads) this.#readAgain(read, false);
  }

  /** Returns false if `id` is not a question's. */
  settle(id: RequestId, error: ErrorCode | null): boolean {
    const reads = this.#take(id);
    if (reads === undefined) return false;
    const beginsAnew = error === "config-change-pending" || (error === "too-large" && reads.length > 1);
    if (beginsAnew) for (const read of reads) this.#readAgain(read, true);
    else if (error !== null) for (const { request } of reads) request.fail(error);
    return true;
  }

  sweep(): void {
    for (const [id, reads] of this.#asked) if (areSettled(reads)) this.#asked.delete(id);
    this.#waiting = this.#waiting.filter(({ reads }) => !areSettled(reads));
  }

  /** Returns the requests that will no longer be answered. */
  abandon(): Request[] {
    const reads = [
      ...this.#asked.values(),
      ...this.#waiting.map((waiting) => waiting.reads),
      this.#gathering?.reads ?? [],
    ];
    this.#asked.clear();
    this.#waiting = [];
    this.#gathering = null;
    return reads.flat().map(({ request }) => request);
  }

  #take(id: RequestId): readonly QuorumRead[] | undefined {
    const reads = this.#asked.get(id);
    if (reads !== undefined) this.#asked.delete(id);
    return reads;
  }

  #gather(r: number | null): Gathering {
    const parts = this.#parts;
    // Ask after the reads that are queued now, so that they can join the question.
    parts.access.queueRead(null, () => this.#askGathered());
    return { r, index: parts.appliedIndex(), trace: new Trace(), reads: [] };
  }

  /** One digest stands for one state. */
  #fits(gathering: Gathering, r: number | null, { points, bytes }: Trace): boolean {
    return (
      gathering.r === r &&
      gathering.index === this.#parts.appliedIndex() &&
      gathering.trace.points.length + points.length <= MAX_ITEMS &&
      gathering.trace.bytes + bytes <= MAX_BYTES
    );
  }

  #askGathered(): void {
    const gathering = this.#gathering;
    if (gathering === null) return;
    this.#gathering = null;
    this.#ask(gathering.reads, gathering.r, gathering.trace);
  }

  #ask(reads: readonly QuorumRead[], r: number | null, trace: Trace): void {
    const parts = this.#parts;
    const id = parts.newRequest();
    this.#asked.set(id, reads);
    parts.access.runRead(parts.state.describe(trace), ({ what, digest, bytes }) => {
      if (bytes > MAX_KEPT_BYTES) for (const read of reads) read.reply = undefined;
      parts.ask(id, r, what, digest);
    });
  }
}

const areSettled = (reads: readonly QuorumRead[]): boolean => reads.every(({ request }) => request.settled);
