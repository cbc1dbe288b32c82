/** Values that are compressed before they reach the store: space, crashes, full disks and damage, in virtual time. */
import { expect, test, vi } from "vitest";
import { binaryString } from "../../../../core/bytes.ts";
import type { StorePage } from "../../../../core/world.ts";
import { SYMBOL_TABLES_RANGE } from "../keys.ts";
import { readChunk } from "../snapshot-chunk.ts";
import type { ExportedChunk, SnapshotHandle } from "../snapshot-export.ts";
import { STATE_LIMITS } from "../state-store.ts";
import { everything, G1 } from "../state.testkit.ts";
import { idOf, Sharing, upTo } from "./shared-files.testkit.ts";

const BYTES = 1000;
/** Enough for a sample. */
const KEYS = 400;

/** With the default sizes, and a sample from which its next write trains the first table. */
function sampled(prepare: (story: Sharing) => void = () => undefined): Sharing {
  const story = new Sharing(0, 1, STATE_LIMITS.fileBytes);
  story.compresses = true;
  prepare(story);
  story.restart();
  write(story);
  return story;
}

function write(story: Sharing, keys = upTo(KEYS), bytes = BYTES): void {
  story.change(keys, bytes);
  story.node.flush();
}

const storedBytes = ({ node }: Sharing): number =>
  node.disk.values().reduce((sum, { length }) => sum + length, 0);
const tablesOf = ({ node }: Sharing): readonly Uint8Array[] =>
  node
    .wait<StorePage>((done) =>
      node.store.range({ ...SYMBOL_TABLES_RANGE, limit: 100, limitBytes: 1e6 }, done),
    )
    .entries.map(({ key }) => key);

test("values are compressed once a table is trained, and a restart goes on with that table", () => {
  const story = sampled();
  expect(storedBytes(story)).toBeGreaterThan(KEYS * BYTES);
  for (let round = 0; round < 3; round++) {
    write(story);
    expect(storedBytes(story)).toBeLessThan(0.1 * KEYS * BYTES);
    expect(story.wrong()).toEqual([]);
    if (round < 2) story.restart();
  }
  write(story);
  expect([tablesOf(story).length, story.node.files.paths()]).toEqual([1, []]);
});

test.each([
  [511, false],
  [512, true],
  [65_535, true],
])("values of %i bytes are compressed: %s", (bytes, isCompressed) => {
  const story = sampled();
  write(story, upTo(KEYS), 0);
  write(story, upTo(20), bytes);
  expect([storedBytes(story) < 10 * bytes, story.wrong()]).toEqual([isCompressed, []]);
});

test.each<[string, (story: Sharing) => void]>([
  ["the elements of collections", (story) => (story.isCollection = true)],
  ["random values", (story) => (story.padding = () => binaryString(story.node.random.bytes(BYTES)))],
])("%s are stored as they are, without a table", (_, prepare) => {
  const story = sampled(prepare);
  write(story);
  expect([storedBytes(story) > KEYS * BYTES, tablesOf(story)]).toEqual([true, []]);
});

test("another kind of value gets another table, and the earlier values keep theirs", () => {
  const story = sampled();
  write(story);
  story.padding = () => "another kind,";
  for (let round = 0; round < 6; round++) write(story, upTo(2 * KEYS).slice(KEYS));
  expect(tablesOf(story).length).toBeGreaterThan(1);
  expect(storedBytes(story)).toBeLessThan(0.3 * KEYS * BYTES);
  story.restart();
  expect(story.wrong()).toEqual([]);
});

test("scans and snapshots end where they would without compression", () => {
  const [plain, compressed] = [false, true].map((compresses) => {
    const story = sampled((each) => (each.compresses = compresses));
    const { node } = story;
    write(
      story,
      upTo(KEYS).filter((key) => key % 7 > 0),
    );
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

test("a crash at any point of training or of the first compressed write loses nothing", () => {
  for (let steps = 0, isOver = false; !isOver; steps++) {
    const story = sampled();
    const { node } = story;
    const before = new Map(story.expected);
    story.change(upTo(20), BYTES);
    let isFlushed = false;
    node.state.flush(() => (isFlushed = true));
    for (let i = 0; i < steps; i++) node.clock.step();
    isOver = isFlushed;
    story.restart();
    const isStored = node.state.openGroup(G1).appliedIndex === 3;
    expect(story.wrong(isStored ? story.expected : before)).toEqual([]);
    expect([tablesOf(story).length, isStored || !isOver]).toEqual([Number(isStored), true]);
  }
});

test("a table that a full disk has refused is stored with the next write", () => {
  const story = sampled();
  const { node } = story;
  node.disk.setFull(true);
  story.change(upTo(20), BYTES);
  node.clock.run(5000);
  expect([node.state.problem === null, tablesOf(story)]).toEqual([false, []]);
  node.disk.setFull(false);
  node.flush();
  story.restart();
  expect([tablesOf(story).length, story.wrong()]).toEqual([1, []]);
});

test("a lost table is damage, also after another one has been trained", () => {
  const story = sampled();
  const { node } = story;
  write(story);
  const key = tablesOf(story)[0]!;
  node.wait<void>((done) => node.store.write([{ type: "delete", key }], done));
  story.restart();
  for (let round = 0; round < 2; round++) write(story, upTo(2 * KEYS).slice(KEYS));
  expect(tablesOf(story)).toHaveLength(1);
  const corrupt = expect.objectContaining({ kind: "corrupt" });
  expect(() => node.state.openGroup(G1).get("s", idOf(0))).toThrow(corrupt);
  expect(node.failure).toEqual(corrupt);
  story.restart();
  expect(() => node.load(node.state.openGroup(G1), everything("s"))).toThrow(corrupt);
});

test.each([1, 3])("no table keeps what only %i keys say, however often they are written", (keys) => {
  const story = new Sharing(0, 1, STATE_LIMITS.fileBytes);
  story.compresses = true;
  story.padding = () => "secret,";
  story.restart();
  for (let i = 0; i < KEYS; i++) write(story, upTo(keys));
  const tables = tablesOf(story).map((key) => binaryString(story.node.store.get(key)!));
  expect(tables.join()).not.toContain("secret");
});

test("a snapshot's pages end at their limit, also where values become smaller, and few records are read twice", () => {
  const story = sampled();
  write(story);
  write(story, upTo(KEYS).slice(KEYS / 2), 600);
  const { node } = story;
  const handle = node.wait<SnapshotHandle>((done) => node.state.exportSnapshot(G1, done));
  const range = node.store.range.bind(node.store);
  let read = 0;
  node.store.range = (wanted, done) =>
    range(wanted, (error, page) => {
      read += page!.entries.length;
      done(error, page);
    });
  const pageAt = (cursor: Uint8Array): ExportedChunk =>
    node.wait<ExportedChunk>((done) => handle.read(cursor, 40 * BYTES, done));
  const cursors = [];
  const counts = [];
  for (let cursor = pageAt(new Uint8Array(0)).next; cursor !== null;) {
    if (cursors.push(cursor) === 1) read = 0;
    const { data, next } = pageAt(cursor);
    counts.push(readChunk(data)!.entries.length);
    cursor = next;
  }
  expect(read).toBeLessThan(1.3 * counts.reduce((sum, count) => sum + count));
  expect(Math.max(...counts)).toBeGreaterThan(60);
  // In this order, each guess from the page before is wrong in the other way.
  const again = cursors.toReversed().map((cursor) => readChunk(pageAt(cursor).data)!.entries.length);
  expect(again.toReversed()).toEqual(counts);
});

test("a snapshot's page takes about one trip to the store, although its values differ in size", () => {
  const story = sampled();
  const { node } = story;
  for (const key of upTo(KEYS)) story.change([key], 600 + ((key * key * 7919) % 1201));
  node.flush();
  const handle = node.wait<SnapshotHandle>((done) => node.state.exportSnapshot(G1, done));
  const trips = vi.spyOn(node.store, "range");
  let pages = 0;
  for (let cursor: Uint8Array | null = new Uint8Array(0); cursor !== null; pages++) {
    const from: Uint8Array = cursor;
    cursor = node.wait<ExportedChunk>((done) => handle.read(from, 40 * BYTES, done)).next;
  }
  expect(pages).toBeGreaterThan(10);
  expect(trips.mock.calls.length).toBeLessThanOrEqual(pages + 2);
});
