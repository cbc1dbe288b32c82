/** Values that share files: their space, crashes, damage, snapshots and full disks, in virtual time. */
import { expect, test, vi } from "vitest";
import { extent, seeds } from "../../../../../test/extent.ts";
import { DiskError } from "../../../../core/world.ts";
import { RECORDS_RANGE, sharedFileKey, VALUE_FILES_RANGE, valueFileKey } from "../keys.ts";
import { readChunk } from "../snapshot-chunk.ts";
import type { ExportedChunk, SnapshotHandle } from "../snapshot-export.ts";
import { STATE_LIMITS } from "../state-store.ts";
import { apply, applyDrop, everything, G1, TestNode } from "../state.testkit.ts";
import { text } from "../world.testkit.ts";
import { CollectorFuzz, ENTRY_BYTES, idOf, Sharing, upTo, VALUE_BYTES } from "./shared-files.testkit.ts";
import { UnneededFiles } from "./unneeded-files.ts";
import { ValueFolder } from "./value-folder.ts";
import { ValueScrubber } from "./value-scrubber.ts";

test("the values of a flush share files, unless they are few or huge", () => {
  const story = new Sharing(10);
  const { files } = story.node;
  expect(files.paths()).toEqual([]);
  story.change(upTo(100));
  story.change([100], 5000);
  story.settle();
  expect(files.paths().map((path) => files.sizeOf(path))).toEqual([5000, 50 * ENTRY_BYTES, 50 * ENTRY_BYTES]);
  story.restart();
  expect(story.wrong()).toEqual([]);
});

test.each([
  ["overwritten", VALUE_BYTES],
  ["deleted", 0],
])("files stay below twice the live size while values are %s, and go with the last one", (_, size) => {
  const story = new Sharing(6000, 1, 2048);
  for (let round = 0; round < 16; round++) {
    story.change(story.some(6000, 0.12), size);
    story.settle();
    expect(story.growth).toBeLessThan(2);
    if (round === 8) story.restart();
  }
  expect(story.wrong()).toEqual([]);
  story.change(upTo(6000), 0);
  story.settle();
  expect([story.node.files.paths(), story.node.disk.keysIn(VALUE_FILES_RANGE)]).toEqual([[], []]);
});

test("writes without a pause do not outrun the collector", () => {
  const story = new Sharing(4000);
  for (let round = 0; round < 30; round++) {
    story.change(story.some(4000, 0.1));
    story.node.flush();
    expect(story.growth).toBeLessThan(2);
  }
  expect(story.wrong()).toEqual([]);
});

test.each(seeds(extent({ gate: 2, soak: 30 })))(
  "a crash at any point of writing or collecting loses nothing (seed %i)",
  (seed) => {
    for (let steps = 0, isOver = false; !isOver; steps++) {
      const story = new Sharing(140, seed);
      const { node } = story;
      const [before, oldFiles] = [new Map(story.expected), node.files.paths()];
      story.change(story.some(140, 0.5));
      story.change(story.some(140, 0.6), 0);
      node.state.flush(() => undefined);
      for (let i = 0; i < steps; i++) node.clock.step();
      isOver = oldFiles.every((path) => !node.files.paths().includes(path));
      story.restart();
      const { appliedIndex } = node.state.openGroup(G1);
      expect(appliedIndex).toBeGreaterThanOrEqual(node.flushed.get(G1)!);
      expect(story.wrong(appliedIndex === 1 ? before : story.expected)).toEqual([]);
      story.change(upTo(140), 0);
      story.settle();
      expect(node.files.paths()).toEqual([]);
      expect(steps).toBeLessThan(200);
    }
  },
);

test.each(seeds(extent({ gate: 4, soak: 200 })))(
  "writes, purges, snapshots, failures and collecting in any order agree with a map (seed %i)",
  (seed) => expect(() => new CollectorFuzz(seed).run()).not.toThrow(),
);

test.each(seeds(extent({ gate: 8, soak: 100 })))(
  "collecting brings back nothing that a purge deletes (seed %i)",
  (seed) => {
    const story = new Sharing(600, seed, 2048);
    const { node } = story;
    story.change(story.some(600, 0.5), 0);
    node.flush();
    node.clock.run(seed % 8);
    applyDrop(node.state.openGroup(G1), "s");
    story.settle();
    expect([
      node.files.paths(),
      node.disk.keysIn(RECORDS_RANGE),
      node.disk.keysIn(VALUE_FILES_RANGE),
    ]).toEqual([[], [], []]);
  },
);

test("a snapshot keeps its values while their files are collected, and its chunks do not depend on other reads", () => {
  const story = new Sharing(300);
  const { node } = story;
  story.change(upTo(400).slice(300), 5);
  const [before, oldFiles] = [[...story.expected.values()], node.files.paths()];
  const handle = node.wait<SnapshotHandle>((done) => node.state.exportSnapshot(G1, done));
  story.change(story.some(400, 0.8), 0);
  story.settle();
  expect(node.files.paths().length).toBeGreaterThan(oldFiles.length);
  const read = (cursor: Uint8Array): ExportedChunk => node.wait((done) => handle.read(cursor, 1000, done));
  const found: unknown[] = [];
  for (let cursor: Uint8Array | null = new Uint8Array(0); cursor !== null;) {
    const chunk = read(cursor);
    expect(read(cursor).next).toEqual(chunk.next);
    found.push(...readChunk(chunk.data)!.entries.map(({ value }) => text(value)));
    cursor = chunk.next;
  }
  expect(found).toEqual(before);
  handle.release();
  story.settle();
  expect(story.growth).toBeLessThan(2);
  expect(story.wrong()).toEqual([]);
});

test("a long snapshot keeps only the files that it can see, also once room is short", () => {
  const story = new Sharing(500);
  const { node } = story;
  story.restart();
  const seen = node.files.paths();
  const handle = node.wait<SnapshotHandle>((done) => node.state.exportSnapshot(G1, done));
  for (let round = 0; round < 6; round++) {
    story.change(upTo(500));
    story.settle();
    expect(story.growth).toBeLessThan(3);
  }
  story.room = -1;
  story.change(upTo(500), 0);
  story.settle();
  expect(node.files.paths()).toEqual(seen);
  handle.release();
  story.settle();
  expect(node.files.paths()).toEqual([]);
});

test("a snapshot that is taken at any point of collecting keeps its values", () => {
  for (const steps of upTo(25)) {
    const story = new Sharing(140);
    const { node } = story;
    story.change(story.some(140, 0.7), 0);
    node.flush();
    const before = [...story.expected.values()];
    const take = (): SnapshotHandle => node.wait((done) => node.state.exportSnapshot(G1, done));
    const earlier = take();
    for (let i = 0; i < steps; i++) node.clock.step();
    const handle = take();
    story.change(upTo(140), 0);
    story.settle();
    earlier.release();
    story.settle();
    const { data } = node.wait<ExportedChunk>((done) => handle.read(new Uint8Array(0), 1e6, done));
    expect(readChunk(data)!.entries.map(({ value }) => text(value))).toEqual(before);
  }
});

const PATH = "state/values/000001.value";
const CORRUPT = expect.objectContaining({ kind: "corrupt" });

test.each<[string, (node: TestNode) => void]>([
  ["a flipped bit", (node) => node.files.flipBit(PATH, 100, 3)],
  [
    "a missing byte",
    (node) => node.wait<void>((done) => node.files.replace(PATH, node.files.peek(PATH).slice(0, -1), done)),
  ],
  ["a missing file", (node) => node.wait<void>((done) => node.files.remove(PATH, done))],
])("%s is found at the start, and by a look-up, a scan, a snapshot and background work", (_, damage) => {
  const damaged = (): Sharing => {
    const story = new Sharing(40);
    damage(story.node);
    return story;
  };
  expect(() => damaged().restart()).toThrow(CORRUPT);
  const records = damaged().node.state.openGroup(G1);
  expect(() => upTo(40).map((key) => records.get("s", idOf(key)))).toThrow(CORRUPT);
  const { node } = damaged();
  expect(() => node.load(node.state.openGroup(G1), everything("s"))).toThrow(CORRUPT);
  const copied = damaged().node;
  const handle = copied.wait<SnapshotHandle>((done) => copied.state.exportSnapshot(G1, done));
  expect(() => copied.wait((done) => handle.read(new Uint8Array(0), 1e6, done))).toThrow(CORRUPT);
  expect(copied.failure).toEqual(CORRUPT);
  const idle = damaged().node;
  idle.clock.run(10_000);
  const collected = damaged();
  collected.change(upTo(35), 0);
  collected.node.flush();
  collected.node.clock.run(50);
  expect([idle.failure, collected.node.failure]).toEqual([CORRUPT, CORRUPT]);
});

test("a flip in a length or a key is found, and so is a file that the list has lost", () => {
  const story = new Sharing(40);
  const { node } = story;
  for (const offset of upTo(ENTRY_BYTES - VALUE_BYTES)) {
    node.files.flipBit(PATH, offset, 0);
    expect(() => story.restart()).toThrow(CORRUPT);
    node.files.flipBit(PATH, offset, 0);
  }
  story.restart();
  node.wait<void>((done) =>
    node.store.write([{ type: "delete", key: valueFileKey(sharedFileKey(1)) }], done),
  );
  expect(() => story.restart()).toThrow(CORRUPT);
});

test("a full disk takes deletions, and gets the space of even a few back as soon as a file fits", () => {
  const story = new Sharing(1000);
  const { node } = story;
  const used = node.files.used();
  [story.room, node.free] = [-1, 20_000];
  story.change(story.some(1000, 0.2), 0);
  story.settle();
  expect([node.state.problem, node.files.used()]).toEqual([null, used]);
  node.free = 45_000;
  node.files.setCapacity(used);
  story.settle();
  expect(story.wrong()).toEqual([]);
  node.files.setCapacity(used + 45_000);
  story.settle();
  expect(story.growth).toBeLessThan(1.05);
  expect(story.wrong()).toEqual([]);
});

test.each([100_000, 1, -1])(
  "with %i bytes of room, new values stay in the store, and no old one is moved",
  (room) => {
    const story = new Sharing(1000);
    const { node } = story;
    const paths = node.files.paths();
    story.room = room;
    story.change(upTo(1100).slice(1000));
    story.settle();
    expect([node.files.paths(), story.inStore, story.wrong()]).toEqual([paths, 100, []]);
  },
);

test("unused space is collected down to the room that is left, and no further", () => {
  const story = new Sharing(2000);
  story.room = 60_000;
  story.change(story.some(2000, 0.3), 0);
  story.settle();
  const unused = story.node.files.used() - story.expected.size * ENTRY_BYTES;
  expect(unused / story.room).toBeCloseTo(1, 0);
});

test("without room, collecting borrows less than one file, nothing under a snapshot, and nothing in the store", () => {
  const story = new Sharing(1000);
  const { node } = story;
  const used = node.files.used();
  const fileBytes = used / node.files.paths().length;
  const handle = node.wait<SnapshotHandle>((done) => node.state.exportSnapshot(G1, done));
  story.room = 0;
  story.change(story.some(1000, 0.8), 0);
  story.settle();
  expect(node.files.used()).toBe(used);
  handle.release();
  node.files.setCapacity(used + fileBytes / 3);
  story.settle();
  expect([story.growth, story.inStore, story.wrong()]).toEqual([1, 0, []]);
});

test.each([
  [1024, false],
  [2048, true],
  [16_000, true],
  [16_384, false],
])("by default, values of %i bytes share files: %s", (size, shares) => {
  const story = new Sharing(0, 1, STATE_LIMITS.fileBytes);
  story.change(upTo(Math.ceil(600_000 / size)), size);
  story.settle();
  expect(story.node.files.paths()).toHaveLength(Number(shares));
});

test("small values and the elements of collections share no file", () => {
  const story = new Sharing(0);
  story.change(upTo(500), 15);
  story.settle();
  story.isCollection = true;
  story.restart();
  story.change(upTo(500));
  expect(story.node.files.paths()).toEqual([]);
  story.settle();
  expect([story.node.files.paths(), story.wrong()]).toEqual([[], []]);
});

test.each([
  [Infinity, true],
  [0, false],
])(
  "files in which 0.6.0 has put elements are freed; with room of %d, these move to the store: %s",
  (room, moves) => {
    const story = new Sharing(1000);
    [story.isCollection, story.room] = [true, room];
    story.restart();
    story.change(story.some(1000, 0.7), 0);
    story.settle();
    expect(story.growth).toBeLessThan(2);
    expect([story.inStore > 0, story.wrong()]).toEqual([moves, []]);
  },
);

test("a file that another program holds is removed later, and holds up no other", () => {
  const story = new Sharing(300);
  const { node } = story;
  const discard = node.files.discard.bind(node.files);
  const held = vi
    .spyOn(node.files, "discard")
    .mockImplementation((path, done) =>
      path === PATH
        ? node.clock.defer(() => done(new DiskError("locked", path, "EBUSY")))
        : discard(path, done),
    );
  story.change(upTo(300), 0);
  story.settle();
  expect([node.files.paths(), node.failure]).toEqual([[PATH], null]);
  held.mockRestore();
  story.settle();
  expect(node.files.paths()).toEqual([]);
});

test("without room, the collector copies no further file until the last one is removed", () => {
  const story = new Sharing(1000);
  const { node } = story;
  const [files, used] = [node.files.paths().length, node.files.used()];
  const held = vi
    .spyOn(node.files, "discard")
    .mockImplementation((path, done) => node.clock.defer(() => done(new DiskError("locked", path, "EBUSY"))));
  story.room = 0;
  story.change(story.some(1000, 0.5), 0);
  story.settle();
  expect(node.files.paths()).toHaveLength(files + 1);
  expect(node.files.used() - used).toBeLessThan(node.state.collectorBytes);
  held.mockRestore();
  node.clock.run(4000);
  expect([story.growth, story.wrong()]).toEqual([1, []]);
});

test("the store closes at any point of collecting", () => {
  for (const steps of upTo(20)) {
    const story = new Sharing(140);
    const { node } = story;
    story.change(story.some(140, 0.7), 0);
    node.flush();
    for (let i = 0; i < steps; i++) node.clock.step();
    node.wait<void>((done) => node.state.close(done));
    node.clock.drain();
    expect(node.failure).toBeNull();
    node.start();
    expect(story.wrong()).toEqual([]);
  }
});

test("the collector writes no record of a range that is being purged", () => {
  const story = new Sharing(600, 1, 2048);
  const { node } = story;
  applyDrop(node.state.openGroup(G1), "s");
  node.flush();
  const { puts } = node.disk.counts;
  story.settle();
  expect([node.disk.counts.puts, node.files.paths()]).toEqual([puts, []]);
});

test("a value with a long key shares no file, which would hold the key a second time", () => {
  const story = new Sharing(0);
  const { node } = story;
  const sizes = [...upTo(100).map(() => VALUE_BYTES), 600];
  story.change(upTo(40));
  for (const [key, size] of sizes.entries()) {
    const [id, value] = [idOf(key).padEnd(400), "v".repeat(size)];
    apply(node.state.openGroup(G1), ["s", id, value]);
    story.expected.set(id, value);
  }
  story.settle();
  expect(node.files.paths().map((path) => node.files.sizeOf(path))).toEqual([600, 40 * ENTRY_BYTES]);
  expect(story.wrong()).toEqual([]);
});

test("values stop sharing files while the list of files is at its memory limit", () => {
  const story = new Sharing(300);
  const { node } = story;
  const paths = node.files.paths();
  Object.assign(node.limits, { indexBytes: 10_000 });
  story.restart();
  story.change(upTo(600).slice(300));
  story.settle();
  expect([node.files.paths(), story.wrong()]).toEqual([paths, []]);
  story.change(upTo(300), 0);
  story.settle();
  story.change(upTo(40));
  story.settle();
  expect([node.files.used(), story.wrong()]).toEqual([40 * ENTRY_BYTES, []]);
});

test("collecting and writing go on after the collector has lacked a file descriptor", () => {
  const story = new Sharing(600);
  const { node } = story;
  const write = vi
    .spyOn(node.files, "write")
    .mockImplementationOnce((folder, _, done) =>
      node.clock.defer(() => done(new DiskError("descriptors", folder, "EMFILE"))),
    );
  story.change(story.some(600, 0.7), 0);
  story.settle();
  expect(write).toHaveBeenCalled();
  story.change([0]);
  story.settle();
  expect(story.growth).toBeLessThan(2);
  expect(story.wrong()).toEqual([]);
});

test("the scrubber skips any number of files that were removed during its round", () => {
  const { clock, files, random } = new TestNode();
  const bytes = new Uint8Array(2 * 1024 * 1024);
  const folder = new ValueFolder(files, clock, random);
  const read = vi.spyOn(folder, "read").mockImplementation((_, done) => clock.defer(() => done(null, bytes)));
  const whole = { length: bytes.length, checksum: 0, offset: 0, weight: bytes.length };
  const listed = new Map(upTo(50_000).map((file) => [file, { ...whole, file }]));
  new ValueScrubber(
    clock,
    folder,
    listed,
    new UnneededFiles(clock, vi.fn(), vi.fn(), vi.fn()),
    vi.fn(),
  ).start();
  clock.runUntil(() => read.mock.calls.length === 1);
  for (const file of listed.keys()) if (file > 0) listed.delete(file);
  clock.runUntil(() => read.mock.calls.length === 2);
  const [first, second] = read.mock.calls.map(([{ file }]) => file);
  expect([first! > 49_000, second]).toEqual([true, 0]);
});

const filesWith = ({ node: { files } }: Sharing, value: string): string[] =>
  files.paths().filter((path) => Buffer.from(files.peek(path)).includes(value));

const sweepFile = ({ node }: Sharing, below: number): number | null =>
  node.wait<number | null>((done) => node.state.sweepFile(below, done));

function withDeletedValue(seed = 1): { story: Sharing; deleted: string } {
  const story = new Sharing(0, seed);
  story.padding = () => ".";
  story.change(upTo(150));
  story.settle();
  const deleted = story.expected.get(idOf(120))!;
  story.change([120], 0);
  story.settle();
  expect(filesWith(story, deleted)).toHaveLength(1);
  return { story, deleted };
}

test.each(upTo(12))(
  "a sweep that crashes after %i ms loses nothing, and erases a value when repeated",
  (ms) => {
    const { story, deleted } = withDeletedValue(ms + 1);
    story.node.state.sweepFile(Infinity, () => undefined);
    story.node.clock.run(ms);
    story.restart();
    for (let below = Infinity; below > 0;) below = sweepFile(story, below)!;
    story.settle();
    expect([story.wrong(), filesWith(story, deleted)]).toEqual([[], []]);
  },
);

test("a sweep waits while room is short, or a reader would keep the old file beside the new one", () => {
  const { story } = withDeletedValue();
  const { node } = story;
  const handle = node.wait<SnapshotHandle>((done) => node.state.exportSnapshot(G1, done));
  expect(sweepFile(story, Infinity)).toBeNull();
  handle.release();
  story.room = 5000;
  expect(sweepFile(story, Infinity)).toBeNull();
  story.room = Infinity;
  expect(sweepFile(story, Infinity)).toBe(3);
});
