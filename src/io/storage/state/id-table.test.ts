import { expect, test } from "vitest";
import { IdTable, NO_NUMBER } from "./id-table.ts";

test("an id table finds each id under its number, among so many that some share a hash", () => {
  const scattered = (i: number): string => `${Math.imul(i, 2_654_435_761).toString(36)}:${i}`;
  const ids = ["", "\0", "\0\0", "\xff", ...Array.from({ length: 300_000 }, (_, i) => scattered(i))];
  const table = new IdTable();
  expect(ids.filter((id, i) => table.find(id) !== NO_NUMBER || table.addMissed(id) !== i)).toEqual([]);
  expect(ids.filter((id, i) => table.find(id) !== i)).toEqual([]);
});
