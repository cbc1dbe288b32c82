import * as fc from "fast-check";
import { expect, test } from "vitest";
import { tries } from "../../../test/extent.ts";
import { applyDelta, type Delta } from "../protocol/delta.ts";
import { fromWire, toWire, type Wire } from "../protocol/values.ts";
import { Deltas } from "./diff.ts";
import { Copier } from "./tree.ts";

const LONG = "a long text with 🂡 in it, of which most stays";
const name = fc.constantFrom("a", "b", "1", "0", "$", "__proto__");

/** Few distinct leaves, so that two values have much in common. */
const { value: anyValue } = fc.letrec<{ value: unknown }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    fc.constantFrom<unknown>(0, -0, NaN, 1n, null, undefined, true, "$", "=", LONG, LONG.replace("🂡", "🂢")),
    fc.nat(2).map((n) => [new Date(n), Uint8Array.of(n), Float32Array.of(n)][n]),
    fc.array(tie("value"), { maxLength: 6 }),
    fc.array(fc.tuple(name, tie("value")), { maxLength: 4 }).map(Object.fromEntries),
    fc.array(fc.tuple(tie("value"), tie("value")), { maxLength: 3 }).map((entries) => new Map(entries)),
    fc.array(tie("value"), { maxLength: 4 }).map((members) => new Set(members)),
  ),
}));

/** Unlike `toEqual`, it shows the order of keys. */
const textOf = (value: unknown): string => JSON.stringify(toWire(value));

/** What a page that has `old` makes of the difference to `next`. */
function update<T>(old: unknown, next: T): { view: T; text: string } {
  const copier = new Copier(Infinity);
  const text = new Deltas().between(copier.copy(old), copier.copy(next));
  return {
    view: (text === undefined ? old : applyDelta(old, JSON.parse(text) as Delta)) as T,
    text: text ?? "",
  };
}

test("a value is unchanged after encoding and decoding", async () => {
  const property = fc.property(anyValue, (value) => {
    expect(fromWire(JSON.parse(textOf(value)) as Wire)).toEqual(value);
  });
  await fc.assert(property, tries(50));
});

test("a difference turns any value into any other, and leaves the old one as it is", async () => {
  const lists = fc.array(anyValue, { maxLength: 8 });
  const property = fc.property(lists, lists, fc.array(fc.nat()), (old, added, picks) => {
    const before = textOf(old);
    const mixed = picks.map((pick) => [...old, ...added][pick % (old.length + added.length)]);
    for (const next of [added, mixed, { within: mixed }])
      expect(textOf(update(old, next).view)).toBe(textOf(next));
    expect(textOf(old)).toBe(before);
  });
  await fc.assert(property, tries(60, 2_000));
});

test("two equal members of a set are not merged when both match the same part of the old view", () => {
  expect(update([{ a: 1 }], new Set([{ a: 1 }, { a: 1 }])).view.size).toBe(2);
});

test("a part keeps its identity when it moves within a list, to another list, or into a new object", () => {
  const [a, b, c, d] = ["a", "b", "c", "d"].map((card) => ({ card }));
  const { view } = update(
    { hand: [a, b, c, d], pile: [] },
    structuredClone({ hand: [d, a], pile: [b, { top: c }] }),
  );
  expect(view.hand[0]).toBe(d);
  expect(view.hand[1]).toBe(a);
  expect(view.pile[0]).toBe(b);
  expect((view.pile[1] as { top: unknown }).top).toBe(c);
});

const rows = Array.from({ length: 500 }, (_, id) => ({ id, text: `row ${id} `.repeat(20) }));
const byId = (list: typeof rows) => new Map(list.map((row) => [row.id, row]));
const grid = rows.map(({ id }) => (id * id) % 3);

test.each<[string, unknown, unknown]>([
  ["a row moves to the front", rows, [rows[300], ...rows.toSpliced(300, 1)]],
  ["a row changes and moves", rows, [{ ...rows[300], id: -1 }, ...rows.toSpliced(300, 1)]],
  ["a window slides", rows, [...rows.slice(1), { id: 500, text: "new" }]],
  ["two keys leave a map", byId(rows), byId(rows.filter(({ id }) => id !== 7 && id !== 400))],
  ["two cells of a grid change", grid, grid.with(3, 1).with(401, 0)],
  ["a text grows", LONG.repeat(100), `${LONG.repeat(100)} more`],
  ["a byte changes", new Uint8Array(5_000), new Uint8Array(5_000).with(2_000, 7)],
])("the difference is small when %s", (_change, old, next) => {
  const { view, text } = update(old, next);
  expect(textOf(view)).toBe(textOf(next));
  expect(text.length).toBeLessThan(60);
});

test("a view that is too large, contains itself or holds a function is refused", () => {
  const circle: unknown[] = [];
  circle.push(circle);
  expect(() => new Copier(1_000).copy(rows)).toThrow("viewBytes");
  expect(() => new Copier(1_000).copy(circle)).toThrow("contains itself");
  expect(() => new Copier(1_000).copy({ textOf })).toThrow("Function");
});
