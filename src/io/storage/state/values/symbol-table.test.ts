import * as fc from "fast-check";
import { expect, test } from "vitest";
import { extent } from "../../../../../test/extent.ts";
import { binaryBytes, binaryString } from "../../../../core/bytes.ts";
import { MAX_COMPRESSED_VALUE_BYTES, SymbolTable, trainTable } from "./symbol-table.ts";

function trained(texts: readonly string[]): SymbolTable {
  for (const training = trainTable(texts.map((text) => binaryBytes(text))); ;) {
    const step = training.next();
    if (step.done === true) return step.value;
  }
}

/** Decompresses with the table as it is stored. */
function roundTrip(table: SymbolTable, text: string): string {
  const codes = table.compress(binaryBytes(text), 2)!.slice();
  return binaryString(SymbolTable.decode(table.encode()).decompress(codes, text.length));
}

// Zeros also pad a value's end and a symbol's last word, and 255 is the escape.
const byte = fc.oneof(fc.constantFrom(0, 255, 97), fc.nat(255));
const word = fc.array(byte, { minLength: 1, maxLength: 40 }).map((bytes) => String.fromCharCode(...bytes));
const texts = fc.array(word, { minLength: 1, maxLength: 30 }).chain((words) => {
  const text = fc
    .array(fc.constantFrom(...words), { maxLength: 40, size: "max" })
    .map((some) => some.join(""));
  return fc.array(text, { maxLength: 12, size: "max" });
});

test("any value comes back, whatever the table was trained on and wherever the value ends", () => {
  fc.assert(
    fc.property(texts, word, fc.nat(40), (sample, other, cut) => {
      const table = trained(sample);
      for (const text of [...sample, other])
        for (const value of [text, text.slice(cut), text.slice(0, -cut), other + text + other])
          expect(roundTrip(table, value)).toBe(value);
    }),
    { numRuns: extent({ gate: 60, soak: 5000 }) },
  );
});

test("the longest value comes back, all in escapes or all in the longest symbols", () => {
  const table = trained(Array.from({ length: 8 }, () => "a".repeat(1000)));
  for (const text of ["a", "b"].map((char) => char.repeat(MAX_COMPRESSED_VALUE_BYTES)))
    expect(roundTrip(table, text) === text).toBe(true);
});

test("stored tables and codes keep their meaning", () => {
  const table = SymbolTable.decode(binaryBytes("\x01a\x02bc\x0cdefghijklmno"));
  expect(binaryString(table.decompress(Uint8Array.of(2, 0, 255, 255, 1, 2), 18))).toBe(
    "defghijklmnoa\xffbcde",
  );
});

test("a table keeps what many values share, and nothing that a few of them repeat", () => {
  const order = (n: number): string => `{"customerNumber":${n * 7919},"deliveryState":"shipped"}`;
  const table = trained(Array.from({ length: 32 }, (_, n) => order(n) + (n < 3 ? "ZQ@XJ".repeat(50) : "")));
  expect(table.compress(binaryBytes(order(1234)), 2)!.length).toBeLessThan(order(1234).length / 3);
  expect(table.symbols.filter((symbol) => symbol.length > 2 && /[ZQ@XJ]/.test(symbol))).toEqual([]);
  expect(table.compress(binaryBytes("~".repeat(1000)), 0.7)).toBeNull();
});
