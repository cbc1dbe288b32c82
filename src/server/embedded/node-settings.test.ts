import { expect, test } from "vitest";
import { readSettings } from "./node-settings.ts";

test("an embedded node exits its application's process only if allowed to", () => {
  expect(readSettings({ dataDir: "d" }).quarantine.endAfter).toBe(0);
  expect(readSettings({ dataDir: "d", quarantine: { endAfter: 20_000 } }).quarantine.endAfter).toBe(20_000);
});

test("durations and sizes may have the units that their types admit", () => {
  const timeouts = (["60000ms", "60s", "1m", "1min", "1h", "1d"] as const).map(
    (compareEvery) => readSettings({ dataDir: "d", integrity: { compareEvery } }).integrity.compareEvery,
  );
  expect(timeouts).toEqual([60_000, 60_000, 60_000, 60_000, 3_600_000, 86_400_000]);
  for (const memoryBytes of ["1GiB", "1 GB", "1024MB"] as const)
    expect(readSettings({ dataDir: "d", limits: { memoryBytes } }).limits.memoryBytes).toBe(2 ** 30);
});

test("a section that is no object is refused with the names of its options", () => {
  // @ts-expect-error: as from JavaScript
  expect(() => readSettings({ dataDir: "d", tls: 42 })).toThrow("tls: expected an object with cert, key, ca");
});

test("an option that was removed is refused with the step to take", () => {
  const settings = { dataDir: "d", storage: { compressionTables: false } as never };
  expect(() => readSettings(settings)).toThrow(/storage.compressionTables: .* no longer exists.* remove it/);
});
