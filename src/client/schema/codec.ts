/** Codecs: conversions between a keyspace's values and bytes. */
import { canonicalJson } from "./canonical-json.ts";
import { parseJson } from "./exact-json.ts";
import { nameText } from "../calls/name-text.ts";
import { decodeText, encodeText } from "../calls/utf8.ts";

/**
 * Converts values to bytes and back. `decode(encode(value))` must equal `value`, and equal members of a set
 * must have equal bytes. Both methods may throw on invalid input. `decode` must not retain the bytes.
 */
export interface Codec<T> {
  /** Names the encoding in error messages. */
  readonly name?: string;
  readonly encode: (value: T) => Uint8Array;
  readonly decode: (bytes: Uint8Array) => T;
}

const encoder = new TextEncoder();

/** Canonical JSON in UTF-8: see `canonical-json.ts` and `exact-json.ts` for what they refuse. The default. */
export function json<T>(): Codec<T> {
  return {
    name: "json",
    encode: (value) => encoder.encode(canonicalJson(value)),
    decode: (bytes) => parseJson(decodeText(bytes)) as T,
  };
}

/** Strings as UTF-8. */
export function text(): Codec<string> {
  return {
    name: "text",
    // Coerced to "" or "[object Object]", different members of a set would collide.
    encode: (value) => encodeText(nameText(value, "It")),
    decode: decodeText,
  };
}

/** Integers of any size, in decimal: what `json` writes for a whole number, and what counters hold. */
export function bigint(): Codec<bigint> {
  return {
    name: "bigint",
    encode: (value) => {
      // From JavaScript, or through a type that was asserted.
      if (typeof value !== "bigint") throw new TypeError(`a ${typeof value} is not a bigint`);
      return encoder.encode(String(value));
    },
    decode: (bytes) => {
      const digits = decodeText(bytes);
      if (!/^-?\d+$/.test(digits)) throw new TypeError("it is not an integer");
      return BigInt(digits);
    },
  };
}

/** Bytes as they are; copied both ways. */
export function bytes(): Codec<Uint8Array> {
  return {
    name: "bytes",
    encode: (value) => {
      // For a string, an ArrayBuffer, a DataView or a plain object, `from` would yield zeros or nothing.
      if (typeof value !== "object" || !("length" in value || Symbol.iterator in value))
        throw new TypeError("it is not a Uint8Array");
      return Uint8Array.from(value);
    },
    decode: (given) => Uint8Array.from(given),
  };
}
