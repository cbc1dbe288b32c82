/**
 * Decompresses Snappy: LevelDB compresses also the index of a table.
 * https://github.com/google/snappy/blob/main/format_description.txt
 */
import { CodecError } from "../../../core/bytes.ts";
import { LevelReader } from "./reader.ts";

export function decompressSnappy(bytes: Uint8Array): Uint8Array {
  const reader = new LevelReader(bytes);
  const out = new Uint8Array(reader.varint());
  let length = 0;
  while (reader.remaining > 0) {
    const tag = reader.u8();
    const kind = tag & 3;
    if (kind === 0) {
      const short = tag >>> 2;
      const count = (short < 60 ? short : littleEndian(reader, short - 59)) + 1;
      const literal = reader.take(count);
      if (length + count > out.length) throw new CodecError("more bytes than were announced");
      out.set(literal, length);
      length += count;
      continue;
    }
    const count = kind === 1 ? ((tag >>> 2) & 7) + 4 : (tag >>> 2) + 1;
    const offset = kind === 1 ? ((tag >>> 5) << 8) | reader.u8() : littleEndian(reader, kind === 2 ? 2 : 4);
    if (offset === 0 || offset > length || length + count > out.length)
      throw new CodecError("a copy of nothing");
    // Byte by byte: a copy may repeat what it has just written.
    for (const end = length + count; length < end; length++) out[length] = out[length - offset]!;
  }
  if (length !== out.length) throw new CodecError("fewer bytes than were announced");
  return out;
}

const littleEndian = (reader: LevelReader, bytes: number): number => reader.take(bytes).readUIntLE(0, bytes);
