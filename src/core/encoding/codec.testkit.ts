/** What every binary format must do, as tests. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { tries } from "../../../test/extent.ts";
import { CodecError } from "../bytes.ts";
import { type Bytes, joined } from "./pieces.ts";

/** The decoded value, or null if the bytes are malformed. Any error but `CodecError` is passed on. */
export function decodedOrNull<T>(decode: (bytes: Uint8Array) => T, bytes: Uint8Array): T | null {
  try {
    return decode(bytes);
  } catch (error) {
    if (error instanceof CodecError) return null;
    throw error;
  }
}

export function describeCodec<T>(
  name: string,
  values: fc.Arbitrary<T>,
  encode: (value: T) => Bytes,
  decode: (bytes: Uint8Array) => T,
): void {
  const encodings = values.map((value) => joined(encode(value)));

  describe(`${name} as bytes`, () => {
    test("are read back as they were written", async () => {
      await fc.assert(
        fc.property(values, (value) => {
          expect(decode(joined(encode(value)))).toEqual(value);
        }),
        tries(500),
      );
    });

    test("are refused when cut short, or with more behind them", async () => {
      await fc.assert(
        fc.property(encodings, fc.nat(), (bytes, cut) => {
          expect(() => decode(bytes.subarray(0, cut % bytes.length))).toThrow(CodecError);
          expect(() => decode(Uint8Array.of(...bytes, 0))).toThrow(CodecError);
        }),
        tries(500),
      );
    });

    test("throw nothing but CodecError when damaged", async () => {
      const damaged = fc.tuple(encodings, fc.nat(), fc.nat(255), fc.nat()).map(([whole, at, byte, cut]) => {
        const bytes = whole.with(at % whole.length, byte);
        return cut % 2 === 0 ? bytes : bytes.subarray(0, cut % bytes.length);
      });
      await fc.assert(
        fc.property(fc.oneof(damaged, fc.uint8Array({ maxLength: 100 })), (bytes) => {
          expect(() => decodedOrNull(decode, bytes)).not.toThrow();
        }),
        tries(2000),
      );
    });
  });
}
