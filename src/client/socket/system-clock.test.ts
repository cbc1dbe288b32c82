import { afterEach, expect, test, vi } from "vitest";
import { systemClock } from "./system-clock.ts";

afterEach(() => void vi.unstubAllGlobals());

test("defers in a web page, which has no setImmediate", async () => {
  vi.stubGlobal("setImmediate", undefined);
  const deferred = new Promise((resolve) => systemClock.defer!(() => resolve("ran")));
  vi.unstubAllGlobals();
  expect(await deferred).toBe("ran");
});
