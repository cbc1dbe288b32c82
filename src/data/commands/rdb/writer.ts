/** Writes values in the plainest encodings, uncompressed: Redis packs them as it reads them. */
import type { ByteWriter } from "../../../core/bytes.ts";
import { LONG_MAX } from "../../engine/arguments/numbers.ts";
import { endsPiece, inPieces, type Work } from "../../engine/work.ts";
import { encodeId, LAST_SEQUENCE } from "../../types/stream/ids.ts";
import { writeExpiringHash } from "./expiring-hashes.ts";
import { hasDisputedWidth, listpackOf, writeInteger } from "./packed.ts";
import { BASE_VERSION, NEWEST_VERSION, REDIS_7_4_VERSION } from "./payload.ts";
import { STREAMS } from "./reader.ts";
import { writeLength, writeLong, writeString } from "./strings.ts";
import {
  type GroupValue,
  hasExpiringFields,
  hasReleased,
  type StreamValue,
  type Value,
} from "../../types/value.ts";

const TYPE_BYTES: Readonly<Record<Exclude<Value["type"], "stream">, number>> = {
  string: 0,
  list: 1,
  set: 2,
  hash: 4,
  zset: 5,
};

const REDIS_7_2_VERSION = 11;

/** Whether no dump of the value suits both older and newer servers (packed.ts). Only streams are written packed. */
export const isDisputed = (value: Value): boolean =>
  value.type === "stream" && value.entries.some(({ fields }) => fields.some(hasDisputedWidth));

interface Style {
  /** Keeps the times at which consumers were last active, which Redis 7.0 does not read. */
  readonly withActiveTimes?: boolean;
  /** Writes listpacks as nodes do until all are upgraded. */
  readonly onlyOldWidths?: boolean;
}

/**
 * Writes the value, including its type byte, and returns the RDB version that it needs. That is the one of
 * Redis 7.0, unless data would be lost. A disputed value gets the version and widths of Redis 8.8, so that any
 * server either reads it rightly or refuses it.
 */
export function* writeValue(
  output: ByteWriter,
  value: Value,
  { withActiveTimes = false, onlyOldWidths = false }: Style,
): Work<number> {
  if (value.type === "stream") {
    const [revision, version] =
      hasReleased(value) || (!onlyOldWidths && isDisputed(value))
        ? [5, NEWEST_VERSION]
        : withActiveTimes
          ? [3, REDIS_7_2_VERSION]
          : [2, BASE_VERSION];
    output.u8(STREAMS[revision - 1]!);
    yield* writeStream(output, value, revision, onlyOldWidths);
    return version;
  }
  if (hasExpiringFields(value)) {
    yield* writeExpiringHash(output, value);
    return REDIS_7_4_VERSION;
  }
  output.u8(TYPE_BYTES[value.type]);
  if (value.type === "string") {
    writeString(output, value.bytes);
  } else if (value.type === "zset") {
    const double = new Uint8Array(8);
    const view = new DataView(double.buffer);
    writeLength(output, value.entries.length);
    yield* inPieces(value.entries, ({ member, score }) => {
      writeString(output, member);
      view.setFloat64(0, score, true);
      output.raw(double);
    });
  } else {
    writeLength(output, value.elements.length / (value.type === "hash" ? 2 : 1));
    yield* inPieces(value.elements, (element) => writeString(output, element));
  }
  return BASE_VERSION;
}

const NODE_ENTRIES = 100;
/** The defaults of Redis for how long and how many ids of producers it remembers; no producers; two counters. */
const NO_PRODUCERS = [100, 100, 0, 0, 0];

function writeId(output: ByteWriter, id: bigint): void {
  writeLong(output, id >> 64n);
  writeLong(output, id & LAST_SEQUENCE);
}

function writeNode(output: ByteWriter, entries: StreamValue["entries"], hasOldWidths: boolean): void {
  const base = entries[0]!.id;
  const elements = entries.flatMap(({ id, fields }) => [
    0,
    (id >> 64n) - (base >> 64n),
    BigInt.asIntN(64, id - base),
    fields.length / 2,
    ...fields,
    fields.length + 4,
  ]);
  writeString(output, encodeId(base));
  writeString(output, listpackOf([entries.length, 0, 0, 0, ...elements], hasOldWidths));
}

function* writeGroup(output: ByteWriter, group: GroupValue, revision: number): Work<void> {
  writeString(output, group.name);
  writeId(output, group.lastId);
  writeLong(output, BigInt(group.entriesRead ?? -1));
  const all = group.consumers
    .flatMap(({ pending }) => pending)
    .concat(group.released.map(({ id, count }) => ({ id, time: 0, count })));
  writeLength(output, all.length);
  yield* inPieces(all, ({ id, time, count }) => {
    output.raw(encodeId(id));
    writeInteger(output, time, 8);
    writeLong(output, BigInt(revision > 4 && count === Number.MAX_SAFE_INTEGER ? LONG_MAX : count));
  });
  writeLength(output, group.consumers.length);
  for (const { name, seenAt, activeAt, pending } of group.consumers) {
    writeString(output, name);
    writeInteger(output, seenAt, 8);
    if (revision > 2) writeInteger(output, activeAt ?? -1, 8);
    writeLength(output, pending.length);
    yield* inPieces(pending, ({ id }) => output.raw(encodeId(id)));
  }
  if (revision < 5) return;
  writeLength(output, group.released.length);
  yield* inPieces(group.released, ({ id }) => output.raw(encodeId(id)));
}

/** Writes a stream as Redis does (see stream-reader.ts), but shares no field names. */
function* writeStream(
  output: ByteWriter,
  stream: StreamValue,
  revision: number,
  hasOldWidths: boolean,
): Work<void> {
  const { entries, groups } = stream;
  writeLength(output, Math.ceil(entries.length / NODE_ENTRIES));
  for (let at = 0; at < entries.length; at += NODE_ENTRIES) {
    if (at > 0 && endsPiece(at)) yield;
    writeNode(output, entries.slice(at, at + NODE_ENTRIES), hasOldWidths);
  }
  writeLength(output, entries.length);
  for (const id of [stream.lastId, entries[0]?.id ?? 0n, stream.maxDeletedId]) writeId(output, id);
  writeLong(output, BigInt(stream.entriesAdded));
  writeLength(output, groups.length);
  for (const group of groups) yield* writeGroup(output, group, revision);
  if (revision > 3) for (const number of NO_PRODUCERS) writeLength(output, number);
}
