/**
 * A cache of stored records, with one size limit for the whole node. Small records are packed
 * (`packed-records.ts`); large ones are objects (`halves.ts`).
 *
 * Writes do not touch the cache: the layers shadow it, and a flush updates it before dropping its layer.
 *
 * Records are keyed by a space number that is never reused, so forgetting the number invalidates the whole
 * space in constant time.
 */
import { Halves, HeapBudget } from "./halves.ts";
import type { Weighed } from "./halves.ts";
import { HeadCache } from "./head-cache.ts";
import type { KeyRange } from "./keys.ts";
import type { LastStoredId } from "./last-stored-id.ts";
import { recordCost } from "./layer.ts";
import { PackedRecords } from "./packed-records.ts";
import { RankIndexes } from "./rank-index.ts";
import { SpaceCache } from "./space-cache.ts";
import { FIRST_FILTER_BYTES, StoredIds } from "./stored-ids.ts";

/** The share of memory for heap objects: large records, whole spaces, heads, and space numbers. */
const HEAP_SHARE = 1 / 4;
/** A map slot, a short string and an object. */
const NUMBER_BYTES = 128;

/** No space has this number. */
export const UNCACHED = 0;

interface LargeRecord extends Weighed {
  readonly value: Uint8Array;
}

interface KnownSpace extends Weighed {
  readonly number: number;
  /** Look-ups in the store that found nothing. */
  misses: number;
  lastId: LastStoredId | null;
  readonly ids: StoredIds | null;
}

export class RecordCache {
  readonly budget: HeapBudget;
  readonly #packed: PackedRecords;
  readonly #large: Halves<LargeRecord>;
  readonly #parts = new Set<CachePart>();
  #spaces = UNCACHED;

  constructor(limitBytes: number) {
    this.budget = new HeapBudget(limitBytes * HEAP_SHARE, () => {
      this.#large.age();
      for (const part of this.#parts) part.age();
    });
    this.#packed = new PackedRecords(limitBytes * (1 - HEAP_SHARE));
    this.#large = new Halves(this.budget);
  }

  get bytes(): number {
    return this.budget.bytes + this.#packed.bytes;
  }

  /** One group's share. */
  part(): CachePart {
    const part = new CachePart(this);
    this.#parts.add(part);
    return part;
  }

  forget(part: CachePart): void {
    part.clear();
    this.#parts.delete(part);
  }

  newSpace(): number {
    return ++this.#spaces;
  }

  dropSpace(space: number): void {
    this.#packed.drop(space);
  }

  /** Null: the store is known to lack the record. */
  get(space: number, id: string): Uint8Array | null | undefined {
    const small = this.#packed.get(space, id);
    if (small !== undefined || this.#large.isEmpty) return small;
    return this.#large.get(nameOf(space, id))?.value;
  }

  /** Adds what was read from the store after a cache miss; null: there is no such record. */
  add(space: number, id: string, value: Uint8Array | null): void {
    if (this.#packed.admits(id, value)) this.#packed.set(space, id, value);
    else if (value !== null) this.#large.add(nameOf(space, id), { value, bytes: recordCost(id, value) });
  }

  /**
   * The record is being flushed; null: its deletion. A large value is not kept, as it may be a view that
   * holds on to much more.
   */
  update(space: number, id: string, value: Uint8Array | null): void {
    if (!this.#large.isEmpty) this.#large.take(nameOf(space, id));
    if (value !== null && this.#packed.admits(id, value)) this.#packed.set(space, id, value);
    else this.#packed.delete(space, id);
  }
}

export class CachePart {
  readonly spaces: SpaceCache;
  readonly heads: HeadCache;
  /** They have bounds of their own and do not age, because each costs a scan. */
  readonly ranks = new RankIndexes();
  readonly #cache: RecordCache;
  readonly #numbers: Halves<KnownSpace>;

  constructor(cache: RecordCache) {
    this.#cache = cache;
    this.spaces = new SpaceCache(cache.budget);
    this.heads = new HeadCache(cache.budget);
    this.#numbers = new Halves(cache.budget);
  }

  get(space: string, id: string): Uint8Array | null | undefined {
    const number = this.numberOf(space);
    return number === UNCACHED ? undefined : this.#cache.get(number, id);
  }

  add(space: string, id: string, value: Uint8Array | null): void {
    this.#cache.add(this.admit(space), id, value);
  }

  known(space: string): KnownSpace | undefined {
    return this.#numbers.get(space);
  }

  numberOf(space: string): number {
    return this.#numbers.get(space)?.number ?? UNCACHED;
  }

  /** The space's number, a new one if it has none. */
  admit(space: string): number {
    const known = this.numberOf(space);
    if (known !== UNCACHED) return known;
    const number = this.#cache.newSpace();
    this.#numbers.add(space, { number, bytes: NUMBER_BYTES, misses: 0, lastId: null, ids: null });
    return number;
  }

  /** Gives a known space a new filter of its ids, if the cache has room for one of that size. */
  renewFilter(space: string, known: KnownSpace, range: () => KeyRange): void {
    const size = known.ids?.nextBytes ?? FIRST_FILTER_BYTES;
    const bytes = NUMBER_BYTES + size;
    if (!this.#cache.budget.admits(bytes)) return;
    this.#numbers.take(space);
    this.#numbers.add(space, { ...known, bytes, ids: new StoredIds(range(), size) });
  }

  drop(space: string): void {
    this.spaces.drop(space);
    this.heads.drop(space);
    this.ranks.drop(space);
    const known = this.#numbers.take(space);
    if (known !== undefined) this.#cache.dropSpace(known.number);
  }

  clear(): void {
    this.spaces.clear();
    this.heads.clear();
    this.ranks.clear();
    for (const { number } of this.#numbers.clear()) this.#cache.dropSpace(number);
  }

  age(): void {
    this.spaces.age();
    this.heads.age();
    this.#numbers.age();
  }
}

const nameOf = (space: number, id: string): string => `${space} ${id}`;
