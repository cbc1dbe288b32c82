/** The script sources stored in a shard, by SHA-1. When there are too many, the oldest are evicted. */
import { binaryBytes, binaryString, ByteReader, ByteWriter } from "../../core/bytes.ts";
import type { RecordReader, RecordWriter } from "../../core/records.ts";
import { OK } from "../../core/reply.ts";
import { u64 } from "../engine/records/header.ts";
import { copyOf } from "../engine/records/slab.ts";
import { EMPTY } from "../engine/keys/keys.ts";
import { PIECE, type Work } from "../engine/work.ts";

export const SPACE = "l";

export const SHA_LENGTH = 40;
export const MAX_SCRIPTS = 10_000;
const MAX_BYTES = 32 * 1024 * 1024;

/** Scripts are numbered as they come. */
interface Tally {
  oldest: number;
  next: number;
  bytes: number;
}

const MAX_KEPT_MARKERS = 256;
const markers = new Map<string, string>();

/** Every call asks for this id, and V8 would have to join and hash a new string each time. */
function markerOf(sha: string): string {
  let id = markers.get(sha);
  if (id !== undefined) return id;
  id = `h${sha}`;
  if (markers.size === MAX_KEPT_MARKERS) markers.clear();
  if (sha.length === SHA_LENGTH) markers.set(sha, id);
  return id;
}

/** Does not read the source, which a replica that has compiled it no longer needs. */
export const hasSource = (records: RecordReader, sha: string): boolean =>
  records.get(SPACE, markerOf(sha)) !== undefined;

export const sourceOf = (records: RecordReader, sha: string): Uint8Array | undefined =>
  records.get(SPACE, `s${sha}`);

/** Stores the source and returns whether it is new. */
export function storeSource(records: RecordWriter, sha: string, source: Uint8Array): boolean {
  if (hasSource(records, sha)) return false;
  const tally = tallyOf(records);
  records.put(SPACE, `h${sha}`, EMPTY);
  records.put(SPACE, `s${sha}`, copyOf(source));
  records.put(SPACE, `n${u64(tally.next++)}`, binaryBytes(sha));
  tally.bytes += source.length;
  while (tally.bytes > MAX_BYTES || tally.next - tally.oldest > MAX_SCRIPTS) forgetOldest(records, tally);
  const writer = new ByteWriter(24);
  for (const number of [tally.oldest, tally.next, tally.bytes]) writer.varint(number);
  records.put(SPACE, "t", writer.finish());
  return true;
}

export function* forgetSources(records: RecordWriter): Work {
  const tally = tallyOf(records);
  while (tally.oldest < tally.next) {
    forgetOldest(records, tally);
    if (tally.oldest % PIECE === 0) yield;
  }
  records.delete(SPACE, "t");
  return OK;
}

function tallyOf(records: RecordReader): Tally {
  const reader = new ByteReader(records.get(SPACE, "t") ?? new Uint8Array(3));
  return { oldest: reader.varint(), next: reader.varint(), bytes: reader.varint() };
}

function forgetOldest(records: RecordWriter, tally: Tally): void {
  const place = `n${u64(tally.oldest++)}`;
  const sha = binaryString(records.get(SPACE, place)!);
  tally.bytes -= sourceOf(records, sha)!.length;
  for (const id of [place, `h${sha}`, `s${sha}`]) records.delete(SPACE, id);
}
