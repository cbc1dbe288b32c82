import { expect, it } from "vitest";
import { parseBoolean } from "./notation.ts";

it("reads a switch", () => {
  const read = (words: readonly string[]) => [...new Set(words.map(parseBoolean))];
  expect(read(["true", "TRUE", "Yes", "on", "1", " y "])).toEqual([true]);
  expect(read(["false", "No", "OFF", "0", "n"])).toEqual([false]);
  expect(read(["", "maybe", "2", "null"])).toEqual([null]);
});
