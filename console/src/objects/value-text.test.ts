import { expect, test } from "vitest";
import { fieldTexts, valueLines } from "./value-text.ts";

test("a Map takes one line for each short entry, and can be folded", () => {
  const seats = { $map: ["A1", "A2", "A3"].map((seat) => [seat, { buyer: "ada", cents: 900 }]) };
  const lines = valueLines(JSON.stringify({ seats, tags: { $set: [1] } }));
  expect(lines.map(({ depth, tokens }) => " ".repeat(depth) + tokens.join("").trimEnd())).toEqual([
    "{",
    ' "seats":Map(3) {',
    '  "A1" => {"buyer":"ada", "cents":900},',
    '  "A2" => {"buyer":"ada", "cents":900},',
    '  "A3" => {"buyer":"ada", "cents":900}',
    " },",
    ' "tags":Set(1) {1}',
    "}",
  ]);
  expect(lines[1]!.block).toEqual({ end: 5, size: 3 });
});

test("a row is shown by its fields, and a malformed tag as it is", () => {
  const card = { $map: { class: "Card", fields: { rank: { $bigint: "7" } } } };
  expect(fieldTexts({ at: { $date: "2026-01-01T00:00:00.000Z" }, card, odd: { $map: [1] } })).toEqual([
    "at: 2026-01-01T00:00:00.000Z",
    'card: Card {"rank": 7n}',
    'odd: {"$map": [1]}',
  ]);
  expect([[1, 2], {}, "a"].flatMap(fieldTexts)).toEqual(["[1, 2]", "{}", '"a"']);
});
