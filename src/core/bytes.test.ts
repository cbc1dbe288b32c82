import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { tries } from "../../test/extent.ts";
import {
  ByteReader,
  ByteWriter,
  CodecError,
  LARGE_PAYLOAD_BYTES,
  binaryBytes,
  binaryString,
} from "./bytes.ts";
import { joined, partsOf } from "./encoding/pieces.ts";

describe("bytes", () => {
  test("whatever is written is read back, over any number of uses of one writer", async () => {
    const writer = new ByteWriter(1);
    await fc.assert(
      fc.property(
        fc.array(
          fc.oneof(
            fc.record({ kind: fc.constant("u8" as const), value: fc.nat(255) }),
            fc.record({ kind: fc.constant("u32" as const), value: fc.nat(0xffffffff) }),
            fc.record({ kind: fc.constant("varint" as const), value: fc.maxSafeNat() }),
            fc.record({ kind: fc.constant("f64" as const), value: fc.double({ noNaN: true }) }),
            fc.record({ kind: fc.constant("bytes" as const), value: fc.uint8Array({ maxLength: 600 }) }),
          ),
        ),
        (items) => {
          for (const item of items) {
            if (item.kind === "bytes") writer.bytes(item.value);
            else writer[item.kind](item.value);
          }
          const reader = new ByteReader(writer.finish());
          for (const item of items) {
            expect(item.kind === "bytes" ? reader.bytes() : reader[item.kind]()).toEqual(item.value);
          }
          reader.end();
        },
      ),
      tries(),
    );
  });

  test("a finished buffer is unchanged by later use of the writer", () => {
    const writer = new ByteWriter();
    writer.u8(1);
    const first = writer.finish();
    writer.u8(2);
    expect([...first]).toEqual([1]);
    expect([...writer.finish()]).toEqual([2]);
    expect(writer.finish()).toHaveLength(0);
  });

  test.each([true, false])(
    "a writer that refers to large payloads writes the same bytes (slabs: %s)",
    async (slabs) => {
      const writer = new ByteWriter(1, { slabs, refers: true });
      const length = fc.oneof(
        fc.nat(200),
        fc.nat(2).map((more) => LARGE_PAYLOAD_BYTES - 1 + more),
      );
      const result = fc.record({ lengths: fc.array(length, { maxLength: 5 }), inPieces: fc.boolean() });
      const property = fc.property(fc.array(result, { maxLength: 3 }), (results) => {
        const made = results.map(({ lengths, inPieces }) => {
          const payloads = lengths.map((each, i) => new Uint8Array(each).fill(i + 1));
          const copying = new ByteWriter();
          for (const each of [writer, copying]) for (const payload of payloads) each.payload(payload);
          expect(writer.length).toBe(copying.length);
          const bytes = inPieces ? writer.finishInPieces() : writer.finish();
          expect(payloads.map((payload) => partsOf(bytes).includes(payload))).toEqual(
            lengths.map((each) => inPieces && each >= LARGE_PAYLOAD_BYTES),
          );
          return { bytes, expected: copying.finish() };
        });
        for (const { bytes, expected } of made) expect(Buffer.compare(joined(bytes), expected)).toBe(0);
      });
      await fc.assert(property, tries(100));
    },
  );

  test("any other writer copies a payload at once", () => {
    const writer = new ByteWriter();
    const payload = new Uint8Array(LARGE_PAYLOAD_BYTES).fill(1);
    writer.payload(payload);
    payload.fill(2);
    expect(writer.finish().at(-1)).toBe(1);
  });

  test("reading past the end, trailing bytes and endless varints are refused", () => {
    expect(() => new ByteReader(Uint8Array.of(1, 2)).u32()).toThrow(CodecError);
    expect(() => new ByteReader(Uint8Array.of(200, 1)).bytes()).toThrow(/need 200 bytes/);
    expect(() => new ByteReader(Uint8Array.of(1)).end()).toThrow(/1 bytes left over/);
    expect(() => new ByteReader(new Uint8Array(20).fill(0xff)).varint()).toThrow(/varint over/);
  });

  test("binary strings keep every byte, also long ones", () => {
    const bytes = Uint8Array.from({ length: 20_000 }, (_, i) => (i * 7) % 256);
    expect(binaryBytes(binaryString(bytes))).toEqual(bytes);
  });
});

test("a varint of very many empty groups is refused", () => {
  const bytes = new Uint8Array(200).fill(0x80, 0, -1);
  expect(() => new ByteReader(bytes).varint()).toThrow(CodecError);
});

test("varints around every power of two have the bytes of LEB128, and are read back", () => {
  const edges = Array.from({ length: 54 }, (_, bits) => [2 ** bits - 1, 2 ** bits, 2 ** bits + 1]);
  for (const value of edges.flat().filter(Number.isSafeInteger)) {
    const expected: number[] = [];
    let rest = BigInt(value);
    for (; rest >= 128n; rest /= 128n) expected.push(Number(rest % 128n) + 128);
    const writer = new ByteWriter(8);
    writer.varint(value);
    const bytes = writer.finish();
    expect([[...bytes], new ByteReader(bytes).varint()]).toEqual([[...expected, Number(rest)], value]);
  }
});
