/** Caches and indexes must not keep alive the large arguments that their ids and values were cut from. */
import { expect, test } from "vitest";
import { liveBytes } from "../../../../test/memory.ts";
import type { RangeRequest } from "../../../core/records.ts";
import { apply, everything, G1, TestNode } from "./state.testkit.ts";

const ARGUMENT_BYTES = 500_000;
const SPACES = 20;

test.each<[string, Partial<RangeRequest> | null, boolean, number?]>([
  ["the cache and the index of records", null, true],
  ["the cache of large records", null, true, 20_000],
  ["the filter and the bound of a collection's ids", null, false],
  ["the cache of small spaces", { whole: true }, false],
  ["the cache of heads", { head: true }, false],
  ["the index of ranks", { ranks: [0] }, false],
])("no argument stays in %s", (_, request, isIndexed, valueBytes = 100) => {
  const node = new TestNode(1, {}, () => isIndexed);
  // LevelDB copies what it is given, and the simulated store does not.
  const write = node.store.write.bind(node.store);
  node.store.write = (operations, ...rest) =>
    write(
      operations.map((each) =>
        each.type === "put" ? { type: "put", key: each.key, value: each.value.slice() } : each,
      ),
      ...rest,
    );
  const records = node.state.openGroup(G1);
  const prefix = "a long common prefix ";
  const use = (space: string): void => {
    const id = `${prefix}z${space}`.padEnd(ARGUMENT_BYTES).slice(0, 30);
    if (request === null) {
      // Misses in a stored space make the cache learn about its ids.
      apply(records, [space, "a", "1"]);
      node.flush();
      for (let i = 0; i < 1000; i++) records.get(space, String(i));
      node.clock.run(100);
    }
    records.begin();
    records.get(space, id);
    // The id then begins the second block of ranks.
    if (request?.ranks) for (let i = 0; i < 128; i++) records.put(space, prefix + i, Uint8Array.of(1));
    records.put(space, id, new Uint8Array(ARGUMENT_BYTES).subarray(0, valueBytes));
    records.applied(records.appliedIndex + 1, Uint8Array.of(1));
    if (request !== null) node.load(records, { ...everything(space), ...request });
  };
  use("first");
  node.flush();
  const before = liveBytes();
  for (let i = 0; i < SPACES; i++) use(`s${i}`);
  node.flush();
  expect(liveBytes() - before).toBeLessThan((SPACES * ARGUMENT_BYTES) / 2);
  // Keeps the node alive until here.
  expect(node.failure).toBeNull();
});
