/** Nodes read stored states without the class. What they show must be what the typed client would encode. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { stateText } from "../../../src/api/objects/state-text.ts";
import { Definition } from "../../../src/objects/classes/definition.ts";
import { encodeArguments, encodeResult } from "../../../src/objects/classes/encoding.ts";
import { ObjectState } from "../../../src/objects/classes/object-state.ts";
import { callContext } from "../../../src/objects/state/calls/call-context.ts";
import { tries } from "../../extent.ts";

class Everything {
  list: unknown[] = [1, "two", { three: 3n }];
  map = new Map<unknown, unknown>([[1, [null]]]);
  set = new Set<unknown>(["a"]);
  record: Record<string, unknown> = { nothing: undefined, a: Number.NaN };
  date = new Date(0);
  bytes = new Uint8Array(4);

  change(step: number, n: number): void {
    const steps = [
      () => this.list.push({ n }, new Set([n])),
      () => this.list.splice(n, 1, "x", "y"),
      () => this.list.shift(),
      () => (this.list[0] = n),
      () => this.map.set(n % 2 === 0 ? n : `${n}`, { shared: this.set }),
      () => this.map.delete(n),
      () => this.map.clear(),
      () => this.set.add(BigInt(n)),
      () => this.set.delete(BigInt(n)),
      () => (this.record[`"${n}`] = [n]),
      () => delete this.record[`"${n}`],
      () => this.date.setTime(n * 1000),
      () => (this.bytes[n] = step),
    ];
    steps[step % steps.length]!();
  }
}

const definition = new Definition(Everything, {}, { replicated: false });
const stored = (...parts: unknown[]): string => JSON.stringify({ format: 1, parts });

test("a snapshot, with and without patches, reads as the state does", async () => {
  const steps = fc.array(fc.tuple(fc.nat(12), fc.nat(3)), { maxLength: 30, size: "max" });
  const property = fc.property(steps, (calls) => {
    const state = ObjectState.create(definition, "it");
    const first = state.snapshot();
    const plain = new Everything();
    const patches = calls.flatMap((args) => {
      plain.change(...args);
      const applied = state.apply("change", encodeArguments(args), callContext("it", 0, 0));
      if (!applied.ok) throw applied.thrown;
      return applied.patch ?? [];
    });
    const expected = { text: encodeResult({ ...plain }, 1e6), cut: false };
    expect([stateText(first, patches, 1e6), stateText(state.snapshot(), [], 1e6)]).toEqual([
      expected,
      expected,
    ]);
  });
  await fc.assert(property, tries(50));
});

test("crafted state that would be slow to decode is refused as malformed", () => {
  const deep: unknown = JSON.parse("[".repeat(50) + "]".repeat(50));
  const asDate = JSON.stringify(["", [], [[0, "time", { length: "1" }]]]);
  for (const [snapshot, ...patches] of [
    [stored([0, "set", deep])],
    [stored([0, "array", { deep }])],
    [stored([0, "array", ["id"]], ["id", "array"])],
    [stored([0, "bytes", ""]), asDate],
  ])
    expect(() => stateText(snapshot!, patches, 1000)).toThrow("malformed");
  expect(stateText(stored([0, "date", "1 May 2000"]), [], 1000).text).toBe('{"$date":null}');
});

test("decoding work is bounded, whatever is stored", () => {
  const doubling = Array.from({ length: 100 }, (_, id) => [id, "array", [id + 1], [id + 1]]);
  const { text, cut } = stateText(stored(...doubling, [100, "array"]), [], 1000);
  expect([text.length, cut]).toEqual([1000, true]);
  expect(stateText(stored([0, "array", [0]]), [], 1000).text).toContain('["…"]');
  const long = stored([0, "array", ...Array<number>(50_000).fill(0)]);
  const shift = JSON.stringify(["", [], [[0, "splice", 0, 1]]]);
  expect(() => stateText(long, Array<string>(1100).fill(shift), 1000)).toThrow("too many changes");
  expect(() => stateText(stored([0, "array", [7]]), [], 1000)).toThrow("malformed");
  expect(() => stateText('{"format":3}', [], 1000)).toThrow("format 3");
});
