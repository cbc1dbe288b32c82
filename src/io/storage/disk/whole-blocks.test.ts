import * as fc from "fast-check";
import { expect, test } from "vitest";
import { tries } from "../../../../test/extent.ts";
import { lengthOf } from "../../../core/encoding/pieces.ts";
import { BLOCK_BYTES, MAX_BYTES, OWN_BYTES, WholeBlocks } from "./whole-blocks.ts";

const filled = (length: number, byte: number): Uint8Array => new Uint8Array(length).fill(byte);

test("appends of any size that fits become whole blocks, also over an end mark", () => {
  const blocks = new WholeBlocks(4 * MAX_BYTES);
  let position = 0;
  for (const length of [512, 48, 3536, 4096, 200_000, 8]) {
    const written = blocks.around([filled(length, 1)], position)!;
    expect([written.position % BLOCK_BYTES, written.bytes.length % BLOCK_BYTES]).toEqual([0, 0]);
    blocks.note([filled(length, 1)], position);
    position += length;
    if (length > 512) blocks.note([filled(8, 2)], position);
  }
});

test("what is too long, would make the file longer, or has something behind it is written as it is", () => {
  const blocks = new WholeBlocks(2 * MAX_BYTES + 100);
  expect(blocks.around([filled(MAX_BYTES + 1, 1)], 0)).toBe(null);
  expect(blocks.around([filled(10, 1)], 2 * MAX_BYTES)).toBe(null);
  blocks.note([filled(100, 1)], 0);
  expect(blocks.around([filled(10, 1)], 0)).toBe(null);
});

test("the memory for large writes serves one file at a time", () => {
  const [one, other] = [new WholeBlocks(MAX_BYTES), new WholeBlocks(MAX_BYTES)];
  const large = (byte: number): Uint8Array[] => [filled(OWN_BYTES + 1, byte)];
  const { bytes } = one.around(large(1), 0)!;
  expect(other.around([filled(OWN_BYTES, 2)], 0)).not.toBe(null);
  other.release();
  expect(other.around(large(2), 0)).toBe(null);
  expect(bytes.lastIndexOf(1)).toBe(OWN_BYTES);
  expect(bytes.includes(2)).toBe(false);
  one.release();
  expect(other.around(large(2), 0)!.bytes.buffer).toBe(bytes.buffer);
  other.release();
});

test("whatever is written in between, the blocks change the file exactly as the write would", async () => {
  const FILE_BYTES = 40 * BLOCK_BYTES;
  const length = fc.oneof(fc.nat(60), fc.nat(2 * BLOCK_BYTES), fc.constant(BLOCK_BYTES));
  const write = fc.record({
    lengths: fc.array(length, { minLength: 1, maxLength: 3 }),
    /** From the end of the write before. */
    gap: fc.oneof(fc.constant(0), fc.integer({ min: -40, max: 0 }), fc.integer({ min: -9000, max: 9000 })),
  });
  let direct = 0;
  const property = fc.property(fc.array(write, { maxLength: 12 }), (writes) => {
    const blocks = new WholeBlocks(FILE_BYTES);
    const file = Buffer.alloc(3 * FILE_BYTES);
    let end = 0;
    let byte = 0;
    for (const { lengths, gap } of writes) {
      const pieces = lengths.map((each) => filled(each, ++byte));
      const position = Math.max(0, end + gap);
      end = position + lengthOf(pieces);
      const written = blocks.around(pieces, position);
      blocks.note(pieces, position);
      file.set(Buffer.concat(pieces), position);
      if (written === null) continue;
      direct++;
      const to = written.position + written.bytes.length;
      expect(written.position <= position && to >= end && to <= FILE_BYTES).toBe(true);
      expect(file.subarray(written.position, to).equals(written.bytes)).toBe(true);
    }
  });
  await fc.assert(property, tries(500));
  expect(direct).toBeGreaterThan(500);
});
