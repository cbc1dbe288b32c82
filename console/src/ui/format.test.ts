import { expect, test } from "vitest";
import { formatRelative, formatTime } from "./format.ts";

test("times have a date unless they are of today", () => {
  const then = new Date(2026, 2, 1, 14, 3, 9).getTime();
  expect(formatTime(then, then + 1_000)).toBe("14:03:09");
  expect(formatTime(then, then + 86_400_000)).toBe("2026-03-01 14:03:09");
  expect([-5_000, 100, 180_000].map((ms) => formatRelative(then + ms, then))).toEqual([
    "5 s ago",
    "just now",
    "in 3 min",
  ]);
});
