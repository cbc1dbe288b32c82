/**
 * Reads and writes the records of a log of LevelDB: its write-ahead logs (`000006.log`) and its list of files
 * (`MANIFEST-000004`).
 *
 * The file is divided into blocks of 32 KiB. A record that does not fit into what is left of a block is
 * stored in fragments, each with a header: masked CRC-32C of kind and content, length, kind. A rest of fewer
 * than seven bytes is filled with zeros.
 *
 * LevelDB skips what is damaged and goes on behind it. Here, a damaged record is damage if the beginning of a
 * later one is intact: a record is only begun when the one before is durable. Without a later one it may be
 * what a crash has left of the last write.
 */
import { maskedCrc32c } from "./crc32c.ts";
import type { Damage } from "./table.ts";

export const BLOCK_BYTES = 32 * 1024;
const HEADER_BYTES = 7;
const FULL = 1;
const FIRST = 2;
const MIDDLE = 3;
const LAST = 4;

export interface LevelRecords {
  readonly records: readonly Uint8Array[];
  /** Where the last of them ends. */
  readonly end: number;
  /** Where the readable part ends before the file does. */
  readonly torn: Damage | null;
  /** An intact record follows the damage, so the damaged data was durable. */
  readonly isDamaged: boolean;
}

interface Fragment {
  readonly kind: number;
  readonly content: Uint8Array;
  readonly end: number;
}

/** `file` begins with a block, and a record begins at `from`. */
export function readRecords(file: Uint8Array, from = 0): LevelRecords {
  const records: Uint8Array[] = [];
  let parts: Uint8Array[] = [];
  let at = from;
  let whole = from;
  /** Where the record begins whose fragments are in `parts`. */
  let begin = from;
  const stop = (offset: number, why: string): LevelRecords => ({
    records,
    end: whole,
    torn: { offset, why },
    isDamaged: beginsAfter(file, offset + 1),
  });
  for (;;) {
    const left = BLOCK_BYTES - (at % BLOCK_BYTES);
    if (left < HEADER_BYTES) at += left;
    if (at >= file.length) break;
    const fragment = fragmentAt(file, at);
    if (fragment === null) return stop(at, "checksum mismatch in a record");
    const { kind, content, end } = fragment;
    const continues = kind === MIDDLE || kind === LAST;
    if (continues !== parts.length > 0) return stop(begin, "a part of a record is missing");
    if (!continues) begin = at;
    parts.push(content);
    if (kind === FULL || kind === LAST) {
      records.push(parts.length === 1 ? content : Buffer.concat(parts));
      parts = [];
      whole = end;
    }
    at = end;
  }
  return parts.length === 0
    ? { records, end: whole, torn: null, isDamaged: false }
    : stop(begin, "the last record is incomplete");
}

/** A file that holds one record. */
export function fileOfRecord(record: Uint8Array): Buffer {
  const room = BLOCK_BYTES - HEADER_BYTES;
  const blocks: Buffer[] = [];
  for (let at = 0; at < record.length; at += room) {
    const block = Buffer.concat([Buffer.alloc(HEADER_BYTES), record.subarray(at, at + room)]);
    const [ending, continued] = at === 0 ? [FULL, FIRST] : [LAST, MIDDLE];
    block[6] = at + room >= record.length ? ending : continued;
    block.writeUInt16LE(block.length - HEADER_BYTES, 4);
    block.writeUInt32LE(maskedCrc32c(block, 6, block.length));
    blocks.push(block);
  }
  return Buffer.concat(blocks);
}

function fragmentAt(file: Uint8Array, at: number): Fragment | null {
  const start = at + HEADER_BYTES;
  const kind = file[at + 6] ?? 0;
  const end = start + (file[at + 4]! | (file[at + 5]! << 8));
  const blockEnd = at - (at % BLOCK_BYTES) + BLOCK_BYTES;
  if (kind < FULL || kind > LAST || end > file.length || end > blockEnd) return null;
  const stored = (file[at]! | (file[at + 1]! << 8) | (file[at + 2]! << 16) | (file[at + 3]! << 24)) >>> 0;
  return maskedCrc32c(file, at + 6, end) === stored
    ? { kind, content: file.subarray(start, end), end }
    : null;
}

/**
 * In the block of the damage a record may begin anywhere, as a damaged length hides where; in later ones they
 * follow each other.
 */
function beginsAfter(file: Uint8Array, from: number): boolean {
  const isBegin = (fragment: Fragment | null): boolean => fragment?.kind === FULL || fragment?.kind === FIRST;
  const nextBlock = Math.ceil(from / BLOCK_BYTES) * BLOCK_BYTES;
  for (let at = from; at < nextBlock && at + HEADER_BYTES <= file.length; at++) {
    if (isBegin(fragmentAt(file, at))) return true;
  }
  for (let block = nextBlock; block < file.length; block += BLOCK_BYTES) {
    let fragment = fragmentAt(file, block);
    for (; fragment !== null; fragment = fragmentAt(file, fragment.end)) {
      if (isBegin(fragment)) return true;
      if (fragment.end >= block + BLOCK_BYTES - HEADER_BYTES) break;
    }
  }
  return false;
}
