/**
 * Codecs from which lattice encodings are built. Encodings are canonical: over-long numbers and unordered
 * keys are rejected as malformed, so equal states have equal bytes and digests.
 */
import { type ByteReader, binaryString, CodecError } from "../bytes.ts";
import { type ReplicaId, replicaId } from "../ids.ts";
import type { Codec } from "./lattice.ts";

/** The least number that needs so many bytes. */
const LEAST = Array.from({ length: 9 }, (_, bytes) => (bytes <= 1 ? 0 : 0x80 ** (bytes - 1)));

/** Whole numbers from 0 to 2^53-1. */
export const counts: Codec<number> = {
  encode: (writer, value) => writer.varint(value),
  decode(reader) {
    const start = reader.offset;
    const value = reader.varint();
    if (value < (LEAST[reader.offset - start] ?? Infinity))
      throw new CodecError(`a number in more bytes than it needs at offset ${start}`);
    return value;
  },
};

/** Whole numbers from 1 on. */
export function readPositive(reader: ByteReader): number {
  const value = counts.decode(reader);
  if (value === 0) throw new CodecError(`a zero before offset ${reader.offset}`);
  return value;
}

export const replicas: Codec<ReplicaId> = {
  encode: (writer, value) => writer.varint(value),
  decode: (reader) => replicaId(readPositive(reader)),
};

/** Binary strings (each char code below 256), as everywhere in the data types. */
export const texts: Codec<string> = {
  encode: (writer, value) => writer.binary(value),
  decode: (reader) => binaryString(reader.raw(counts.decode(reader))),
};

/** `compareKeys` orders binary strings by their bytes, and ids as numbers. */
export function compareKeys<K extends string | number>(left: K, right: K): number {
  return left < right ? -1 : left > right ? 1 : 0;
}

/** Keys ascending, each before its value. */
export function maps<K extends string | number, V>(
  keys: Codec<K>,
  values: Codec<V>,
): Codec<ReadonlyMap<K, V>> {
  return {
    encode(writer, map) {
      writer.varint(map.size);
      for (const [key, value] of [...map].sort((a, b) => compareKeys(a[0], b[0]))) {
        keys.encode(writer, key);
        values.encode(writer, value);
      }
    },
    decode(reader) {
      const map = new Map<K, V>();
      let last: K | null = null;
      for (let left = counts.decode(reader); left > 0; left--) {
        const key = keys.decode(reader);
        if (last !== null && key <= last)
          throw new CodecError(`keys out of order at offset ${reader.offset}`);
        last = key;
        map.set(key, values.decode(reader));
      }
      return map;
    },
  };
}
