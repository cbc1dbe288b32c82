import { crc32 as native } from "node:zlib";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { tries } from "../../../test/extent.ts";
import { crc32, crc32OfPart, portableCrc32 } from "./platform.ts";

test("Node uses zlib's checksum, and the portable one equals it", async () => {
  expect(crc32).toBe(native);
  const data = fc.oneof(fc.uint8Array({ minLength: 1 }), fc.string({ unit: "grapheme", minLength: 1 }));
  await fc.assert(
    fc.property(data, fc.nat(), (bytes, seed) => portableCrc32(bytes, seed) === native(bytes, seed)),
    tries(),
  );
});

test("the checksum of a part is zlib's, whatever its length", () => {
  const bytes = Uint8Array.from({ length: 300 }, (_, i) => i * 37);
  for (const seed of [0, 1, 0xfedcba98])
    for (let to = 5; to <= bytes.length; to++)
      expect(crc32OfPart(bytes, 5, to, seed)).toBe(native(bytes.subarray(5, to), seed));
});
