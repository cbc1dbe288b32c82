import { expect, test } from "vitest";
import { formatBytes, formatDuration, formatRelative, formatTime } from "./format.ts";

test("sizes and durations change their unit at the boundaries", () => {
  expect([0, 1023, 1024, 1536, 5 * 2 ** 30].map(formatBytes).join("|")).toBe(
    "0 B|1023 B|1 KiB|1.5 KiB|5 GiB",
  );
  expect([0.25, 999.7, 59_990, 200_000, 3_599_900, 187_200_000].map(formatDuration).join("|")).toBe(
    "0.25 ms|1 s|1 min|3 min 20 s|1 h|2 d 4 h",
  );
});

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
