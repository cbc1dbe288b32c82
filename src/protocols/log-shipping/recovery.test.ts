import { expect, test } from "vitest";
import { bytes } from "../ordered/host.testkit.ts";
import type { ShippingRecord } from "./messages.ts";
import { recover } from "./recovery.ts";

const entries = (start: number, ...terms: readonly number[]): ShippingRecord => ({
  type: "entries",
  start,
  entries: terms.map((term) => ({ kind: "command", term, command: bytes(`${term}`) })),
});
const termsOf = (records: readonly ShippingRecord[], applied = 0): readonly number[] =>
  recover(records, applied).entries.map((entry) => entry.term);

test("later entries overwrite from their index on, and an empty record truncates", () => {
  expect(termsOf([entries(1, 1, 1, 1), entries(3, 2, 2)])).toEqual([1, 1, 2, 2]);
  expect(termsOf([entries(1, 1, 1, 1), entries(2)])).toEqual([1]);
  expect(() => recover([entries(1, 1), entries(3, 1)], 0)).toThrow("gap");
});

test("records of a log that starts midway are ignored until a checkpoint follows", () => {
  const start: ShippingRecord = {
    type: "log-start",
    index: 7,
    runs: [{ term: 2, last: 7 }],
    needsSnapshot: false,
  };
  const recovered = recover([entries(9, 2, 2), { type: "term", term: 3 }, start, entries(8, 3)], 7);
  expect(recovered).toMatchObject({ term: 3, start: { index: 7 }, applied: 7 });
  expect(recovered.entries).toHaveLength(1);
});

test("a snapshot that was about to be installed counts if the state has it", () => {
  const records: readonly ShippingRecord[] = [
    entries(1, 1, 1),
    { type: "installing", index: 9, runs: [{ term: 4, last: 9 }] },
  ];
  expect(recover(records, 2)).toMatchObject({ start: { index: 0 }, isInstalled: false });
  expect(recover(records, 9)).toMatchObject({ start: { index: 9 }, isInstalled: true, entries: [] });
  // It came to nothing: the log went on.
  expect(recover([...records, entries(3, 1)], 9)).toMatchObject({
    start: { index: 0 },
    isInstalled: false,
  });
});

test("a replica without a state keeps nothing, and begins anew with a snapshot", () => {
  const gone: ShippingRecord = { type: "log-start", index: 0, runs: [], needsSnapshot: true };
  expect(recover([entries(1, 1, 1), gone], 2)).toMatchObject({ start: { needsSnapshot: true }, entries: [] });
  const start: ShippingRecord = {
    type: "log-start",
    index: 1,
    runs: [{ term: 3, last: 1 }],
    needsSnapshot: false,
  };
  expect(recover([entries(1, 1, 1), gone, start, entries(2, 3)], 1)).toMatchObject({
    start: { index: 1, needsSnapshot: false },
    entries: [{ term: 3 }],
  });
});
