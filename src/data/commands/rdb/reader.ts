/** Reads values. Throws CodecError for malformed bytes, and UnsupportedValue. No stated length is trusted. */
import { binaryString, type ByteReader } from "../../../core/bytes.ts";
import type { Scored } from "../../types/sorted-set/arguments.ts";
import { nearestDouble } from "../../types/sorted-set/scores.ts";
import { inPieces, PIECE, PIECE_BYTES, type Work } from "../../engine/work.ts";
import { expiringFields, isExpiringHash } from "./expiring-hashes.ts";
import { intset, listpack, type Unpack, ziplist } from "./packed.ts";
import { StreamReader } from "./stream-reader.ts";
import { type Bounds, RdbReader } from "./strings.ts";
import { check, TooManyElements, UnsupportedValue } from "./input.ts";
import type { Value } from "../../types/value.ts";

const PLAIN_NODE = 1;
const PACKED_NODE = 2;

/** The strings of a collection, in order. */
type Layout = (reader: RdbReader) => Iterable<Uint8Array>;

const single: Layout = (reader) => [reader.string()];
const packed =
  (unpack: Unpack): Layout =>
  (reader) =>
    reader.unpacked(unpack);
const counted = (item: Layout): Layout =>
  function* (reader) {
    for (let left = reader.length(); left > 0; left--) yield* item(reader);
  };

const quicklistNode: Layout = (reader) => {
  const kind = reader.length();
  check(kind === PLAIN_NODE || kind === PACKED_NODE, "unknown kind of quicklist node");
  return kind === PLAIN_NODE ? single(reader) : reader.unpacked(listpack);
};

const binaryScore = (bytes: Uint8Array): number =>
  new DataView(bytes.buffer, bytes.byteOffset).getFloat64(0, true);

type Encoding = readonly [
  type: Exclude<Value["type"], "string" | "stream">,
  layout: Layout,
  score?: (bytes: Uint8Array) => number | undefined,
];

/** By type byte: what Redis has written since 4.0. */
export const COLLECTIONS: Readonly<Record<number, Encoding>> = {
  1: ["list", counted(single)],
  2: ["set", counted(single)],
  4: ["hash", counted((reader) => [reader.string(), reader.string()])],
  5: ["zset", counted((reader) => [reader.string(), reader.input.raw(8)]), binaryScore],
  11: ["set", packed(intset)],
  12: ["zset", packed(ziplist)],
  13: ["hash", packed(ziplist)],
  14: ["list", counted(packed(ziplist))],
  16: ["hash", packed(listpack)],
  17: ["zset", packed(listpack)],
  18: ["list", counted(quicklistNode)],
  20: ["set", packed(listpack)],
};

/** Type bytes of streams in Redis 5.0, 7.0, 7.2, 8.6 and 8.8. */
export const STREAMS = [15, 19, 21, 26, 27];
/** Type bytes from this one on are unknown to nodes before the upgrade. */
export const FIRST_NEW_TYPE = 26;
/** Type bytes from this one up to those are hashes whose fields expire, which such nodes refuse by name. */
export const FIRST_EXPIRING_TYPE = 22;

export const UNSUPPORTED: readonly (readonly [what: string, typeBytes: readonly number[]])[] = [
  ["an encoding from before Redis 4.0", [3, 9, 10]],
  ["a value of a module", [6, 7]],
  ["a hash from a release candidate of Redis 7.4", [22, 23]],
  ["an array", [28]],
  ["a key with the metadata of a module", [243]],
];

/** `width`: strings for each element. */
function* gather(reader: RdbReader, layout: Layout, width: number): Work<Uint8Array[]> {
  const most = reader.bounds.elements;
  const strings: Uint8Array[] = [];
  let pausedAt = 0;
  for (const each of layout(reader)) {
    if (strings.push(each) > most * width) throw new TooManyElements(`more than ${most} elements`);
    if (strings.length % PIECE !== 0 && reader.expandedBytes - pausedAt < PIECE_BYTES) continue;
    pausedAt = reader.expandedBytes;
    yield;
  }
  check(strings.length > 0 && strings.length % width === 0, "a collection is empty, or ends in half a pair");
  return strings;
}

/** Yields the fields and values, and adds the deadlines to the list. */
const expiringLayout = (typeByte: number, deadlines: number[]): Layout =>
  function* (reader) {
    for (const [name, value, deadline] of expiringFields(reader, typeByte)) {
      deadlines.push(deadline);
      yield* [name, value];
    }
  };

/**
 * Reads a value. In a dump it follows its type byte; in an RDB file the key is between them. The result may
 * hold views of the input.
 */
export function* readValue(
  typeByte: number,
  input: ByteReader,
  bounds: Bounds,
  isValkey = false,
): Work<Value> {
  const reader = new RdbReader(input, bounds);
  if (typeByte === 0) return { type: "string", bytes: reader.string() };
  const revision = STREAMS.indexOf(typeByte) + 1;
  if (revision > 0) return yield* new StreamReader(reader, revision).read();
  const deadlines: number[] = [];
  const encoding: Encoding | undefined = isExpiringHash(typeByte, isValkey)
    ? ["hash", expiringLayout(typeByte, deadlines)]
    : COLLECTIONS[typeByte];
  for (const [what, typeBytes] of UNSUPPORTED)
    if (encoding === undefined && typeBytes.includes(typeByte)) throw new UnsupportedValue(what);
  check(encoding !== undefined, "unknown type");
  const [type, layout, scoreOf = nearestDouble] = encoding;
  const width = type === "hash" || type === "zset" ? 2 : 1;
  const elements = yield* gather(reader, layout, width);
  if (type === "list") return { type, elements };

  const names = new Set<string>();
  const entries: Scored[] = [];
  yield* inPieces(elements, (element, at) => {
    if (at % width === 0) names.add(binaryString(element));
    else if (type === "zset") entries.push({ member: elements[at - 1]!, score: scoreOf(element) ?? NaN });
  });
  check(names.size * width === elements.length, "an element occurs twice");
  check(!entries.some(({ score }) => Number.isNaN(score)), "a score is not a number");
  if (type === "zset") return { type, entries };
  return deadlines.some((at) => at !== 0) ? { type, elements, deadlines } : { type, elements };
}
