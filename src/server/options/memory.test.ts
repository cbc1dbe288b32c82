import { expect, test } from "vitest";
import { contradictions, defaultOptions } from "./table.ts";
import { planProcesses } from "./process-plan.ts";
import { MIB } from "./kinds.ts";
import { fitToMemory, logMemoryBytes, memoryBounds, memoryShare } from "./memory.ts";

const unset = (): boolean => false;
const DEFAULTS = defaultOptions();

test("without a limit, or with a large one, the defaults hold", () => {
  expect(fitToMemory(DEFAULTS, 0, unset)).toEqual(DEFAULTS);
  expect(memoryBounds(fitToMemory(DEFAULTS, 4096 * MIB, unset))).toEqual(memoryBounds(DEFAULTS));
});

test("memory bounds are fractions of the limit, unless they are set", () => {
  const { limits } = fitToMemory(DEFAULTS, 512 * MIB, (path) => path === "limits.recordIndexBytes");
  expect(limits).toMatchObject({
    memoryBytes: 512 * MIB,
    recordCacheBytes: 48 * MIB,
    recordIndexBytes: 256 * MIB,
  });
});

test("the logs share a part of the limit, which one of them may always fill up to its own", () => {
  const under = (mebibytes: number): number => logMemoryBytes(fitToMemory(DEFAULTS, mebibytes * MIB, unset));
  expect([0, 512, 128].map(under)).toEqual([Infinity, 8 * MIB, DEFAULTS.storage.compactAtBytes]);
});

test("the option overrides the container's limit", () => {
  const given = defaultOptions({ limits: { ...DEFAULTS.limits, memoryBytes: 512 * MIB } });
  expect(fitToMemory(given, 8192 * MIB, unset).limits.recordCacheBytes).toBe(48 * MIB);
});

test("processes divide the memory", () => {
  const machine = fitToMemory(defaultOptions({ processes: 4 }), 2048 * MIB, unset);
  for (const process of planProcesses(machine).processes) {
    expect(process.limits).toMatchObject({ memoryBytes: 512 * MIB, recordCacheBytes: 48 * MIB });
    expect(memoryShare(process, 32)).toBe(12 * MIB);
  }
});

test.each([1, 128, 256, 1024])("with %i MiB the options still fit together", (mebibytes) => {
  expect(contradictions(fitToMemory(DEFAULTS, mebibytes * MIB, unset))).toEqual([]);
});
