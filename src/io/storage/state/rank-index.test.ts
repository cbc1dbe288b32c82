import * as fc from "fast-check";
import { expect, test } from "vitest";
import { tries } from "../../../../test/extent.ts";
import type { RangeRequest } from "../../../core/records.ts";
import { RankIndexes, type Scan } from "./rank-index.ts";
import { apply, G1, TestNode } from "./state.testkit.ts";

const idOf = (number: number): string => `user:${number}`;

test("ranks are those of the moment of the request, whatever is written, flushed or split meanwhile", async () => {
  const step = fc.tuple(
    fc.constantFrom("put", "delete", "draw", "draw", "wait", "flush"),
    fc.nat(3000),
    fc.nat(700),
  );
  const property = fc.property(fc.array(step, { minLength: 25, maxLength: 30 }), (steps) => {
    const node = new TestNode(1, {}, () => false);
    const records = node.state.openGroup(G1);
    const model = new Set<string>();
    const [expected, answered]: [string[][], string[][]] = [[], []];
    const settle = (): unknown => node.load(records, { space: "x", from: "", limit: 1, ranks: [0] });
    for (const [action, from, count] of steps) {
      if (action === "put" || action === "delete") {
        const ids = Array.from({ length: count }, (_, i) => idOf(from + i));
        apply(records, ...ids.map((id) => ["x", id, action === "put" ? "v" : null] as const));
        for (const id of ids) model[action === "put" ? "add" : "delete"](id);
      } else if (action === "draw") {
        const span = from % 3 === 0 ? { from: idOf(1), to: idOf(2) } : { from: "" };
        const all = [...model].filter((id) => id >= span.from && id < (span.to ?? "z")).sort();
        const ranks = [0, 1 + count, 2 + count, 3 + count + from];
        const request: RangeRequest = { space: "x", ...span, limit: 4, ranks };
        const at = expected.push(ranks.flatMap((rank) => all[rank] ?? [])) - 1;
        records.load([request], (_error, loaded) => (answered[at] = loaded![0]!.entries.map(({ id }) => id)));
      } else if (action === "flush") node.flush();
      else settle();
    }
    node.clock.runUntil(() => Object.keys(answered).length === expected.length);
    expect(answered).toEqual(expected);
  });
  await fc.assert(property, { ...tries(10), seed: 1 });
});

test("ids that come and go in ascending order leave no empty blocks behind", () => {
  const indexes = new RankIndexes();
  let ids: string[] = [];
  let end: string | undefined;
  const scan: Scan = ({ from, to, limit }, visit, done) => {
    end = to;
    for (const id of ids.filter((each) => each >= from && each < (to ?? "z")).slice(0, limit)) visit(id);
    done(null);
  };
  const draw = (rank: number): void =>
    indexes.load({ space: "x", from: "", limit: 1, ranks: [rank] }, Infinity, scan, (_error, range) =>
      expect(range!.entries[0]!.id).toBe(ids[rank]),
    );
  for (let first = 1000; first <= 5000; first += 1000) {
    for (const id of ids) indexes.onWrite("x", id, -1);
    ids = Array.from({ length: 1000 }, (_, i) => idOf(first + i));
    for (const id of ids) indexes.onWrite("x", id, 1);
    draw(999);
  }
  ids.unshift("a");
  indexes.onWrite("x", "a", 1);
  draw(0);
  // The first block reaches up to the last ids that were deleted.
  expect(end! > idOf(4800)).toBe(true);
});
