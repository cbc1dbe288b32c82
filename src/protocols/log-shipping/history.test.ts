import * as fc from "fast-check";
import { expect, test } from "vitest";
import { tries } from "../../../test/extent.ts";
import { agreement, TermHistory, type Run } from "./history.ts";

const historyOf = (terms: readonly number[]): TermHistory => {
  const history = new TermHistory([]);
  terms.forEach((term, at) => history.extend(term, at + 1));
  return history;
};

test("a history knows the term of every entry, also when it was cut", () => {
  const history = historyOf([3, 3, 5, 5, 5, 9]);
  expect([0, 1, 2, 3, 5, 6, 7].map((index) => history.termAt(index))).toEqual([0, 3, 3, 5, 5, 9, undefined]);
  expect(history.upTo(4)).toEqual([
    { term: 3, last: 2 },
    { term: 5, last: 4 },
  ]);
  expect(history.upTo(0)).toEqual([]);
  history.truncateTo(4);
  expect([history.lastIndex, history.lastTerm, history.termAt(5)]).toEqual([4, 5, undefined]);
});

/** Logs as primaries leave them: each goes on from a part of one before it. */
const logs = fc
  .array(fc.tuple(fc.nat(), fc.nat(), fc.integer({ min: 1, max: 4 })), { minLength: 2, maxLength: 12 })
  .map((primaries) => {
    const all: (readonly number[])[] = [[]];
    primaries.forEach(([from, cut, length], at) => {
      const base = all[from % all.length]!;
      const kept = base.slice(0, cut % (base.length + 1));
      all.push([...kept, ...Array.from({ length }, () => at + 1)]);
    });
    return all;
  });

/** A term owns one log: of two that have its entries, one is cut shorter. */
const isPossible = (a: readonly number[], b: readonly number[]): boolean =>
  [...new Set(a)].every((term) => !b.includes(term) || a.indexOf(term) === b.indexOf(term));

test("two term histories diverge at the same index as their logs", async () => {
  await fc.assert(
    fc.property(logs, fc.nat(), fc.nat(), (all, one, other) => {
      const [a, b] = [all[one % all.length]!, all[other % all.length]!];
      fc.pre(isPossible(a, b));
      let equal = 0;
      while (equal < a.length && a[equal] === b[equal]) equal++;
      expect(agreement(historyOf(a).runs, historyOf(b).runs, Number.MAX_SAFE_INTEGER)).toBe(equal);
    }),
    tries(),
  );
});

test("entries of the other log's current term count as agreed", () => {
  const own: readonly Run[] = [
    { term: 2, last: 4 },
    { term: 7, last: 9 },
  ];
  expect(agreement(own, [{ term: 2, last: 4 }], 7)).toBe(9);
  expect(agreement(own, [{ term: 2, last: 3 }], 8)).toBe(3);
  expect(agreement(own, [], 8)).toBe(0);
});

test("only the latest thousand terms are remembered", () => {
  const history = historyOf(Array.from({ length: 1500 }, (_, at) => at + 1));
  expect(history.runs).toHaveLength(1024);
  expect(history.termAt(1500)).toBe(1500);
});
