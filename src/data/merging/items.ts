/**
 * Stores a shard's items and everything derived from them: the leaf index, the Merkle tree and its leaves,
 * key headers and the expiry index. Every change goes through `change`, so the invariants of RECORDS.md are
 * kept in one place.
 *
 * Changed items stay decoded until `commit` writes each record once. That happens at the end of each log
 * entry, and before ranges are loaded within one. Recently changed cells stay cached beyond that, so a hot
 * key is not decoded again.
 */
import { MerkleTree, NO_ENTRY } from "../../core/merkle/tree.ts";
import { binaryBytes, ByteReader, ByteWriter, sameBytes } from "../../core/bytes.ts";
import { hash64, type Hash64 } from "../../core/encoding/hash64.ts";
import { Slabs } from "../../core/encoding/slabs.ts";
import type { LoadedRange, RangeRequest, RecordWriter } from "../../core/records.ts";
import { u32, u64 } from "../engine/records/header.ts";
import { EMPTY } from "../engine/keys/keys.ts";
import { charge, inPieces, PIECE, stepsOfBytes, stepsOfName, type Work } from "../engine/work.ts";
import { type Kind, MEMBER, type Span, STAMPED, STRING } from "./address.ts";
import { type Cell, expiryOf, hasValue, SMALL_BYTES } from "./cells.ts";
import { decodeStore, type Store, storesOf } from "./delta.ts";
import { type Counts, encodeCounts, Header, totalOf } from "./headers.ts";
import type { Dot } from "./lattices/index.ts";
import { isPresent } from "./stamped.ts";

export const ITEMS = "m";
export const INDEX = "n";
export const KEYS = "k";
export const EXPIRIES = "x";
export const LEAVES = "t";
export const PRESENT = "p";
export const TOMBSTONES = "y";

/** The space that lists the elements of a kind by address, without stamped tombstones. */
export const spaceOf = (kind: Kind): string => (kind === STAMPED ? PRESENT : ITEMS);

/** Whether its key's header counts it. */
export const isCounted = (kind: Kind, store: Store): boolean =>
  kind === MEMBER ? !storesOf(kind).isEmpty(store) : (kind === STAMPED ? isPresent : hasValue)(store as Cell);

export const canExpire = (kind: Kind): boolean => kind !== MEMBER;

/** All replicas must use the same tree shape, because they compare their trees. */
const SHAPE = { fanout: 16, depth: 4, seed: 0x6b76_6d74 };
const HASHES_PER_LEAF = 2 ** 32 / SHAPE.fanout ** SHAPE.depth;
const NO_DOTS: readonly Dot[] = [];

/** Approximate size of a shard's cache of decoded cells; the cache of headers has the same size. */
const REMEMBERED_BYTES = 1 << 20;
const HELD_BYTES = 400;
const HEADER_BYTES = 150;
/** Longer items take more than `HELD_BYTES` when decoded, so they are not cached. */
const MAX_CACHED_BYTES = 256;

/** An item that is being changed, or was lately. */
export interface OpenItem {
  readonly address: string;
  readonly kind: Kind;
  readonly key: string;
  /** The current value; null if it is that of the record. */
  store: Store | null;
  /** The record's dots while `store` is null: an overwrite need not decode it. Null if it has subtotals. */
  dots: readonly Dot[] | null;
  /** Whether the key's header currently counts the item. */
  counted: boolean;
  /**
   * State of the record: whether it exists, its hash in the tree, and the expiry under which it is indexed.
   */
  stored: boolean;
  /** The halves of that hash, signed: so they take no memory of their own. */
  high: number;
  low: number;
  expiry: number;
  /** Where its address lies in the order of the tree's leaves; signed too. */
  readonly place: number;
  /** The id of its leaf's record. */
  readonly leafId: string;
  /** Whether the record needs to be written. */
  changed: boolean;
}

export class Items {
  readonly tree = new MerkleTree(SHAPE);
  readonly #records: RecordWriter;
  readonly #meta: { keys: number };
  readonly #noteExpiry: (at: number) => void;
  readonly #cells: GenerationalCache<OpenItem>;
  /** Set members are cached only until the next commit: they are numerous and short. */
  readonly #members = new Map<string, OpenItem>();
  readonly #headers: GenerationalCache<Header>;
  #changed: OpenItem[] = [];
  #changedHeaders: Header[] = [];

  constructor(
    records: RecordWriter,
    meta: { keys: number },
    noteExpiry: (at: number) => void,
    rememberedBytes = REMEMBERED_BYTES,
  ) {
    this.#records = records;
    this.#meta = meta;
    this.#noteExpiry = noteExpiry;
    this.#cells = new GenerationalCache(rememberedBytes / 2, ({ address }) => HELD_BYTES + address.length);
    this.#headers = new GenerationalCache(rememberedBytes / 2, ({ key }) => HEADER_BYTES + key.length);
  }

  /** What has to be loaded for `open`. */
  readonly opening: RangeRequest = { space: LEAVES, from: "", limit: SHAPE.fanout ** SHAPE.depth };

  /** Rebuilds the tree from its stored leaves. */
  open({ entries }: LoadedRange): void {
    for (const { id, value } of entries) {
      const leaf = new ByteReader(binaryBytes(id)).u32();
      const reader = new ByteReader(value);
      this.tree.restore(leaf, { high: reader.u32(), low: reader.u32() });
    }
  }

  /** Whether these leaves are empty, according to the tree; does not read the index. */
  areEmpty(first: number, last: number): boolean {
    for (let leaf = first; leaf <= last; leaf++)
      if (!this.tree.has(this.tree.firstLeaf + leaf, 0, 0)) return false;
    return true;
  }

  /** The item's committed record. */
  bytes(address: string): Uint8Array | undefined {
    const record = this.#records.get(ITEMS, address);
    charge(1 + stepsOfName(address.length) + stepsOfBytes(record?.length ?? 0));
    return record;
  }

  /** The item's current value, for reading. */
  store(address: string, kind: Kind): Store {
    return this.#lookUp(address, kind)?.store ?? decodeStore(kind, this.bytes(address));
  }

  has(address: string, kind: Kind): boolean {
    const held = this.#lookUp(address, kind);
    if (held === undefined) return this.bytes(address) !== undefined;
    return held.store === null ? held.stored : !storesOf(kind).isEmpty(held.store);
  }

  counts(key: string): Counts {
    return this.#headers.peek(key) ?? new Header(key, this.#records.get(KEYS, key));
  }

  /** Like `counts`, but caches the header because the key is about to change. */
  countsForChange(key: string): Counts {
    return this.#header(key);
  }

  /** Opens an item for a change. Returns the same object until `commit`. */
  hold(address: string, kind: Kind, key: string): OpenItem {
    const known = kind === MEMBER ? this.#members.get(address) : this.#cells.get(address);
    if (known !== undefined) return known;
    const bytes = this.bytes(address);
    const store = decodeStore(kind, bytes);
    const entry = bytes === undefined ? NO_ENTRY : this.#entryOf(address, bytes);
    const place = placeOf(address);
    const held: OpenItem = {
      address,
      kind,
      key,
      store,
      dots: NO_DOTS,
      counted: isCounted(kind, store),
      stored: bytes !== undefined,
      high: entry.high | 0,
      low: entry.low | 0,
      expiry: canExpire(kind) ? expiryOf(store as Cell) : 0,
      place: place | 0,
      leafId: u32(this.tree.leafAt(place)),
      changed: false,
    };
    if (kind === MEMBER) this.#members.set(address, held);
    else this.#cells.add(address, held);
    return held;
  }

  /** The item's current value. */
  storeOf(held: OpenItem): Store {
    return (held.store ??= decodeStore(held.kind, this.bytes(held.address)));
  }

  /** The dots that an overwrite replaces; null if it has to look at the cell's subtotals. */
  dotsOf({ kind, store, dots }: OpenItem): readonly Dot[] | null {
    if (store === null) return dots;
    return "counts" in store && store.counts.length > 0 ? null : storesOf(kind).dots(store);
  }

  /** Puts `store` in the place of what the item held. */
  change(held: OpenItem, store: Store): void {
    const counted = isCounted(held.kind, store);
    held.store = store;
    if (counted !== held.counted) this.#count(held.key, held.kind, counted ? 1 : -1);
    held.counted = counted;
    if (held.changed) return;
    held.changed = true;
    this.#changed.push(held);
  }

  /** Writes the records of what has changed. */
  *commit(): Work<void> {
    const changed = this.#changed;
    this.#changed = [];
    for (let at = 0; at < changed.length; at++) {
      if (at > 0 && at % PIECE === 0) yield;
      this.#write(changed[at]!);
    }
    if (this.#changedHeaders.length > 0) {
      yield* inPieces(this.#changedHeaders, (header) => this.#writeHeader(header));
      this.#changedHeaders = [];
    }
    if (this.#members.size > 0) this.#members.clear();
    this.#cells.age();
    this.#headers.age();
  }

  #lookUp(address: string, kind: Kind): OpenItem | undefined {
    return kind === MEMBER ? this.#members.get(address) : this.#cells.peek(address);
  }

  #write(held: OpenItem): void {
    held.changed = false;
    const { address, kind, place } = held;
    const store = held.store!;
    if (kind === STAMPED) this.#indexPresence(held, isPresent(store as Cell));
    if (storesOf(kind).isEmpty(store)) {
      if (!held.stored) return;
      held.stored = false;
      this.#records.delete(ITEMS, address);
      this.#records.delete(INDEX, u32(place) + address);
      this.#noteInTree(held, NO_ENTRY);
      this.#indexExpiry(held, 0);
      return;
    }
    writer.binary(address);
    const start = writer.length;
    storesOf(kind).encode(writer, store);
    const entry = writer.finish();
    const length = entry.length - start;
    const bytes = length > SMALL_BYTES ? entry.subarray(start) : shortCopy(entry, start);
    const hash = this.tree.hashEntry(entry);
    if (!keepsDecoded(store, length)) {
      held.dots = this.dotsOf(held);
      held.store = null;
    }
    if (held.stored && hasEntry(held, hash) && sameBytes(bytes, this.bytes(address)!)) return;
    this.#records.put(ITEMS, address, bytes);
    if (!held.stored) this.#records.put(INDEX, u32(place) + address, EMPTY);
    held.stored = true;
    this.#noteInTree(held, hash);
    if (canExpire(kind)) this.#indexExpiry(held, expiryOf(store as Cell));
  }

  #entryOf(address: string, bytes: Uint8Array): Hash64 {
    writer.binary(address);
    writer.raw(bytes);
    return this.tree.hashEntry(writer.finish());
  }

  #noteInTree(held: OpenItem, { high, low }: Hash64): void {
    const { tree } = this;
    const leaf = tree.leafAt(held.place >>> 0);
    tree.flip(leaf, held.high ^ high, held.low ^ low);
    held.high = high | 0;
    held.low = low | 0;
    const bytes = shortRecords.take(8);
    if (tree.copyLeaf(leaf, bytes)) this.#records.put(LEAVES, held.leafId, bytes);
    else this.#records.delete(LEAVES, held.leafId);
  }

  #header(key: string): Header {
    const known = this.#headers.get(key);
    if (known !== undefined) return known;
    const header = new Header(key, this.#records.get(KEYS, key));
    this.#headers.add(key, header);
    return header;
  }

  #count(key: string, kind: Kind, by: 1 | -1): void {
    const header = this.#header(key);
    if (by === 1 && totalOf(header) === 0) this.#meta.keys++;
    header.add(kind, by);
    if (by === -1 && totalOf(header) === 0) this.#meta.keys--;
    if (header.changed) return;
    header.changed = true;
    this.#changedHeaders.push(header);
  }

  #writeHeader(header: Header): void {
    header.changed = false;
    if (totalOf(header) > 0) this.#records.put(KEYS, header.key, encodeCounts(header));
    else if (header.stored) this.#records.delete(KEYS, header.key);
    header.stored = totalOf(header) > 0;
  }

  #indexPresence({ address, stored, expiry }: OpenItem, present: boolean): void {
    if (present === (stored && expiry === 0)) return;
    if (present) this.#records.put(PRESENT, address, EMPTY);
    else this.#records.delete(PRESENT, address);
  }

  #indexExpiry(held: OpenItem, to: number): void {
    const from = held.expiry;
    if (from === to) return;
    held.expiry = to;
    const [space, name] = held.kind === STRING ? [EXPIRIES, held.key] : [TOMBSTONES, held.address];
    if (from !== 0) this.#records.delete(space, u64(from) + name);
    if (to === 0) return;
    this.#records.put(space, u64(to) + name, EMPTY);
    this.#noteExpiry(to);
  }
}

/** Slabs suit these records, which are flushed to the store and dropped within seconds. */
const writer = new ByteWriter(256, { slabs: true });

/**
 * A view is one object for the garbage collector, while an array with its own bytes is three. The store's
 * caches keep copies.
 */
const shortRecords = new Slabs(8 << 10);

/** Copies the bytes from `start` on. */
function shortCopy(bytes: Uint8Array, start: number): Uint8Array {
  const record = shortRecords.take(bytes.length - start);
  for (let at = 0; at < record.length; at++) record[at] = bytes[start + at]!;
  return record;
}

/** Whether the store may be cached: it is small and holds no view of a larger buffer. */
function keepsDecoded(store: Store, length: number): boolean {
  if (length > MAX_CACHED_BYTES) return false;
  return !("writes" in store) || store.writes.every(({ value: { value } }) => value.length <= SMALL_BYTES);
}

const hasEntry = (held: OpenItem, { high, low }: Hash64): boolean =>
  held.high === (high | 0) && held.low === (low | 0);

const placeOf = (address: string): number => hash64(binaryBytes(address), SHAPE.seed).high;

/** Sorts as the leaves do, and within a leaf by hash. */
export function indexId(address: string): string {
  return u32(placeOf(address)) + address;
}

export const addressOfIndexId = (id: string): string => id.slice(4);

/** The span of the index that lists the items of these leaves. */
export function spanOfLeaves(first: number, last: number): Span {
  const end = (last + 1) * HASHES_PER_LEAF;
  return { from: u32(first * HASHES_PER_LEAF), to: end === 2 ** 32 ? null : u32(end) };
}

/** The leaves that a part of the index touches. */
export function leavesOfSpan({ from, to }: Span): { readonly first: number; readonly last: number } {
  const leafAt = (id: string): number => {
    const bytes = binaryBytes(id.padEnd(4, "\0"));
    return Math.floor(new ByteReader(bytes).u32() / HASHES_PER_LEAF);
  };
  return { first: leafAt(from), last: to === null ? 2 ** 32 / HASHES_PER_LEAF - 1 : leafAt(to) };
}

/**
 * A two-generation cache of bounded weight, like the record cache. A hit in the old generation moves the
 * entry to the young one; when that is full, the old one is dropped as a whole. Only `age` evicts, so callers
 * can rely on finding an entry again until then.
 */
class GenerationalCache<Value> {
  readonly #limit: number;
  #young = new Map<string, Value>();
  #old = new Map<string, Value>();
  #weight = 0;
  readonly #weigh: (value: Value) => number;

  /** `limit` is the weight of each generation, in the unit of `weigh`. */
  constructor(limit: number, weigh: (value: Value) => number) {
    this.#limit = limit;
    this.#weigh = weigh;
  }

  get(id: string): Value | undefined {
    const young = this.#young.get(id);
    if (young !== undefined) return young;
    const old = this.#old.get(id);
    if (old !== undefined) this.add(id, old);
    return old;
  }

  /** Like `get`, but does not promote the entry. */
  peek(id: string): Value | undefined {
    return this.#young.get(id) ?? this.#old.get(id);
  }

  add(id: string, value: Value): void {
    this.#young.set(id, value);
    this.#weight += this.#weigh(value);
  }

  age(): void {
    if (this.#weight < this.#limit) return;
    this.#old = this.#young;
    this.#young = new Map();
    this.#weight = 0;
  }
}
