import * as fc from "fast-check";
import { expect, test } from "vitest";
import { tries } from "../../../../test/extent.ts";
import { groupId } from "../../../core/ids.ts";
import type { LoadedRange, RangeRequest } from "../../../core/records.ts";
import { TestNode } from "./state.testkit.ts";
import { bytes, text } from "./world.testkit.ts";

const CACHE_BYTES = 56_000;
/** What of it is for objects. */
const HEAP_BYTES = CACHE_BYTES / 4;
const whole = (space: string, limit = 100): RangeRequest => ({ space, from: "", limit, whole: true });
const plain = ({ entries }: LoadedRange) => entries.map(({ id, value }) => [id, text(value)]);

function shard() {
  const node = new TestNode(1, { cacheBytes: CACHE_BYTES }, () => false);
  const records = node.state.openGroup(groupId(1));
  const apply = (change: () => void): void => {
    records.begin();
    change();
    records.applied(records.appliedIndex + 1, bytes(""));
  };
  return { node, records, apply };
}

test("a space that was loaded stays in memory through writes, and readers keep what they saw", () => {
  const { node, records, apply } = shard();
  apply(() => records.put("s", "b", bytes("1")));
  expect(records.cached([whole("s")])).toBeUndefined();
  node.load(records, whole("s"));
  const [before] = records.cached([whole("s")])!;
  apply(() => records.put("s", "a", bytes("2")));
  expect(plain(records.cached([whole("s")])![0]!).join(" ")).toBe("a,2 b,1");
  expect(plain(before!)).toEqual([["b", "1"]]);
  expect(records.cached([whole("s", 1)])).toBeUndefined();
  apply(() => records.drop("s"));
  expect(records.cached([whole("s")])).toBeUndefined();
  expect(node.state.stats().cacheBytes).toBe(0);
});

test("what is in memory is what was written, also when writes overtake loads", async () => {
  const step = fc.tuple(
    fc.constantFrom("put", "put", "delete", "load", "wait"),
    fc.constantFrom(..."stuvwxyz"),
    fc.constantFrom("", "a", "ab", "b", "\xff"),
  );
  let hits = 0;
  const property = fc.property(fc.array(step, { minLength: 100 }), (steps) => {
    const { node, records, apply } = shard();
    const model = new Map([..."stuvwxyz"].map((space) => [space, new Map<string, string>()]));
    for (const [nth, [kind, space, id]] of steps.entries()) {
      const written = model.get(space)!;
      if (kind === "put") written.set(id, `${nth}`);
      if (kind === "put") apply(() => records.put(space, id, bytes(`${nth}`)));
      if (kind === "delete" && written.delete(id)) apply(() => records.delete(space, id));
      if (kind === "load") records.load([whole(space, 4)], () => undefined);
      if (kind === "wait") node.clock.run(50);
      expect(node.state.stats().cacheBytes).toBeLessThanOrEqual(HEAP_BYTES);
      const cached = records.cached([whole(space)])?.[0];
      if (cached === undefined) continue;
      hits++;
      expect(plain(cached)).toEqual([...written].sort(([a], [b]) => (a < b ? -1 : 1)));
    }
  });
  await fc.assert(property, tries(30));
  expect(hits).toBeGreaterThan(500);
});
