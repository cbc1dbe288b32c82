import { expect, test } from "vitest";
import { barsOf } from "./bars.ts";

test("bars keep order and overlap, and one with an unknown outcome stays open", () => {
  expect(
    barsOf([
      { invokedAt: 0, completedAt: 40, state: "ok" },
      { invokedAt: 1, completedAt: 30, state: "unknown" },
      { invokedAt: 9000, completedAt: null, state: "pending" },
    ]),
  ).toEqual([
    { start: 0, end: 0.5 },
    { start: 0.25, end: 1 },
    { start: 0.75, end: 1 },
  ]);
});
