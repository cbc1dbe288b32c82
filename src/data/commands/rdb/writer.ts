/** Writes values in the plainest encodings, uncompressed: Redis packs them as it reads them. */
import type { ByteWriter } from "../../../core/bytes.ts";
import { inPieces, type Work } from "../../engine/work.ts";
import { writeExpiringHash } from "./expiring-hashes.ts";
import { BASE_VERSION, NEWEST_VERSION, REDIS_7_4_VERSION } from "./payload.ts";
import { STREAMS } from "./reader.ts";
import { writeStream } from "./stream-writer.ts";
import { writeLength, writeString } from "./strings.ts";
import { hasExpiringFields, hasReleased, type Value } from "../../types/value.ts";

const TYPE_BYTES: Readonly<Record<Exclude<Value["type"], "stream">, number>> = {
  string: 0,
  list: 1,
  set: 2,
  hash: 4,
  zset: 5,
};

const REDIS_7_2_VERSION = 11;

/**
 * Writes the value, including its type byte, and returns the RDB version that it needs. That is the one of
 * Redis 7.0, unless data would be lost. The active times of consumers are left out unless they are asked for.
 */
export function* writeValue(output: ByteWriter, value: Value, withActiveTimes = false): Work<number> {
  if (value.type === "stream") {
    const [revision, version] = hasReleased(value)
      ? [5, NEWEST_VERSION]
      : withActiveTimes
        ? [3, REDIS_7_2_VERSION]
        : [2, BASE_VERSION];
    output.u8(STREAMS[revision - 1]!);
    yield* writeStream(output, value, revision);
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
