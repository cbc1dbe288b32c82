import { expect, test, vi } from "vitest";
import type { ShardRecords } from "./records.ts";
import { apply, G1, TestNode } from "./state.testkit.ts";
import { FIRST_FILTER_BYTES, MISSES_FOR_A_FILTER, StoredIds } from "./stored-ids.ts";
import { text } from "./world.testkit.ts";

/** Too large for a flush to leave it in the cache, so a read of it depends on the filter. */
const LARGE = "v".repeat(5000);

const idsOf = (name: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${name} ${i}`);

/** A collection on a node that has restarted. Its id `z` sorts last, so the last stored id saves no look-up. */
class Collection {
  readonly node: TestNode;
  records: ShardRecords;
  #rounds = 0;

  constructor(size: number, cacheBytes = 4_000_000) {
    this.node = new TestNode(1, { cacheBytes }, () => false);
    this.records = this.node.state.openGroup(G1);
    this.store([...idsOf("old", size), "z"], "1");
    this.node.restart();
    this.records = this.node.state.openGroup(G1);
  }

  store(ids: readonly string[], value: string | null): void {
    apply(this.records, ...ids.map((id): [string, string, string | null] => ["r", id, value]));
    this.node.flush();
  }

  /** Asks for so many absent ids, and returns how many of them were looked up in the store. */
  miss(count: number, pause = 1): number {
    const lookUps = vi.spyOn(this.node.store, "get");
    for (const id of idsOf(`absent ${this.#rounds++}`, count)) {
      this.records.get("r", id);
      if (pause > 0) this.node.clock.run(pause);
    }
    const { length } = lookUps.mock.calls;
    lookUps.mockRestore();
    return length;
  }

  missing(ids: readonly string[]): string[] {
    return ids.filter((id) => this.records.get("r", id) === undefined);
  }
}

test.each([1000, 2 * FIRST_FILTER_BYTES])("absent ids among %i are seldom looked up", (size) => {
  const collection = new Collection(size);
  collection.miss(1000 + size / 2);
  expect(collection.miss(1000)).toBeLessThan(20);
  expect(collection.missing(idsOf("old", size))).toEqual([]);
});

test("records are found during the scan, and so are those that are flushed behind it", () => {
  const collection = new Collection(1000);
  collection.miss(MISSES_FOR_A_FILTER + 100);
  expect(collection.missing(["old 999"])).toEqual([]);
  collection.store(["new"], LARGE);
  collection.miss(1000);
  collection.store(["newer"], LARGE);
  collection.store(["old 1"], null);
  expect(collection.missing(["new", "newer", "old 1", "old 2"])).toEqual(["old 1"]);
});

test("a record stays readable if the look-ups miss while it is being written to the store", () => {
  const collection = new Collection(1);
  const { node, records } = collection;
  const write = node.store.write.bind(node.store);
  vi.spyOn(node.store, "write").mockImplementationOnce((operations, done) => {
    collection.miss(2 * MISSES_FOR_A_FILTER, 0);
    node.clock.setTimer(100, () => write(operations, done));
  });
  collection.store(["new"], LARGE);
  expect(text(records.get("r", "new"))).toBe(LARGE);
});

test("a collection whose elements come and go keeps a small filter that works", () => {
  const collection = new Collection(1);
  const scans = vi.spyOn(StoredIds.prototype, "onMiss");
  for (let round = 0; round < 40; round++) {
    collection.store(idsOf(`job ${round}`, 1000), "1");
    collection.store(idsOf(`job ${round}`, 1000), null);
    collection.miss(300);
  }
  const sizes = new Set(scans.mock.contexts.map((filter) => (filter as StoredIds).bytes));
  scans.mockRestore();
  expect([...sizes]).toEqual([FIRST_FILTER_BYTES]);
  expect(collection.miss(1000)).toBeLessThan(150);
});

test("a collection that is too large for a filter in this cache is scanned no further", () => {
  const collection = new Collection(2 * FIRST_FILTER_BYTES, 1_000_000);
  collection.miss(3000);
  const pages = vi.spyOn(collection.node.store, "range");
  expect(collection.miss(1000)).toBe(1000);
  expect(pages).not.toHaveBeenCalled();
});
