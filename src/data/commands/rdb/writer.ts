/** Writes values in the plainest encodings, uncompressed: Redis packs them as it reads them. */
import type { ByteWriter } from "../../../core/bytes.ts";
import { inPieces, type Work } from "../../engine/work.ts";
import { writeStream } from "./stream-writer.ts";
import { writeLength, writeString } from "./strings.ts";
import type { Value } from "../../types/value.ts";

const TYPE_BYTES: Readonly<Record<Value["type"], number>> = {
  string: 0,
  list: 1,
  set: 2,
  hash: 4,
  zset: 5,
  stream: 19,
};

/** Writes the value, including its type byte. */
export function* writeValue(output: ByteWriter, value: Value): Work<void> {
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
  } else if (value.type === "stream") {
    yield* writeStream(output, value);
  } else {
    writeLength(output, value.elements.length / (value.type === "hash" ? 2 : 1));
    yield* inPieces(value.elements, (element) => writeString(output, element));
  }
}
