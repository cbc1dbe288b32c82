/**
 * Flushes the overlays of all groups to the store in the background.
 *
 *     overlay --seal between entries--> flushing layer --one atomic write with the applied index--> store
 *
 * A group's layer is never split over two writes, so the store always holds the state after some entry;
 * several groups may share a write. Operations are made in pieces, so that a large layer does not hold up the
 * event loop.
 *
 * A layer that does not fit on the disk absorbs the later changes before it is tried again. So deleting what
 * it holds makes it fit, and it holds up no other group.
 */
import { type Backoff, delayAfter } from "../../../core/algorithms/backoff.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Clock, DiskError, Store, StoreOperation, TimerHandle } from "../../../core/world.ts";
import { Pacer } from "../pacer.ts";
import type { Demand } from "../pacer.ts";
import { encodeApplied } from "./control.ts";
import { EMPTY } from "./group-state.ts";
import type { GroupState, Sealed } from "./group-state.ts";
import { appliedKey, droppedSpaceKey, RecordKeys } from "./keys.ts";
import { Layer } from "./layer.ts";
import { UNCACHED } from "./record-cache.ts";
import type { RecordCache } from "./record-cache.ts";
import { IndexChanges } from "./record-index.ts";
import type { RecordIndex } from "./record-index.ts";

export interface FlushLimits {
  /** A flush starts when the overlays of all groups together hold this many bytes, */
  readonly flushBytes: number;
  /** or when an applied entry has waited this long. */
  readonly flushAge: Millis;
  /** Groups are gathered into one write until it has this many bytes. */
  readonly batchBytes: number;
}

export interface FlushHost {
  readonly store: Store;
  readonly clock: Clock;
  readonly demand: Readonly<Demand>;
  readonly limits: FlushLimits;
  readonly index: RecordIndex;
  readonly cache: RecordCache;
  groups(): Iterable<GroupState>;
  /** The layer is in the store. */
  flushed(state: GroupState, sealed: Sealed): void;
  /** Reports a permanent failure. */
  fail(error: DiskError): void;
}

interface Part {
  readonly state: GroupState;
  readonly sealed: Sealed;
  readonly operations: StoreOperation[];
}

/** A write being assembled. */
interface Batch {
  readonly parts: Part[];
  bytes: number;
  source: Iterator<StoreOperation> | null;
}

const newBatch = (): Batch => ({ parts: [], bytes: 0, source: null });

const BACKOFF: Backoff = { base: 250, cap: 2000 };
/**
 * Waiting for `flushBytes` pays only if records are overwritten meanwhile. Others are flushed at this size, while
 * V8 can still free them without a full collection.
 */
const EARLY_FLUSH_BYTES = 2 * 1024 * 1024;
const MIN_OVERWRITTEN_SHARE = 1 / 16;

export class Flusher {
  /** Bytes in all overlays, and in all layers being flushed. */
  overlayBytes = 0;
  flushingBytes = 0;
  /** Why nothing can be written at the moment. */
  problem: string | null = null;
  /** Completed writes and the records in them. */
  writes = 0;
  records = 0;
  /** Total bytes of all layers written. */
  flushedBytes = 0;

  readonly #host: FlushHost;
  readonly #keys = new RecordKeys();
  readonly #pacer: Pacer;
  #sealed: GroupState[] = [];
  #busy = false;
  /** The present overlays have had enough overwrites to wait for `flushBytes`. */
  #isWorthWaiting = false;
  #timer: TimerHandle | null = null;
  /** Groups whose layers did not fit on the disk, until the retry. */
  readonly #refused = new Set<GroupState>();
  #retry: TimerHandle | null = null;
  #retries = 0;
  #closing = false;
  #failed: DiskError | null = null;

  constructor(host: FlushHost) {
    this.#host = host;
    this.#pacer = new Pacer(host.clock, host.demand);
  }

  /** An entry was applied as a whole. */
  entryDone(state: GroupState): void {
    if (state.wantsFlush) this.want(state);
    if (!this.#busy) this.#flushIfDue();
  }

  #flushIfDue(): void {
    if (this.overlayBytes >= this.#host.limits.flushBytes || this.#isDueEarly()) this.#wantAll();
    else this.#watchAge();
  }

  #isDueEarly(): boolean {
    if (this.overlayBytes < EARLY_FLUSH_BYTES || this.#isWorthWaiting) return false;
    let overwritten = 0;
    for (const { overlay } of this.#host.groups()) overwritten += overlay.overwrittenBytes;
    this.#isWorthWaiting = overwritten >= MIN_OVERWRITTEN_SHARE * this.overlayBytes;
    return !this.#isWorthWaiting;
  }

  /**
   * Seals the group's overlay now or, in the middle of an entry or of another flush, as soon as it can be.
   */
  want(state: GroupState): void {
    if (this.#failed !== null || state.destroyed) return;
    if (state.midEntry || state.switching || state.flushing !== null) {
      state.wantsFlush = true;
      return;
    }
    state.wantsFlush = false;
    if (!state.dirty) return;
    const layer = state.overlay;
    seal(state, layer);
    this.overlayBytes -= layer.bytes;
    this.flushingBytes += layer.bytes;
    this.#enqueue(state);
  }

  /** Runs `run`, at once or later, at a moment when the store reflects at least what is applied now. */
  whenFlushed(state: GroupState, run: (error: DiskError | null) => void): void {
    if (this.#failed !== null || !state.dirty) {
      run(this.#failed);
      return;
    }
    state.waiters.push({ index: state.appliedIndex, run });
    this.want(state);
  }

  /**
   * Flushes these groups. One in the middle of an entry is waited for, except when the store is being closed.
   */
  flushAll(run: (error: DiskError | null) => void, groups = this.#host.groups()): void {
    const waiting = [...groups].filter((state) => state.dirty && !(this.#closing && state.midEntry));
    let left = waiting.length;
    let first: DiskError | null = null;
    if (left === 0) {
      run(this.#failed);
      return;
    }
    for (const state of waiting) {
      this.whenFlushed(state, (error) => {
        first ??= error;
        if (--left === 0) run(first);
      });
    }
  }

  /** Discards the unwritten layers of a group that was destroyed or replaced. */
  discard(state: GroupState): void {
    this.overlayBytes -= state.overlay.bytes;
    state.overlay = new Layer();
    if (state.flushing !== null) this.flushingBytes -= state.flushing.layer.bytes;
    state.flushing = null;
    state.wantsFlush = false;
    this.#refused.delete(state);
  }

  /** Resumes flushing after a snapshot installation, whether or not it succeeded. */
  resume(state: GroupState): void {
    if (state.flushing !== null) this.#enqueue(state);
    else if (state.wantsFlush) this.want(state);
    this.#answer(state);
  }

  /** Stops retrying: changes that cannot be written now remain in the log. */
  beginClosing(): void {
    this.#closing = true;
    this.#timer?.cancel();
    this.#retry?.cancel();
    this.#tryAgain();
  }

  /** The store failed for good, or is closed: nothing more is written. */
  fail(error: DiskError): void {
    this.#failed ??= error;
    this.#timer?.cancel();
    this.#retry?.cancel();
    for (const state of this.#host.groups()) failWaiters(state, this.#failed);
  }

  #wantAll(): void {
    this.#isWorthWaiting = false;
    for (const state of this.#host.groups()) {
      if (state.dirty || state.midEntry) this.want(state);
    }
  }

  #watchAge(): void {
    if (this.#timer !== null || this.#busy || this.#closing || this.#failed !== null) return;
    if (this.overlayBytes === 0 && ![...this.#host.groups()].some((state) => state.dirty)) return;
    this.#timer = this.#host.clock.setTimer(this.#host.limits.flushAge, () => {
      this.#timer = null;
      this.#wantAll();
    });
  }

  #enqueue(state: GroupState): void {
    this.#refused.delete(state);
    if (!this.#sealed.includes(state)) this.#sealed.push(state);
    if (this.#busy) return;
    this.#busy = true;
    this.#host.clock.defer(() => this.#gather(newBatch()));
  }

  /** Takes sealed groups until the write is large enough, and makes their operations piece by piece. */
  #gather(batch: Batch): void {
    this.#pacer.run((finish, records) => {
      const isMade = this.#failed !== null || this.#make(batch, records);
      finish();
      if (!isMade) this.#gather(batch);
      else if (batch.parts.length > 0) this.#write(batch.parts);
      else this.#rest();
    });
  }

  /** Generates at most `operations` operations. Returns true if they were the last. */
  #make(batch: Batch, operations: number): boolean {
    for (let left = operations; left > 0; left--) {
      const source = batch.source ?? this.#nextSource(batch);
      if (source === null) return true;
      const next = source.next();
      if (next.done === true) batch.source = null;
      else batch.parts.at(-1)!.operations.push(next.value);
    }
    return false;
  }

  /** Goes idle, unless enough changes have accumulated meanwhile. */
  #rest(): void {
    this.#busy = false;
    if (this.#refused.size === 0) {
      this.problem = null;
      this.#retries = 0;
    }
    this.#flushIfDue();
  }

  #nextSource(batch: Batch): Iterator<StoreOperation> | null {
    // On a full disk each group is written alone, as some may fit.
    if (this.problem !== null && batch.parts.length > 0) return null;
    while (batch.bytes < this.#host.limits.batchBytes) {
      const state = this.#sealed.shift();
      if (state === undefined) return null;
      const sealed = state.flushing;
      if (sealed === null || state.switching) continue;
      batch.parts.push({ state, sealed, operations: [] });
      batch.bytes += sealed.layer.bytes;
      batch.source = operationsOf(state, sealed, this.#keys, this.#host);
      return batch.source;
    }
    return null;
  }

  #write(parts: readonly Part[]): void {
    if (this.#failed !== null) return;
    // Since it was sealed, a group may have been destroyed or given up its place to a snapshot.
    const valid = parts.filter(({ state, sealed }) => state.flushing === sealed && !state.switching);
    if (valid.length === 0) {
      this.#gather(newBatch());
      return;
    }
    const operations = valid.length === 1 ? valid[0]!.operations : valid.flatMap((part) => part.operations);
    this.#host.store.write(operations, (error) => this.#written(valid, error));
  }

  #written(parts: readonly Part[], error: DiskError | null): void {
    if (this.#failed !== null) return;
    if (error !== null) {
      if (error.kind === "full") this.#tryLater(error, parts);
      else this.#host.fail(error);
      return;
    }
    if (this.#refused.size === 0) this.problem = null;
    this.writes++;
    for (const { state, sealed } of parts) {
      if (state.flushing !== sealed) continue;
      this.#host.index.apply(sealed.indexChanges);
      state.flushing = null;
      this.flushingBytes -= sealed.layer.bytes;
      this.flushedBytes += sealed.layer.bytes;
      this.records += sealed.layer.records;
      state.durableIndex = sealed.index;
      state.durableMeta = sealed.meta;
      for (const space of sealed.toPurge) state.listed.add(space);
      for (const space of sealed.layer.dropped) if (!state.listed.has(space)) state.forgetDropped(space);
      this.#host.flushed(state, sealed);
      if (state.wantsFlush) this.want(state);
      this.#answer(state);
    }
    this.#gather(newBatch());
  }

  /**
   * A full disk is transient: the layers stay in memory, serve reads, and are written when there is space.
   */
  #tryLater(error: DiskError, parts: readonly Part[]): void {
    this.problem = error.message;
    if (this.#closing) {
      for (const state of this.#host.groups()) failWaiters(state, error);
      return;
    }
    for (const { state } of parts) this.#refused.add(state);
    if (this.#retry === null) {
      this.#retry = this.#host.clock.setTimer(delayAfter(++this.#retries, BACKOFF), () => this.#tryAgain());
    }
    this.#gather(newBatch());
  }

  #tryAgain(): void {
    this.#retry = null;
    for (const state of this.#refused) {
      // A group that is switching to a snapshot comes back by `resume`.
      if (state.flushing === null || state.switching) continue;
      if (!state.midEntry) this.#absorbOverlay(state, state.flushing.layer);
      this.#enqueue(state);
    }
    this.#refused.clear();
    if (!this.#busy && this.#failed === null) this.#rest();
  }

  #absorbOverlay(state: GroupState, layer: Layer): void {
    this.overlayBytes -= state.overlay.bytes;
    this.flushingBytes -= layer.bytes;
    layer.absorb(state.overlay);
    this.flushingBytes += layer.bytes;
    seal(state, layer);
  }

  #answer(state: GroupState): void {
    const waiters = state.waiters;
    if (waiters.length === 0) return;
    state.waiters = waiters.filter((waiter) => waiter.index > state.durableIndex);
    for (const waiter of waiters) if (waiter.index <= state.durableIndex) waiter.run(null);
    if (state.waiters.length > 0) this.want(state);
  }
}

/** `layer` holds all changes of the group that the store lacks. */
function seal(state: GroupState, layer: Layer): void {
  state.overlay = new Layer();
  state.flushing = {
    layer,
    index: state.appliedIndex,
    meta: state.meta,
    indexChanges: new IndexChanges(),
    toPurge: [...layer.dropped].filter((space) => !state.stored.lacks(space)),
  };
}

/** Fails all waiters for this group's flush. */
export function failWaiters(state: GroupState, error: DiskError): void {
  const waiters = state.waiters;
  state.waiters = [];
  for (const waiter of waiters) waiter.run(error);
}

/**
 * Generates a layer's store operations, prepares the index changes, and updates the cache. The cache need not
 * wait for the write: until then the layer shadows these records, and a layer is discarded only together with
 * its group's cache.
 */
function* operationsOf(
  state: GroupState,
  sealed: Sealed,
  keys: RecordKeys,
  { index, cache }: FlushHost,
): Generator<StoreOperation> {
  for (const [space, changes] of sealed.layer.spaces) {
    // The group's records were replaced meanwhile: this layer says nothing about the new ones.
    if (state.flushing !== sealed) return;
    state.stored.note(space);
    const indexed = index.covers(space) ? state.indexed(space, index).number : 0;
    // Keys are likely to be read. Many other spaces are only written, or read as ranges.
    const cached = indexed > 0 ? state.cache.admit(space) : state.cache.numberOf(space);
    const { lastId, ids } = state.cache.known(space) ?? {};
    const bound = lastId?.bound ?? null;
    for (let at = 0; at < changes.size; at++) {
      const id = changes.ids[at]!;
      const value = changes.valueOfNth(at);
      if (value !== null) lastId?.note(id);
      else if (bound !== null && id > bound) continue;
      ids?.note(id, value === null);
      if (indexed > 0) index.prepare(sealed.indexChanges, indexed, id, value);
      if (cached !== UNCACHED) cache.update(cached, id, value);
      const key = keys.make(state.prefix, space, id);
      yield value === null ? { type: "delete", key } : { type: "put", key, value };
    }
  }
  for (const space of sealed.toPurge) {
    yield { type: "put", key: droppedSpaceKey(state.group, state.generation, space), value: EMPTY };
  }
  yield { type: "put", key: appliedKey(state.group), value: encodeApplied(sealed) };
}
