import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { fakeProcess } from "../context.testkit.ts";
import { Progress, withProgress } from "./progress.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Copies so many keys in each second. */
function copy(progress: Progress, paces: readonly number[], total?: number): void {
  let done = 0;
  progress.update("copying", { done, total, unit: "key" });
  for (const pace of paces) {
    progress.update("copying", { done: (done += pace), total, unit: "key" });
    vi.advanceTimersByTime(1_000);
  }
}

const seconds = (count: number, pace: number): number[] => Array.from({ length: count }, () => pace);
const lastLine = (text: string): string => text.split("\r").at(-1)!.replace("\u001b[K", "");

it("draws a bar with the time left on a terminal, on standard error only, and removes it", () => {
  const { context, out, err } = fakeProcess({ isTTY: true });
  const progress = new Progress(context);
  copy(progress, seconds(10, 1_000), 40_000);
  expect(lastLine(err())).toBe(
    `copying  ${"█".repeat(6)}${"░".repeat(18)}  25%  10,000 of 40,000 keys  30 s left`,
  );
  progress.stop();
  expect([lastLine(err()), out(), vi.getTimerCount()]).toEqual(["", "", 0]);
});

it("prints a plain line every five seconds elsewhere, and nothing for short work", () => {
  const { context, err } = fakeProcess();
  copy(new Progress(context), seconds(4, 100), 2_000);
  expect(err()).toBe("");
  vi.clearAllTimers();
  copy(new Progress(context), seconds(11, 100), 2_000);
  expect(err()).toBe(
    "copying: 25%, 500 of 2,000 keys, 15 s left\ncopying: 50%, 1,000 of 2,000 keys, 10 s left\n",
  );
});

it("estimates by the recent pace", () => {
  const { context, err } = fakeProcess({ isTTY: true });
  copy(new Progress(context), [...seconds(10, 1_000), ...seconds(30, 100)], 17_000);
  expect(lastLine(err())).toMatch(/ 4[0-2] s left$/);
});

it.each([undefined, 100])("counts without a bar where the total is %s", (total) => {
  const { context, err } = fakeProcess({ isTTY: true });
  copy(new Progress(context), seconds(2, 500), total);
  expect(lastLine(err())).toBe("copying  1,000 keys  500/s  2 s so far");
});

it.each([20, 45, 60, 80])("never wraps in %d columns", (columns) => {
  const { context, err } = fakeProcess({ isTTY: true });
  new Progress({ ...context, stderr: { ...context.stderr, columns } }).update("x".repeat(99), {
    done: 1,
    total: 2,
    unit: "shard",
  });
  vi.advanceTimersByTime(1_000);
  expect(lastLine(err())).toContain("50%");
  expect(lastLine(err()).length).toBeLessThan(columns);
});

it("is removed when the work fails", async () => {
  const { context, err } = fakeProcess({ isTTY: true });
  const work = withProgress(context, (progress) => {
    copy(progress, [1], 2);
    return Promise.reject(new Error("lost"));
  });
  await expect(work).rejects.toThrow("lost");
  expect(err()).toMatch(/50%.*\r.\[K$/s);
});
