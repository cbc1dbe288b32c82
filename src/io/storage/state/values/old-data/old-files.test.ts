/** The value files of earlier releases: reading them, giving back their space, and going back. */
import { expect, test, vi } from "vitest";
import { extent, seeds } from "../../../../../../test/extent.ts";
import { DiskError } from "../../../../../core/world.ts";
import { decodeFormat } from "../../control.ts";
import { FORMAT_KEY, sharedFileKey, valueFileKey } from "../../keys.ts";
import { applyDrop, G1, type TestNode } from "../../state.testkit.ts";
import { upTo, type ValueStory } from "../slots.testkit.ts";
import { CollectorFuzz, finishUpgrade, withOldFiles } from "./old-files.testkit.ts";

const PATH = "state/values/000001.value";
const CORRUPT: unknown = expect.objectContaining({ kind: "corrupt" });

const oldFiles = ({ node }: ValueStory): string[] =>
  node.files.paths().filter((path) => path.endsWith(".value"));
const formatOf = ({ node }: ValueStory): number => decodeFormat(node.store.get(FORMAT_KEY)!);

test("while the upgrade is held, the store keeps its format; afterwards, values move into slots", () => {
  const story = withOldFiles(400, 10);
  expect(story.wrong()).toEqual([]);
  story.change([...upTo(200).filter((key) => key % 5 > 0), 400], 5000);
  story.settle();
  expect([formatOf(story), story.node.files.paths(), story.wrong()]).toEqual([2, oldFiles(story), []]);
  expect(oldFiles(story)).toHaveLength(6 + 9);
  finishUpgrade(story).change(
    upTo(400).filter((key) => key % 5 > 0),
    0,
  );
  story.settle();
  story.restart();
  story.settle();
  expect([formatOf(story), oldFiles(story).length, story.wrong()]).toEqual([3, 9, []]);
});

test.each(seeds(extent({ gate: 4, soak: 200 })))(
  "writes, purges, snapshots, failures and collecting in any order agree with a map (seed %i)",
  (seed) => expect(() => new CollectorFuzz(seed).run()).not.toThrow(),
);

test("a crash or a stop at any point of collecting loses nothing", () => {
  for (const steps of upTo(40)) {
    const story = finishUpgrade(withOldFiles(120, 0, steps));
    const { node } = story;
    story.change(story.some(120, 0.7), 0);
    node.flush();
    for (let i = 0; i < steps >> 1; i++) node.clock.step();
    if (steps % 2 === 0) node.wait<void>((done) => node.state.close(done));
    expect(node.failure).toBeNull();
    story.restart();
    story.settle();
    expect([story.wrong(), story.growth < 2]).toEqual([[], true]);
  }
});

test.each<[string, (node: TestNode) => void]>([
  ["a flipped bit", (node) => node.files.flipBit(PATH, 3, 3)],
  ["a missing file", (node) => node.wait<void>((done) => node.files.remove(PATH, done))],
])("%s is found at the start, by the scrubber and by the collector", (_, damage) => {
  const damaged = (): ValueStory => {
    const story = withOldFiles(40);
    damage(story.node);
    return story;
  };
  expect(() => damaged().restart()).toThrow(CORRUPT);
  const [idle, collected] = [damaged().node, damaged()];
  idle.clock.run(10_000);
  collected.change(upTo(35), 0);
  collected.node.flush();
  collected.node.clock.run(50);
  expect([idle.failure, collected.node.failure]).toEqual([CORRUPT, CORRUPT]);
});

test("a start refuses a file that the list has lost, and removes one that nothing refers to", () => {
  const story = withOldFiles(40);
  const { node } = story;
  node.wait<void>((done) => node.files.replace("state/values/000007.value", new Uint8Array(10), done));
  story.restart();
  story.settle();
  expect(oldFiles(story)).toEqual([PATH]);
  node.wait<void>((done) =>
    node.store.write([{ type: "delete", key: valueFileKey(sharedFileKey(1)) }], done),
  );
  expect(() => story.restart()).toThrow(CORRUPT);
});

test("without room, collecting borrows less than one file, nothing under a snapshot, and nothing in the store", () => {
  const story = finishUpgrade(withOldFiles(1000));
  const { node } = story;
  const used = node.files.used();
  const handle = story.snapshot();
  story.room = 0;
  story.change(story.some(1000, 0.8), 0);
  story.settle();
  expect(node.files.used()).toBe(used);
  handle.release();
  node.files.setCapacity(used + used / oldFiles(story).length / 2);
  story.settle();
  expect([story.growth, story.inStore, story.wrong()]).toEqual([1, 0, []]);
});

test("a file that another program holds is removed later, and without room no further one is copied meanwhile", () => {
  const story = finishUpgrade(withOldFiles(1000));
  const { node } = story;
  const used = node.files.used();
  const held = vi
    .spyOn(node.files, "discard")
    .mockImplementation((path, done) => node.clock.defer(() => done(new DiskError("locked", path, "EBUSY"))));
  story.room = 0;
  story.change(story.some(1000, 0.6), 0);
  story.settle();
  expect(node.files.used() - used).toBeLessThan(used / oldFiles(story).length);
  held.mockRestore();
  node.clock.run(4000);
  expect([story.growth, story.wrong()]).toEqual([1, []]);
});

test("the collector writes no record of a range that is being purged", () => {
  const story = withOldFiles(600);
  const { node } = story;
  applyDrop(node.state.openGroup(G1), "s");
  node.flush();
  const { puts } = node.disk.counts;
  story.settle();
  expect([node.disk.counts.puts, node.files.paths()]).toEqual([puts, []]);
});

test("a sweep rewrites only the file with a deleted value, once there is room and no reader keeps it", () => {
  const story = withOldFiles(120);
  story.change([41], 0);
  story.settle();
  const handle = story.snapshot();
  expect([story.sweep(), story.remnants]).toEqual([false, ["<42>"]]);
  handle.release();
  story.room = 5000;
  expect(story.sweep()).toBe(false);
  story.room = Infinity;
  expect(story.sweep()).toBe(true);
  story.settle();
  expect([story.remnants, oldFiles(story).length, story.wrong()]).toEqual([[], 2, []]);
});
