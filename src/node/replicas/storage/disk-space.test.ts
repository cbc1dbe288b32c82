import { expect, test } from "vitest";
import { SILENT } from "../../../core/silent-logger.ts";
import { VirtualClock } from "../../../io/world/clocks.testkit.ts";
import { DiskSpace } from "./disk-space.ts";

test("below its reserve a disk is low, until there is room again", () => {
  const clock = new VirtualClock();
  let free = 500;
  const disk = { free: (done: (error: null, bytes: number) => void) => clock.defer(() => done(null, free)) };
  let reliefs = 0;
  let written = 0;
  let isBlocked = false;
  let hasBallast = false;
  const host = {
    reserve: () => 100,
    reliefMargin: 0,
    relieve: () => void reliefs++,
    written: () => written,
    isBlocked: () => isBlocked,
    onMeasured: () => undefined,
    onNear: () => undefined,
    ballast: { bytes: 50, keep: () => void (hasBallast = true), release: () => void (hasBallast = false) },
  };
  const space = new DiskSpace(clock, disk, SILENT, host);
  const after = (bytes: number): boolean => {
    free = bytes;
    clock.run(3000);
    return space.isLow;
  };
  expect([after(500), reliefs]).toEqual([false, 0]);
  written += 30;
  expect(space.room).toBe(370);
  expect(after(99)).toBe(true);
  expect(reliefs).toBeGreaterThan(1);
  expect(hasBallast).toBe(true);
  isBlocked = true;
  expect([after(99), hasBallast]).toEqual([true, false]);
  const before = reliefs;
  expect([after(100), reliefs]).toEqual([false, before]);
  space.stop();
});
