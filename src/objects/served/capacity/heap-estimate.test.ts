/** What a process concludes from its garbage collections (SPEC.md, CP13 to CP15 and CP17). */
import { expect, test } from "vitest";
import {
  afterCollection,
  afterLoad,
  afterRemoval,
  EMPTY_WEIGHT,
  firstEstimate,
  type HeapEstimate,
  loadsThatFit,
  type Reading,
  timersThatFit,
} from "./heap-estimate.ts";

const MIB = 2 ** 20;

/** The MiB in use, the number of empty objects, the MiB that are reserved, and how many of the objects are in use. */
type Step = readonly [used: number, objects: number, reserved?: number, inUse?: number];

const readingOf = ([used, objects, reserved = used, inUse = 0]: Step): Reading => ({
  used: used * MIB,
  reserved: reserved * MIB,
  weight: objects * EMPTY_WEIGHT,
  removed: 0,
  inUse: { count: inUse, weight: inUse * EMPTY_WEIGHT },
  loads: 0,
});

/** In a heap of 100 MiB, of which 5 are in use at first. */
const after = (...steps: Step[]): HeapEstimate =>
  steps.map(readingOf).reduce(afterCollection, firstEstimate(100 * MIB, readingOf([5, 0])));

const verdictOf = ({ target, ceiling }: HeapEstimate): string =>
  ceiling < Infinity ? "refuses" : target < Infinity ? "unloads" : "nothing";

/** Objects of 1 MiB each, which their stored size does not show. */
const HEAVY: Step[] = [
  [15, 10],
  [55, 50],
];

test.each<[string, string, Step[]]>([
  ["nothing", "heavy objects fill 74%", [...HEAVY, [74, 69]]],
  ["unloads", "heavy objects fill 76%", [...HEAVY, [76, 71]]],
  ["unloads", "heavy objects fill 87%", [...HEAVY, [87, 82]]],
  ["refuses", "heavy objects fill 76%, and 89% is reserved", [...HEAVY, [76, 71, 89]]],
  ["unloads", "the first collection finds very many objects", [[76, 5000]]],
  ["unloads", "the program's data comes with the first objects", [[86, 10, 95]]],
  [
    "unloads",
    "the program's data grows beside ten objects",
    [
      [20, 10],
      [60, 10],
      [77, 10],
      [89, 10, 95],
    ],
  ],
  [
    "unloads",
    "garbage comes and goes with further objects",
    [
      [86, 10],
      [89, 12],
      [86, 14],
      [89, 16, 95],
    ],
  ],
  [
    "unloads",
    "the program's data comes with further light objects",
    [
      [6, 100],
      [7, 200],
      [86, 300, 95],
    ],
  ],
  [
    "unloads",
    "the program's data comes with one more object in each step",
    [
      [6, 100],
      [30, 101],
      [60, 102],
      [86, 103],
    ],
  ],
  ["unloads", "heavy objects have made way for the program's data", [...HEAVY, [7, 2], [86, 2, 95]]],
])("the verdict is '%s' if %s", (verdict, _, steps) => {
  expect(verdictOf(after(...steps))).toBe(verdict);
});

/** Steps of the MiB in use and the objects in use, beside 500 idle objects. */
const besideIdle = (...steps: [used: number, inUse: number][]): Step[] =>
  steps.map(([used, inUse]) => [used, 500 + inUse, used + 5, inUse]);

// oxfmt-ignore
test.each<[string, string, Step[]]>([
  ["refuses", "heavy objects in use follow light ones", besideIdle([7, 0], [27, 20], [57, 50], [85, 78])],
  ["refuses", "they follow light ones in use", besideIdle([7, 400], [27, 420], [57, 450], [85, 478])],
  ["refuses", "they follow the program's data", besideIdle([70, 0], [84, 14], [89, 19])],
  ["refuses", "some light ones have left meanwhile", besideIdle([7, 400], [37, 430], [70, 463], [85, 300])],
  ["unloads", "the program's data comes with light ones", besideIdle([7, 0], [85, 20], [86, 200])],
  ["unloads", "further ones show that the program has grown", besideIdle([7, 0], [27, 20], [57, 50], [85, 78], [85, 99])],
  ["unloads", "their number sways while the program's data grows",
    besideIdle([7, 120], ...[20, 30, 40, 50, 60, 70, 80, 89].map((used, at): [number, number] => [used, 100 + 20 * (at % 2)]))],
])("with objects in use, the verdict is '%s' if %s", (verdict, _, steps) => {
  expect(verdictOf(after(...steps))).toBe(verdict);
});

test("idle objects make no room for heavy ones, and half of those do, without another collection", () => {
  const full = after(...besideIdle([7, 0], [27, 20], [57, 50], [85, 78]));
  expect(afterRemoval(full, 78 * EMPTY_WEIGHT).ceiling).toBe(78 * EMPTY_WEIGHT);
  const eased = afterRemoval(full, 39 * EMPTY_WEIGHT);
  expect(verdictOf(afterLoad(eased, { ...readingOf([86, 300, 91, 78]), loads: 261 }))).toBe("nothing");
});

test("unloading ends with half of the weight, and begins again only after a third of the room", () => {
  const tight = after(...HEAVY, [79, 74]);
  expect(verdictOf(afterRemoval(tight, 38 * EMPTY_WEIGHT))).toBe("unloads");
  const eased = afterRemoval(tight, 37 * EMPTY_WEIGHT);
  expect(verdictOf(afterCollection(eased, readingOf([85, 74])))).toBe("nothing");
  expect(verdictOf(afterCollection(eased, readingOf([87, 74])))).toBe("unloads");
});

test("unloading goes on below the mark until its amount has gone", () => {
  const [tight, below] = [after(...HEAVY, [79, 74]), readingOf([70, 65])];
  expect(verdictOf(afterCollection(tight, below))).toBe("unloads");
  expect(verdictOf(afterCollection(tight, { ...below, removed: 37 * EMPTY_WEIGHT }))).toBe("nothing");
});

test.each<[string, Step[], Step]>([
  ["refuses", HEAVY, [71, 66, 89]],
  ["nothing", HEAVY, [69, 64, 89]],
  ["nothing", HEAVY, [71, 66, 87]],
  ["refuses", [...HEAVY, [76, 71]], [77, 72, 89]],
  ["unloads", [[86, 10]], [86, 20, 95]],
])("between collections, the verdict is '%s' after %j, and a load to %j", (verdict, steps, load) => {
  expect(verdictOf(afterLoad(after(...steps), readingOf(load)))).toBe(verdict);
});

test("loads are judged by the objects so far, and not by the program's data", () => {
  expect(loadsThatFit(after(), 5 * MIB, 8)).toBeCloseTo(95 / 8);
  expect(loadsThatFit(after(...HEAVY), 55 * MIB, 50)).toBeCloseTo(45 / 8);
  expect(loadsThatFit(after([60, 0], [61, 800]), 61 * MIB, 800)).toBeCloseTo((39 / 8) * 100);
});

test("if the program's data takes over a third of the heap, up to a fifth more timers may await", () => {
  const timers = (used: number): number => timersThatFit(after([used, 0]), used * MIB);
  expect([timers(5), timers(33), timers(50), timers(80)]).toEqual([190, 134, 120, 48]);
});
