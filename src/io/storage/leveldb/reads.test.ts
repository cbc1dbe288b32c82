/** What `reads.ts` assumes of classic-level, and what it promises when a table cannot be read. */
import { readdirSync, renameSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { ClassicLevel } from "classic-level";
import { expect, onTestFinished, test, vi } from "vitest";
import type { StorePage } from "../../../core/world.ts";
import { call } from "../state/world.testkit.ts";
import { keyOf, TestStore, valueOf } from "./level.testkit.ts";

const require = createRequire(import.meta.url);
const puts = (from: number, count: number, version: number) =>
  Array.from(
    { length: count },
    (_, i) => ({ type: "put", key: keyOf(from + i), value: valueOf(version, 100) }) as const,
  );

test("classic-level and abstract-level have the exact versions that the package names", () => {
  const fromEngine = createRequire(require.resolve("classic-level"));
  for (const name of ["classic-level", "abstract-level"])
    expect(fromEngine(`${name}/package.json`).version).toBe(
      require("../../../../package.json").dependencies[name],
    );
});

test("a read closes its snapshot before it returns, and a view before the second write after it", async () => {
  const binding = require("classic-level/binding.js");
  const [opened, closed] = [vi.spyOn(binding, "snapshot_init"), vi.spyOn(binding, "snapshot_close")];
  onTestFinished(() => void vi.restoreAllMocks());
  const counts = (): number[] => [opened.mock.calls.length, closed.mock.calls.length];
  // No scan counts as slow, and so none is repeated by the compactor.
  vi.spyOn(performance, "now").mockReturnValue(performance.now());
  const level = new TestStore();
  await level.open();
  const read = level.scan();
  expect(counts()).toEqual([1, 1]);
  await read;
  const snapshot = level.store.snapshot();
  await level.write(puts(0, 1, 1));
  await level.write(puts(0, 1, 2));
  expect(counts()).toEqual([2, 2]);
  for (const reverse of [false, true]) expect((await level.scan({ snapshot, reverse })).found).toEqual([]);
  snapshot.release();
});

test("a write waits until a compaction that began before it has replaced the write buffer", async () => {
  const level = new TestStore();
  await level.open();
  const { compactRange } = ClassicLevel.prototype;
  const logs = (): string => String(readdirSync(level.folder).filter((name) => name.endsWith(".log")));
  const before = logs();
  let logsAfterWrite: Promise<string> | undefined;
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(ClassicLevel.prototype, "compactRange").mockImplementationOnce(async function (
    this: ClassicLevel,
    ...range
  ) {
    logsAfterWrite = level.write(puts(0, 1, 1)).then(logs);
    // As if LevelDB's thread were kept from running.
    await new Promise((resume) => setTimeout(resume, 100));
    await compactRange.apply(this, range);
  });
  await level.reclaim();
  expect(await logsAfterWrite).toMatch(new RegExp(`^(?!${before}$)`));
});

test("a pinned view serves many reads at once, and its tables go when it ends", async () => {
  const level = new TestStore();
  await level.open();
  await level.write(puts(0, 200, 1));
  await level.open({ historyCheckMs: 20 });
  const table = readdirSync(level.folder).find((name) => name.endsWith(".ldb"))!;
  const snapshot = level.store.snapshot();
  await level.write(puts(0, 200, 2));
  await level.reclaim();
  const reads = puts(0, 200, 1).map(({ key }) => level.scan({ from: key, limit: 1, snapshot }));
  snapshot.release();
  expect((await Promise.all(reads)).map(({ found }) => found)).toEqual(reads.map((_, i) => [[i, 1]]));
  await expect.poll(() => readdirSync(level.folder)).not.toContain(table);
});

test.each([
  ["UTF-8", "c3a4 f09f9880 efbbbf 00"],
  ["the replacement character", "61 efbfbd 62"],
  ["other bytes", "61 80 c3 c0af eda080 ff"],
])("a pinned view returns keys as they are: %s", async (_, suffixes) => {
  const level = new TestStore();
  await level.open();
  const keys = suffixes.split(" ").map((hex, i) => Buffer.concat([keyOf(i), Buffer.from(hex, "hex")]));
  await level.write(keys.map((key) => ({ type: "put", key, value: valueOf(1, 4) })));
  const snapshot = level.store.snapshot();
  for (const key of keys) await level.write([{ type: "delete", key }]);
  const range = { from: keyOf(0), to: keyOf(9), limit: 1000, limitBytes: 1e6, snapshot };
  const page = await call<StorePage>((done) => level.store.range(range, done));
  snapshot.release();
  expect(page.entries.map(({ key }) => key)).toEqual(keys);
});

test("every kind of page fails if it has skipped a table", async () => {
  const level = new TestStore();
  // Three tables side by side on level 2, which LevelDB opens only when it reads them.
  const engine = new ClassicLevel<Buffer, Buffer>(level.folder, {
    keyEncoding: "buffer",
    valueEncoding: "buffer",
  });
  for (const from of [0, 200, 400]) {
    await engine.batch(puts(from, 200, 1));
    await engine.compactRange(keyOf(999), keyOf(999));
  }
  await engine.close();
  await level.open();
  const middle = join(level.folder, readdirSync(level.folder).filter((name) => name.endsWith(".ldb"))[1]!);
  renameSync(middle, `${middle}.away`);
  for (const reverse of [false, true]) {
    for (const end of [{}, { limit: 210 }, { limitBytes: 210 * 110 }, { from: keyOf(150), to: keyOf(450) }]) {
      const snapshot = level.store.snapshot();
      const range = { ...end, reverse };
      await expect(level.scan(range)).rejects.toThrow(middle);
      await expect(level.scan({ ...range, snapshot })).rejects.toThrow(middle);
      for (const version of [1, 2]) await level.write(puts(999, 1, version));
      await expect(level.scan({ ...range, snapshot })).rejects.toThrow(middle);
      snapshot.release();
    }
  }
  renameSync(`${middle}.away`, middle);
  expect((await level.scan({ to: keyOf(999) })).found).toHaveLength(600);
});
