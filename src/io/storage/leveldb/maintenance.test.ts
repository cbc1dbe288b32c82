/** What a store keeps and does follows its live records, however many came and went. */
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { ClassicLevel } from "classic-level";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { SeededRandom } from "../../../core/seeded-random.testkit.ts";
import type { Done, Store, StoreOperation, StorePage, StoreRange } from "../../../core/world.ts";
import { type LevelOptions, openLevelStore } from "../state/level-store.ts";
import { BLOCK_BYTES, fileOfRecord } from "./records.ts";

const EAGER = { maxHistoryBytes: 0, historyCheckMs: 5, writeBufferBytes: 65_536 };
const random = new SeededRandom(1);
let folder: string;
let store: Store;
let problems: string[];

const call = <T = void>(work: (done: Done<T>) => void): Promise<T> =>
  new Promise((resolve, reject) =>
    work((error, value) => (error === null ? resolve(value as T) : reject(error))),
  );
const keyOf = (i: number): Buffer => Buffer.from(`key ${String(i).padStart(8, "0")}`);
const keys = (from: number, to: number): Buffer[] =>
  Array.from({ length: to - from }, (_, i) => keyOf(from + i));
const write = (operations: StoreOperation[]): Promise<void> => call((done) => store.write(operations, done));
const fill = (from: number, to: number, bytes: number): Promise<void> =>
  write(keys(from, to).map((key) => ({ type: "put", key, value: random.bytes(bytes) })));
const scan = (from: number, to: number, more: Partial<StoreRange> = {}): Promise<StorePage> =>
  call((done) =>
    store.range({ from: keyOf(from), to: keyOf(to), limit: 1000, limitBytes: 1e6, ...more }, done),
  );
const close = (): Promise<void> => call((done) => store.close(done));
const manifest = (): string => join(folder, readFileSync(join(folder, "CURRENT"), "utf8").trim());
const bytesOf = (pattern: RegExp): number =>
  readdirSync(folder)
    .filter((name) => pattern.test(name))
    .reduce((sum, name) => sum + (statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0), 0);
const storedBytes = (): number => bytesOf(/\.(ldb|log)$/);

async function open(options: Partial<LevelOptions> = {}): Promise<void> {
  const onMaintenanceFailed = ({ message }: Error): void => void problems.push(message);
  store = await call<Store>((done) => openLevelStore(folder, done, { onMaintenanceFailed, ...options }));
}

/** It also moves the write buffer into a table. */
const restart = (options: Partial<LevelOptions> = {}): Promise<void> => close().then(() => open(options));

async function clear(from: number, to: number): Promise<void> {
  const step = (at: Uint8Array): Promise<Uint8Array | null> =>
    call((done) => store.clear(at, keyOf(to), done));
  for (let at: Uint8Array | null = keyOf(from); at !== null;) at = await step(at);
}

/** Runs `step` whenever LevelDB is about to open `path`. */
function beforeOpening(path: string, step: () => void): void {
  const prototype = ClassicLevel.prototype as unknown as Record<"_open", (options: unknown) => Promise<void>>;
  const original = prototype["_open"];
  vi.spyOn(prototype, "_open").mockImplementation(async function (this: ClassicLevel, options) {
    if (this.location === path) step();
    await original.call(this, options);
  });
}

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "kvorum-maintenance-"));
  problems = [];
  await open();
});
afterEach(async () => {
  vi.restoreAllMocks();
  await close();
  rmSync(folder, { recursive: true });
  if (problems.length > 0) throw new Error(problems.join());
});

test("look-ups, scans and snapshots see every write while the manifest and LOG are begun anew", async () => {
  await restart(EAGER);
  const manifests = new Set<string>();
  let written = 0;
  const roundOf = (value?: Uint8Array): number =>
    value === undefined ? 0 : Buffer.from(value).readUInt32BE();
  const writing = async (): Promise<void> => {
    for (; manifests.size < 10; written++) {
      const value = Buffer.from(random.bytes(400));
      value.writeUInt32BE(written + 1);
      await write(keys(0, 50).map((key) => ({ type: "put", key, value })));
      await fill(100 + written, 101 + written, 10);
      manifests.add(manifest());
    }
  };
  const reading = async (): Promise<void> => {
    while (manifests.size < 10) {
      const before = written;
      const snapshot = store.snapshot();
      const seen = roundOf(store.get(keyOf(7)));
      expect(seen).toBeGreaterThanOrEqual(before);
      expect(roundOf((await scan(0, 50)).entries[0]?.value)).toBeGreaterThanOrEqual(seen);
      expect([before, seen]).toContain(roundOf((await scan(0, 50, { snapshot })).entries[49]?.value));
      snapshot.release();
    }
  };
  await Promise.all([writing(), reading(), reading()]);
  await restart();
  expect((await scan(100, 1e6, { limit: 1e6 })).entries).toHaveLength(written);
});

test("a snapshot that is taken during reopening lasts, and holds up no write", async () => {
  await fill(0, 10, 10);
  await restart(EAGER);
  const snapshots: ReturnType<Store["snapshot"]>[] = [];
  beforeOpening(folder, () => snapshots.length === 0 && snapshots.push(store.snapshot()));
  while (snapshots.length === 0) await fill(100, 150, 400);
  await clear(0, 10);
  // Longer than the store waits for its readers.
  await setTimeout(300);
  expect((await scan(0, 10, { snapshot: snapshots[0]! })).entries).toHaveLength(10);
  snapshots[0]!.release();
  await expect.poll(() => existsSync(join(folder, "checkpoint"))).toBe(false);
});

test("a checkpoint that lacks writes is not used, and the store goes on", async () => {
  await restart(EAGER);
  const checkpoint = join(folder, "checkpoint");
  beforeOpening(checkpoint, () => {
    for (const name of readdirSync(checkpoint)) if (name.endsWith(".log")) rmSync(join(checkpoint, name));
  });
  let count = 0;
  for (; problems.length === 0; count += 10) await fill(count, count + 10, 400);
  expect(keys(0, count).filter((key) => store.get(key) === undefined)).toEqual([]);
  await restart();
  expect(problems.splice(0)[0]).toMatch(/LevelDB recovered write \d+, not \d+/);
});

test("a store that cannot be reopened refuses writes, answers reads, and is whole at the next start", async () => {
  await restart(EAGER);
  beforeOpening(folder, () => expect.fail("No space left on device"));
  let count = 0;
  const writing = async (): Promise<void> => {
    for (; ; count += 50) await fill(count, count + 50, 400);
  };
  await expect(writing()).rejects.toMatchObject({ kind: "full" });
  expect(store.isStuck).toBe(true);
  expect((await scan(count - 50, count + 50)).entries).toHaveLength(50);
  vi.restoreAllMocks();
  await restart();
  expect(keys(0, count).filter((key) => store.get(key) === undefined)).toEqual([]);
});

test("a long manifest is verified to its end, and LevelDB is given it without its history", async () => {
  await fill(0, 100, 10);
  await restart();
  await close();
  // A change of 30 blocks, which deletes absent table 100 of level 2 again and again.
  const change = fileOfRecord(Buffer.alloc(30 * (BLOCK_BYTES - 7), Uint8Array.of(6, 2, 100)));
  const long = Buffer.concat([...Array<Buffer>(9).fill(change), readFileSync(manifest())]);
  const offset = 8 * change.length;
  writeFileSync(manifest(), Buffer.from(long).fill(0, offset, offset + 4));
  await expect(open()).rejects.toThrow(`offset ${offset}: checksum mismatch`);
  writeFileSync(manifest(), long);
  let opened = Infinity;
  beforeOpening(folder, () => (opened = bytesOf(/^MANIFEST/)));
  await open();
  expect(opened).toBeLessThan(1000);
  expect((await scan(0, 100)).entries).toHaveLength(100);
});

test("small cleared ranges cause no compaction until they add up, and then their space is freed", async () => {
  // No step counts as a slow scan, which could add a compaction on a busy machine.
  vi.spyOn(performance, "now").mockReturnValue(performance.now());
  await fill(0, 7000, 1000);
  await restart();
  const compactions = vi.spyOn(ClassicLevel.prototype, "compactRange");
  for (let i = 0; i < 1500; i += 100) await clear(i, i + 100);
  expect(compactions).not.toHaveBeenCalled();
  for (let i = 1500; i < 6900; i += 100) await clear(i, i + 100);
  await expect.poll(storedBytes).toBeLessThan(3e6);
  expect(compactions.mock.calls.length).toBeLessThanOrEqual(9);
  expect((await scan(0, 7000)).entries).toHaveLength(100);
});

test.each([
  ["within its range", 0, 40_000, false, false],
  ["from before a restart", 0, 40_000, false, true],
  ["that follow its range", 0, 10, false, false],
  ["above its range, when it goes downwards", 0, 10, true, false],
  ["below its range, when it goes downwards", 30_000, 40_000, true, true],
])("a repeated scan gets rid of deleted records %s", async (_, from, to, reverse, restarts) => {
  await fill(0, 30_010, 8);
  await write(keys(10, 30_000).map((key) => ({ type: "delete", key })));
  if (restarts) await restart();
  const compactions = vi.spyOn(ClassicLevel.prototype, "compactRange");
  while (compactions.mock.calls.length === 0) await scan(from, to, { reverse });
  // A slow scan keeps replaced files on the disk until the next flush, so only the tables in use count.
  const level = compactions.mock.contexts[0] as ClassicLevel<Buffer>;
  const bytesInUse = async (): Promise<number> =>
    bytesOf(/\.log$/) + (await level.approximateSize(keyOf(0), keyOf(40_000)));
  while ((await bytesInUse()) > 10_000) await scan(from, to, { reverse });
  expect((await scan(0, 40_000)).entries).toHaveLength(20);
});

test("scans of live records cause no compaction, however slow they are", async () => {
  await fill(0, 20_000, 8);
  let now = performance.now();
  vi.spyOn(performance, "now").mockImplementation(() => (now += 100_000));
  const inspections = vi.spyOn(ClassicLevel.prototype, "approximateSize");
  const compactions = vi.spyOn(ClassicLevel.prototype, "compactRange");
  for (let i = 0; inspections.mock.calls.length < 10; i++) await scan((i % 20) * 1000, 20_000);
  expect(compactions).not.toHaveBeenCalled();
});

test("large values that small ones have replaced are freed, also after a restart", async () => {
  await fill(0, 2000, 4000);
  await restart();
  await fill(0, 2000, 40);
  await restart();
  expect(storedBytes()).toBeGreaterThan(8_000_000);
  await restart({ historyCheckMs: 5 });
  await expect.poll(storedBytes).toBeLessThan(200_000);
  expect((await scan(0, 2000, { limit: 1e6 })).entries).toHaveLength(2000);
});

test.each(["cleared", "replaced"])(
  "%s values are freed although some snapshot is always open",
  async (how) => {
    await fill(0, 3000, 1000);
    await restart({ historyCheckMs: 50 });
    const earlier = store.snapshot();
    await (how === "cleared" ? clear(0, 3000) : fill(0, 3000, 1));
    await setTimeout(700);
    expect((await scan(0, 1, { snapshot: earlier })).entries[0]!.value).toHaveLength(1000);
    // Two are open, so that no brief wait sees all of them end.
    const held = [earlier, store.snapshot()];
    const overlap = (): number => {
      held.push(store.snapshot());
      held.shift()!.release();
      return storedBytes();
    };
    await expect.poll(overlap, { interval: 500, timeout: 20_000 }).toBeLessThan(1_500_000);
    for (const snapshot of held) snapshot.release();
  },
);

test("a compaction leaves level 0 while a snapshot arrives", async () => {
  await restart({ writeBufferBytes: 65_536 });
  await fill(1, 2000, 4000);
  await fill(1, 2000, 4000);
  // Level 1 then exceeds its 10 MiB, so LevelDB compacts it before it looks at level 0 for the last time.
  await fill(1, 4000, 4000);
  const value = random.bytes(70_000);
  // As each piece of a snapshot does, this writes its progress below all records, and a record above them.
  const receive = (i: number): Promise<void> =>
    write([keyOf(0), keyOf(10_000 + i)].map((key) => ({ type: "put", key, value })));
  await receive(0);
  const reclaimed = call((done) => store.reclaim!(done));
  for (let i = 1; i < 100; i++) await receive(i);
  await reclaimed;
  const rounds = readFileSync(join(folder, "LOG"), "latin1").match(
    /Manual compaction at level-0 .*stop at '/g,
  );
  expect(rounds?.length ?? 0).toBeLessThanOrEqual(2);
});
