/** Stores that releases 1.2.0 to 1.4.0 have compressed: reading them, and removing their tables. */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test, vi } from "vitest";
import { binaryBytes, binaryString } from "../../../../../core/bytes.ts";
import type { Done, Store, StoreEntry, StoreOperation, StorePage } from "../../../../../core/world.ts";
import { encodeFormat } from "../../control.ts";
import { FORMAT_KEY, type KeyRange, RECORDS_RANGE, SYMBOL_TABLES_RANGE, VALUE_MARK_KEY } from "../../keys.ts";
import { openLevelStore } from "../../level-store.ts";
import { readChunk } from "../../snapshot-chunk.ts";
import type { ExportedChunk, SnapshotHandle } from "../../snapshot-export.ts";
import { STATE_LIMITS } from "../../state-store.ts";
import { applyDrop, everything, G1 } from "../../state.testkit.ts";
import { ValueStory, upTo } from "../slots.testkit.ts";
import { SymbolTables } from "./symbol-tables.ts";

const KEYS = 700;
const BYTES = 1000;
const SECRET = "owner-4711@acme.example";
const MARK = "0123456789abcdef";
const NUMBER = "\x80\0\0\x07";
const TABLE_KEY = binaryBytes(binaryString(SYMBOL_TABLES_RANGE.from) + NUMBER);
const TABLE = binaryBytes(String.fromCharCode(SECRET.length) + SECRET);
const CORRUPT: unknown = expect.objectContaining({ kind: "corrupt" });

const entriesIn = ({ node }: ValueStory, range: KeyRange): readonly StoreEntry[] =>
  node.wait<StorePage>((done) => node.store.range({ ...range, limit: 1e6, limitBytes: 1e9 }, done)).entries;
const put = (key: Uint8Array, value: Uint8Array): StoreOperation => ({ type: "put", key, value });

/** Does to all records what 1.4.0 does to those that it writes. */
function compress(story: ValueStory, table = [put(TABLE_KEY, TABLE)]): ValueStory {
  const records = entriesIn(story, RECORDS_RANGE).flatMap(({ key, value }) => {
    const text = binaryString(value);
    const codes = text.split(SECRET).map((part) => part.replace(/./g, "\xff$&"));
    const length = String.fromCharCode(text.length >> 8, text.length & 255);
    return text.startsWith(MARK) ? [] : put(key, binaryBytes(MARK + NUMBER + length + codes.join("\0")));
  });
  const format = [put(FORMAT_KEY, encodeFormat(2)), put(VALUE_MARK_KEY, binaryBytes(MARK))];
  story.node.wait<void>((done) => story.node.store.write([...format, ...table, ...records], done));
  story.node.restart();
  return story;
}

function written(seed = 1, keys = KEYS): ValueStory {
  const story = new ValueStory(0, seed, STATE_LIMITS.fileBytes);
  story.padding = () => SECRET;
  story.change(upTo(keys), BYTES);
  story.node.flush();
  return story;
}

const resume = ({ node }: ValueStory): boolean => node.state.removeSymbolTables(() => true);

function finish(story: ValueStory): void {
  resume(story);
  story.node.clock.run(10_000);
  expect([resume(story), entriesIn(story, SYMBOL_TABLES_RANGE)]).toEqual([true, []]);
  story.node.restart();
  expect(story.wrong()).toEqual([]);
}

function steps(story: ValueStory, count: number): void {
  resume(story);
  for (let i = 0; i < count; i++) story.node.clock.step();
}

test("stored tables and codes keep their meaning", () => {
  const tables = new SymbolTables([{ key: TABLE_KEY, value: binaryBytes("\x01a\x02bc\x0cdefghijklmno") }]);
  const codes = Uint8Array.of(2, 0, 255, 255, 1, 2);
  expect(binaryString(tables.decompress({ table: 2 ** 31 + 7, length: 28, codes }))).toBe(
    "defghijklmnoa\xffbcdefghijklmno",
  );
});

test("scans and snapshots end where they would without compression", () => {
  const [plain, compressed] = [written(), compress(written())].map(({ node }) => {
    const records = node.state.openGroup(G1);
    const scans = [1, 999, 5000, 100_000].map(
      (bytes) => node.load(records, { ...everything("s"), bytes })[0]!.entries.length,
    );
    const handle = node.wait<SnapshotHandle>((done) => node.state.exportSnapshot(G1, done));
    const chunks: string[] = [];
    for (let cursor: Uint8Array | null = new Uint8Array(0); cursor !== null;) {
      const from: Uint8Array = cursor;
      const { data, next } = node.wait<ExportedChunk>((done) => handle.read(from, 30_000, done));
      chunks.push(binaryString(data));
      cursor = next;
    }
    return { scans, chunks };
  });
  expect(compressed).toEqual(plain);
});

test("values are written anew in bounded steps, and a snapshot from before stays readable", () => {
  const story = compress(written());
  const { node } = story;
  const handle = node.wait<SnapshotHandle>((done) => node.state.exportSnapshot(G1, done));
  const writes = vi.spyOn(node.store, "write");
  resume(story);
  node.clock.run(10_000);
  expect(Math.max(...writes.mock.calls.map(([operations]) => operations.length))).toBeLessThan(KEYS / 2);
  const { data } = node.wait<ExportedChunk>((done) => handle.read(new Uint8Array(0), 1e7, done));
  expect(readChunk(data)!.entries.map(({ value }) => binaryString(value))).toEqual([
    ...story.expected.values(),
  ]);
  finish(story);
});

test.each<[string, (story: ValueStory) => void]>([
  ["a crash", ({ node }) => node.restart()],
  [
    "a return to 1.4.0",
    (story) => {
      story.node.restart();
      compress(story);
    },
  ],
  [
    "writes",
    (story) => {
      story.change(story.some(KEYS, 0.3), 0);
      story.change(story.some(KEYS, 0.3), 600);
      story.node.flush();
    },
  ],
  [
    "a full disk",
    ({ node }) => {
      node.disk.setFull(true);
      node.clock.run(1000);
      node.disk.setFull(false);
    },
  ],
])("%s at any point of the removal changes no value", (_, disturb) => {
  for (let count = 0, isOver = false; !isOver; count++) {
    const story = compress(written(count));
    steps(story, count);
    isOver = resume(story);
    disturb(story);
    expect(story.wrong()).toEqual([]);
    finish(story);
  }
});

test("the removal brings back no record that a purge deletes meanwhile", () => {
  for (let count = 0; count < 30; count++) {
    const story = compress(written(count));
    applyDrop(story.node.state.openGroup(G1), "s");
    story.expected.clear();
    story.node.flush();
    for (let i = 0; i < count % 5; i++) story.node.clock.step();
    finish(story);
    expect(entriesIn(story, RECORDS_RANGE)).toEqual([]);
  }
});

test("the removal waits for room", () => {
  const story = compress(written());
  const writes = vi.spyOn(story.node.store, "write");
  expect(story.node.state.removeSymbolTables(() => false)).toBe(false);
  story.node.clock.run(10_000);
  expect(writes).not.toHaveBeenCalled();
  finish(story);
});

test("the tables are emptied and compacted before they are deleted", () => {
  const story = compress(written(1, 1));
  const { store, clock } = story.node;
  const seen: unknown[] = [];
  store.compact = (from, to, done) => {
    seen.push({ from, to }, store.get(TABLE_KEY)?.length);
    clock.defer(() => done(null));
  };
  finish(story);
  expect(seen).toEqual([SYMBOL_TABLES_RANGE, 0]);
});

test("a lost table is damage, for reads and for the removal of the others", () => {
  const story = compress(written(), []);
  const { node } = story;
  expect(() => story.wrong()).toThrow(CORRUPT);
  node.restart();
  compress(story, [put(TABLE_KEY.with(TABLE_KEY.length - 1, 8), TABLE)]);
  resume(story);
  node.clock.run(10_000);
  expect([node.failure, entriesIn(story, SYMBOL_TABLES_RANGE).length]).toEqual([CORRUPT, 1]);
});

test("no file of LevelDB has a replaced value once its range is compacted", async () => {
  const root = mkdtempSync(join(tmpdir(), "kvorum-tables-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const store = await promisify((done: Done<Store>) => openLevelStore(root, done as never))();
  const { from, to } = SYMBOL_TABLES_RANGE;
  const isOnDiskAfter = async (value: Uint8Array): Promise<boolean> => {
    await promisify((done: Done) => store!.write([put(TABLE_KEY, value)], done))();
    await promisify((done: Done) => store!.compact!(from, to, done))();
    return readdirSync(root).some((name) => readFileSync(join(root, name)).includes(SECRET));
  };
  expect([await isOnDiskAfter(TABLE), await isOnDiskAfter(new Uint8Array(0))]).toEqual([true, false]);
  await promisify((done: Done) => store!.close(done))();
});
