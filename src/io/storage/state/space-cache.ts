/**
 * One group's small spaces that were loaded as a whole: the next HGETALL or SMEMBERS needs no iterator of the
 * store, which costs ten times the rest of the command. They follow writes, and share the bound of the record
 * cache.
 */
import { search } from "../../../core/algorithms/search.ts";
import { binaryBytes, ownString } from "../../../core/bytes.ts";
import type { LoadedRange, LoadedRecord } from "../../../core/records.ts";
import { Halves } from "./halves.ts";
import type { HeapBudget } from "./halves.ts";
import { SPACE_OVERHEAD } from "./layer.ts";

type Entries = LoadedRange["entries"];

/** An object, a string and two typed arrays. */
const ENTRY_OVERHEAD = 400;
const MAX_ENTRIES = 1000;
const MAX_BYTES = 1024 * 1024;
/** Each write copies the list, which is worthwhile only while the space is being read. */
const MAX_UNREAD_WRITES = 32;

interface Cached {
  /** Immutable, because readers keep references to it. */
  readonly entries: Entries;
  readonly bytes: number;
  unreadWrites: number;
}

export class SpaceCache {
  readonly #cached: Halves<Cached>;
  /** For each space, the load in flight that no write has invalidated. */
  readonly #loads = new Map<string, object>();

  constructor(budget: HeapBudget) {
    this.#cached = new Halves(budget);
  }

  get(space: string): Entries | undefined {
    const cached = this.#cached.get(space);
    if (cached === undefined) return undefined;
    cached.unreadWrites = 0;
    return cached.entries;
  }

  /**
   * The space is being loaded from its start. The function takes the result; undefined if the load has
   * failed.
   */
  expect(space: string): (range: LoadedRange | undefined) => void {
    const arrive = (range: LoadedRange | undefined): void => {
      if (this.#loads.get(space) !== arrive) return;
      this.drop(space);
      if (range === undefined || range.more || range.entries.length > MAX_ENTRIES) return;
      const bytes = range.entries.reduce((sum, { id, value }) => sum + costOf(id, value), SPACE_OVERHEAD);
      if (bytes > MAX_BYTES) return;
      const entries = range.entries.map(({ id, value }) => toKeep(id, value));
      this.#cached.add(space, { entries, bytes, unreadWrites: 0 });
    };
    if (!this.#loads.has(space)) this.#loads.set(space, arrive);
    return arrive;
  }

  onWrite(space: string, id: string, value: Uint8Array | null): void {
    if (this.#cached.isEmpty && this.#loads.size === 0) return;
    this.#loads.delete(space);
    const cached = this.#cached.take(space);
    if (cached === undefined || cached.unreadWrites === MAX_UNREAD_WRITES) return;
    const at = search(cached.entries.length, (i) => cached.entries[i]!.id >= id);
    const old = cached.entries[at]?.id === id ? cached.entries[at] : undefined;
    const bytes = cached.bytes + (value ? costOf(id, value) : 0) - (old ? costOf(id, old.value) : 0);
    if (bytes > MAX_BYTES) return;
    const added = value === null ? [] : [toKeep(id, value)];
    const entries = cached.entries.toSpliced(at, old ? 1 : 0, ...added);
    if (entries.length <= MAX_ENTRIES)
      this.#cached.add(space, { entries, bytes, unreadWrites: cached.unreadWrites + 1 });
  }

  drop(space: string): void {
    this.#loads.delete(space);
    this.#cached.take(space);
  }

  clear(): void {
    this.#loads.clear();
    this.#cached.clear();
  }

  age(): void {
    this.#cached.age();
  }
}

/** The value is copied, because a view would keep its whole slab alive. */
const toKeep = (id: string, value: Uint8Array): LoadedRecord => ({
  id: ownString(id),
  value: value.length === 0 ? value : new Uint8Array(value),
  idBytes: binaryBytes(id),
});

const costOf = (id: string, value: Uint8Array): number => ENTRY_OVERHEAD + 2 * id.length + value.length;
