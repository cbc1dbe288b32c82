/** Stories of large values: where they are, when their files go, and what happens when something is wrong with one. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { SeededRandom } from "../../../../core/seeded-random.testkit.ts";
import type { Store, StoreOperation } from "../../../../core/world.ts";
import { SimulatedDisk } from "../../../../sim/world/simulated-disk.ts";
import { SimulatedStoreDisk } from "../../../../sim/world/simulated-store.ts";
import { realClock } from "../../../world/clocks.testkit.ts";
import { NodeDisk } from "../../disk/node-disk.ts";
import { decodeFormat } from "../control.ts";
import { FORMAT_KEY } from "../keys.ts";
import { openLevelStore } from "../level-store.ts";
import { readChunk } from "../snapshot-chunk.ts";
import type { ExportedChunk, SnapshotHandle } from "../snapshot-export.ts";
import { apply, applyDrop, everything, G1, G2, shown, TestNode } from "../state.testkit.ts";
import { describeStore } from "../store.testkit.ts";
import { call, text } from "../world.testkit.ts";
import type { FiledStore } from "./filed-store.ts";
import { openFiledStore } from "./open-filed-store.ts";
import { type ValueDisk, ValueFolder } from "./value-folder.ts";

const RECORDS = 2;
const LARGE = "large ".repeat(20);
/** Without a cache, so that reads reach the files. */
const LIMITS = { fileBytes: 64, cacheBytes: 0 };

/** Only records have files: all keys become keys of records. */
function asRecords(store: Store): Store {
  const inside = (key: Uint8Array): Uint8Array => Uint8Array.of(RECORDS, ...key);
  return {
    get: (key) => store.get(inside(key)),
    write: (operations, done) =>
      store.write(
        operations.map((operation): StoreOperation => ({ ...operation, key: inside(operation.key) })),
        done,
      ),
    range: (range, done) => {
      // The first key counts with its first byte.
      const limitBytes = range.limitBytes + 1;
      const all = { ...range, from: inside(range.from), to: inside(range.to), limitBytes };
      store.range(all, (error, page) => {
        if (error !== null) {
          done(error);
          return;
        }
        const entries = page!.entries.map(({ key, value }) => ({ key: key.slice(1), value }));
        done(null, { entries, more: page!.more });
      });
    },
    clear: (from, to, done) =>
      store.clear(inside(from), inside(to), (error, next) => {
        if (error !== null) done(error);
        else done(null, next === null ? null : next!.slice(1));
      }),
    snapshot: () => store.snapshot(),
    close: (done) => store.close(done),
  };
}

async function openFiled(disk: ValueDisk, store: Store): Promise<Store> {
  const random = new SeededRandom(1);
  const smaller = { maxListed: Infinity, isReadAlone: () => true, demand: { uses: 0 } };
  try {
    const filed = await call<FiledStore>((done) =>
      openFiledStore({ store, disk, clock: realClock, random, minBytes: 33, ...smaller }, done),
    );
    filed.useSlots();
    filed.fitTo({ room: () => Infinity, admit: (_operations, done) => done(null) });
    return asRecords(filed);
  } catch (error) {
    await call<void>((done) => store.close(done));
    throw error;
  }
}

describeStore("a level store with files", async () => {
  const folder = await mkdtemp(join(tmpdir(), "kvorum-values-"));
  const disk = new NodeDisk(folder, { openStore: openLevelStore });
  return {
    open: async () => openFiled(disk, await call<Store>((done) => disk.openStore("state", done))),
    remove: () => rm(folder, { recursive: true }),
  };
});

describeStore("a simulated store with files", async () => {
  const random = new SeededRandom(1);
  const stores = new SimulatedStoreDisk({ clock: realClock, random, latency: { min: 0, max: 0 } });
  const disk = new SimulatedDisk({ clock: realClock, random, openStore: (_, done) => stores.open(done) });
  return {
    open: async () => openFiled(disk, await call<Store>((done) => stores.open(done))),
    remove: async () => undefined,
  };
});

const formatOf = (node: TestNode): number => decodeFormat(node.store.get(FORMAT_KEY)!);
/** The slots for values like `LARGE`. */
const slots = (node: TestNode): number => node.files.used() / LARGE.length;

/** With one large value in the store, and its file. */
function nodeWithFile(): { readonly node: TestNode; readonly path: string } {
  const node = new TestNode(1, LIMITS);
  apply(node.state.openGroup(G1), ["s", "a", LARGE], ["s", "b", "small"]);
  node.flush();
  const [path] = node.files.paths();
  return { node, path: path! };
}

test("a large value is stored in a file, and read from it after a restart", () => {
  const { node, path } = nodeWithFile();
  expect(path).toBe("state/values/120.slots");
  expect(text(node.files.peek(path))).toBe(LARGE);
  node.restart();
  const records = node.state.openGroup(G1);
  expect(text(records.get("s", "a"))).toBe(LARGE);
  expect(shown(node.load(records, everything("s"))[0])).toBe(`a=${LARGE} b=small`);
});

test("what overwrites, deletes or drops the record frees the slot", () => {
  const { node } = nodeWithFile();
  const records = node.state.openGroup(G1);
  node.state.fitValuesTo(() => 0);
  apply(records, ["s", "a", LARGE.toUpperCase()], ["s", "c", LARGE], ["t", "d", LARGE]);
  apply(node.state.openGroup(G2), ["s", "a", LARGE]);
  node.flush();
  node.clock.run(4000);
  expect(slots(node)).toBe(4);
  apply(records, ["s", "a", "small"], ["s", "c", null]);
  node.flush();
  node.clock.run(4000);
  expect(slots(node)).toBe(2);
  applyDrop(records, "t");
  node.wait<void>((done) => node.state.destroyGroup(G2, done));
  node.flush();
  node.purge();
  node.clock.run(4000);
  expect(slots(node)).toBe(0);
  expect(text(records.get("s", "a"))).toBe("small");
});

test("a snapshot shows large values as they were, whatever becomes of them; then their slots go", () => {
  const { node } = nodeWithFile();
  const handle = node.wait<SnapshotHandle>((done) => node.state.exportSnapshot(G1, done));
  apply(node.state.openGroup(G1), ["s", "a", null]);
  node.flush();
  node.clock.run(5000);
  const chunk = node.wait<ExportedChunk>((done) => handle.read(new Uint8Array(0), 1000, done));
  expect(readChunk(chunk.data)!.entries.map(({ value }) => text(value))).toEqual([LARGE, "small"]);
  expect(slots(node)).toBe(1);
  handle.release();
  node.clock.run(4000);
  expect(slots(node)).toBe(0);
});

test("large values that an earlier version stored are read where they are, and move when they are written again", () => {
  const node = new TestNode(1, { fileBytes: Number.POSITIVE_INFINITY });
  const write = (...ids: string[]): void => {
    apply(node.state.openGroup(G1), ...ids.map((id) => ["s", id, LARGE] as const));
    node.flush();
  };
  write("a", "b");
  // Until a value is in a file, earlier versions can open the store.
  expect([formatOf(node), slots(node)]).toEqual([1, 0]);
  Object.assign(node.limits, LIMITS);
  node.restart();
  expect(formatOf(node)).toBe(1);
  write("b");
  expect([formatOf(node), slots(node)]).toEqual([3, 1]);
  node.restart();
  const records = node.state.openGroup(G1);
  expect([records.get("s", "a"), records.get("s", "b")].map(text)).toEqual([LARGE, LARGE]);
});

test.each([
  ["a flipped bit", (node: TestNode, path: string) => node.files.flipBit(path, 7, 3), "checksum mismatch"],
  [
    "a missing file",
    (node: TestNode, path: string) => node.wait<void>((done) => node.files.remove(path, done)),
    "the file is missing",
  ],
])("%s is detected at the start, on a read, and in the background", (_, damage, why) => {
  const found = { kind: "corrupt", message: expect.stringContaining(why) };
  const { node, path } = nodeWithFile();
  damage(node, path);
  expect(() => node.restart()).toThrow(expect.objectContaining(found));

  const read = nodeWithFile();
  damage(read.node, path);
  expect(() => read.node.state.openGroup(G1).get("s", "a")).toThrow(why);
  expect(read.node.failure).toMatchObject(found);

  const idle = nodeWithFile();
  damage(idle.node, path);
  idle.node.clock.run(10_000);
  expect(idle.node.failure).toMatchObject(found);
});

test("a full disk keeps large values in memory until there is room", () => {
  const { node } = nodeWithFile();
  node.files.setCapacity(node.files.used() + 10);
  const records = node.state.openGroup(G1);
  apply(records, ["s", "c", LARGE]);
  node.clock.run(10_000);
  expect(node.state.problem).toMatch(/ENOSPC/);
  expect([text(records.get("s", "c")), slots(node), node.failure]).toEqual([LARGE, 1, null]);
  node.files.setCapacity(10_000);
  node.flush();
  expect([node.state.problem, slots(node)]).toEqual([null, 2]);
  node.restart();
  expect(text(node.state.openGroup(G1).get("s", "c"))).toBe(LARGE);
});

test("a failed sync of a value file fails the store; the log still has the value", () => {
  const { node } = nodeWithFile();
  node.files.failNextSync();
  apply(node.state.openGroup(G1), ["s", "c", LARGE]);
  node.clock.run(10_000);
  expect(node.failure).toMatchObject({ kind: "sync" });
  node.restart();
  expect(node.state.openGroup(G1).appliedIndex).toBe(1);
});

test("slots that nothing refers to are free at the start, and other files are left alone", () => {
  const { node, path } = nodeWithFile();
  node.files.poke(path, LARGE.length, new Uint8Array(200));
  node.wait<void>((done) => node.files.replace("state/values/121.slots", new Uint8Array(LARGE.length), done));
  node.restart();
  apply(node.state.openGroup(G1), ["s", "c", LARGE]);
  node.flush();
  node.state.fitValuesTo(() => Infinity);
  node.clock.run(4000);
  expect([text(node.files.peek(path)), slots(node)]).toEqual([LARGE + LARGE, 3]);
});

test("the scrubber reaches every value although the node restarts after each step", () => {
  const node = new TestNode(1, LIMITS);
  const bytes = 2 * 1024 * 1024;
  for (const id of "abc") apply(node.state.openGroup(G1), ["s", id, "x".repeat(bytes)]);
  node.flush();
  using reads = vi.spyOn(ValueFolder.prototype, "read");
  const scrubbed = [0, 1, 2].map(() => {
    node.restart();
    reads.mockClear();
    node.clock.runUntil(() => reads.mock.calls.length > 0);
    return reads.mock.calls[0]![0].offset / bytes;
  });
  expect(scrubbed.sort((a, b) => a - b)).toEqual([0, 1, 2]);
});
