/**
 * A ledger in the records of a shard; ../../RECORDS.md has the layout.
 *
 * - The time and the hashes add 106 bytes to an entry on average. An append reads one record of O(log n) bytes,
 *   and computes two hashes per entry on average.
 * - A proof takes O(log n) records and hashes. Verifying and exporting keep one page and O(log n) hashes in
 *   memory.
 */
import { entryHash, type Hash, HASH_BYTES, NO_HASH } from "../../../api/types/ledger/hashes.ts";
import { MAX_CHECKED_BYTES } from "../../../api/types/ledger/limits.ts";
import { addLeaf, peaksOf, type PerfectHashes, rootOf } from "../../../api/types/ledger/merkle.ts";
import { WRONG_HASH, WRONG_LINK } from "../../../api/types/ledger/verify.ts";
import { TYPES } from "../../../api/types/table.ts";
import { sameBytes } from "../../../core/bytes.ts";
import { readU64, writeU64 } from "../../../core/encoding/big-endian.ts";
import type { RecordReader, RecordWriter } from "../../../core/records.ts";
import { bodyOffset, elementCount, type Header, newHeader, u64 } from "../../engine/records/header.ts";
import { elementSpaceToWrite, storeKey } from "../../engine/keys/keys.ts";
import { allocate, copyOf } from "../../engine/records/slab.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { PIECE, PIECE_BYTES, type Work } from "../../engine/work.ts";

export const LEDGER = TYPES.ledger.code;

/** Longer data has a record of its own, so that a proof does not read the data of other entries. */
const INLINE_BYTES = 1024;

// In the body of the header, behind the collection's id.
const COUNT_AT = 8;
const SIZE_AT = 16;
const LAST_AT = 24;
const PEAKS_AT = LAST_AT + HASH_BYTES;

// In the record of an entry.
const APART_AT = 0;
const LEVELS_AT = 1;
const TIME_AT = 2;
const PREVIOUS_AT = 10;
const HASHES_AT = PREVIOUS_AT + HASH_BYTES;

/** Checking an entry costs as much as reading several elements. */
const CHECKED_AT_ONCE = PIECE / 4;

const dataId = (index: number): string => `${u64(index)}d`;

const hashAt = (bytes: Uint8Array, at: number): Hash => bytes.subarray(at, at + HASH_BYTES);

function hashesIn(bytes: Uint8Array, from: number, to: number): Hash[] {
  const hashes: Hash[] = [];
  for (let at = from; at < to; at += HASH_BYTES) hashes.push(hashAt(bytes, at));
  return hashes;
}

const sameHashes = (a: readonly Hash[], b: readonly Hash[]): boolean =>
  a.length === b.length && a.every((hash, i) => sameBytes(hash, b[i]!));

/** Thrown when this replica's copy of an entry differs from what was appended. */
export class Damage extends Error {
  readonly index: number;

  constructor(index: number, problem: string) {
    super(problem);
    this.index = index;
  }
}

export interface StoredEntry {
  readonly index: number;
  readonly time: number;
  readonly previous: Hash;
  /** Its own, then those of the perfect subtrees that end with it. */
  readonly hashes: readonly Hash[];
  readonly data: Uint8Array;
}

/** One command's view of a ledger. A key that does not exist is an empty ledger. Reads throw `Damage`. */
export class Ledger {
  readonly header: Header | undefined;
  readonly size: number;
  readonly #records: RecordReader;
  readonly #context: ShardContext;
  readonly #space: string;
  readonly #last: Hash;
  readonly #peaks: readonly Hash[];

  constructor(records: RecordReader, context: ShardContext, header: Header | undefined) {
    this.header = header;
    this.#records = records;
    this.#context = context;
    this.#space = elementSpaceToWrite(context, header);
    this.size = header ? readU64(header, bodyOffset(header) + SIZE_AT) : 0;
    this.#last = header ? hashAt(header, bodyOffset(header) + LAST_AT) : NO_HASH;
    this.#peaks = header ? hashesIn(header, bodyOffset(header) + PEAKS_AT, header.length) : [];
  }

  readonly stored: PerfectHashes = (level, end) =>
    hashAt(this.#record(end - 1), HASHES_AT + level * HASH_BYTES);

  /** The Merkle root of the first `size` entries. */
  root(size: number): Hash {
    return rootOf(size === this.size ? this.#peaks : peaksOf(this.stored, 0, size));
  }

  entry(index: number): StoredEntry {
    const record = this.#record(index);
    const dataAt = HASHES_AT + record[LEVELS_AT]! * HASH_BYTES;
    const data =
      record[APART_AT] === 0 ? record.subarray(dataAt) : this.#records.get(this.#space, dataId(index));
    if (data === undefined) throw new Damage(index, "its data is missing");
    const time = readU64(record, TIME_AT);
    const previous = hashAt(record, PREVIOUS_AT);
    if (!sameBytes(entryHash(index, time, previous, data), hashAt(record, HASHES_AT)))
      throw new Damage(index, WRONG_HASH);
    return { index, time, previous, hashes: hashesIn(record, HASHES_AT, dataAt), data };
  }

  /** Reads no entry, so damage to one does not spread to later heads. Returns the hash of the last. */
  append(records: RecordWriter, key: string, values: readonly Uint8Array[]): Hash {
    const { header: old } = this;
    const { time, version } = this.#context;
    const peaks = [...this.#peaks];
    let count = old ? elementCount(old) : 0;
    let index = this.size;
    let previous = this.#last;
    for (const data of values) {
      const hash = entryHash(index, time, previous, data);
      count += this.#put(records, { index, time, previous, hashes: addLeaf(peaks, index, hash), data });
      previous = hash;
      index++;
    }
    const header = newHeader(LEDGER, version, 0, PEAKS_AT + peaks.length * HASH_BYTES);
    const at = bodyOffset(header);
    writeU64(header, at, old ? readU64(old, bodyOffset(old)) : version);
    writeU64(header, at + COUNT_AT, count);
    writeU64(header, at + SIZE_AT, index);
    header.set(previous, at + LAST_AT);
    peaks.forEach((peak, i) => header.set(peak, at + PEAKS_AT + i * HASH_BYTES));
    storeKey(records, this.#context, key, old, header);
    return previous;
  }

  /**
   * Recomputes chain and tree from `from` on, trusting what is stored before it. Returns where it stopped.
   */
  *check(from: number, count: number): Work<number> {
    const peaks = peaksOf(this.stored, 0, from);
    let last = from === 0 ? NO_HASH : this.stored(0, from);
    let index = from;
    for (
      let bytes = 0, pauseAt = PIECE_BYTES;
      index < Math.min(this.size, from + count) && bytes < MAX_CHECKED_BYTES;
      index++
    ) {
      const { previous, hashes, data } = this.entry(index);
      if (!sameBytes(previous, last)) throw new Damage(index, WRONG_LINK);
      last = hashes[0]!;
      if (!sameHashes(addLeaf(peaks, index, last), hashes))
        throw new Damage(index, "the tree above it does not match it");
      bytes += data.length;
      if (bytes < pauseAt && (index + 1) % CHECKED_AT_ONCE !== 0) continue;
      pauseAt = bytes + PIECE_BYTES;
      yield;
    }
    if (index === this.size && !sameHashes([last, ...peaks], [this.#last, ...this.#peaks]))
      throw new Damage(Math.max(0, index - 1), "the entries up to it do not lead to the stored head");
    return index;
  }

  /** Returns the number of its records. */
  #put(records: RecordWriter, { index, time, previous, hashes, data }: StoredEntry): number {
    const isApart = data.length > INLINE_BYTES;
    const dataAt = HASHES_AT + hashes.length * HASH_BYTES;
    const record = allocate(isApart ? dataAt : dataAt + data.length);
    record[APART_AT] = isApart ? 1 : 0;
    record[LEVELS_AT] = hashes.length;
    writeU64(record, TIME_AT, time);
    record.set(previous, PREVIOUS_AT);
    hashes.forEach((hash, level) => record.set(hash, HASHES_AT + level * HASH_BYTES));
    if (isApart) records.put(this.#space, dataId(index), copyOf(data));
    else record.set(data, dataAt);
    records.put(this.#space, u64(index), record);
    return isApart ? 2 : 1;
  }

  #record(index: number): Uint8Array {
    const record = this.#records.get(this.#space, u64(index));
    if (record === undefined) throw new Damage(index, "it is missing");
    const levels = record[LEVELS_AT] ?? 0;
    if (levels === 0 || record[APART_AT]! > 1 || record.length < HASHES_AT + levels * HASH_BYTES)
      throw new Damage(index, "its record is malformed");
    return record;
  }
}
