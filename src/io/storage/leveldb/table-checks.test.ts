/** Which files a start reads, on the real store, and that it skips none which it has a reason to doubt. */
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import fs, { utimesSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import os, { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test, vi } from "vitest";
import { SeededRandom } from "../../../core/seeded-random.testkit.ts";
import type { DiskError, Done, Store } from "../../../core/world.ts";
import { NodeClock } from "../../world/node-clock.ts";
import { NodeDisk } from "../disk/node-disk.ts";
import { type LevelOptions, openLevelStore } from "../state/level-store.ts";
import { apply, G1 } from "../state/state.testkit.ts";
import { StateStore } from "../state/state-store.ts";
import { ValueFolder } from "../state/values/value-folder.ts";
import { Scrubber } from "./scrubber.ts";
import * as table from "./table.ts";
import { tablesInUse } from "./verify.ts";
import { readProgress, WATERMARK_FILE, WatermarkFile } from "./watermark.ts";

const HOUR_MS = 3_600_000;
const CORRUPT = { kind: "corrupt" };

const call = <T = void>(work: (done: Done<T>) => void): Promise<T> => promisify(work)() as Promise<T>;
const noise = (seed: number, bytes: number): string =>
  Buffer.from(new SeededRandom(seed).bytes(bytes)).toString("hex");

function flip(path: string, where = (_bytes: Buffer): number => 100): void {
  const bytes = readFileSync(path);
  bytes[where(bytes)]! ^= 1;
  writeFileSync(path, bytes);
}

class Directory {
  readonly root = mkdtempSync(join(tmpdir(), "kvorum-checks-"));
  readonly folder = join(this.root, "state");
  readonly valueFile = join(this.folder, "values/81920.slots");
  readonly watermarkFile = join(this.folder, WATERMARK_FILE);
  state: StateStore | null = null;
  failure: DiskError | null = null;

  constructor() {
    onTestFinished(async () => {
      await this.stop();
      vi.restoreAllMocks();
      syncBuiltinESMExports();
      rmSync(this.root, { recursive: true });
    });
  }

  /** A stopped store with three tables and a value file. Each start makes a table of the writes before it. */
  static async filled(hasChecksums = true): Promise<Directory> {
    const directory = new Directory();
    for (let i = 0; i < 3; i++) {
      await directory.start();
      directory.state!.useSlots();
      if (hasChecksums) directory.state!.addChecksums(() => true);
      apply(
        directory.state!.openGroup(G1),
        ["s", `small ${i}`, noise(i, 500)],
        ["s", `large ${i}`, noise(i, 40_000)],
      );
      await call((done) => directory.state!.flush(done));
    }
    await directory.start();
    if (hasChecksums) await vi.waitUntil(() => readProgress(directory.folder));
    await directory.stop();
    return directory;
  }

  get tables(): string[] {
    const names = readdirSync(this.folder).filter((name) => name.endsWith(".ldb"));
    return names.sort().map((name) => join(this.folder, name));
  }

  /** Returns how many tables and values it has read. */
  async start(options: Partial<LevelOptions> = {}): Promise<{ tables: number; values: number }> {
    await this.stop();
    const disk = new NodeDisk(this.root, {
      openStore: (path, done) => openLevelStore(path, done, { alwaysVerifiedBytes: 0, ...options }),
    });
    const [tables, values] = [
      vi.spyOn(table, "damageOfTable").mockClear(),
      vi.spyOn(ValueFolder.prototype, "read").mockClear(),
    ];
    const store = await call<Store>((done) => disk.openStore("state", done));
    const world = { store, disk, clock: new NodeClock(), random: new SeededRandom(1) };
    const listeners = { onFlushed: () => undefined, onFailed: (error: DiskError) => (this.failure = error) };
    try {
      this.state = await call<StateStore>((done) => StateStore.open({ ...world, ...listeners }, done));
    } catch (error) {
      await call((done) => store.close(done));
      throw error;
    }
    return { tables: tables.mock.calls.length, values: values.mock.calls.length };
  }

  async stop(): Promise<void> {
    const { state } = this;
    this.state = null;
    if (state !== null) await new Promise((closed) => state.close(closed));
  }

  /** Puts the watermark above all files. Damage done before is then like that of a disk, which leaves no trace. */
  async passAll(scrubbed = 0): Promise<void> {
    const file = await WatermarkFile.open(this.folder, true);
    await file.write({ watermark: Date.now() + 10_000, scrubbed, unclosedRuns: 0 });
    await file.close();
  }
}

const ALL = { tables: 3, values: 3 };
const NONE = { tables: 0, values: 0 };

test("a start skips what the store wrote while it ran, but not a table that was modified since", async () => {
  const directory = await Directory.filled();
  const [oldest] = directory.tables;
  utimesSync(oldest!, 1, 1);
  await directory.start();
  // Any change in the folder lets the watermark follow, sooner than the scrubber's next step.
  const newest = Math.max(...directory.tables.map((path) => statSync(path).ctimeMs));
  const hasPassed = async (): Promise<boolean> => {
    writeFileSync(join(directory.folder, "other"), "");
    return (await readProgress(directory.folder))!.watermark > newest;
  };
  await vi.waitUntil(hasPassed, { timeout: 20_000 });
  expect(await directory.start()).toEqual(NONE);
  await directory.stop();
  flip(oldest!);
  utimesSync(oldest!, 1, 1);
  await expect(directory.start()).rejects.toMatchObject({ ...CORRUPT, path: oldest });
  expect(existsSync(directory.watermarkFile)).toBe(false);
});

test.each<[string, (directory: Directory) => unknown, Partial<LevelOptions>?]>([
  ["no watermark", ({ watermarkFile }) => rmSync(watermarkFile)],
  ["a torn watermark", ({ watermarkFile }) => fs.truncateSync(watermarkFile, 30)],
  ["a flipped digit in it", ({ watermarkFile }) => flip(watermarkFile, (bytes) => bytes.indexOf(",") - 1)],
  ["a long downtime", () => vi.spyOn(Date, "now").mockReturnValue(Date.now() + 25 * HOUR_MS)],
  ["a clock that was set back", () => vi.spyOn(Date, "now").mockReturnValue(Date.now() - HOUR_MS)],
  [
    "a watermark that was copied an hour after it was written",
    async (directory) => {
      const clock = vi.spyOn(Date, "now").mockReturnValue(Date.now() - HOUR_MS);
      await directory.passAll();
      clock.mockRestore();
    },
  ],
  ["little data", () => undefined, { alwaysVerifiedBytes: 1_000_000 }],
])("with %s, a start reads everything", async (_, change, options) => {
  const directory = await Directory.filled();
  await directory.passAll();
  await change(directory);
  expect(await directory.start(options)).toEqual(ALL);
});

test("a start reads the tables of a copy, the newest after a reboot, and all before it looks for split keys", async () => {
  const directory = await Directory.filled();
  const copy = new Directory();
  cpSync(directory.root, copy.root, { recursive: true, preserveTimestamps: true });
  expect((await copy.start()).tables).toBe(ALL.tables);

  await directory.passAll();
  const uptime = vi.spyOn(os, "uptime").mockReturnValue(-1);
  syncBuiltinESMExports();
  expect((await directory.start()).tables).toBe(ALL.tables);
  await directory.stop();
  uptime.mockRestore();
  syncBuiltinESMExports();

  await directory.passAll();
  rmSync(join(directory.folder, "CHECKED"));
  expect((await directory.start()).tables).toBe(directory.tables.length);
});

test("a store whose records have no checksums gets no watermark", async () => {
  const directory = await Directory.filled(false);
  expect(await readProgress(directory.folder)).toBeNull();
});

test("the watermark stays at the start if the system reports no changes", async () => {
  const directory = await Directory.filled();
  vi.spyOn(fs, "watch").mockImplementation(() => {
    throw new Error("ENOSPC");
  });
  syncBuiltinESMExports();
  const began = Date.now();
  const clock = vi.spyOn(Date, "now").mockReturnValue(began);
  const write = vi.spyOn(WatermarkFile.prototype, "write");
  await directory.start({ onUnwatched: () => clock.mockReturnValue(began + 100) });
  await vi.waitFor(() =>
    expect(write).toHaveBeenCalledWith({ watermark: began, scrubbed: 0, unclosedRuns: 1 }),
  );
});

test.each<[string, string, (directory: Directory) => void]>([
  ["a table", "small 1", ({ tables }) => flip(tables[1]!, (bytes) => bytes.indexOf(noise(1, 500).slice(-6)))],
  ["a value file", "large 0", ({ valueFile }) => flip(valueFile)],
])("silent damage in %s is not served, and the next start finds it", async (_, id, damage) => {
  const directory = await Directory.filled();
  damage(directory);
  await directory.passAll();
  expect(await directory.start()).toEqual(NONE);
  expect(() => directory.state!.openGroup(G1).get("s", id)).toThrow("checksum");
  await vi.waitUntil(() => directory.failure);
  await expect(directory.start()).rejects.toMatchObject(CORRUPT);
  await expect(directory.start()).rejects.toMatchObject(CORRUPT);
});

test.each<[string, (directory: Directory) => void]>([
  ["a table that was cut short", ({ tables }) => fs.truncateSync(tables[0]!, 100)],
  ["a missing value file", ({ valueFile }) => rmSync(valueFile)],
])("a start that skips files still finds %s", async (_, damage) => {
  const directory = await Directory.filled();
  damage(directory);
  await directory.passAll();
  await expect(directory.start()).rejects.toMatchObject(CORRUPT);
  expect(await readProgress(directory.folder)).toBeNull();
});

test("a value file that was changed while the node was stopped is read", async () => {
  const directory = await Directory.filled();
  const watermark = await WatermarkFile.open(directory.folder, true);
  // The start takes a second off, which leaves the watermark between the files and the change.
  const newest = Math.max(...directory.tables.map((path) => statSync(path).ctimeMs));
  await watermark.write({ watermark: newest + 1001, scrubbed: 0, unclosedRuns: 0 });
  await watermark.close();
  await vi.waitUntil(() => Date.now() > newest + 50);
  fs.truncateSync(directory.valueFile, 100);
  await expect(directory.start()).rejects.toMatchObject(CORRUPT);
});

test("the scrubber reaches every table although the node restarts after each step", async () => {
  const directory = await Directory.filled();
  const tables = (await tablesInUse(directory.folder))!.map((name) => Number.parseInt(name));
  const scrubbed: number[] = [];
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const step = vi.spyOn(Scrubber.prototype, "step");
  for (const _ of tables) {
    await directory.start();
    step.mockClear();
    while (step.mock.calls.length === 0) vi.advanceTimersToNextTimer();
    for (const before = scrubbed.at(-1) ?? 0; ;) {
      const position = (await readProgress(directory.folder))?.scrubbed ?? before;
      if (position === before) continue;
      scrubbed.push(position);
      break;
    }
  }
  vi.useRealTimers();
  expect(scrubbed).toEqual(tables.toReversed());
});

test.each([
  ["at once", false],
  ["after it has renewed the watermark", true],
])("a node that twice dies %s then finds silent damage", async (_, renews) => {
  const directory = await Directory.filled();
  flip(directory.tables[1]!, (bytes) => bytes.indexOf(noise(1, 500).slice(-6)));
  await directory.passAll();
  // Keeps the renewed watermark above the damage.
  const ahead = Date.now() + 10_000;
  const write = vi.spyOn(WatermarkFile.prototype, "write");
  for (let run = 0; run < 2; run++) {
    write.mockClear();
    expect(await directory.start()).toEqual(NONE);
    await vi.waitUntil(() => write.mock.calls.length > 1);
    const [atDeath] = write.mock.calls.at(renews ? -1 : 0)!;
    await directory.stop();
    expect(await readProgress(directory.folder)).toMatchObject({ unclosedRuns: 0 });
    const file = await WatermarkFile.open(directory.folder, true);
    await file.write({ ...atDeath, watermark: ahead });
    await file.close();
  }
  await expect(directory.start()).rejects.toMatchObject(CORRUPT);
});
