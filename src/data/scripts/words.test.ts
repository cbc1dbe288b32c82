import { expect, test } from "vitest";
import { binaryString } from "../../core/bytes.ts";
import { argumentOf } from "./words.ts";

test("words that share a slot keep their own bytes", () => {
  const words = ["job:1:a", "jab:1:a", "job:1:a", "job:1:a", "", "\xff", "x".repeat(49), "y".repeat(2000)];
  expect(words.map(argumentOf).map(binaryString)).toEqual(words);
});
