/**
 * An in-memory index from key hash to the first byte of the stored record. An overwrite needs only the
 * record's kind, which a header's first byte gives. A LevelDB look-up costs ten times as much as one here,
 * and triggers compactions (docs/reference/performance.md, "Limits").
 *
 * An entry is 12 bytes: 80 bits of a keyed hash, a fingerprint of the record, and its first byte. Two records
 * that collide in all 80 bits would be confused. With ten million records the probability is below 10^-10, and
 * collisions cannot be crafted because the hash key is secret.
 *
 * There are 256 tables with linear probing (Knuth, TAOCP 3, 6.4), which grow one at a time to avoid pauses.
 * Once the memory limit is reached, new entries evict old ones. A Bloom filter of those, in the memory that the tables
 * leave, still tells most new keys from stored ones.
 */
import { BloomFilter } from "./bloom-filter.ts";
import { KeyedHash } from "./keyed-hash.ts";

/** Results of `find` and `firstByte` other than a byte. */
export const UNKNOWN = -2;
export const ABSENT = -1;

const TABLES = 256;
const WORDS = 3;
const ENTRY_BYTES = 4 * WORDS;
/** The bits of an entry's last word that describe the record. */
const SUMMARY = 0xffff;
/** A header has its key's version within these. */
const FINGERPRINT_BYTES = 24;
const FIRST_SLOTS = 64;
/** The maximum load factor of a table, in quarters. */
const FULL_QUARTERS = 3;

class Table {
  /** Three words an entry; no entry where the first one is 0. */
  words = new Int32Array(FIRST_SLOTS * WORDS);
  entries = 0;

  get slots(): number {
    return this.words.length / WORDS;
  }
}

/** A batch of index changes, applied together once the store has them. */
export class IndexChanges {
  words = new Int32Array(64 * (WORDS + 1));
  length = 0;

  add(first: number, second: number, third: number, summary: number): void {
    if (this.length === this.words.length) {
      const grown = new Int32Array(this.words.length * 2);
      grown.set(this.words);
      this.words = grown;
    }
    this.words[this.length] = first;
    this.words[this.length + 1] = second;
    this.words[this.length + 2] = third;
    this.words[this.length + 3] = summary;
    this.length += WORDS + 1;
  }
}

const NO_TABLES: readonly (Table | null)[] = Array.from({ length: TABLES }, () => null);

export class RecordIndex {
  readonly #hash: KeyedHash;
  /** Tables are allocated lazily: allocating all of them would be much of a simulated node's startup cost. */
  readonly #tables = NO_TABLES.slice();
  readonly #maxSlots: number;
  readonly #covers: (space: string) => boolean;
  #spaces = 0;
  readonly #filterBytes: number;
  /** Null until an entry is evicted. */
  #evicted: BloomFilter | null = null;

  /**
   * `key`: 16 secret bytes. `covers`: of these spaces, the records are indexed. The memory is `limitBytes` at
   * most, or 200 KiB if that is more; with 0 nothing is covered.
   */
  constructor(limitBytes: number, key: Uint8Array, covers: (space: string) => boolean) {
    this.#hash = new KeyedHash(key);
    this.#covers = limitBytes === 0 ? () => false : covers;
    let slots = FIRST_SLOTS;
    while (slots * 2 * ENTRY_BYTES * TABLES <= limitBytes) slots *= 2;
    this.#maxSlots = slots;
    this.#filterBytes = limitBytes - slots * ENTRY_BYTES * TABLES;
  }

  get entries(): number {
    return this.#tables.reduce((sum, table) => sum + (table?.entries ?? 0), 0);
  }

  /** No entry was ever evicted. */
  get lossless(): boolean {
    return this.#evicted === null;
  }

  /** So many entries were evicted that `mayHaveEvicted` holds for many other records. */
  get isOverfull(): boolean {
    return this.#evicted?.isFull === true;
  }

  /** If not, a record that is UNKNOWN was never added, or has been removed. */
  mayHaveEvicted(space: number, id: string): boolean {
    return this.#evicted?.mayHave(this.#hashed(space, id).second) === true;
  }

  /** Are the records of this space indexed? */
  covers(space: string): boolean {
    return this.#covers(space);
  }

  /** Numbers one space of one generation of one group. */
  newSpace(): number {
    return ++this.#spaces;
  }

  /** The first byte of the record, 0 for an empty one; or UNKNOWN. */
  find(space: number, id: string): number {
    const summary = this.summary(space, id);
    return summary === UNKNOWN ? UNKNOWN : summary & 0xff;
  }

  /** `summaryOf` the record, or UNKNOWN. */
  summary(space: number, id: string): number {
    const { first, second, third } = this.#hashed(space, id);
    const words = this.#tables[second >>> 24]?.words;
    if (words === undefined) return UNKNOWN;
    const at = slotOf(words, first, second, third) * WORDS;
    return words[at] === 0 ? UNKNOWN : words[at + 2]! & SUMMARY;
  }

  /** Records that the store has this record, or (null) no longer has it. */
  note(space: number, id: string, value: Uint8Array | null): void {
    const { first, second, third } = this.#hashed(space, id);
    this.#set(first, second, third, summaryOf(value));
  }

  /** Adds a change to `changes`, to take effect on `apply`. */
  prepare(changes: IndexChanges, space: number, id: string, value: Uint8Array | null): void {
    const { first, second, third } = this.#hashed(space, id);
    changes.add(first, second, third, summaryOf(value));
  }

  apply({ words, length }: IndexChanges): void {
    for (let at = 0; at < length; at += WORDS + 1)
      this.#set(words[at]!, words[at + 1]!, words[at + 2]!, words[at + 3]!);
  }

  #hashed(
    space: number,
    id: string,
  ): { readonly first: number; readonly second: number; readonly third: number } {
    const hash = this.#hash;
    hash.hash(space, id);
    // 0 marks a free slot, and the last bits are the record's.
    if (hash.first === 0) hash.first = 1;
    hash.third &= ~SUMMARY;
    return hash;
  }

  #set(first: number, second: number, third: number, summary: number): void {
    const table = (this.#tables[second >>> 24] ??= new Table());
    const { words } = table;
    const slot = slotOf(words, first, second, third);
    const isThere = words[slot * WORDS] !== 0;
    if (summary === ABSENT) {
      if (isThere) remove(table, slot);
    } else if (isThere) {
      words[slot * WORDS + 2] = third | summary;
    } else if (table.entries * 4 < table.slots * FULL_QUARTERS) {
      put(words, slot, first, second, third | summary);
      table.entries++;
    } else if (table.slots < this.#maxSlots) {
      grow(table);
      this.#set(first, second, third, summary);
    } else {
      let victim = first & (table.slots - 1);
      while (words[victim * WORDS] === 0) victim = (victim + 1) & (table.slots - 1);
      (this.#evicted ??= new BloomFilter(this.#filterBytes)).add(words[victim * WORDS + 1]!);
      remove(table, victim);
      this.#set(first, second, third, summary);
    }
  }
}

export function firstByteOf(value: Uint8Array | null | undefined): number {
  return value === null || value === undefined ? ABSENT : value.length === 0 ? 0 : value[0]!;
}

/** A fingerprint, which tells 255 of 256 versions of a record apart, and the first byte; or ABSENT. */
export function summaryOf(value: Uint8Array | null | undefined): number {
  if (value === null || value === undefined) return ABSENT;
  let sum = value.length;
  for (let at = Math.min(value.length, FINGERPRINT_BYTES) - 1; at > 0; at--)
    sum = (sum * 37 + value[at]!) & 0xff;
  return ((sum & 0xff) << 8) | firstByteOf(value);
}

function put(words: Int32Array, slot: number, first: number, second: number, rest: number): void {
  const at = slot * WORDS;
  words[at] = first;
  words[at + 1] = second;
  words[at + 2] = rest;
}

/** Where the entry stands, or else the free slot where it belongs. */
function slotOf(words: Int32Array, first: number, second: number, third: number): number {
  const last = words.length / WORDS - 1;
  for (let slot = first & last; ; slot = (slot + 1) & last) {
    const at = slot * WORDS;
    if (words[at] === 0) return slot;
    if (words[at] === first && words[at + 1] === second && (words[at + 2]! & ~SUMMARY) === third) return slot;
  }
}

/** Removes an entry, shifting later ones back towards their home slots. */
function remove(table: Table, slot: number): void {
  const { words } = table;
  const last = table.slots - 1;
  let gap = slot;
  for (let next = (gap + 1) & last; words[next * WORDS] !== 0; next = (next + 1) & last) {
    const home = words[next * WORDS]! & last;
    if (((next - home) & last) < ((next - gap) & last)) continue;
    words.copyWithin(gap * WORDS, next * WORDS, (next + 1) * WORDS);
    gap = next;
  }
  words[gap * WORDS] = 0;
  table.entries--;
}

function grow(table: Table): void {
  const old = table.words;
  const words = new Int32Array(old.length * 2);
  const last = words.length / WORDS - 1;
  for (let at = 0; at < old.length; at += WORDS) {
    const first = old[at]!;
    if (first === 0) continue;
    let slot = first & last;
    while (words[slot * WORDS] !== 0) slot = (slot + 1) & last;
    put(words, slot, first, old[at + 1]!, old[at + 2]!);
  }
  table.words = words;
}
