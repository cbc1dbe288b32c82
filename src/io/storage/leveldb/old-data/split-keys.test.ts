/** Stores as releases up to 1.0.0 have left them, and as a power failure leaves a new one. */
import { appendFileSync, cpSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ClassicLevel } from "classic-level";
import { afterEach, expect, test, vi } from "vitest";
import * as volume from "../../../world/platform/volume.ts";
import { keyOf, TABLE_BYTES, TestStore, valueOf } from "../level.testkit.ts";

type Engine = ClassicLevel<Buffer, Buffer>;

afterEach(() => void vi.restoreAllMocks());

async function withEngine({ folder }: TestStore, work: (engine: Engine) => Promise<unknown>): Promise<void> {
  const engine: Engine = new ClassicLevel(folder, {
    keyEncoding: "buffer",
    valueEncoding: "buffer",
    maxFileSize: TABLE_BYTES,
  });
  await engine.open();
  await work(engine).finally(() => engine.close());
}

const flush = (engine: Engine): Promise<void> => engine.compactRange(keyOf(999), keyOf(999));

/**
 * Leaves key 5 in two tables of level 1: [1, 5 (version 2, maybe deleted)] and [5 (version 1), 9]. Level 2 has
 * [0, 1] and [7].
 */
async function split(engine: Engine, deletes = false): Promise<void> {
  const put = (i: number, version: number, bytes = 10) => engine.put(keyOf(i), valueOf(version, bytes));
  await Promise.all([put(0, 1), put(1, 1)]);
  await flush(engine);
  await put(7, 1);
  await flush(engine);
  await Promise.all([put(1, 1), put(5, 1), put(9, 1)]);
  await flush(engine);
  const snapshot = engine.snapshot();
  await Promise.all([put(5, 2, TABLE_BYTES), put(9, 1)]);
  if (deletes) await engine.del(keyOf(5));
  await engine.compactRange(keyOf(9), keyOf(9));
  await snapshot.close();
}

/** Moves the first table down, and hides the older version inside a table, where the manifest does not show it. */
async function invert(engine: Engine): Promise<void> {
  await engine.compactRange(keyOf(1), keyOf(1));
  for (const i of [0, 9]) await engine.put(keyOf(i), valueOf(1, 10));
  await engine.compactRange(keyOf(9), keyOf(9));
}

async function splitStore(then?: (engine: Engine) => Promise<unknown>, deletes = false): Promise<TestStore> {
  const level = new TestStore();
  await withEngine(level, (engine) => split(engine, deletes).then(() => then?.(engine)));
  return level;
}

/** Also after the compaction that does the harm in a store with the split key. */
async function expectSafe(level: TestStore, version: number | undefined): Promise<void> {
  const records = [
    [0, 1],
    [1, 1],
    [5, version],
    [7, 1],
    [9, 1],
  ].filter(([, each]) => each !== undefined);
  await level.open();
  expect([level.get(5), (await level.manifest()).hasEverSplit]).toEqual([version, false]);
  await level.close();
  await withEngine(level, invert);
  await level.open({ onRewritten: () => expect.fail("nothing is misplaced") });
  expect([level.get(5), (await level.scan()).found]).toEqual([version, records]);
}

test.each([2, undefined])("a split key keeps its newest version (%s)", async (version) => {
  const level = await splitStore(undefined, version === undefined);
  expect([...(await level.manifest()).splitKeys()]).toEqual([String(keyOf(5))]);
  await expectSafe(level, version);
});

test.each([2, undefined])("a newest version (%s) that lies below an older one is found", async (version) => {
  const level = new TestStore();
  await withEngine(level, async (engine) => {
    // It keeps the deletion from being dropped.
    engine.snapshot();
    await split(engine, version === undefined);
    await invert(engine);
  });
  await withEngine(level, async (engine) => expect(engine.getSync(keyOf(5))?.readUInt32BE()).toBe(1));
  expect((await level.manifest()).hasEverSplit).toBe(false);
  await expectSafe(level, version);
});

test.each(["the log", "level 0"])("a still newer version in %s stays", async (where) => {
  const level = await splitStore(async (engine) => {
    await engine.put(keyOf(5), valueOf(3, 10));
    if (where === "level 0") await flush(engine);
  });
  await expectSafe(level, 3);
});

test("a repair that follows a torn write can be killed whenever it opens LevelDB", async () => {
  const level = await splitStore((engine) => engine.put(keyOf(9), valueOf(1, 10)), true);
  appendFileSync(
    join(
      level.folder,
      readdirSync(level.folder).find((name) => name.endsWith(".log"))!,
    ),
    "half a record",
  );
  const killed: TestStore[] = [];
  const prototype = ClassicLevel.prototype as unknown as Record<"_open", (options: unknown) => Promise<void>>;
  const original = prototype["_open"];
  vi.spyOn(prototype, "_open").mockImplementation(function (this: unknown, options) {
    killed.push(new TestStore());
    cpSync(level.folder, killed.at(-1)!.folder, { recursive: true });
    return original.call(this, options);
  });
  await level.open();
  vi.restoreAllMocks();
  expect(killed).toHaveLength(3);
  for (const each of killed) await expectSafe(each, undefined);
});

test("a store is checked once, with progress, and again after an older release has opened it", async () => {
  const level = await splitStore();
  const reportsOfStart = async (): Promise<string> => {
    const reports: string[] = [];
    await level.open({
      onProgress: (text) => reports.push(text),
      onRewritten: (n) => reports.push(`${n} rewritten`),
    });
    await level.close();
    return reports.join();
  };
  expect(await reportsOfStart()).toMatch(/checked \(0%\).*checked \(75%\).*1 rewritten.*repaired/);
  expect(await reportsOfStart()).toBe("");
  await withEngine(level, async () => undefined);
  expect(await reportsOfStart()).toMatch(/checked \(\d+%\)$/);
});

test("without room for the repair, the store says how much it needs and stays as it is", async () => {
  const level = await splitStore();
  const before = (await level.manifest()).condensed();
  vi.spyOn(volume, "volumeOf").mockResolvedValue({ freeBytes: TABLE_BYTES, totalBytes: 1e9 });
  await expect(level.open()).rejects.toMatchObject({
    kind: "full",
    message: expect.stringContaining("needs 2 MiB"),
  });
  expect((await level.manifest()).condensed()).toEqual(before);
  vi.restoreAllMocks();
  await expectSafe(level, 2);
});

test("an open store stops when a key is split, and its next start repairs that", async () => {
  const level = new TestStore();
  const openings = vi.spyOn(ClassicLevel.prototype, "open");
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  try {
    await level.open({ writeBufferBytes: 4 * TABLE_BYTES });
    await split(openings.mock.contexts[0] as Engine);
    vi.advanceTimersToNextTimer();
    expect(String(await new Promise((resolve) => level.store.onDamaged!(resolve)))).toMatch(/split a key/);
    await level.close();
  } finally {
    vi.useRealTimers();
  }
  await expectSafe(level, 2);
});

test("a store whose first manifest a power failure has emptied begins again, unless it has records", async () => {
  const level = new TestStore();
  const files = {
    CURRENT: "MANIFEST-000001\n",
    "MANIFEST-000001": "",
    "000003.log": "",
    "000004.log": "records",
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(level.folder, name), text);
  await expect(level.open()).rejects.toMatchObject({ kind: "corrupt" });
  rmSync(join(level.folder, "000004.log"));
  await level.open();
  await level.write([{ type: "put", key: keyOf(1), value: valueOf(1, 10) }]);
  await level.open();
  expect(level.get(1)).toBe(1);
});
