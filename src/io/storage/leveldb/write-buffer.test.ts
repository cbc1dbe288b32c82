/** The write buffer exceeds its small size only where that pays, and where the disk has room for the consequences. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, test, vi } from "vitest";
import { Database } from "./database.ts";
import { keyOf, TABLE_BYTES, TestStore, valueOf } from "./level.testkit.ts";
import { fileNumber } from "./manifest.ts";

const LARGE = TABLE_BYTES;
const SMALL = LARGE / 8;
const WRITE_BYTES = SMALL / 2;

afterEach(() => void vi.restoreAllMocks());

/** A store whose tables take about `bytes`, and whose buffer is empty. */
async function storeOf(bytes: number): Promise<TestStore> {
  const level = new TestStore();
  await level.open();
  await level.write(
    [0, 1].map((i) => ({ type: "put", key: keyOf(900_000 + i), value: valueOf(i, bytes / 2) })),
  );
  await level.open({ writeBufferBytes: LARGE, smallBufferBytes: SMALL });
  return level;
}

/** Writes a large buffer's worth of values, and returns the most that LevelDB's newest log held after a write. */
async function peakLogBytes(level: TestStore, valueBytes: number): Promise<number> {
  const keys = Array.from({ length: WRITE_BYTES / valueBytes }, (_, i) => i);
  const versions = LARGE / WRITE_BYTES;
  let peak = 0;
  for (let version = 1; version <= versions; version++) {
    await level.write(keys.map((i) => ({ type: "put", key: keyOf(i), value: valueOf(version, valueBytes) })));
    const logs = readdirSync(level.folder).filter((name) => fileNumber(name, "log") !== null);
    peak = Math.max(peak, statSync(join(level.folder, logs.sort().at(-1)!)).size);
  }
  expect(keys.map((i) => level.get(i))).toEqual(keys.map(() => versions));
  return peak;
}

test("values of a kilobyte fill the large buffer of a large store", async () => {
  expect(await peakLogBytes(await storeOf(2 * LARGE), 1024)).toBeGreaterThan(LARGE / 2);
});

test("small values are flushed at the small size", async () => {
  expect(await peakLogBytes(await storeOf(2 * LARGE), 128)).toBeLessThan(2 * SMALL);
});

test("a small store is flushed at the small size", async () => {
  expect(await peakLogBytes(await storeOf(SMALL), 1024)).toBeLessThan(2 * SMALL);
});

test("the buffer follows the free space, in both directions", async () => {
  const level = await storeOf(2 * LARGE);
  const hasSpace = vi.spyOn(Database.prototype, "hasWorkingSpace");
  hasSpace.mockImplementation((bufferBytes = SMALL) => Promise.resolve(bufferBytes < LARGE));
  expect(await peakLogBytes(level, 1024)).toBeLessThan(2 * SMALL);
  hasSpace.mockResolvedValue(true);
  expect(await peakLogBytes(level, 1024)).toBeGreaterThan(LARGE / 2);
  hasSpace.mockRejectedValue(new Error("the volume cannot be measured"));
  await peakLogBytes(level, 1024);
  expect(await peakLogBytes(level, 1024)).toBeLessThan(2 * SMALL);
});

test("large tables leave level 0 when something else fills the disk", async () => {
  const level = await storeOf(2 * LARGE);
  const largeTables = async (): Promise<number> =>
    [...(await level.manifest()).tables.values()].filter((each) => each.level === 0 && each.size > SMALL)
      .length;
  // A restart moves the buffer into a table of level 0.
  const puts = Array.from({ length: 4 }, (_, i) => ({ key: keyOf(i), value: valueOf(7, SMALL) }));
  await level.write(puts.map((put) => ({ type: "put", ...put })));
  await level.open({ writeBufferBytes: LARGE, smallBufferBytes: SMALL });
  expect(await largeTables()).toBeGreaterThan(0);
  vi.spyOn(Database.prototype, "hasWorkingSpace").mockImplementation((bufferBytes = SMALL) =>
    Promise.resolve(bufferBytes < LARGE),
  );
  await level.write([{ type: "delete", key: keyOf(0) }]);
  await expect.poll(largeTables, { timeout: 10_000 }).toBe(0);
  expect(puts.map((_, i) => level.get(i))).toEqual([undefined, 7, 7, 7]);
});

test("a snapshot keeps its state across early flushes", async () => {
  const level = await storeOf(SMALL);
  await level.write([{ type: "put", key: keyOf(0), value: valueOf(99, 1024) }]);
  const snapshot = level.store.snapshot();
  await peakLogBytes(level, 1024);
  expect((await level.scan({ to: keyOf(1000), snapshot })).found).toEqual([[0, 99]]);
  snapshot.release();
});
