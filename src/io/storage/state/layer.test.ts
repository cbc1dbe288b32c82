import * as fc from "fast-check";
import { expect, test } from "vitest";
import { tries } from "../../../../test/extent.ts";
import { Layer } from "./layer.ts";
import { firstByteOf } from "./record-index.ts";

const name = fc.constantFrom("", "a", "b");
const step = fc.record({
  kind: fc.constantFrom("set", "set", "get", "get", "drop"),
  space: name,
  id: name,
  value: fc.option(fc.uint8Array({ maxLength: 3 })),
});

test("a layer answers as maps do, whichever record it was asked for last", async () => {
  const property = fc.property(fc.array(step, { minLength: 30 }), (steps) => {
    const layer = new Layer();
    const model = new Map<string, Map<string, Uint8Array | null>>();
    for (const { kind, space, id, value } of steps) {
      const records = model.get(space) ?? new Map<string, Uint8Array | null>();
      if (kind === "set") {
        layer.set(space, id, value);
        model.set(space, records.set(id, value));
      } else if (kind === "drop") {
        layer.drop(space);
        model.delete(space);
      }
      if (kind !== "get") continue;
      expect(layer.get(space, id)).toBe(records.get(id));
      expect(layer.firstByte(space, id)).toBe(records.has(id) ? firstByteOf(records.get(id)) : undefined);
    }
    const copy = new Layer();
    copy.absorb(layer);
    for (const [space, records] of model) {
      const changes = layer.spaces.get(space)!;
      expect(changes.ids.map((id, at) => [id, changes.valueOfNth(at)])).toEqual([...records]);
      expect(layer.spaces.get(space)!.bytes).toBe(copy.spaces.get(space)!.bytes);
    }
  });
  await fc.assert(property, tries(50));
});
