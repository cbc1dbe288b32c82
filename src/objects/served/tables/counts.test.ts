import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Span } from "../../../api/objects/tables.ts";
import type { Text } from "./catalog.ts";
import { Counts } from "./counts.ts";
import { contains } from "./order.ts";

const fieldOf = (number: number): string => String(number).padStart(3, "0");

/** The even fields below 100, which are read four at a time. */
function tableOf(counts: Counts) {
  const fields = new Set(Array.from({ length: 50 }, (_, at) => fieldOf(2 * at)));
  const steps: Map<string, [Text, Text]>[] = [];
  const table = {
    reads: 0,
    toggle(number: number): void {
      const field = fieldOf(number);
      const wasThere = fields.delete(field);
      if (!wasThere) fields.add(field);
      steps.push(new Map([[field, wasThere ? ["", null] : [null, ""]]]));
      counts.follow(steps.at(-1)!);
    },
    /** Resolves to how far the count is off. */
    async count(from: number, to: number): Promise<number> {
      const [all, since] = [[...fields].sort(), steps.length];
      const within = (span: Span): string[] => all.filter((field) => contains(span, field));
      const page = async (span: Span) => {
        table.reads++;
        const covered = { ...span, to: within(span)[4] ?? span.to };
        return { covered, texts: new Map(within(covered).map((field) => [field, ""])) };
      };
      const span = { from: fieldOf(from), to: fieldOf(to) };
      return (
        (await counts.count({ page, later: () => steps.slice(since) }, span, Infinity)) - within(span).length
      );
    },
  };
  return table;
}

test.each([8, 1000])(
  "counts that overlap each other and writes see their own revision, with %i segments",
  (max) =>
    fc.assert(
      fc.property(
        fc.array(fc.tuple(fc.nat(99), fc.nat(99), fc.nat(99)), { minLength: 40 }),
        async (steps) => {
          const table = tableOf(new Counts(max));
          const errors: Promise<number>[] = [];
          for (const [from, to, written] of steps) {
            errors.push(table.count(from, to));
            table.toggle(written);
            if (written % 2 === 0) await Promise.resolve();
          }
          expect(new Set(await Promise.all(errors))).toEqual(new Set([0]));
        },
      ),
      { seed: 1, numRuns: 50 },
    ),
);

test("a count that is repeated after writes reads nothing, and one with a new bound reads once", async () => {
  const table = tableOf(new Counts());
  const all = () => Promise.all([3, 41, 42, 97].map((from) => table.count(from, 999)));
  await all();
  table.reads = 0;
  for (const number of [50, 51, 100]) table.toggle(number);
  expect([await all(), table.reads]).toEqual([[0, 0, 0, 0], 0]);
  expect([await table.count(13, 999), await all(), table.reads]).toEqual([0, [0, 0, 0, 0], 1]);
});
