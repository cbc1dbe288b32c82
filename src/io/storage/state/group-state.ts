/**
 * A node's in-memory state for one group's records. Data only: the logic is in the modules that change it.
 */
import type { GroupId } from "../../../core/ids.ts";
import type { LogIndex } from "../../../core/replication/machine.ts";
import type { DiskError } from "../../../core/world.ts";
import type { ImportProgress } from "./control.ts";
import { IndexedSpace } from "./indexed-space.ts";
import { recordPrefix } from "./keys.ts";
import { Layer } from "./layer.ts";
import type { CachePart } from "./record-cache.ts";
import type { IndexChanges, RecordIndex } from "./record-index.ts";
import { StoredSpaces } from "./stored-spaces.ts";

export const EMPTY = new Uint8Array(0);

/**
 * A layer that ends at an entry's boundary and is on its way to the store. Not changed while it is being
 * written.
 */
export interface Sealed {
  readonly layer: Layer;
  readonly index: LogIndex;
  readonly meta: Uint8Array;
  /** Changes to apply to the record index once the layer is in the store. */
  readonly indexChanges: IndexChanges;
  /** The dropped spaces that may have records in the store. The others need no purging. */
  readonly toPurge: readonly string[];
}

/** Waits until everything up to `index` is in the store. */
export interface FlushWaiter {
  readonly index: LogIndex;
  readonly run: (error: DiskError | null) => void;
}

/** A read looks in the overlay, then in the flushing layer, then in the cache, then in the store. */
export class GroupState {
  readonly group: GroupId;
  generation: number;
  nextGeneration: number;
  /** The key prefix of the current generation's records. */
  prefix: Uint8Array;

  overlay = new Layer();
  flushing: Sealed | null = null;
  readonly cache: CachePart;
  /** Spaces that are in the node's index of records, by their names. */
  readonly #indexed = new Map<string, IndexedSpace>();
  /** The group was empty when this process opened it, so the index has seen every stored record. */
  beganEmpty = false;
  #stored: StoredSpaces | null = null;
  /** Every dropped space whose records may still be in the store. They are hidden from reads. */
  readonly dropped = new Set<string>();
  /** The dropped spaces that are on the store's purge list. */
  readonly listed = new Set<string>();

  /** The last entry that was applied as a whole, and what the host gave with it. */
  appliedIndex: LogIndex = 0;
  #meta: Uint8Array | (() => Uint8Array) = EMPTY;
  /** The log index that the stored records reflect. */
  durableIndex: LogIndex = 0;
  durableMeta: Uint8Array = EMPTY;

  /** Between `begin` and `applied`: the overlay must not be sealed now. */
  midEntry = false;
  /** To be sealed as soon as it can be. */
  wantsFlush = false;
  /** A received snapshot is about to take the place of the records. */
  switching = false;
  destroyed = false;
  waiters: FlushWaiter[] = [];
  import: ImportProgress | null = null;
  /** See `StateStore.copiedAt`. */
  copiedAt: LogIndex = 0;

  constructor(group: GroupId, cache: CachePart, generation = 1, nextGeneration = 2) {
    this.group = group;
    this.cache = cache;
    this.generation = generation;
    this.nextGeneration = nextGeneration;
    this.prefix = recordPrefix(group, generation);
  }

  /** Computed lazily, since one flush covers many entries. Must not be read in the middle of an entry. */
  get meta(): Uint8Array {
    if (typeof this.#meta === "function") this.#meta = this.#meta();
    return this.#meta;
  }

  set meta(meta: Uint8Array | (() => Uint8Array)) {
    this.#meta = meta;
  }

  /** A space in the index of this generation's records. */
  indexed(space: string, index: RecordIndex): IndexedSpace {
    let indexed = this.#indexed.get(space);
    if (indexed === undefined) {
      indexed = new IndexedSpace(space, this, index.newSpace());
      this.#indexed.set(space, indexed);
    }
    return indexed;
  }

  /** The index already has all stored records of the space, under this number. */
  adoptIndexed(space: string, number: number): void {
    this.#indexed.set(space, new IndexedSpace(space, this, number, true));
  }

  get stored(): StoredSpaces {
    return (this.#stored ??= new StoredSpaces(this.prefix, this.beganEmpty));
  }

  /** Call once a dropped space is purged. Its index entries remain under a number that is never looked up. */
  forgetDropped(space: string): void {
    this.dropped.delete(space);
    this.listed.delete(space);
    this.#indexed.delete(space);
    // A flush that was under way at the drop may have given it a number again.
    this.cache.drop(space);
  }

  /** The records are those of another generation from now on; `empty`: there are none yet. */
  adopt(generation: number, index: LogIndex, meta: Uint8Array, empty: boolean): void {
    this.switching = false;
    this.generation = generation;
    this.prefix = recordPrefix(this.group, generation);
    this.appliedIndex = this.durableIndex = index;
    this.meta = this.durableMeta = meta;
    this.import = null;
    this.dropped.clear();
    this.listed.clear();
    this.cache.clear();
    this.#indexed.clear();
    this.#stored = null;
    this.beganEmpty = empty;
  }

  /** The store lacks something that has been applied. */
  get dirty(): boolean {
    return this.appliedIndex > this.durableIndex;
  }
}
