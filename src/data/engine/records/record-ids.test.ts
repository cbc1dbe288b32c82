import { expect, test } from "vitest";
import { binaryBytes } from "../../../core/bytes.ts";
import { u64 } from "./header.ts";
import { elementSpaceOf, idOf, lowerCaseOf, numberedId } from "./record-ids.ts";

/** Several of them share a slot. */
const NUMBERS = [0, 1024, 0, 1, 2 ** 32, 2 ** 32 + 1, 1, 2 ** 48 - 1, 1023];

test("ids with the same hash stay apart", () => {
  const ids = ["Aa", "BB", "Aa", "Aa", "", "\0", "\xff", "x".repeat(48), "x".repeat(49)];
  expect(ids.map((id) => idOf(binaryBytes(id)))).toEqual(ids);
});

test("lowerCaseOf does not confuse ids that share a cache slot", () => {
  const ids = ["Aa", "BB", "Aa", "", "X".repeat(49)];
  expect(ids.map((id) => lowerCaseOf(binaryBytes(id)))).toEqual(ids.map((id) => id.toLowerCase()));
});

test("an id is recomputed when its bytes have changed", () => {
  const bytes = binaryBytes("Aa");
  idOf(bytes);
  expect(idOf(bytes.fill(0x42))).toBe("BB");
});

test("a numbered id is its prefix and six bytes, whatever was asked for before", () => {
  for (const prefix of ["T", "PaZ", "PbZ", "T"])
    for (const number of NUMBERS) expect(numberedId(prefix, number)).toBe(prefix + u64(number).slice(2));
  expect(["PaZ", "PbZ"].map((prefix) => numberedId(prefix, 7).slice(0, 3))).toEqual(["PaZ", "PbZ"]);
});

test("the space of a collection is a letter and eight bytes", () => {
  for (const id of [...NUMBERS, Number.MAX_SAFE_INTEGER]) expect(elementSpaceOf(id)).toBe(`e${u64(id)}`);
});

test("numbers beyond 48 bits are stored under ids of their own", () => {
  const numbers = [0, 2 ** 48 - 1, 2 ** 48, 2 ** 49, Number.MAX_SAFE_INTEGER];
  expect(new Set(numbers.map((number) => binaryBytes(numberedId("j", number)).join())).size).toBe(
    numbers.length,
  );
});
