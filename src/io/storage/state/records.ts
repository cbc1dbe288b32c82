/** One group's records, as the host and the data types see them. */
import { invariant } from "../../../core/assert.ts";
import type { GroupId } from "../../../core/ids.ts";
import type { LoadedRange, RangeRequest, RecordTap, RecordWriter } from "../../../core/records.ts";
import type { LogIndex } from "../../../core/replication/machine.ts";
import { type Clock, DiskError, type Done, type Store } from "../../../core/world.ts";
import type { Demand } from "../pacer.ts";
import type { Flusher } from "./flusher.ts";
import { bytesOf, loadInGroups, totalBytesOf } from "./group-load.ts";
import type { GroupState } from "./group-state.ts";
import type { ScanHost } from "./indexed-space.ts";
import { idOf, type KeyRange, LookupKey, spaceRange } from "./keys.ts";
import { LastStoredId, MISSES_FOR_A_READ } from "./last-stored-id.ts";
import { loadRange, loadRanks, type Source } from "./range-load.ts";
import { ABSENT, firstByteOf, summaryOf, UNKNOWN } from "./record-index.ts";
import { MISSES_FOR_A_FILTER } from "./stored-ids.ts";

/** Must be the same on every node, because the result of applying an entry depends on it. */
const WHOLE_BYTES = 64 * 1024 * 1024;

/**
 * A new collection of this size is cached as it is flushed. Reading its first elements back would make LevelDB
 * compact them; the many small collections are not worth a place.
 */
const RECORDS_TO_ADMIT = 256;

const isWholeSpace = ({ whole, from }: RangeRequest): boolean => whole === true && from === "";
const isHead = ({ head, from }: RangeRequest): boolean => head === true && from === "";

/** What the records need from the node's state store. */
export interface RecordsHost extends ScanHost {
  readonly clock: Clock;
  readonly demand: Demand;
  readonly flusher: Flusher;
  readonly loadBytes: number;
  loads(): number;
  entryDone(state: GroupState): void;
}

/**
 * Writes go to memory and reach the store in the background (see `flusher.ts`); what makes them durable is
 * the log. The host encloses every log entry in `begin` and `applied`, so that the store never holds half an
 * entry.
 */
export class ShardRecords implements RecordWriter {
  readonly #state: GroupState;
  readonly #host: RecordsHost;
  readonly #key = new LookupKey();
  #taps: Set<RecordTap> | null = null;

  constructor(state: GroupState, host: RecordsHost) {
    this.#state = state;
    this.#host = host;
  }

  get group(): GroupId {
    return this.#state.group;
  }

  /**
   * The last entry applied as a whole. After a restart: the last one in the store; the log goes on from
   * there.
   */
  get appliedIndex(): LogIndex {
    return this.#state.appliedIndex;
  }

  /** What the host gave with that entry; empty before the first one. */
  get meta(): Uint8Array {
    return this.#state.meta;
  }

  /** The store reflects the log up to here. */
  get flushedIndex(): LogIndex {
    return this.#state.durableIndex;
  }

  /** The last piece of a snapshot is being installed: nothing may be applied before its answer. */
  get installing(): boolean {
    return this.#state.switching;
  }

  /** Neither an entry nor a snapshot is half applied. */
  get isAtRest(): boolean {
    return !this.#state.midEntry && !this.#state.switching;
  }

  /** Changes when all records are replaced at once, which taps are not told about. */
  get generation(): number {
    return this.#state.generation;
  }

  /** Observes writes until the returned function is called. */
  tap(tap: RecordTap): () => void {
    (this.#taps ??= new Set()).add(tap);
    return () => {
      this.#taps?.delete(tap);
      if (this.#taps?.size === 0) this.#taps = null;
    };
  }

  /**
   * Every id that the space may contain. For the playground, which can list the store's keys synchronously.
   */
  idsIn(space: string, storedKeys: (range: KeyRange) => readonly Uint8Array[]): ReadonlySet<string> {
    const { overlay, flushing, prefix } = this.#state;
    const ids = new Set(storedKeys(spaceRange(prefix, space)).map(idOf));
    for (const layer of [overlay, flushing?.layer])
      for (const id of layer?.spaces.get(space)?.ids ?? []) ids.add(id);
    return ids;
  }

  /** Loads under way, of all groups of the node. */
  get loadsAtNode(): number {
    return this.#host.loads();
  }

  /** Throws `DiskError` when the store cannot be read; that is final for the node's storage. */
  get(space: string, id: string): Uint8Array | undefined {
    this.#host.demand.uses++;
    const state = this.#state;
    const written = state.overlay.get(space, id);
    if (written !== undefined) return written ?? undefined;
    if (state.dropped.size > 0 && state.dropped.has(space)) return undefined;
    if (state.flushing !== null) {
      const flushing = state.flushing.layer.get(space, id);
      if (flushing !== undefined) return flushing ?? undefined;
    }
    const cached = state.cache.get(space, id);
    if (cached !== undefined) return cached ?? undefined;
    const { index } = this.#host;
    if (!index.covers(space)) return this.#getUnindexed(space, id);
    const indexed = state.indexed(space, index);
    const expected = index.summary(indexed.number, id);
    if (expected === UNKNOWN && indexed.isComplete && !index.mayHaveEvicted(indexed.number, id))
      return undefined;
    const stored = this.#read(this.#key.make(state.prefix, space, id));
    if (expected !== UNKNOWN && expected !== summaryOf(stored) && !state.destroyed) throw this.#lost();
    if (stored !== undefined) state.cache.add(space, id, stored);
    else indexed.onLookUp(this.#host);
    return stored;
  }

  /** Absence is cached too: applications keep asking for fields that are not set. */
  #getUnindexed(space: string, id: string): Uint8Array | undefined {
    const state = this.#state;
    if (state.stored.lacks(space)) {
      const unflushed = state.overlay.spaces.get(space)?.size ?? 0;
      if (unflushed >= RECORDS_TO_ADMIT) state.cache.admit(space);
      return undefined;
    }
    const known = state.cache.known(space);
    const bound = known?.lastId?.bound ?? null;
    if ((bound !== null && id > bound) || known?.ids?.lacks(id) === true) return undefined;
    const stored = this.#read(this.#key.make(state.prefix, space, id));
    state.cache.add(space, id, stored ?? null);
    if (stored === undefined) this.#onMiss(space);
    return stored;
  }

  #onMiss(space: string): void {
    const { stored, cache, flushing, prefix } = this.#state;
    stored.onNeed(space, this.#host);
    const known = cache.known(space);
    if (known === undefined || ++known.misses < MISSES_FOR_A_READ || this.#host.closing) return;
    known.ids?.onMiss(this.#host);
    if (flushing?.layer.spaces.has(space) === true) return;
    known.lastId ??= new LastStoredId(spaceRange(prefix, space), this.#host);
    if (known.ids?.isFull ?? known.misses >= MISSES_FOR_A_FILTER)
      cache.renewFilter(space, known, () => spaceRange(prefix, space));
  }

  /** As `get`; what is in the store is looked up in memory, where the space is indexed. */
  firstByte(space: string, id: string): number {
    const state = this.#state;
    const written = state.overlay.firstByte(space, id);
    if (written !== undefined) return written;
    const { index } = this.#host;
    if (!index.covers(space)) return firstByteOf(this.get(space, id));
    if (state.dropped.size > 0 && state.dropped.has(space)) return ABSENT;
    if (state.flushing !== null) {
      const flushing = state.flushing.layer.firstByte(space, id);
      if (flushing !== undefined) return flushing;
    }
    const indexed = state.indexed(space, index);
    const found = index.find(indexed.number, id);
    if (found !== UNKNOWN) return found;
    if (indexed.isComplete && !index.mayHaveEvicted(indexed.number, id)) return ABSENT;
    const cached = state.cache.get(space, id);
    if (cached !== undefined) return firstByteOf(cached);
    const stored = this.#read(this.#key.make(state.prefix, space, id));
    if (stored !== undefined) index.note(indexed.number, id, stored);
    if (stored === undefined || index.lossless) indexed.onLookUp(this.#host);
    return firstByteOf(stored);
  }

  put(space: string, id: string, value: Uint8Array): void {
    this.#write(space, id, value);
  }

  delete(space: string, id: string): void {
    this.#write(space, id, null);
  }

  drop(space: string): void {
    const state = this.#state;
    invariant(state.midEntry, "records change only between begin and applied");
    if (state.dropped.has(space)) return;
    this.#host.flusher.overlayBytes += state.overlay.drop(space);
    state.dropped.add(space);
    state.cache.drop(space);
    state.stored.onNeed(space, this.#host);
  }

  /** The changes of one log entry begin. It may last over several turns, with loads in between. */
  begin(): void {
    const state = this.#state;
    invariant(!state.midEntry, "the entry before has been applied");
    invariant(!state.switching, "nothing is applied while a snapshot is being installed");
    invariant(!state.destroyed, "a destroyed group applies nothing");
    state.midEntry = true;
    this.#host.demand.uses++;
  }

  /**
   * The entry at `index` has been applied as a whole. `meta` is what the host wants back with this index
   * after a restart, or makes it; that is asked of the last entry only, before the next one begins or between
   * two. Bytes are kept, not copied. From now on the store may take this state over.
   */
  applied(index: LogIndex, meta: Uint8Array | (() => Uint8Array)): void {
    const state = this.#state;
    invariant(state.midEntry, "begin comes before applied");
    invariant(index > state.appliedIndex, "entries are applied in order, each once");
    state.midEntry = false;
    state.appliedIndex = index;
    state.meta = meta;
    this.#host.entryDone(state);
  }

  /** The result of `load`, if all of it is in memory. */
  cached(requests: readonly RangeRequest[]): readonly LoadedRange[] | undefined {
    const loaded: LoadedRange[] = [];
    for (const request of requests) {
      const range = this.#cachedRange(request);
      if (range === undefined) return undefined;
      loaded.push(range);
    }
    // Where `load` would stop early, the result must not depend on the cache.
    const totalBytes = totalBytesOf(requests);
    return totalBytes !== undefined && bytesOf(loaded) > totalBytes ? undefined : loaded;
  }

  /** Whether the request is for ranks, and its load would begin with a scan that may take seconds. */
  needsCounting(request: RangeRequest): boolean {
    return this.#state.cache.ranks.needsCounting(request);
  }

  #cachedRange(request: RangeRequest): LoadedRange | undefined {
    const { heads, spaces } = this.#state.cache;
    if (isHead(request)) return heads.get(request, this.#host.loadBytes);
    const entries = isWholeSpace(request) ? spaces.get(request.space) : undefined;
    return entries === undefined || entries.length > request.limit ? undefined : { entries, more: false };
  }

  /**
   * Reads ranges of spaces, all as of this moment, whatever is written or flushed before the answer. Never
   * calls back before it returns. A range ends at its limit or once its ids and values exceed `loadBytes`;
   * whether more follows is exact, and the same on every replica.
   */
  load(
    requests: readonly RangeRequest[],
    done: (error: DiskError | null, loaded?: readonly LoadedRange[]) => void,
  ): void {
    const totalBytes = totalBytesOf(requests);
    if (totalBytes !== undefined) return loadInGroups(this, requests, totalBytes, done);
    const state = this.#state;
    const host = this.#host;
    const limitBytes = ({ whole, bytes = Infinity }: RangeRequest): number =>
      Math.min(bytes, whole === true ? WHOLE_BYTES : host.loadBytes);
    const { clock } = host;
    host.demand.uses++;
    // Large ranges take many pages: a store that is to be closed reads none of them to the end.
    const store: Pick<Store, "range"> = {
      range: (range, page) => {
        if (host.closing) clock.defer(() => page(new DiskError("io", "state", "the store is being closed")));
        else host.store.range(range, page);
      },
    };
    const loaded = requests.map((request): LoadedRange | undefined => {
      if (state.dropped.has(request.space)) return { entries: [], more: false };
      return isHead(request) ? this.#cachedRange(request) : undefined;
    });
    const present = requests.map((_, i) => i).filter((i) => loaded[i] === undefined);
    if (present.length === 0) {
      clock.defer(() => done(null, loaded as LoadedRange[]));
      return;
    }
    const layers = [state.overlay, state.flushing?.layer ?? null];
    host.loading(1);
    const snapshot = host.store.snapshot();
    const limited = present.length > MAX_OPEN_RANGES ? limitingRanges(store) : store;
    const source: Source = { store: limited, clock, snapshot, prefix: state.prefix, layers };
    let left = present.length;
    let failure: DiskError | null = null;
    for (const i of present) {
      const request = requests[i]!;
      const keep = isWholeSpace(request) ? state.cache.spaces.expect(request.space) : undefined;
      const extension = isHead(request) ? state.cache.heads.extend(request, host.loadBytes) : undefined;
      const arrive: Done<LoadedRange> = (error, range) => {
        keep?.(range);
        failure ??= error;
        loaded[i] = extension === undefined ? range : extension.complete(range);
        if (--left > 0) return;
        snapshot.release();
        host.loading(-1);
        if (failure !== null) {
          if (!host.closing) host.fail(failure);
          done(failure);
        } else {
          done(null, loaded as LoadedRange[]);
        }
      };
      if (request.ranks === undefined)
        loadRange(source, extension?.request ?? request, limitBytes(request), arrive);
      else loadRanks(source, state.cache.ranks, request, WHOLE_BYTES, arrive);
    }
  }

  #write(space: string, id: string, value: Uint8Array | null): void {
    const state = this.#state;
    invariant(state.midEntry, "records change only between begin and applied");
    invariant(state.dropped.size === 0 || !state.dropped.has(space), "a dropped space is not used again");
    const { ranks } = state.cache;
    if (ranks.has(space))
      ranks.onWrite(space, id, Number(value !== null) - Number(this.firstByte(space, id) !== ABSENT));
    this.#host.flusher.overlayBytes += state.overlay.set(space, id, value);
    state.cache.spaces.onWrite(space, id, value);
    state.cache.heads.onWrite(space, id, value);
    if (this.#taps !== null) for (const tap of this.#taps) tap(space, id, value);
  }

  /** A look-up passes by a record whose key is damaged, so its checksum is never compared. */
  #lost(): DiskError {
    const error = new DiskError("corrupt", "state", `a record of group ${this.group} is missing or outdated`);
    this.#host.fail(error);
    return error;
  }

  #read(key: Uint8Array): Uint8Array | undefined {
    try {
      return this.#host.store.get(key);
    } catch (error) {
      if (error instanceof DiskError) this.#host.fail(error);
      throw error;
    }
  }
}

// Bounds the reads that one load has open in the store. Opening an iterator blocks the event loop for tens of
// microseconds, and a command with 100,000 keys may ask for a range of each.

export const MAX_OPEN_RANGES = 256;

/** Further reads wait their turn. They have to name a snapshot, since they begin later than they are asked. */
export function limitingRanges(store: Pick<Store, "range">): Pick<Store, "range"> {
  const waiting: Parameters<Store["range"]>[] = [];
  let next = 0;
  let open = 0;
  const start: Store["range"] = (range, done) =>
    store.range(range, (...page) => {
      if (next < waiting.length) start(...waiting[next++]!);
      else open--;
      done(...page);
    });
  return {
    range(range, done) {
      if (open === MAX_OPEN_RANGES) waiting.push([range, done]);
      else {
        open++;
        start(range, done);
      }
    },
  };
}
