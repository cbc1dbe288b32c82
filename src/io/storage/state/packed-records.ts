/**
 * Small records side by side in blocks of bytes, where the garbage collector has nothing to look at. A cache:
 * it may forget any record at any time.
 *
 *     hash -> table -> bucket of 16 slots -> place in a block:  | header | id | value | spare |
 *
 * A new value takes the place of the old one if it fits there, so readers get copies. Otherwise it is
 * appended. The cache takes a new block only if none is half unused, so its size follows the records that
 * exist, and not those that have come and gone. At its limit the blocks are swept in turn, and what was read
 * since the last sweep stays (second chance).
 *
 * The hash is no secret. A hash has one slot and a look-up ends with its bucket, so ids that are made to
 * collide only push each other out.
 */
import { codeAt } from "../../../core/bytes.ts";
import { fnv1a } from "../../../core/encoding/fnv.ts";
import { avalanche } from "../../../core/encoding/hash64.ts";
import { Slabs } from "../../../core/encoding/slabs.ts";

/** An entry's header, by offsets. */
const HASH = 0; // i32
const SPACE_LOW = 4; // u32
const SPACE_HIGH = 8; // u16
const SIZE = 10; // u16: of the whole entry, a multiple of ALIGNMENT, plus WAS_READ
const ID_LENGTH = 12; // u16
const VALUE_LENGTH = 14; // u16, or ABSENT
const HEADER_BYTES = 16;

const WAS_READ = 1;
const ABSENT = 0xffff;
/** An absent record is often written next, and a small value then fits in its place. */
const ROOM_OF_ABSENT = 8;
const ALIGNMENT = 8;
const COPIED_ONE_BY_ONE = 48;
const BLOCK_BYTES = 64 * 1024;
/** Copying a larger one for each reader costs more than an object of its own. */
const MAX_ENTRY_BYTES = 4096;
/** A place is 31 bits: the block, and the offset in it in units of ALIGNMENT. */
const OFFSET_BITS = 13;
const MAX_BLOCKS = 2 ** (31 - OFFSET_BITS);

/** A bucket is the hashes of its slots, 0 for a free one, and then their places. */
const SLOTS = 16;
const BUCKET_WORDS = 2 * SLOTS;
const BUCKET_BYTES = 4 * BUCKET_WORDS;
/** Tables grow one at a time, and stay small enough that growing causes no noticeable pause. */
const MAX_BUCKETS = 4096;
/** The lowest bits of a hash choose the bucket, those above them the table. */
const BUCKET_BITS = Math.log2(MAX_BUCKETS);
/** The tables get this part of the memory at most. */
const TABLE_SHARE = 1 / 8;
/** A record that has outgrown its entry gets room to grow as much again so many times. */
const SPARE_GROWTHS = 16;
/** So many blocks are searched for the records of dropped spaces whenever one is full. */
const SEARCHED_BLOCKS = 16;
/** The records of further dropped spaces stay until they are evicted. */
const MAX_DROPPED_SPACES = 16_384;

class Block {
  readonly buffer: ArrayBuffer;
  readonly bytes: Uint8Array;
  readonly view: DataView;
  used = 0;
  /** Bytes of the entries that have a slot. */
  live = 0;

  constructor(length: number) {
    this.buffer = new ArrayBuffer(length);
    this.bytes = new Uint8Array(this.buffer);
    this.view = new DataView(this.buffer);
  }
}

export class PackedRecords {
  readonly #tables: Int32Array[];
  readonly #maxTableWords: number;
  readonly #blocks: Block[] = [];
  readonly #blockBytes: number;
  readonly #maxBlocks: number;
  readonly #largestEntry: number;
  /** The block that is being filled. */
  #head = -1;
  /** The numbers of the blocks that were at least half unused when they last lost an entry. */
  readonly #sparse = new Set<number>();
  /** Dropped spaces that wait for the next search of all blocks. */
  #dropped = new Set<number>();
  /** The present search: for which spaces, and how many blocks it has left. */
  #search = { spaces: new Set<number>(), left: 0 };
  readonly #copies = new Slabs(BLOCK_BYTES);

  /** Memory is taken as it is needed, and not given back. */
  constructor(limitBytes: number) {
    const buckets = 2 ** Math.floor(Math.log2(Math.max(1, (limitBytes * TABLE_SHARE) / BUCKET_BYTES)));
    const none = new Int32Array(0);
    this.#tables = Array.from({ length: Math.ceil(buckets / MAX_BUCKETS) }, () => none);
    this.#maxTableWords = Math.min(buckets, MAX_BUCKETS) * BUCKET_WORDS;
    const left = Math.max(0, limitBytes - buckets * BUCKET_BYTES);
    this.#blockBytes = Math.min(BLOCK_BYTES, Math.floor(left / 4));
    this.#maxBlocks = Math.min(MAX_BLOCKS, Math.floor(left / Math.max(1, this.#blockBytes)));
    this.#largestEntry = Math.min(MAX_ENTRY_BYTES, Math.floor(this.#blockBytes / 2));
  }

  get bytes(): number {
    const blockBytes = this.#blocks.length * this.#blockBytes;
    return this.#tables.reduce((sum, table) => sum + table.byteLength, blockBytes);
  }

  admits(id: string, value: Uint8Array | null): boolean {
    return sizeOf(id, value) <= this.#largestEntry;
  }

  /** A copy of the value, or null if null was set. `space`: a whole number below 2^48. */
  get(space: number, id: string): Uint8Array | null | undefined {
    const hash = hashOf(space, id);
    const table = this.#tables[this.#tableOf(hash)]!;
    const slot = slotOf(table, hash, hash);
    if (slot < 0) return undefined;
    const place = table[slot + SLOTS]!;
    const { buffer, bytes, view } = this.#blocks[place >>> OFFSET_BITS]!;
    const at = offsetOf(place);
    if (spaceAt(view, at) !== space) return undefined;
    if (view.getUint16(at + ID_LENGTH) !== id.length) return undefined;
    for (let i = 0, end = id.length; i < end; i++)
      if (bytes[at + HEADER_BYTES + i] !== codeAt(id, i)) return undefined;
    view.setUint16(at + SIZE, view.getUint16(at + SIZE) | WAS_READ);
    const length = view.getUint16(at + VALUE_LENGTH);
    if (length === ABSENT) return null;
    const from = at + HEADER_BYTES + id.length;
    const copy = this.#copies.take(length);
    // For a few bytes, a loop is cheaper than a view to copy from.
    if (length > COPIED_ONE_BY_ONE) copy.set(new Uint8Array(buffer, from, length));
    else for (let i = 0; i < length; i++) copy[i] = bytes[from + i]!;
    return copy;
  }

  /** The record must be one that `admits` accepts. */
  set(space: number, id: string, value: Uint8Array | null): void {
    const hash = hashOf(space, id);
    const place = this.#placeFor(hash, sizeOf(id, value));
    const { bytes, view } = this.#blocks[place >>> OFFSET_BITS]!;
    const at = offsetOf(place);
    view.setUint32(at + SPACE_LOW, space >>> 0);
    view.setUint16(at + SPACE_HIGH, Math.floor(space / 2 ** 32));
    view.setUint16(at + ID_LENGTH, id.length);
    view.setUint16(at + VALUE_LENGTH, value === null ? ABSENT : value.length);
    for (let i = 0, end = id.length; i < end; i++) bytes[at + HEADER_BYTES + i] = codeAt(id, i);
    if (value !== null) bytes.set(value, at + HEADER_BYTES + id.length);
  }

  delete(space: number, id: string): void {
    const hash = hashOf(space, id);
    const table = this.#tables[this.#tableOf(hash)]!;
    const slot = slotOf(table, hash, hash);
    if (slot >= 0) this.#release(table, slot);
  }

  /** The space's records will not be looked up again. */
  drop(space: number): void {
    if (this.#canGrow && this.#dropped.size < MAX_DROPPED_SPACES) this.#dropped.add(space);
  }

  get #canGrow(): boolean {
    return this.#blocks.length < this.#maxBlocks;
  }

  #release(table: Int32Array, slot: number): void {
    const place = table[slot + SLOTS]!;
    const block = this.#blocks[place >>> OFFSET_BITS]!;
    table[slot] = 0;
    block.live -= sizeAt(block.view, offsetOf(place));
    if (this.#canGrow && this.#isSparse(block)) this.#sparse.add(place >>> OFFSET_BITS);
  }

  #isSparse(block: Block): boolean {
    return block.live * 2 <= this.#blockBytes;
  }

  #tableOf(hash: number): number {
    return (hash >>> BUCKET_BITS) & (this.#tables.length - 1);
  }

  /** The entry of this hash if it is large enough, or else a new one. */
  #placeFor(hash: number, needed: number): number {
    let size = needed;
    const table = this.#tables[this.#tableOf(hash)]!;
    const slot = slotOf(table, hash, hash);
    if (slot >= 0) {
      const place = table[slot + SLOTS]!;
      const old = sizeAt(this.#blocks[place >>> OFFSET_BITS]!.view, offsetOf(place));
      if (old >= needed) return place;
      this.#release(table, slot);
      // A record that grows, such as a page of a tree, would otherwise leave an entry behind at each flush.
      const spare = Math.min(needed >> 1, SPARE_GROWTHS * (needed - old));
      size = Math.max(needed, Math.min(needed + spare, this.#largestEntry) & -ALIGNMENT);
    }
    const block = this.#blockWithRoom(size);
    const place = placeOf(this.#head, block.used);
    block.view.setInt32(block.used + HASH, hash);
    block.view.setUint16(block.used + SIZE, size);
    block.used += size;
    block.live += size;
    this.#enter(hash, place);
    return place;
  }

  #enter(hash: number, place: number): void {
    const number = this.#tableOf(hash);
    let table = this.#tables[number]!;
    let slot = slotOf(table, hash, 0);
    while (slot < 0 && table.length < this.#maxTableWords) {
      table = this.#tables[number] = doubled(table);
      slot = slotOf(table, hash, 0);
    }
    if (slot < 0) {
      slot = bucketOf(table, hash) + ((hash >>> 28) ^ (place % SLOTS));
      this.#release(table, slot);
    }
    table[slot] = hash;
    table[slot + SLOTS] = place;
  }

  #blockWithRoom(size: number): Block {
    const head = this.#head < 0 ? null : this.#blocks[this.#head]!;
    if (head !== null && head.used + size <= this.#blockBytes) return head;
    if (this.#canGrow) this.#head = this.#reclaim() ?? this.#blocks.push(new Block(this.#blockBytes)) - 1;
    else this.#sweep((this.#head = (this.#head + 1) % this.#maxBlocks), "evict");
    return this.#blocks[this.#head]!;
  }

  /** Frees half a block without evicting a record, and returns its number. */
  #reclaim(): number | undefined {
    this.#searchDropped();
    for (const number of this.#sparse) {
      this.#sparse.delete(number);
      // The head may have been filled since.
      if (!this.#isSparse(this.#blocks[number]!)) continue;
      this.#sweep(number, "keep");
      return number;
    }
    return undefined;
  }

  #searchDropped(): void {
    if (this.#search.left === 0) {
      this.#search = { spaces: this.#dropped, left: this.#dropped.size > 0 ? this.#blocks.length : 0 };
      this.#dropped = new Set();
    }
    const search = this.#search;
    for (let i = 0; i < SEARCHED_BLOCKS && search.left > 0; i++) {
      const number = --search.left;
      const { view, used } = this.#blocks[number]!;
      for (let at = 0; at < used; at += sizeAt(view, at)) {
        if (!search.spaces.has(spaceAt(view, at))) continue;
        const hash = view.getInt32(at + HASH);
        const table = this.#tables[this.#tableOf(hash)]!;
        const slot = slotOf(table, hash, hash);
        if (slot >= 0 && table[slot + SLOTS] === placeOf(number, at)) this.#release(table, slot);
      }
    }
  }

  /**
   * Moves the records that stay to the block's start. Half of the block becomes free in any case, so one
   * sweep is enough for any entry.
   */
  #sweep(number: number, unread: "keep" | "evict"): void {
    const block = this.#blocks[number]!;
    const { bytes, view } = block;
    let kept = 0;
    for (let at = 0, size = 0; at < block.used; at += size) {
      const marked = view.getUint16(at + SIZE);
      size = marked & ~WAS_READ;
      const hash = view.getInt32(at + HASH);
      const table = this.#tables[this.#tableOf(hash)]!;
      const slot = slotOf(table, hash, hash);
      if (slot < 0 || table[slot + SLOTS] !== placeOf(number, at)) continue;
      if ((marked === size && unread === "evict") || (kept + size) * 2 > this.#blockBytes) {
        table[slot] = 0;
        continue;
      }
      bytes.copyWithin(kept, at, at + size);
      if (unread === "evict") view.setUint16(kept + SIZE, size);
      table[slot + SLOTS] = placeOf(number, kept);
      kept += size;
    }
    block.used = block.live = kept;
  }
}

const sizeOf = (id: string, value: Uint8Array | null): number =>
  (HEADER_BYTES + id.length + (value === null ? ROOM_OF_ABSENT : value.length) + ALIGNMENT - 1) & -ALIGNMENT;

const sizeAt = (view: DataView, at: number): number => view.getUint16(at + SIZE) & ~WAS_READ;
const spaceAt = (view: DataView, at: number): number =>
  view.getUint32(at + SPACE_LOW) + view.getUint16(at + SPACE_HIGH) * 2 ** 32;

const placeOf = (block: number, offset: number): number => (block << OFFSET_BITS) | (offset / ALIGNMENT);
const offsetOf = (place: number): number => (place & ((1 << OFFSET_BITS) - 1)) * ALIGNMENT;
const bucketOf = (table: Int32Array, hash: number): number =>
  Math.imul(hash, BUCKET_WORDS) & (table.length - 1);

/** The slot in the bucket of `hash` that holds `wanted`, or -1. */
function slotOf(table: Int32Array, hash: number, wanted: number): number {
  if (table.length === 0) return -1;
  const bucket = bucketOf(table, hash);
  for (let slot = bucket; slot < bucket + SLOTS; slot++) if (table[slot] === wanted) return slot;
  return -1;
}

/** Each bucket splits into two, in which its slots keep their positions. */
function doubled(table: Int32Array): Int32Array {
  const grown = new Int32Array(Math.max(BUCKET_WORDS, 2 * table.length));
  for (let bucket = 0; bucket < table.length; bucket += BUCKET_WORDS) {
    for (let i = 0; i < SLOTS; i++) {
      const hash = table[bucket + i]!;
      if (hash === 0) continue;
      const slot = bucketOf(grown, hash) + i;
      grown[slot] = hash;
      grown[slot + SLOTS] = table[bucket + i + SLOTS]!;
    }
  }
  return grown;
}

/** FNV-1a, and then MurmurHash3's last step, which spreads it over all bits. Never 0. */
export function hashOf(space: number, id: string): number {
  return avalanche(fnv1a(id, Math.imul(space, 0x9e37_79b1))) || 1;
}
