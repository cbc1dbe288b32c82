/** Values in slots: their space, crashes, damage, snapshots and full disks, in virtual time. */
import { expect, test, vi } from "vitest";
import { extent, seeds } from "../../../../../test/extent.ts";
import { SeededRandom } from "../../../../core/seeded-random.testkit.ts";
import { DiskError, type StorePage } from "../../../../core/world.ts";
import { VALUE_FILES_RANGE } from "../keys.ts";
import { readChunk } from "../snapshot-chunk.ts";
import type { ExportedChunk } from "../snapshot-export.ts";
import { STATE_LIMITS } from "../state-store.ts";
import { apply, everything, G1, type TestNode } from "../state.testkit.ts";
import { text } from "../world.testkit.ts";
import { HashBag } from "./hash-bag.ts";
import { slotBytesOf } from "./slot-file.ts";
import { idOf, SlotFuzz, upTo, VALUE_BYTES, ValueStory } from "./slots.testkit.ts";

const PATH = `state/values/${VALUE_BYTES}.slots`;
const CORRUPT: unknown = expect.objectContaining({ kind: "corrupt" });

/** The next steps of the clock are then not the scrubber's. */
function afterScrubbing(story: ValueStory): ValueStory {
  story.node.clock.run(2000);
  return story;
}

test("a slot holds its value, and wastes less than a ninth", () => {
  const lengths = [...upTo(5000).slice(1), 16_384, 16_385, 2 ** 29 + 1];
  const wasted = (length: number): number => 1 - length / slotBytesOf(length);
  expect(lengths.filter((length) => wasted(length) < 0 || wasted(length) >= 1 / 9)).toEqual([]);
  expect([2049, 16_384, 131_080].map(slotBytesOf)).toEqual([2304, 16_384, 147_456]);
});

test("a bag of hashes agrees with a list, also where they collide", () => {
  const [random, bag, added] = [new SeededRandom(1), new HashBag(), [] as number[]];
  const hashes = upTo(60).map((i) => 2 ** 32 - 1 - (i % 20) * 1024 - Math.floor(i / 20));
  for (let step = 0; step < 2000; step++) {
    const lot = Math.floor(random.next() * 1e6);
    if (added.length > 0 && lot % 5 < (step % 500 < 250 ? 2 : 4))
      bag.delete(added.splice(lot % added.length, 1)[0]!);
    else bag.add((added[added.length] = hashes[Math.floor(lot / 5) % hashes.length]!));
    expect(hashes.filter((hash) => bag.has(hash) !== added.includes(hash))).toEqual([]);
  }
});

test.each(seeds(extent({ gate: 8, soak: 400 })))(
  "writes, purges, snapshots, sweeps, failures and moves in any order agree with a map (seed %i)",
  (seed) => expect(() => new SlotFuzz(seed).run()).not.toThrow(),
);

test("overwrites reuse the slots, also beside a long snapshot, which keeps only what it can see", () => {
  const story = new ValueStory(500);
  const overwrite = (): number => {
    for (let round = 0; round < 30; round++) {
      story.change(story.some(500, 0.2));
      story.node.flush();
    }
    return story.growth;
  };
  expect(overwrite()).toBeLessThan(1.3);
  const [before, handle] = [story.values, story.snapshot()];
  expect(overwrite()).toBeLessThan(2.3);
  story.settle();
  expect(story.valuesOf(handle)).toEqual(before);
  handle.release();
  story.settle();
  expect([story.growth, story.wrong()]).toEqual([1, []]);
});

test("the disk comes back when most values are deleted, when sizes shift, and with the last value", () => {
  const story = new ValueStory(3000);
  story.change(story.some(3000, 0.9), 0);
  story.settle();
  expect(story.growth).toBe(1);
  for (const size of [640, 96, 5120]) {
    story.change(story.some(3000, 0.9), size);
    story.settle();
    expect(story.growth).toBeLessThanOrEqual(1.25);
  }
  expect(story.wrong()).toEqual([]);
  story.change(upTo(3000), 0);
  story.node.flush();
  story.restart();
  story.settle();
  expect([story.node.files.used(), story.node.disk.keysIn(VALUE_FILES_RANGE)]).toEqual([0, []]);
});

test("a few free slots stay while there is room, and a full disk gets them back without a further byte", () => {
  const story = new ValueStory(1000);
  const { node } = story;
  const used = node.files.used();
  story.change(upTo(100), 0);
  story.settle();
  expect(node.files.used()).toBe(used);
  [story.room, node.free] = [-1, 20_000];
  node.files.setCapacity(used);
  story.settle();
  expect([node.state.problem, story.growth, story.inStore, story.wrong()]).toEqual([null, 1, 0, []]);
});

test.each(["power", "process", "stop"] as const)(
  "an end (%s) at any point of writing, moving or cutting loses nothing",
  (end) => {
    for (let steps = 0, isOver = false; !isOver; steps++) {
      const story = afterScrubbing(new ValueStory(140, steps + 1));
      const { node } = story;
      story.change(upTo(40), 0);
      node.flush();
      const before = new Map(story.expected);
      story.change(story.some(140, 0.5));
      story.change(story.some(140, 0.6), 0);
      node.state.flush(() => undefined);
      for (let i = 0; i < steps; i++) node.clock.step();
      isOver = node.files.used() < 100 * VALUE_BYTES;
      if (end === "stop") node.wait<void>((done) => node.state.close(done));
      if (end === "process") node.files.crash(end);
      expect(node.failure).toBeNull();
      story.restart();
      const { appliedIndex } = node.state.openGroup(G1);
      expect(appliedIndex).toBeGreaterThanOrEqual(node.flushed.get(G1)!);
      expect(story.wrong(appliedIndex === 2 ? before : story.expected)).toEqual([]);
      expect(steps).toBeLessThan(100);
    }
  },
);

test("a snapshot that is taken at any point of moving keeps its values", () => {
  for (const steps of upTo(12)) {
    const story = afterScrubbing(new ValueStory(140));
    story.change(story.some(140, 0.7), 0);
    story.node.flush();
    const before = story.values;
    for (let i = 0; i < steps; i++) story.node.clock.step();
    const handle = story.snapshot();
    for (const size of [VALUE_BYTES, VALUE_BYTES, 0]) {
      story.change(upTo(140), size);
      story.settle();
    }
    expect(story.valuesOf(handle)).toEqual(before);
  }
});

test("a scan keeps the slots that it has yet to read", () => {
  const story = new ValueStory(0);
  const { node } = story;
  story.change(upTo(3), 70_000);
  story.settle();
  const before = story.values;
  const open = node.files.open.bind(node.files);
  vi.spyOn(node.files, "open").mockImplementationOnce((...call) => {
    node.clock.setTimer(500, () => open(...call));
  });
  let found: unknown[] = [];
  node.state.openGroup(G1).load([everything("s")], (_, ranges) => {
    found = ranges![0]!.entries.map(({ value }) => text(value));
  });
  for (let round = 0; round < 3; round++) {
    story.change(upTo(3), 70_000);
    node.flush();
  }
  story.settle();
  expect(found).toEqual(before);
});

test("the chunks of a snapshot do not depend on other reads", () => {
  const story = new ValueStory(300);
  story.change(upTo(400).slice(300), 9);
  const [before, handle] = [story.values, story.snapshot()];
  const read = (cursor: Uint8Array): ExportedChunk =>
    story.node.wait((done) => handle.read(cursor, 1000, done));
  const found: unknown[] = [];
  for (let cursor: Uint8Array | null = new Uint8Array(0); cursor !== null;) {
    const chunk = read(cursor);
    expect(read(cursor).next).toEqual(chunk.next);
    found.push(...readChunk(chunk.data)!.entries.map(({ value }) => text(value)));
    cursor = chunk.next;
  }
  expect(found).toEqual(before);
});

test("a shorter value leaves nothing of the one before it in their slot", () => {
  const story = new ValueStory(0);
  story.change(upTo(10), 640);
  story.settle();
  story.change([0], 0);
  story.settle();
  expect(story.remnants).toEqual(["<1>"]);
  story.change([10], 577);
  story.settle();
  expect([story.remnants, story.node.files.used()]).toEqual([[], 6400]);
});

test.each(upTo(6))(
  "a sweep waits for a snapshot, and erases a value although it crashes after %i ms",
  (ms) => {
    const story = new ValueStory(150, ms + 1);
    const handle = story.snapshot();
    story.change([120], 0);
    story.settle();
    expect([story.sweep(), story.remnants]).toEqual([false, ["<121>"]]);
    handle.release();
    story.node.state.sweepFile(Number.MAX_SAFE_INTEGER, () => undefined);
    story.node.clock.run(ms / 2);
    story.restart();
    expect([story.sweep(), story.remnants, story.wrong()]).toEqual([true, [], []]);
  },
);

test("a sweep of a file in several steps misses no slot", () => {
  const story = new ValueStory(0);
  story.padding = () => ".";
  story.change(upTo(30), 530_000);
  story.change(upTo(40).slice(30), 600);
  story.settle();
  story.change([0, 1, 2, 3, 20, 28, 30], 0);
  story.settle();
  expect(story.remnants).toHaveLength(7);
  expect([story.sweep(), story.remnants, story.wrong()]).toEqual([true, [], []]);
});

test.each<[string, (node: TestNode) => void]>([
  ["a flipped bit", (node) => node.files.flipBit(PATH, 39 * VALUE_BYTES, 3)],
  [
    "a missing byte",
    (node) => node.wait<void>((done) => node.files.replace(PATH, node.files.peek(PATH).slice(0, -1), done)),
  ],
  ["a missing file", (node) => node.wait<void>((done) => node.files.remove(PATH, done))],
  [
    "a misplaced value",
    (node) => node.files.poke(PATH, 39 * VALUE_BYTES, node.files.peek(PATH, 0, VALUE_BYTES)),
  ],
])("%s is found at the start, and by a look-up, a scan, a snapshot and background work", (_, damage) => {
  const damaged = (): ValueStory => {
    const story = new ValueStory(40);
    damage(story.node);
    return story;
  };
  expect(() => damaged().restart()).toThrow(CORRUPT);
  expect(() => damaged().node.state.openGroup(G1).get("s", idOf(39))).toThrow(CORRUPT);
  const { node } = damaged();
  expect(() => node.load(node.state.openGroup(G1), everything("s"))).toThrow(CORRUPT);
  const copied = damaged();
  expect(() => copied.valuesOf(copied.snapshot())).toThrow(CORRUPT);
  const idle = damaged().node;
  idle.clock.run(10_000);
  const moved = new ValueStory(40);
  moved.change(upTo(35), 0);
  moved.node.flush();
  damage(moved.node);
  moved.node.clock.runUntil(() => moved.node.failure !== null);
  expect([copied.node.failure, idle.failure, moved.node.failure]).toEqual([CORRUPT, CORRUPT, CORRUPT]);
});

test("a list that gives one slot to two records frees no slot, and is refused at the start", () => {
  const story = new ValueStory(40);
  const { node } = story;
  const range = { ...VALUE_FILES_RANGE, limit: 2, limitBytes: 1000 };
  const [first, second] = node.wait<StorePage>((done) => node.store.range(range, done)).entries;
  node.wait<void>((done) => node.store.write([{ type: "put", key: first!.key, value: second!.value }], done));
  story.change([0], 0);
  expect(() => node.flush()).toThrow("a record that does not have it");
  expect(() => story.restart()).toThrow("two records have this slot");
});

test("no value is moved whose record has another one by now", () => {
  const story = new ValueStory(40);
  const { node } = story;
  const range = { ...VALUE_FILES_RANGE, limit: 1, limitBytes: 1000, reverse: true };
  const key = node.wait<StorePage>((done) => node.store.range(range, done)).entries[0]!.key.slice(1);
  node.wait<void>((done) => node.store.write([{ type: "put", key, value: Uint8Array.of(1) }], done));
  story.change(upTo(30), 0);
  story.settle();
  expect([node.failure, node.store.get(key)]).toEqual([CORRUPT, Uint8Array.of(1)]);
});

test.each([
  [1024, 600, false],
  [2048, 300, true],
  [2048, 200, false],
  [16_384, 40, true],
  [65_535, 1, false],
  [65_536, 1, true],
])("by default, values of %i bytes get slots if a flush has %i: %s", (size, count, getsSlots) => {
  const story = new ValueStory(0, 1, STATE_LIMITS.fileBytes);
  story.change(upTo(count), size);
  story.settle();
  expect(story.node.files.paths()).toHaveLength(Number(getsSlots));
});

test.each<[string, (story: ValueStory) => void]>([
  ["in a collection", (story) => (story.isCollection = true)],
  ["while room is short", (story) => (story.room = 100_000)],
  ["while the list is at its limit", ({ node }) => Object.assign(node.limits, { indexBytes: 300 * 64 })],
])("smaller values get no slot %s, and larger ones do", (_, restrict) => {
  const story = new ValueStory(300);
  restrict(story);
  story.restart();
  story.change(upTo(400).slice(300));
  story.change([400], 640);
  story.settle();
  expect([story.inStore, story.node.files.used(), story.wrong()]).toEqual([100, 300 * VALUE_BYTES + 640, []]);
});

test("with the limit that saves space, no smaller value gets a slot", () => {
  const story = new ValueStory(0, 1, 512 * 1024);
  story.change(upTo(20), 250_000);
  story.settle();
  expect(story.node.files.paths()).toEqual([]);
});

test("a smaller value gets no slot if it is alone in its size, or shorter than its key", () => {
  const story = new ValueStory(0);
  story.change(upTo(40));
  story.change([40], 300);
  apply(story.node.state.openGroup(G1), ["s", "k".repeat(400), "v".repeat(VALUE_BYTES)]);
  story.settle();
  expect(story.node.files.used()).toBe(40 * VALUE_BYTES);
});

test("moving and writing go on after a move has lacked a file descriptor", () => {
  const story = new ValueStory(600);
  const { node } = story;
  const write = vi
    .spyOn(node.files, "write")
    .mockImplementationOnce((folder, _, done) =>
      node.clock.defer(() => done(new DiskError("descriptors", folder, "EMFILE"))),
    );
  story.change(story.some(600, 0.7), 0);
  story.settle();
  expect(write.mock.calls.length).toBeGreaterThan(1);
  story.change([0]);
  story.settle();
  expect([story.growth < 1.1, story.wrong()]).toEqual([true, []]);
});
