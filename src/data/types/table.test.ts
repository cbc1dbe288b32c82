import { expect, test } from "vitest";
import { ALL_TYPES } from "../../api/types/table.ts";
import { INDEXED_TYPES } from "../engine/records/header.ts";
import { DATA_TYPES } from "./table.ts";

test("no two types share a code or an index", () => {
  expect(new Set(ALL_TYPES.map(({ code }) => code)).size).toBe(ALL_TYPES.length);
  expect(new Set(INDEXED_TYPES.map(({ index }) => index.letter)).size).toBe(INDEXED_TYPES.length);
});

test.each(ALL_TYPES)("the descriptor of $name fits its facts", ({ name, code, size, index, merging }) => {
  const type = DATA_TYPES[name];
  expect(code).toBeLessThan(16);
  const named = [size, index?.list, ...Object.values(merging ?? {})].filter((each) => each !== undefined);
  expect(type.commands.map((spec) => spec.name)).toEqual(expect.arrayContaining(named));
  // `kvorum export` dumps the types that have a size.
  expect("whole" in type).toBe(size !== undefined);
});

test("types that are rewound or skip tokens have an index, in which their keys are found", () => {
  const unindexed = ALL_TYPES.filter(({ index }) => index === undefined).map(({ name }) => DATA_TYPES[name]);
  expect(unindexed.filter((type) => "rewind" in type || "skipTokens" in type)).toEqual([]);
});

test("protected keys cannot expire, so the first byte of their header is their type", () => {
  const guarded = Object.values(DATA_TYPES).filter((type) => "whyKeyStays" in type);
  expect(guarded.map(({ whyNoExpiry }) => whyNoExpiry)).not.toContain(undefined);
});
