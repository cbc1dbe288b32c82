import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, describe, expect, it, vi } from "vitest";
import { measureLoopLag } from "./loop-lag.ts";

function block(milliseconds: number): void {
  const end = performance.now() + milliseconds;
  while (performance.now() < end);
}

describe("event-loop lag", () => {
  afterEach(() => vi.useRealTimers());

  it("is seen while the stall is going on, is remembered for a while, and is then forgotten", async () => {
    const lag = measureLoopLag();
    await sleep(50);
    block(200);
    expect(lag.lagMilliseconds()).toBeGreaterThan(150);
    await sleep(100);
    expect(lag.lagMilliseconds()).toBeGreaterThan(150);
    expect(lag.delays.max / 1e6).toBeGreaterThan(150);
    await expect.poll(() => lag.lagMilliseconds()).toBeLessThan(150);
    lag.stop();
  });

  it("is sampled once a second in an idle process, and fifty times in a busy one", () => {
    vi.useFakeTimers();
    let [total, used] = [0, 0];
    vi.spyOn(process, "cpuUsage").mockImplementation(() => ({ user: (total += used), system: 0 }));
    const lag = measureLoopLag();
    const looksIn = (milliseconds: number): number => {
      lag.delays.reset();
      vi.advanceTimersByTime(milliseconds);
      return lag.delays.count;
    };
    looksIn(2000);
    expect(looksIn(10_000)).toBe(10);
    used = 250_000;
    looksIn(2000);
    expect(looksIn(10_000)).toBe(500);
    lag.stop();
    vi.restoreAllMocks();
  });
});

it("a pause of a year is recorded, and does not end the process", async () => {
  let time = 0;
  const paused = measureLoopLag(() => time);
  time = 365 * 86_400_000;
  await expect.poll(() => paused.delays.count).toBeGreaterThan(0);
  paused.stop();
});
