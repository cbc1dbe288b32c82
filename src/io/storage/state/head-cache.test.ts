import * as fc from "fast-check";
import { expect, test } from "vitest";
import { tries } from "../../../../test/extent.ts";
import type { RangeRequest } from "../../../core/records.ts";
import { apply, applyDrop, G1, shown, TestNode } from "./state.testkit.ts";

const plain = (limit: number): RangeRequest => ({ space: "x", from: "", limit });
const head = (limit: number): RangeRequest => ({ ...plain(limit), head: true });
const idOf = (number: number): string => String(number).padStart(4, "0");

function shardWith(count: number, loadBytes = 1_000_000) {
  const node = new TestNode(1, { cacheBytes: 64_000_000, loadBytes }, () => false);
  const records = node.state.openGroup(G1);
  apply(records, ...Array.from({ length: count }, (_, i) => ["x", idOf(2 * i), "v"] as const));
  node.flush();
  return { node, records };
}

test("a space that is consumed from its start is loaded once for many requests", () => {
  const { node, records } = shardWith(200);
  let loads = 0;
  for (let i = 0; i < 200; i++) {
    if (records.cached([head(20)]) === undefined) loads++;
    expect(node.load(records, head(20))[0]!.entries[0]!.id).toBe(idOf(2 * i));
    apply(records, ["x", idOf(2 * i), null]);
  }
  expect(loads).toBeLessThanOrEqual(10);
  expect(shown(records.cached([head(20)])![0])).toBe("");
  applyDrop(records, "x");
  expect(node.state.stats().cacheBytes).toBe(0);
});

test("a head that writes have made long is cut, and the rest is loaded again", () => {
  const { node, records } = shardWith(0);
  node.load(records, head(5));
  for (let i = 5000; i > 0; i--) apply(records, ["x", idOf(i), "v"]);
  expect(node.state.stats().cacheBytes).toBeLessThan(300_000);
  expect(shown(records.cached([head(2)])![0])).toBe("0001=v 0002=v …");
  expect(shown(node.load(records, head(2000))[0])).toBe(shown(node.load(records, plain(2000))[0]));
});

test("the hint changes no answer, also when writes overtake loads or the limit of bytes ends them", async () => {
  const step = fc.tuple(
    fc.constantFrom("put", "delete", "delete", "load", "load", "wait", "flush"),
    fc.nat(60),
    fc.nat(12),
  );
  let hits = 0;
  const steps = fc.array(step, { minLength: 100 });
  const property = fc.property(steps, fc.constantFrom(30, 1_000_000), (history, loadBytes) => {
    const { node, records } = shardWith(30, loadBytes);
    const answers: (readonly string[])[] = [];
    for (const [kind, number, limit] of history) {
      if (kind === "put") apply(records, ["x", idOf(number), "w".repeat(limit)]);
      if (kind === "delete") apply(records, ["x", idOf(number), null]);
      if (kind === "wait") node.clock.run(50);
      if (kind === "flush") node.flush();
      if (kind !== "load") continue;
      const cached = records.cached([head(limit)]) ?? [];
      hits += cached.length;
      records.load([plain(limit), head(limit)], (_, loaded) =>
        answers.push([...loaded!, ...cached].map(shown)),
      );
    }
    node.clock.run(1000);
    expect(answers.length).toBe(history.filter(([kind]) => kind === "load").length);
    expect(answers.filter((all) => new Set(all).size > 1)).toEqual([]);
  });
  await fc.assert(property, tries(30));
  expect(hits).toBeGreaterThan(100);
});
