/**
 * The FIFO wait queue of a key, for blocking pops and for transactions that take turns (SPEC.md). It is
 * stored separately from the key, which need not exist.
 */
import { OWNER_LENGTH, PLACE_LEASE_MS } from "../../../api/types/list/turns.ts";
import { binaryBytes, binaryString, ByteReader, ByteWriter } from "../../../core/bytes.ts";
import type { Span } from "../../../core/placement/spans.ts";
import type { LoadedRange, RangeRequest, RecordReader, RecordWriter } from "../../../core/records.ts";
import { Draft } from "../../engine/keys/draft.ts";
import { u64 } from "../../engine/records/header.ts";
import { MAX_LEAD_MS } from "../../engine/state/rewinds.ts";
import { Tree } from "../../engine/tree/tree.ts";
import { inPieces, PIECE, type Work } from "../../engine/work.ts";

export const LINES_SPACE = "w";
/** For this long after elements arrive, waiters are served strictly in order. */
export const SINGLE_FILE_MS = 100;
/** Time that the first waiter has to collect its element. */
export const GRACE_MS = 2000;

/** The first letter of a kind is part of the ids of its records. */
const LINE_KINDS = ["list", "zset", "transaction"] as const;

type LineKind = (typeof LINE_KINDS)[number];

/** The positions are stored. */
export const ENDS = ["left", "right", "min", "max"] as const;

/** The pop that the shard may do for a waiter. */
export interface Wish {
  readonly end: (typeof ENDS)[number];
  /** Null: the command has no count. */
  readonly count: number | null;
}

export function writeWish(writer: ByteWriter, { end, count }: Wish): void {
  writer.u8(ENDS.indexOf(end));
  writer.varint(count ?? 0);
}

export const readWish = (reader: ByteReader): Wish => ({
  end: ENDS[reader.u8()]!,
  count: reader.varint() || null,
});

interface Place {
  readonly waiter: Uint8Array;
  readonly rank: number;
  /** Its lease has ended. */
  readonly hasLapsed: boolean;
  /** Null: the waiter pops for itself. */
  readonly wish: Wish | null;
}

type Pair = readonly [number, number];

function encodePair(pair: Pair, wish: Wish | null = null): Uint8Array {
  const writer = new ByteWriter(24);
  for (const number of pair) writer.varint(number);
  if (wish !== null) writeWish(writer, wish);
  return writer.finish();
}

function decodePair(bytes: Uint8Array): Pair {
  const reader = new ByteReader(bytes);
  return [reader.varint(), reader.varint()];
}

const rankKey = (rank: number): Uint8Array => binaryBytes(u64(rank));
export const ownerOf = (waiter: Uint8Array): string => binaryString(waiter.subarray(0, OWNER_LENGTH));

/** Wait queues beyond this limit are not migrated with their keys; their waiters enqueue again. */
const MAX_LINES = 10_000;

/** One record for each wait queue of these keys; pass its id to `Line.named`. */
export const linesWithin = ({ from, to }: Span): RangeRequest[] =>
  LINE_KINDS.map((kind) => `t${kind[0]}`).map((start) => ({
    space: LINES_SPACE,
    from: start + from,
    to: start + to,
    limit: MAX_LINES,
  }));

export const hasLine = (records: RecordReader, kind: LineKind, key: string): boolean =>
  records.firstByte(LINES_SPACE, `t${kind[0]}${key}`) >= 0;

/** The wait queue of one key. An instance is valid for one command. */
export class WaitQueue {
  readonly #draft: Draft;
  /** From rank to waiter. */
  readonly #order: Tree;
  /** From waiter to its rank, the end of its lease, and its wish if it has one. */
  readonly #places: Tree;
  readonly #timesId: string;
  readonly #now: number;
  /**
   * When waiters were first turned away although elements exist: overall, and for the current first waiter. 0
   * if they were not.
   */
  #stockedAt = 0;
  #calledAt = 0;

  constructor(records: RecordReader, kind: LineKind, key: Uint8Array, now: number) {
    const name = kind[0]! + binaryString(key);
    // All lines share the space, so its records are not counted.
    this.#draft = new Draft(records, LINES_SPACE, Infinity);
    this.#order = new Tree(this.#draft, `o${name}`);
    this.#places = new Tree(this.#draft, `p${name}`);
    this.#timesId = `t${name}`;
    this.#now = now;
    if (this.#order.size > 0) [this.#stockedAt, this.#calledAt] = decodePair(this.#draft.get(this.#timesId));
    // The log time may have been set back since.
    if (now > 0 && this.#stockedAt > now + MAX_LEAD_MS) this.#stockedAt = now;
    if (now > 0 && this.#calledAt > now + MAX_LEAD_MS) this.#calledAt = now;
  }

  /** Opens a wait queue by its id, to move it to another shard. */
  static named(records: RecordReader, id: string): WaitQueue {
    const kind = LINE_KINDS.find(([letter]) => letter === id[1])!;
    return new WaitQueue(records, kind, binaryBytes(id.slice(2)), 0);
  }

  places(): LoadedRange["entries"] {
    return Array.from({ length: this.#places.size }, (_, i) => {
      const place = this.#places.at(i);
      return { id: binaryString(place.key()), value: place.value() };
    });
  }

  /** Replaces all entries of the wait queue and saves it. */
  *replace(records: RecordWriter, places: LoadedRange["entries"]): Work<void> {
    yield* inPieces(this.places(), ({ id }) => this.#remove(binaryBytes(id)));
    yield* inPieces(places, ({ id, value }) => {
      this.#order.set(rankKey(decodePair(value)[0]), binaryBytes(id));
      this.#places.set(binaryBytes(id), value);
    });
    yield* this.save(records);
  }

  get isSingleFile(): boolean {
    return this.#stockedAt === 0 || this.#now < this.#stockedAt + SINGLE_FILE_MS;
  }

  /** How long the first waiter has been free to proceed. */
  get firstCalledForMs(): number {
    return this.#calledAt === 0 ? 0 : Math.max(0, this.#now - this.#calledAt);
  }

  has(waiter: Uint8Array): boolean {
    return this.#placeOf(waiter) !== undefined;
  }

  first(): Place | undefined {
    if (this.#order.size === 0) return undefined;
    const waiter = this.#first;
    const reader = new ByteReader(this.#places.get(waiter)!);
    const rank = reader.varint();
    const hasLapsed = reader.varint() <= this.#now;
    return { waiter, rank, hasLapsed, wish: reader.remaining > 0 ? readWish(reader) : null };
  }

  /** Number of waiters ahead of this one; all of them if it is not queued. */
  aheadOf(waiter: Uint8Array): number {
    const place = this.#placeOf(waiter);
    return place === undefined ? this.#order.size : this.#order.rank(rankKey(place[0]));
  }

  /** Enqueues the waiter, or renews its entry. Returns its rank. */
  *join(waiter: Uint8Array, version: number, stocked: boolean, wish: Wish | null = null): Work<number> {
    const rank = this.#placeOf(waiter)?.[0] ?? version;
    if (rank === version) this.#order.set(rankKey(rank), waiter);
    this.#places.set(waiter, encodePair([rank, this.#now + PLACE_LEASE_MS], wish));
    if (stocked && this.#calledAt > 0 && this.#now >= this.#calledAt + GRACE_MS)
      yield* this.#passOver(waiter);
    for (let gone = 1; this.#placeOf(this.#first)![1] <= this.#now; gone++) {
      this.#remove(this.#first);
      if (gone % PIECE === 0) yield;
    }
    this.#stockedAt = stocked ? this.#stockedAt || this.#now : 0;
    this.#calledAt = stocked ? this.#calledAt || this.#now : 0;
    return rank;
  }

  leave(waiter: Uint8Array, stocked: boolean): void {
    this.#remove(waiter);
    if (!stocked) this.#stockedAt = this.#calledAt = 0;
  }

  *save(records: RecordWriter): Work<void> {
    if (this.#order.size === 0) this.#draft.delete(this.#timesId);
    else this.#draft.update(this.#timesId, encodePair([this.#stockedAt, this.#calledAt]));
    yield* this.#draft.writeInPieces(records);
  }

  get #first(): Uint8Array {
    return this.#order.at(0).value();
  }

  #placeOf(waiter: Uint8Array): Pair | undefined {
    const place = this.#order.size === 0 ? undefined : this.#places.get(waiter);
    return place && decodePair(place);
  }

  /** Skips a first waiter that missed its turn. Its process is presumed dead, unless it is the asker's. */
  *#passOver(asker: Uint8Array): Work<void> {
    if (this.aheadOf(asker) === 0) return;
    const first = this.#first;
    this.#remove(first);
    if (ownerOf(first) !== ownerOf(asker)) yield* this.dropOwnerOf(first);
  }

  /** Removes the places of all waiters of this one's process, and returns their names. */
  *dropOwnerOf(waiter: Uint8Array): Work<string[]> {
    const owner = ownerOf(waiter);
    const dropped: string[] = [];
    while (this.#order.size > 0) {
      const next = this.#places.seek(binaryBytes(owner));
      if (!next.valid || ownerOf(next.key()) !== owner) break;
      dropped.push(binaryString(next.key()));
      this.#remove(next.key());
      if (dropped.length % PIECE === 0) yield;
    }
    return dropped;
  }

  #remove(waiter: Uint8Array): void {
    const at = this.aheadOf(waiter);
    if (at === 0) this.#calledAt = 0;
    this.#places.delete(waiter);
    this.#order.removeAt(at);
  }
}
