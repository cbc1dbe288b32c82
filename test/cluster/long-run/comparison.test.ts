import { expect, test } from "vitest";
import type { Counts } from "../year/counts.testkit.ts";
import { compare } from "./comparison.ts";

const MINUTE_MS = 60_000;

/** The figures that have grown in two hours, if `change` alters the samples of a steady process. */
function grownWith(change: (minute: number, steady: Counts) => Counts): string[] {
  const samples = Array.from({ length: 121 }, (_, minute) => ({
    dueMs: minute * MINUTE_MS,
    actions: 100 * minute,
    ...change(minute, {
      "n1 cpuUs": 1e6 * minute,
      "n2 cpuUs": 1e6 * minute,
      "n1 rss": 1e8,
      "n1 descriptors": 50,
      "n1 bytes in log": 1e7,
    }),
  }));
  const rows = compare(samples, ["n1", "n2"], 30 * MINUTE_MS, 120 * MINUTE_MS);
  return rows.filter((row) => row.hasGrown).map((row) => row.figure);
}

test("what fills in the first half hour has not grown", () => {
  expect(grownWith((minute, steady) => ({ ...steady, "n1 rss": 1e7 * Math.min(minute, 30) }))).toEqual([]);
});

test("two more buffers of sockets are no growth", () => {
  const buffers = (minute: number): number => 7e5 + (minute < 80 ? 0 : 2 * 65_536);
  expect(grownWith((minute, steady) => ({ ...steady, "n1 buffers": buffers(minute) }))).toEqual([]);
});

test("work that moves to another process is no growth", () => {
  const moved = (minute: number): number => 5e5 * Math.max(0, minute - 80);
  const cpu = (minute: number): Counts => ({
    "n1 cpuUs": 1e6 * minute + moved(minute),
    "n2 cpuUs": 1e6 * minute - moved(minute),
  });
  expect(grownWith((minute, steady) => ({ ...steady, ...cpu(minute) }))).toEqual([]);
});

test.each([
  ["n1 resident MiB", (minute: number) => ({ "n1 rss": 1e8 + 3e5 * minute })],
  ["n1 live buffers MiB", (minute: number) => ({ "n1 buffers": 7e5 + 5e3 * minute })],
  ["n1 open files", (minute: number) => ({ "n1 descriptors": 50 + minute / 5 })],
  ["n1 disk MiB", (minute: number) => ({ "n1 bytes in state": 1e5 * minute })],
  ["n* CPU ms per action", (minute: number) => ({ "n1 cpuUs": 1e4 * minute ** 2 })],
])("a steady rise of %s is reported", (figure, rising) => {
  expect(grownWith((minute, steady) => ({ ...steady, ...rising(minute) }))).toEqual([figure]);
});

test("a process that stops answering has not leveled off", () => {
  expect(grownWith((minute, steady) => (minute < 80 ? steady : {}))).toHaveLength(4);
});
