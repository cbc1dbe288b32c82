import { expect, test } from "vitest";
import { byMetric, type MetricsHistory } from "../../../src/server/history/series.ts";
import { advance } from "./advance.ts";

/** Of one node; without `reads` it does not answer. */
function history(from: number, reads?: (number | null)[]): MetricsHistory {
  const values = reads ?? [null, null];
  const total = byMetric((metric) => (metric === "nodes" ? values.map((value) => value && 1) : values));
  return { from, step: 10, total, nodes: [{ name: "n1", answered: !!reads, series: reads ? total : null }] };
}

const HELD = history(0, [1, 2, 3, 4]);

test("the latest steps correct and extend what is held, which keeps its length", () => {
  expect(advance(HELD, history(30, [40, 5]))).toEqual(history(10, [2, 3, 40, 5]));
  expect(advance(HELD, history(40, [5, 6]), "n1")).toEqual(history(20, [3, 4, 5, 6]));
  expect(advance(HELD, history(50, [6, 7]))).toBe(null);
});

test("a node's past outlives its restart; after a partition the history is read again", () => {
  const silent = advance(HELD, history(30))!;
  expect(advance(silent, history(40, [null, 6]))).toEqual(history(20, [3, 4, null, 6]));
  expect(advance(silent, history(40, [5, 6]))).toBe(null);
});
