/**
 * Trimming with `~` removes whole blocks, which end where the nodes of Redis would: after 100 entries, or at
 * 4 KiB in its encoding. Blocks are not stored, but measured from the first entry on.
 */
import { binaryString, ByteReader, sameBytes } from "../../../core/bytes.ts";
import { parseInteger } from "../../engine/arguments/numbers.ts";
import type { Cursor } from "../../engine/tree/cursor.ts";
import { Page } from "../../engine/tree/page.ts";
import { endsPiece, type Work } from "../../engine/work.ts";
import { decodeId, type Id, LAST_SEQUENCE } from "./ids.ts";
import type { Stream, FirstBlock } from "./stream.ts";

export const BLOCK_ENTRIES = 100;
const BLOCK_BYTES = 4096;
/** The frame of a listpack, and the three counters and the end mark around the shared field names. */
const HEADER_BYTES = 15;

const NEW_BLOCK: FirstBlock = { room: BLOCK_ENTRIES, entries: 0, bytes: 0 };

function integerBytes(value: number): number {
  if (value >= 0 && value < 128) return 2;
  const size = value < 0 ? -value - 1 : value;
  return size < 2 ** 12 ? 3 : size < 2 ** 15 ? 4 : size < 2 ** 23 ? 5 : size < 2 ** 31 ? 6 : 10;
}

function wordBytes(word: Uint8Array): number {
  const value = word.length > 20 ? undefined : parseInteger(word);
  if (value !== undefined) return integerBytes(Number(value));
  return word.length + (word.length < 64 ? 2 : word.length < 126 ? 3 : 4);
}

interface Entry {
  readonly id: Id;
  readonly names: readonly Uint8Array[];
  /** The size of its names and values as they were given, and of each in the encoding. */
  readonly plainBytes: number;
  readonly nameBytes: number;
  readonly valueBytes: number;
  /** Its size in the block that begins with `first`. */
  encoded: { readonly first: Entry; readonly bytes: number } | null;
}

interface MeasuredPage {
  readonly copy: Page;
  readonly entries: Entry[];
}

const MEASURED_PAGES = 64;
/** Fewer entries are measured faster than their page is compared. */
const MIN_CACHED_ENTRIES = 4;

/**
 * An XTRIM that removes nothing cannot store how far it has measured, so the next one passes the same entries,
 * and BullMQ sends one for each job. Pages are recognised by content, because the store hands out copies.
 */
const measuredPages = new Map<string, MeasuredPage>();

function measuredPage(page: Page): MeasuredPage {
  const firstId = binaryString(page.key(0));
  const known = measuredPages.get(firstId);
  if (known !== undefined && sameBytes(known.copy.bytes, page.bytes)) return known;
  const measured = { copy: new Page(page.number, page.id, new Uint8Array(page.bytes)), entries: [] };
  if (measuredPages.size === MEASURED_PAGES) measuredPages.clear();
  measuredPages.set(firstId, measured);
  return measured;
}

const measureAt = (at: Cursor): Entry => measure(at.value(), at.key());

/** Like `measureAt`, for one pass through a tree that does not change meanwhile. */
function cachedMeasuring(): (at: Cursor) => Entry {
  let page: Page | undefined;
  let measured: MeasuredPage;
  return (at) => {
    const { index } = at;
    // A value outside the page is read each time, as charges must not depend on a cache.
    if (at.page.flags(index) !== 0) return measureAt(at);
    if (at.page !== page) measured = measuredPage((page = at.page));
    return (measured.entries[index] ??= measure(measured.copy.value(index), measured.copy.key(index)));
  };
}

function measure(fields: Uint8Array, key: Uint8Array): Entry {
  const names: Uint8Array[] = [];
  let [plainBytes, nameBytes, valueBytes] = [0, 0, 0];
  // An entry that fills a block need not be read to its end.
  for (const reader = new ByteReader(fields); reader.remaining > 0 && valueBytes < BLOCK_BYTES;) {
    const name = reader.bytes();
    const value = reader.bytes();
    names.push(name);
    plainBytes += name.length + value.length;
    nameBytes += wordBytes(name);
    valueBytes += wordBytes(value);
  }
  return { id: decodeId(key), names, plainBytes, nameBytes, valueBytes, encoded: null };
}

/** An entry has flags, its distance from the block's first id, its size, and its names unless it shares them. */
function encodedBytes({ id, names, nameBytes, valueBytes }: Entry, first: Entry): number {
  const shares =
    names.length === first.names.length && names.every((name, i) => sameBytes(name, first.names[i]!));
  const milliseconds = Number((id >> 64n) - (first.id >> 64n));
  const sequence = Number((id & LAST_SEQUENCE) - (first.id & LAST_SEQUENCE));
  return 4 + integerBytes(milliseconds) + integerBytes(sequence) + valueBytes + (shares ? 0 : 2 + nameBytes);
}

/** How many of the first `most` entries lie in whole blocks, and the block that is the first after them. */
export function* wholeBlocks(stream: Stream, most: number): Work<[count: number, next: FirstBlock]> {
  const { entries: tree, entriesAdded } = stream;
  if (most === tree.size) return [most, NEW_BLOCK];
  let { room, entries, bytes } = stream.firstBlock ?? {
    ...NEW_BLOCK,
    room: BLOCK_ENTRIES - ((entriesAdded - tree.size) % BLOCK_ENTRIES),
  };
  const entryAt = most - entries < MIN_CACHED_ENTRIES ? measureAt : cachedMeasuring();
  let count = 0;
  let first: Entry | undefined;
  for (let at: Cursor | undefined; count + entries <= most; entries++) {
    if (at === undefined) at = tree.at(entries);
    else at.move(1);
    const entry = entryAt(at);
    if (entries > 0 && (entries === room || bytes + entry.plainBytes >= BLOCK_BYTES)) {
      count += entries;
      ({ room, entries } = NEW_BLOCK);
    }
    if (entries === 0) [first, bytes] = [entry, HEADER_BYTES + entry.nameBytes];
    first ??= entryAt(tree.at(0));
    if (entry.encoded?.first !== first) entry.encoded = { first, bytes: encodedBytes(entry, first) };
    bytes += entry.encoded.bytes;
    if (endsPiece(count + entries + 1)) yield;
  }
  return [count, { room, entries, bytes }];
}

/** The rule until all nodes are upgraded: blocks of one size, counted from the first entry ever. */
export function wholeEvenBlocks({ entries, entriesAdded }: Stream, most: number, limit: number): number {
  if (most === entries.size) return most;
  const block = Math.min(BLOCK_ENTRIES, limit, Math.ceil(BLOCK_BYTES / entries.at(0).value().length));
  return Math.max(0, most - ((entriesAdded - entries.size + most) % block));
}
