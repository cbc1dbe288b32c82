/**
 * The calls of one object that have ended, on their way to the cluster. One commit is under way at a time.
 */
import type { Answer } from "../../../api/objects/messages.ts";
import type { Progress } from "../../../api/objects/served.ts";
import type { Operation } from "../../../client/calls/operation.ts";
import type { PendingWrites } from "../../../client/process/contexts.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { sharedTrace } from "../../classes/telemetry/traceparent.ts";
import type { Task } from "./tasks.ts";
import type { Extras } from "../storage/commits.ts";
import type { Fields } from "../base/fields.ts";
import type { ObjectStore } from "./store.ts";

/** A commit of this size takes no further call, and an object with twice as much to commit starts none. */
const FULL_COMMIT_BYTES = 1024 * 1024;
/** A session has to remember the reply of the transaction. */
const MAX_KEPT_PER_COMMIT = 128;
/** What a write counts besides its arguments, and in their place if an asynchronous schema has yet to give them. */
const WRITE_BYTES = 4 * 1024;
const UNENCODED_WRITE_BYTES = 128 * 1024;

export interface Ended {
  readonly task: Task;
  readonly answer: Answer;
  readonly fields: Fields;
  /** Resolves when `fields` is complete; null if it is. */
  readonly saving: Promise<void> | null;
  /** The next call need not wait for `saving`. */
  readonly admitsNext?: boolean;
  readonly progress: Progress;
  /** The writes of other keys. */
  readonly writes: readonly Operation<unknown>[];
  /** Keeps the reply under its idempotency key. */
  readonly kept: Operation<unknown> | undefined;
  readonly drops?: Extras["drops"];
}

interface Entry {
  readonly ended: Ended;
  /** It writes other keys, and yet the next call does not wait for it. */
  readonly isBatched: boolean;
  /** How many entries up to this one have written other keys, and are not batched. */
  readonly writers: number;
  bytes: number;
  isComplete: boolean;
  /** Why it will never be complete. */
  failure: Error | null;
  /** It commits with the next entry, or not at all. */
  joinsNext: boolean;
  /** Told whether it was committed. */
  listeners: ((isCommitted: boolean) => void)[] | null;
}

const hasWrites = ({ ended }: Entry): boolean => ended.writes.length > 0;

function bytesOfWrites({ ended: { writes } }: Entry): number {
  let bytes = 0;
  for (const { rest } of writes)
    bytes +=
      rest instanceof Promise
        ? UNENCODED_WRITE_BYTES
        : rest.reduce((sum, { length }) => sum + length, WRITE_BYTES);
  return bytes;
}

export interface CommitListener {
  /** The queue may admit calls again. */
  resume(): void;
  guard(step: () => void): void;
  onCommitted(ended: readonly Ended[]): void;
  /** `tasks`: all that were not committed, in order. `sole`: the failed commit's, if it had only one. */
  onFailed(error: Error, tasks: readonly Task[], sole: Task | null): void;
}

export class CommitQueue {
  isClosed = false;
  /** When a full disk last refused a commit. */
  refusedAt: Millis = -Infinity;
  #waitsForRoom = false;
  readonly #store: ObjectStore;
  readonly #listener: CommitListener;
  /** Those of the commit under way come first. */
  readonly #entries: Entry[] = [];
  #bytes = 0;
  /** How many entries that count as `writers` have been added, and how many of those have left. */
  readonly #writing = { added: 0, ended: 0 };
  #isCommitting = false;
  #holds = 0;
  #isHeldForTurn = false;
  /** The last entry when the next call began to wait. Generators may add further ones without end. */
  #awaited: Entry | undefined;
  /** How many of the next calls commit alone, to find the one for which a shared commit was refused. */
  #alone = 0;

  constructor(store: ObjectStore, listener: CommitListener) {
    this.#store = store;
    this.#listener = listener;
  }

  get isEmpty(): boolean {
    return this.#entries.length === 0;
  }

  /** Whether a new queue could take its place. */
  get isIdle(): boolean {
    return this.isEmpty && this.#holds === 0 && !this.isClosed;
  }

  /** A call waits for earlier writes that are not batched, since it may read them, and the cluster may refuse them. */
  get admitsCall(): boolean {
    if (this.#holds > 0 || this.#waitsForRoom || this.#bytes >= 2 * FULL_COMMIT_BYTES) return false;
    // A further refusal is likely, and each one makes all the calls behind it run again.
    if (this.#alone > 0 && !this.isEmpty) return false;
    const awaited = (this.#awaited ??= this.#entries.at(-1));
    if (awaited && !awaited.isComplete && awaited.ended.admitsNext !== true) return false;
    if (awaited && awaited.writers > this.#writing.ended) return false;
    this.#awaited = undefined;
    return true;
  }

  /** Admits no call until the event loop's turn has ended. What is added until then commits as one. */
  hold(loop: { defer(task: () => void): void }): void {
    if (this.#isHeldForTurn) return;
    this.#isHeldForTurn = true;
    const release = this.holdOpen();
    loop.defer(() => {
      this.#isHeldForTurn = false;
      release(null);
    });
  }

  /** As `hold`, until the returned function is called. With a failure, none of it commits. */
  holdOpen(): (failure: Error | null) => void {
    this.#holds++;
    return (failure) => {
      const last = this.#entries.at(-1);
      this.#holds--;
      if (last?.joinsNext === true) {
        last.failure ??= failure;
        last.joinsNext = this.#holds > 0;
      }
      this.#listener.guard(() => this.#commit());
      this.#listener.resume();
    };
  }

  /** Commits nothing more. The commit under way may still succeed. */
  close(): void {
    this.isClosed = true;
    for (const { listeners } of this.#entries.splice(0)) listeners?.forEach((listener) => listener(false));
  }

  add(ended: Ended): void {
    if (this.isClosed) return;
    const isBatched = ended.writes.length > 0 && ended.task.kind !== "step" && this.#store.batchesWrites;
    if (ended.writes.length > 0 && !isBatched) this.#writing.added++;
    const entry: Entry = {
      ended,
      isBatched,
      writers: this.#writing.added,
      bytes: 0,
      isComplete: false,
      failure: null,
      joinsNext: this.#holds > 0,
      listeners: null,
    };
    this.#entries.push(entry);
    if (ended.saving === null) return this.#onComplete(entry);
    this.#countBytes(entry);
    ended.saving.then(
      () => this.#entries.includes(entry) && this.#listener.guard(() => this.#onComplete(entry)),
      (error: Error) => {
        entry.failure = error;
        this.#listener.guard(() => this.#commit());
      },
    );
  }

  #countBytes(entry: Entry): void {
    this.#bytes -= entry.bytes;
    entry.bytes = entry.isBatched ? bytesOfWrites(entry) : 0;
    for (const value of entry.ended.fields.values()) entry.bytes += value?.length ?? 0;
    this.#bytes += entry.bytes;
  }

  #onComplete(entry: Entry): void {
    entry.isComplete = true;
    this.#countBytes(entry);
    this.#commit();
  }

  /** Resolves to whether all that it holds now gets committed. */
  committed(): Promise<boolean> {
    const last = this.#entries.at(-1);
    return new Promise((resolve) =>
      last === undefined ? resolve(!this.isClosed) : (last.listeners ??= []).push(resolve),
    );
  }

  /** Those that are not committed yet, if there are any. */
  batchedWrites(): PendingWrites | undefined {
    const last = this.#entries.findLast(({ isBatched }) => isBatched);
    return last && ((listener) => void (last.listeners ??= []).push(listener));
  }

  /** Commits each of the next `count` calls by itself, before the call after it runs. */
  separate(count: number): void {
    this.#alone = count;
  }

  /** Where the entries end that have to commit with the one at `from`. That is `from` if they are not ready. */
  #groupEnd(from: number): number {
    for (let at = from; this.#entries[at]?.isComplete === true && this.#entries[at]!.failure === null; at++)
      if (!this.#entries[at]!.joinsNext) return at + 1;
    return from;
  }

  /**
   * The size of an entry's writes, or Infinity if it shares no commit with any. Without `batchWrites` only generators
   * do: one that never yields would outrun its commits, and a refusal interrupts them all anyway.
   */
  #sharedBytes(entry: Entry): number {
    const { task } = entry.ended;
    const shares = task.kind === "step" ? task.passes === undefined : this.#store.batchesWrites;
    return shares ? bytesOfWrites(entry) : Infinity;
  }

  /** Why the next commit cannot be completed. */
  get #nextFailure(): Error | null {
    return this.#entries.find(({ failure, joinsNext }) => failure !== null || !joinsNext)?.failure ?? null;
  }

  #commit(): void {
    const first = this.#entries[0];
    if (this.#isCommitting || first === undefined) return;
    const failure = this.#nextFailure;
    if (failure !== null) return this.#onAnswer(failure, Number(first.failure !== null), 0);
    let end = this.#groupEnd(0);
    if (end === 0) return;
    this.#isCommitting = true;
    let { ended: last, bytes } = first;
    const { fields } = last;
    let { writes, drops } = last;
    const kept = last.kept === undefined ? [] : [last.kept];
    let traceparent = last.task.measurement?.traceparent;
    let count = 1;
    let shared = 0;
    for (let at = 0; at < end; at++) shared += this.#sharedBytes(this.#entries[at]!);
    const isAlone = this.#alone > 0;
    if (isAlone) this.#alone--;
    for (; ; count++) {
      if (count === end) {
        end = this.#groupEnd(count);
        if (end === count || isAlone || bytes >= FULL_COMMIT_BYTES || kept.length >= MAX_KEPT_PER_COMMIT)
          break;
        const group = this.#entries.slice(count, end);
        for (const entry of group) shared += this.#sharedBytes(entry);
        if ((writes.length > 0 || group.some(hasWrites)) && shared > FULL_COMMIT_BYTES) break;
      }
      const next = this.#entries[count]!;
      last = next.ended;
      if (last.writes.length > 0) writes = writes.concat(last.writes);
      if (last.kept !== undefined) kept.push(last.kept);
      traceparent = sharedTrace(traceparent, last.task.measurement?.traceparent);
      drops ??= last.drops;
      bytes += next.bytes;
      for (const [field, value] of last.fields) fields.set(field, value);
    }
    this.#store.commit(
      fields,
      last.progress,
      { writes, kept, traceparent, drops, waits: (now) => this.#onFull(now) },
      (error) => this.#listener.guard(() => this.#onAnswer(error, count, bytes)),
    );
  }

  /** Whether the commit waits for room (../SPEC.md, SV4). Only calls that nobody waits for any more would not run again. */
  #onFull(now: Millis): boolean {
    this.refusedAt = now;
    return (this.#waitsForRoom = this.#entries.some(
      ({ ended: { task } }) => task.kind !== "call" || task.request.kind === "message" || task.deadline > now,
    ));
  }

  #onAnswer(error: Error | null, count: number, bytes: number): void {
    this.#waitsForRoom = false;
    const entries = this.#entries.splice(0, error === null ? count : Infinity);
    this.#bytes = error === null ? this.#bytes - bytes : 0;
    this.#writing.ended = entries.at(-1)?.writers ?? this.#writing.ended;
    if (error !== null) this.#awaited = undefined;
    // Even if the failure may pass: one call's write to a shard that is down must not hold back the calls before it.
    if (error !== null && count > 1 && entries.slice(0, count).some(({ isBatched }) => isBatched))
      this.separate(count);
    this.#isCommitting = false;
    const hasNextFailed = this.#nextFailure !== null;
    if (!hasNextFailed) this.#commit();
    for (const { listeners } of entries) listeners?.forEach((listener) => listener(error === null));
    const tasks = entries.map(({ ended }) => ended);
    if (error === null) this.#listener.onCommitted(tasks);
    else
      this.#listener.onFailed(
        error,
        tasks.map(({ task }) => task),
        count === 1 ? tasks[0]!.task : null,
      );
    if (hasNextFailed) this.#commit();
  }
}
