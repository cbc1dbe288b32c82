import * as fc from "fast-check";
import { expect, test } from "vitest";
import { tries } from "../../../../test/extent.ts";
import type { RangeRequest } from "../../../core/records.ts";
import { apply, G1, TestNode } from "./state.testkit.ts";

const idOf = (number: number): string => `user:${number}`;

test("ranks are those of the moment of the request, whatever is written, flushed or split meanwhile", () => {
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
  fc.assert(property, { ...tries(10), seed: 1 });
});
