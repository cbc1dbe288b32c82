/** The cache follows flushes, also those that something overtakes. */
import { expect, test } from "vitest";
import { RecordCache } from "./record-cache.ts";
import { apply, applyDrop, G1, TestNode } from "./state.testkit.ts";
import { text } from "./world.testkit.ts";

const many = (space: string, count: number): [string, string, string][] =>
  Array.from({ length: count }, (_, i) => [space, `${i}`, "old"]);

test("keys that were flushed are read without the store, and so is what else was read before", () => {
  const node = new TestNode(1, {}, (space) => space === "keys");
  const records = node.state.openGroup(G1);
  const read = () => [text(records.get("keys", "a")), text(records.get("other", "a"))];
  apply(records, ["keys", "a", "1"], ["other", "a", "2"]);
  node.flush();
  const { gets } = node.disk.counts;
  expect(read()).toEqual(["1", "2"]);
  apply(records, ["keys", "a", "3"], ["other", "a", "4"]);
  node.flush();
  expect(read()).toEqual(["3", "4"]);
  expect(node.disk.counts.gets).toBe(gets + 1);
});

test("a large new collection that is looked into is cached by its first flush, and a small one is not", () => {
  const node = new TestNode(1, {}, () => false);
  const records = node.state.openGroup(G1);
  apply(records, ...many("large", 300), ...many("small", 10));
  for (const space of ["large", "small"]) records.get(space, "absent");
  node.flush();
  const { gets } = node.disk.counts;
  expect(text(records.get("large", "7"))).toBe("old");
  expect(node.disk.counts.gets).toBe(gets);
  expect(text(records.get("small", "7"))).toBe("old");
  expect(node.disk.counts.gets).toBe(gets + 1);
});

test("a record may become large, small again, and go", () => {
  const node = new TestNode();
  const records = node.state.openGroup(G1);
  for (const value of ["a", "b".repeat(5000), "c".repeat(5000), "d", null, "e".repeat(5000), null]) {
    apply(records, ["s", "id", value]);
    node.flush();
    expect(text(records.get("s", "id"))).toBe(value ?? undefined);
    const { gets } = node.disk.counts;
    expect(text(records.get("s", "id"))).toBe(value ?? undefined);
    expect(node.disk.counts.gets).toBe(gets);
  }
});

test("a space that is dropped while its records are on their way stays empty", () => {
  const node = new TestNode();
  const records = node.state.openGroup(G1);
  apply(records, ["s", "a", "1"]);
  node.state.flush(() => undefined);
  applyDrop(records, "s");
  node.flush();
  node.purge();
  expect(records.get("s", "a")).toBeUndefined();
});

test("a group that is emptied while its records are on their way stays empty", () => {
  const node = new TestNode();
  // Turns take time, so that the store answers between two pieces of the flush.
  node.clock.defer = (task) => void node.clock.setTimer(1, task);
  const records = node.state.openGroup(G1);
  apply(records, ...many("first", 10_000), ["second", "a", "old"]);
  node.state.flush(() => undefined);
  node.clock.run(2);
  node.wait<void>((done) => node.state.resetGroup(G1, done));
  node.clock.run(1000);
  expect([records.get("first", "9999"), records.get("second", "a")]).toEqual([undefined, undefined]);
});

test.each(["drop", "clear"] as const)("the cache does not grow by what has left it by %s", (removal) => {
  const cache = new RecordCache(64 * 2 ** 20);
  const part = cache.part();
  for (let round = 0; round < 200; round++) {
    for (let i = 0; i < 100; i++) part.add("space", `${i}`, new Uint8Array(500));
    part[removal]("space");
  }
  expect(cache.bytes).toBeLessThan(2 ** 19);
});
