import * as fc from "fast-check";
import { expect, test } from "vitest";
import { tries } from "../../../test/extent.ts";
import { SmallMap } from "./small-map.ts";

test("it has the entries of a Map in the same order, before and after it is indexed", async () => {
  const property = fc.property(fc.array(fc.nat(20).map(String), { maxLength: 40, size: "max" }), (keys) => {
    const [small, model] = [new SmallMap<number>(), new Map<string, number>()];
    for (const [value, key] of keys.entries()) {
      expect(small.get(key)).toBe(model.get(key));
      small.set(key, value);
      model.set(key, value);
    }
    const entries = [];
    for (let entry = small.first; entry !== null; entry = entry.next) entries.push([entry.key, entry.value]);
    expect([small.size, entries]).toEqual([model.size, [...model]]);
  });
  await fc.assert(property, tries(50));
});
