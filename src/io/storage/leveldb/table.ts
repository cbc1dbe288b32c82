/**
 * Reads and verifies a table of LevelDB (`000005.ldb`): every block has a checksum, which LevelDB itself does not
 * compare when it reads.
 *
 *     block ...   the records
 *     block       the filter, named by the block after it ("metaindex")
 *     block
 *     block       the index: where each block with records is
 *     footer      48 bytes: where the last two blocks are, and a number that says that this is a table
 *
 * A block is its contents, a byte for its compression, and the masked CRC-32C of both.
 */
import { setImmediate } from "node:timers/promises";
import snappy from "snappyjs";
import { CodecError } from "../../../core/bytes.ts";
import { maskedCrc32c } from "./crc32c.ts";
import { LevelReader } from "./reader.ts";

const FOOTER_BYTES = 48;
const MAGIC = Buffer.from("57fb808b247547db", "hex");
export const MAGIC_BYTES = MAGIC.length;
const TRAILER_BYTES = 5;
/** LevelDB ends each key with a byte that is 0 for a deletion, and with its sequence number. */
export const KEY_SUFFIX_BYTES = 8;
const SNAPPY = 1;
/** At best, three bytes stand for 64. A damaged length must not decide how much memory is taken. */
const MAX_SNAPPY_RATIO = 22;
/** Small, because the checksum is many times slower until V8 has optimised it, which a busy process does late. */
const SLICE_BYTES = 32 * 1024;

interface BlockHandle {
  readonly offset: number;
  readonly size: number;
}

export interface Damage {
  readonly offset: number;
  readonly why: string;
}

/** Whether these are the last bytes of a table that was written to its end. */
export const endsAsTable = (bytes: Uint8Array): boolean => MAGIC.equals(bytes.subarray(-MAGIC_BYTES));

/** Null when all of it is intact. */
export function damageOfTable(table: Uint8Array): Damage | null {
  for (const slices = checkInSlices(table); ;) {
    const { done, value } = slices.next();
    if (done === true) return value;
  }
}

/** The same for a running node, which a large table would hold up. */
export async function damageOfTableInTurns(table: Uint8Array): Promise<Damage | null> {
  for (const slices = checkInSlices(table); ; await setImmediate()) {
    const { done, value } = slices.next();
    if (done === true) return value;
  }
}

function* checkInSlices(table: Uint8Array): Generator<void, Damage | null> {
  const footer = table.length - FOOTER_BYTES;
  if (footer < 0 || !endsAsTable(table)) {
    return { offset: Math.max(0, footer), why: "the end of the table is not there" };
  }
  const visitor = new TableVisitor(table, footer);
  try {
    const reader = new LevelReader(table, footer);
    const metaindex = readHandle(reader);
    const index = readHandle(reader);
    let bytes = 0;
    for (const handle of [...visitor.handlesIn(metaindex), ...visitor.handlesIn(index)]) {
      visitor.check(handle);
      bytes += handle.size;
      if (bytes < SLICE_BYTES) continue;
      bytes = 0;
      yield;
    }
    visitor.checkCoverage();
    return null;
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    return { offset: visitor.offset, why: error.message };
  }
}

class TableVisitor {
  /** Offset of the block being checked. */
  offset: number;
  readonly #table: Uint8Array;
  readonly #footer: number;
  #checked = 0;

  constructor(table: Uint8Array, footer: number) {
    this.#table = table;
    this.#footer = footer;
    this.offset = footer;
  }

  check({ offset, size }: BlockHandle): void {
    const end = offset + size;
    if (end + TRAILER_BYTES > this.#footer) throw new CodecError("a block is said to be beyond the end");
    this.offset = offset;
    const stored = new LevelReader(this.#table, end + 1).u32();
    if (maskedCrc32c(this.#table, offset, end + 1) !== stored)
      throw new CodecError("checksum mismatch in a block");
    this.#checked += size + TRAILER_BYTES;
  }

  /** Blocks lie one after the other, without a gap. */
  checkCoverage(): void {
    this.offset = this.#footer;
    if (this.#checked !== this.#footer) throw new CodecError("the index does not name every block");
  }

  /** The values of an index: each the place of a block. */
  handlesIn(index: BlockHandle): BlockHandle[] {
    this.check(index);
    return handlesIn(this.#table, index);
  }
}

/** One version of a record. */
export interface Version {
  /** A binary string. */
  readonly key: string;
  readonly sequence: number;
  /** Null for a deletion. */
  readonly value: Uint8Array | null;
}

/** The contents of an intact table, by key and then from the newest version to the oldest. */
export function* versionsIn(table: Uint8Array): Generator<Version, undefined> {
  const footer = new LevelReader(table, table.length - FOOTER_BYTES);
  readHandle(footer);
  for (const handle of handlesIn(table, readHandle(footer))) {
    yield* mapBlock(table, handle, (key, length, value) => {
      const end = length - KEY_SUFFIX_BYTES;
      const sequence = key.readUIntLE(end + 1, 6) + key[end + 7]! * 2 ** 48;
      return { key: key.toString("latin1", 0, end), sequence, value: key[end] === 0 ? null : value };
    });
  }
}

const handlesIn = (table: Uint8Array, index: BlockHandle): BlockHandle[] =>
  mapBlock(table, index, (_key, _length, value) => readHandle(new LevelReader(value)));

/** An entry's key is the first `length` bytes of a buffer that the next entry reuses. */
function mapBlock<T>(
  table: Uint8Array,
  { offset, size }: BlockHandle,
  map: (key: Buffer, length: number, value: Uint8Array) => T,
): T[] {
  const stored = table.subarray(offset, offset + size);
  const block = table[offset + size] === SNAPPY ? decompressSnappy(stored) : stored;
  // The entries are followed by the restart points and their count.
  const restarts = new LevelReader(block, block.length - 4).u32();
  const reader = new LevelReader(block.subarray(0, block.length - 4 * (restarts + 1)));
  const results: T[] = [];
  let key = Buffer.allocUnsafe(128);
  while (reader.remaining > 0) {
    const shared = reader.varint();
    const length = shared + reader.varint();
    const valueBytes = reader.varint();
    if (length > key.length) key = Buffer.concat([key], length);
    for (let at = shared; at < length; at++) key[at] = reader.u8();
    results.push(map(key, length, reader.take(valueBytes)));
  }
  return results;
}

const readHandle = (reader: LevelReader): BlockHandle => ({ offset: reader.varint(), size: reader.varint() });

/**
 * LevelDB compresses also the index of a table. The library does not notice contents that are shorter or longer than
 * announced, so the block's checksum must have been compared.
 */
export function decompressSnappy(bytes: Uint8Array): Uint8Array {
  try {
    return snappy.uncompress(bytes, MAX_SNAPPY_RATIO * bytes.length);
  } catch (error) {
    throw new CodecError(`a block cannot be decompressed: ${(error as Error).message}`);
  }
}
