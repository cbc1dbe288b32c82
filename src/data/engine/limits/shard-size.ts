/**
 * Counts the bytes of a shard's keys and elements while it has a size limit. What was there before is
 * measured page by page, while writes go on (data/shard/eviction/SPEC.md, "The size").
 */
import { ByteReader, ByteWriter } from "../../../core/bytes.ts";
import type { LoadedRange, RangeRequest, RecordReader, RecordWriter } from "../../../core/records.ts";
import {
  elementSpace,
  fieldCount,
  type Header,
  isCollection,
  isPacked,
  newElementSpace,
  u64,
} from "../records/header.ts";

/** What a record takes in the store besides its id and value; roughly. */
const RECORD_OVERHEAD_BYTES = 32;

const HEADERS_PER_STEP = 1000;
const COLLECTIONS_PER_STEP = 100;
const ELEMENTS_PER_STEP = 4000;
const BYTES_PER_STEP = 4 * 1024 * 1024;

/** The size of one element space. */
interface Tally {
  bytes: number;
  /** The id from which its elements are not counted yet; null: all are. */
  unread: string | null;
}

export const sizeOfRecord = (id: string, value: Uint8Array | undefined): number =>
  value === undefined ? 0 : RECORD_OVERHEAD_BYTES + id.length + value.length;

/** By which a collection's id and count are longer than the count of a packed hash. Its fields' order equals their lengths. */
const UNPACKED_HEADER_BYTES = 15;

/** A packed hash counts as much as it would unpacked, so that no limit depends on the form. */
export const sizeOfKey = (key: string, header: Header | undefined): number =>
  sizeOfRecord(key, header) +
  (header !== undefined && isPacked(header)
    ? UNPACKED_HEADER_BYTES + RECORD_OVERHEAD_BYTES * fieldCount(header)
    : 0);

const isCounted = (id: string, unread: string | null): boolean => unread === null || id < unread;

const placeId = (place: number): string => `q${u64(place)}`;

export class ShardSize {
  bytes = 0;
  peak = 0;
  /** The epoch that is counted. */
  readonly epoch: number;
  /** The command number at which counting began. Collections with a higher id are counted from their start. */
  readonly #since: number;
  readonly #lastOldSpace: string;
  /** Holds the tallies, and the queue of the collections that are still to be measured. */
  readonly space: string;
  /** The key from which headers are not counted yet; null: all are. */
  #unread: string | null;
  #head = 0;
  #tail = 0;
  /** The tallies that the running operation has used, by element space; null: there is none. */
  readonly #open = new Map<string, Tally | null>();

  constructor(since: number, epoch: number, isEmpty: boolean) {
    this.#since = since;
    this.#lastOldSpace = newElementSpace(since);
    // With the epoch, as a flush may come under the command number at which counting began.
    this.space = `z${u64(since)}${u64(epoch)}`;
    this.epoch = epoch;
    this.#unread = isEmpty ? null : "";
  }

  /** False while `bytes` leaves out some of the older data. */
  get isComplete(): boolean {
    return this.#unread === null && this.#head === this.#tail;
  }

  onHeader(records: RecordWriter, key: string, old: Header | undefined, header: Header | undefined): void {
    if (!isCounted(key, this.#unread)) return;
    this.bytes += sizeOfKey(key, header) - sizeOfKey(key, old);
    // A rename or a restore may bring an older collection behind the measuring.
    if (header !== undefined) this.#enqueue(records, header);
  }

  onElement(records: RecordReader, space: string, id: string, value: Uint8Array | undefined): void {
    const tally = this.#tallyOf(records, space);
    if (tally !== null && isCounted(id, tally.unread))
      this.#add(tally, sizeOfRecord(id, value) - sizeOfRecord(id, records.get(space, id)));
  }

  onDrop(records: RecordReader, space: string): void {
    this.bytes -= this.#tallyOf(records, space)?.bytes ?? 0;
    this.#open.set(space, null);
  }

  /** Stores the tallies at the end of an operation. Within one, a collection may be empty for a moment. */
  settle(records: RecordWriter): void {
    if (this.bytes > this.peak) this.peak = this.bytes;
    if (this.#open.size === 0) return;
    for (const [space, tally] of this.#open) {
      if (tally === null || (tally.bytes === 0 && tally.unread === null)) records.delete(this.space, space);
      else records.put(this.space, space, encodeTally(tally));
    }
    this.#open.clear();
  }

  /** What `measure` needs next: elements of the queued collections, or else headers. */
  ranges(records: RecordReader, keySpace: string): readonly RangeRequest[] {
    if (this.#head === this.#tail) {
      const from = this.#unread;
      return from === null ? [] : [{ space: keySpace, from, limit: HEADERS_PER_STEP, bytes: BYTES_PER_STEP }];
    }
    const next = this.#nextCollections(records);
    const limit = Math.ceil(ELEMENTS_PER_STEP / next.length);
    const bytes = Math.ceil(BYTES_PER_STEP / next.length);
    return next.map(([space, tally]) => ({ space, from: tally.unread!, limit, bytes }));
  }

  measure(records: RecordWriter, loaded: readonly LoadedRange[]): void {
    if (this.#head === this.#tail) {
      if (loaded[0] !== undefined) this.#measureHeaders(records, loaded[0]);
      return;
    }
    const next = this.#nextCollections(records);
    const end = Math.min(this.#tail, this.#head + COLLECTIONS_PER_STEP);
    while (this.#head < end) records.delete(this.space, placeId(this.#head++));
    for (const [at, [space, tally]] of next.entries()) {
      for (const { id, value } of loaded[at]!.entries) this.#add(tally, sizeOfRecord(id, value));
      tally.unread = restOf(loaded[at]!);
      this.#open.set(space, tally);
      if (tally.unread !== null) this.#push(records, space);
    }
  }

  #measureHeaders(records: RecordWriter, page: LoadedRange): void {
    for (const { id, value } of page.entries) {
      this.bytes += sizeOfKey(id, value);
      this.#enqueue(records, value);
    }
    this.#unread = restOf(page);
  }

  /** The first collections of the queue, without those that were dropped while they waited. */
  #nextCollections(records: RecordReader): readonly (readonly [space: string, tally: Tally])[] {
    const length = Math.min(this.#tail - this.#head, COLLECTIONS_PER_STEP);
    return Array.from({ length }, (_, at) => {
      const space = new ByteReader(records.get(this.space, placeId(this.#head + at))!).binary();
      const stored = records.get(this.space, space);
      return stored === undefined ? [] : [[space, decodeTally(stored)] as const];
    }).flat();
  }

  /** Queues the header's collection if it is older than the counting, and has no tally. */
  #enqueue(records: RecordWriter, header: Header): void {
    if (!isCollection(header)) return;
    const space = elementSpace(header);
    if (space > this.#lastOldSpace || this.#tallyOf(records, space) !== null) return;
    this.#open.set(space, { bytes: 0, unread: "" });
    this.#push(records, space);
  }

  #push(records: RecordWriter, space: string): void {
    const writer = new ByteWriter(16);
    writer.binary(space);
    records.put(this.space, placeId(this.#tail++), writer.finish());
  }

  /** Null for an older collection that the measuring has not met yet. */
  #tallyOf(records: RecordReader, space: string): Tally | null {
    const open = this.#open.get(space);
    if (open !== undefined) return open;
    const stored = records.get(this.space, space);
    if (stored === undefined && space <= this.#lastOldSpace) return null;
    const tally = stored === undefined ? { bytes: 0, unread: null } : decodeTally(stored);
    this.#open.set(space, tally);
    return tally;
  }

  #add(tally: Tally, bytes: number): void {
    tally.bytes += bytes;
    this.bytes += bytes;
  }

  /** Removing a record that was never counted, which is damage, can take a size below zero. */
  encode(writer: ByteWriter): void {
    for (const number of [this.#since, this.epoch, this.bytes, this.peak, this.#head, this.#tail])
      writer.varint(Math.max(0, number));
    writer.u8(this.#unread === null ? 0 : 1);
    if (this.#unread !== null) writer.binary(this.#unread);
  }

  static decode(reader: ByteReader): ShardSize {
    const size = new ShardSize(reader.varint(), reader.varint(), true);
    size.bytes = reader.varint();
    size.peak = reader.varint();
    size.#head = reader.varint();
    size.#tail = reader.varint();
    if (reader.u8() === 1) size.#unread = reader.binary();
    return size;
  }
}

const restOf = ({ entries, more }: LoadedRange): string | null => (more ? `${entries.at(-1)!.id}\0` : null);

function encodeTally({ bytes, unread }: Tally): Uint8Array {
  const writer = new ByteWriter(8);
  writer.varint(Math.max(0, bytes));
  if (unread !== null) writer.binary(unread);
  return writer.finish();
}

function decodeTally(record: Uint8Array): Tally {
  const reader = new ByteReader(record);
  return { bytes: reader.varint(), unread: reader.remaining > 0 ? reader.binary() : null };
}
