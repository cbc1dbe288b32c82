import * as fc from "fast-check";
import { expect, test } from "vitest";
import { nodeId } from "../ids.ts";
import { chooseReplicas, type Located } from "./zones.ts";
import { tries } from "../../../test/extent.ts";

const list = (zones: string): Located[] => [...zones].map((zone, at) => ({ node: nodeId(at + 1), zone }));
const lists = fc
  .array(fc.constantFrom("a", "b", "c", "d"), { maxLength: 12 })
  .map((zones) => list(zones.join("")));
const count = (located: readonly Located[], chosen: readonly number[]) => {
  const counts = new Map<string, number>();
  for (const { node, zone } of located)
    if (chosen.includes(node)) counts.set(zone, (counts.get(zone) ?? 0) + 1);
  return counts;
};

test("replicas go to different zones, in the order of the list", () => {
  expect(chooseReplicas(list("aabbc"), 3)).toEqual([1, 3, 5]);
  expect(chooseReplicas(list("aab"), 3)).toEqual([1, 3, 2]);
});

test("no zone has two more than another that has nodes left", async () => {
  await fc.assert(
    fc.property(lists, fc.integer({ min: 0, max: 6 }), (located, replicas) => {
      const chosen = chooseReplicas(located, replicas);
      expect(new Set(chosen).size).toBe(Math.min(replicas, located.length));
      const counts = count(located, chosen);
      const most = Math.max(0, ...counts.values());
      const withMore = located.filter(({ node }) => !chosen.includes(node)).map(({ zone }) => zone);
      expect(withMore.filter((zone) => (counts.get(zone) ?? 0) < most - 1)).toEqual([]);
    }),
    tries(),
  );
});
