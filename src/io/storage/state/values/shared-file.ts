/**
 * A file that several values share. It is written once, and has their keys, by which the collector finds the records:
 *
 *     (keyLength:u32 valueLength:u32 key value)*
 *
 * The entries are in key order, so a scan reads each file from front to back, and the system can read ahead.
 */
import { crc32, crc32OfPart } from "../../../../api/socket/platform.ts";
import { binaryString } from "../../../../core/bytes.ts";
import { readU32, writeU32 } from "../../../../core/encoding/big-endian.ts";
import { Pieces } from "../../../../core/encoding/pieces.ts";
import { Slabs } from "../../../../core/encoding/slabs.ts";
import type { Random, StoreEntry } from "../../../../core/world.ts";
import type { Reference } from "./reference.ts";

const HEADER_BYTES = 8;
/** A file is assembled in one turn of the event loop. */
const MAX_BYTES = 2 * 1024 * 1024;
/**
 * Values share files from this fraction of `fileBytes` up to `MAX_VALUE_BYTES`. Others gain too little speed for the
 * disk that they would take (docs/reference/performance.md).
 */
const SHARED_FROM = 1 / 32;
const MAX_VALUE_BYTES = 16 * 1024;
/** The last value of a file may begin just below `MAX_BYTES`. */
export const MAX_SHARED_FILE_BYTES = MAX_BYTES + 2 * MAX_VALUE_BYTES;
/** Fewer samples would say too little about a file. */
const MIN_SAMPLES = 8;
const MAX_SAMPLES = 32;
/** The more files are sorted together, the more neighbours a scan finds in each, and the longer that turn takes. */
const SORTED_FILES = 4;

const slabs = new Slabs(64 * 1024);

const sizeOf = ({ key, value }: StoreEntry): number => HEADER_BYTES + key.length + value.length;
const bytesOf = (entries: readonly StoreEntry[]): number =>
  entries.reduce((sum, entry) => sum + sizeOf(entry), 0);

/** A key is stored in both the file and its record. Longer ones would take the total beyond twice the live size. */
const hasShortKey = ({ key, value }: StoreEntry): boolean => key.length <= Math.max(128, value.length / 8);

const inKeyOrder = (entries: readonly StoreEntry[]): StoreEntry[] =>
  entries
    .map((entry) => ({ id: binaryString(entry.key), entry }))
    .sort((a, b) => (a.id < b.id ? -1 : Number(a.id > b.id)))
    .map(({ entry }) => entry);

/** Splits entries into runs of at least `bytes`, and a shorter last one. */
function runsOf(entries: readonly StoreEntry[], bytes: number): StoreEntry[][] {
  const runs: StoreEntry[][] = [];
  let left = 0;
  for (const entry of entries) {
    if (left <= 0) {
      runs.push([]);
      left = bytes;
    }
    runs.at(-1)!.push(entry);
    left -= sizeOf(entry);
  }
  return runs;
}

function evenRunsOf(entries: readonly StoreEntry[], maxBytes: number): StoreEntry[][] {
  const bytes = bytesOf(entries);
  return runsOf(entries, bytes / Math.ceil(bytes / maxBytes));
}

/** Which values of a write share files. "suitable" ones are those for which it pays. */
export type Sharing = "none" | "suitable" | "all";

/** Smaller values stay in their records. */
export const minFiledBytes = (fileBytes: number, sharing: Sharing): number =>
  sharing === "all" ? 0 : SHARED_FROM * fileBytes;

/**
 * Divides entries of at least `minFiledBytes` into files. Values that are left out stay in their records; a file may
 * have a single one.
 */
export function* intoFiles(
  entries: readonly StoreEntry[],
  fileBytes: number,
  sharing: Sharing,
  isReadAlone: (key: Uint8Array) => boolean,
): Generator<StoreEntry[], void> {
  if (sharing === "all") return yield* intoSharedFiles(entries, fileBytes);
  const minBytes = MIN_SAMPLES * fileBytes;
  const isSuitable = (entry: StoreEntry): boolean =>
    entry.value.length < Math.min(minBytes, MAX_VALUE_BYTES) && hasShortKey(entry) && isReadAlone(entry.key);
  const suitable = sharing === "suitable" && minBytes <= MAX_BYTES ? entries.filter(isSuitable) : [];
  const areFew = bytesOf(suitable) < minBytes;
  for (const entry of entries)
    if (entry.value.length >= fileBytes && (areFew || !isSuitable(entry))) yield [entry];
  if (!areFew) yield* intoSharedFiles(suitable, fileBytes);
}

function* intoSharedFiles(entries: readonly StoreEntry[], fileBytes: number): Generator<StoreEntry[], void> {
  const maxBytes = Math.min(MAX_BYTES, MAX_SAMPLES * fileBytes);
  for (const run of evenRunsOf(entries, SORTED_FILES * maxBytes))
    yield* evenRunsOf(inKeyOrder(run), maxBytes);
}

/**
 * The content of a file, and the references to its values. Of each `sampleBytes` one byte is drawn, and its value
 * becomes the sample. So no pattern of sizes or deletions can bias the estimate of what is in use.
 */
export function encodeShared(
  file: number,
  entries: readonly StoreEntry[],
  sampleBytes: number,
  random: Random,
): { readonly bytes: Pieces; readonly checksum: number; readonly references: readonly Reference[] } {
  const parts: Uint8Array[] = [];
  const references: Reference[] = [];
  let at = 0;
  let checksum = 0;
  for (const run of runsOf(entries, sampleBytes)) {
    const runBytes = bytesOf(run);
    const drawn = at + Math.floor(random.next() * runBytes);
    for (const { key, value } of run) {
      const { length } = value;
      const head = slabs.take(HEADER_BYTES + key.length);
      writeU32(head, 0, key.length);
      writeU32(head, 4, length);
      head.set(key, HEADER_BYTES);
      parts.push(head, value);
      checksum = crc32(value, crc32OfPart(head, 0, head.length, checksum));
      const offset = at + head.length;
      const weight = at <= drawn && drawn < offset + length ? runBytes : 0;
      references.push({ file, length, checksum: crc32(value), offset, weight });
      at = offset + length;
    }
  }
  return { bytes: new Pieces(parts), checksum, references };
}

export interface SharedEntry extends StoreEntry {
  readonly offset: number;
}

/** `bytes` have been verified. */
export function decodeShared(bytes: Uint8Array): SharedEntry[] {
  const entries: SharedEntry[] = [];
  for (let at = 0; at < bytes.length;) {
    const offset = at + HEADER_BYTES + readU32(bytes, at);
    const end = offset + readU32(bytes, at + 4);
    entries.push({
      key: bytes.subarray(at + HEADER_BYTES, offset),
      value: bytes.subarray(offset, end),
      offset,
    });
    at = end;
  }
  return entries;
}
