import { afterEach, expect, test, vi } from "vitest";
import { growthPercent, keepGarbageRoom } from "./garbage-room.ts";

const MIB = 1024 * 1024;

afterEach(() => vi.useRealTimers());

test("the heap may grow by a fixed number of bytes, within V8's own bounds", () => {
  expect(growthPercent(64 * MIB)).toBe(200);
  expect(growthPercent(128 * MIB)).toBe(100);
  expect(growthPercent(8 * MIB)).toBe(400);
  expect(growthPercent(4096 * MIB)).toBe(75);
  expect(growthPercent(0)).toBe(400);
});

test("the growth flag is set at once, and updated as the heap changes, until stopped", () => {
  vi.useFakeTimers();
  const setFlag = vi.fn<(flag: string) => void>();
  const room = keepGarbageRoom([], setFlag, 128 * MIB);
  expect(setFlag).toHaveBeenCalledTimes(1);
  expect(setFlag.mock.calls[0]![0]).toMatch(/^--heap-growing-percent=\d+$/);
  vi.advanceTimersByTime(10_000);
  expect(setFlag).toHaveBeenCalledTimes(2);
  room.stop();
  vi.advanceTimersByTime(100_000);
  expect(setFlag).toHaveBeenCalledTimes(2);
});

test.each(["--heap-growing-percent=50", "--heap_growing_percent=50", "--inspect --heap-growing-percent=50"])(
  "no flag is set if Node was started with %s",
  (given) => {
    vi.useFakeTimers();
    const setFlag = vi.fn<(flag: string) => void>();
    keepGarbageRoom([given], setFlag).stop();
    vi.advanceTimersByTime(100_000);
    expect(setFlag).not.toHaveBeenCalled();
  },
);

test.each([
  ["26.0.0", Infinity, true],
  ["26.0.0", 128 * MIB, false],
  ["28.0.0", Infinity, false],
])("on Node %s with room for %d bytes, buffers count as heap: %s", (version, maxRoomBytes, counts) => {
  const flags: string[] = [];
  keepGarbageRoom([], (flag) => flags.push(flag), maxRoomBytes, version).stop();
  expect(flags.includes("--external-memory-accounted-in-global-limit")).toBe(counts);
  expect(flags.includes("--external-memory-max-growing-factor=5")).toBe(counts);
});
