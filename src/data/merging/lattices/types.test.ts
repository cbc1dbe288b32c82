/** What each type means, told by stories, and by what the history of operations says should be left. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { causal, change, dotMap, type Keyed, remove } from "./causal.testkit.ts";
import {
  cloudSize,
  counterStores,
  counterValue,
  counting,
  type DotFun,
  dotSets,
  fromBytes,
  MAX_ADDED,
  toBytes,
} from "./index.ts";
import { A, adding, B, C, check, joinAll, runs, type Subject, unseen } from "./laws.testkit.ts";

describe("observed-remove sets", () => {
  type Elements = Keyed<DotFun<null>>;
  const sets = causal("set", dotMap(dotSets));
  const add = (state: Elements, replica: typeof A, element: string): Elements =>
    change(dotSets, state, replica, element, adding);
  const drop = (state: Elements, element: string): Elements => remove(dotSets, state, element);
  const elements = (state: Elements): string[] => [...state.store.keys()];

  test("an addition wins over a concurrent removal", () => {
    const both = add(sets.bottom, A, "x");
    const removed = sets.join(both, drop(both, "x"));
    const addedAgain = sets.join(both, add(both, B, "x"));
    expect(elements(removed)).toEqual([]);
    expect(elements(sets.join(removed, addedAgain))).toEqual(["x"]);
    expect(elements(sets.join(addedAgain, removed))).toEqual(["x"]);
  });

  test("an old state does not bring a removed element back, and an empty set keeps no tombstone", () => {
    let state = sets.bottom;
    const old: Elements[] = [];
    for (let round = 0; round < 100; round++) {
      const at = [A, B, C][round % 3]!;
      state = sets.join(state, add(state, at, `e${round % 7}`));
      old.push(state);
      state = sets.join(state, drop(state, `e${round % 7}`));
    }
    expect(elements(joinAll(sets, [state, ...old, state]))).toEqual([]);
    // Three replicas and their counters; nothing else is left of a hundred elements.
    expect(toBytes(sets, state)).toHaveLength(1 + (2 + 2 + 3) + 1 + 1);
  });

  test("an element that is added a hundred times has one dot", () => {
    let state = sets.bottom;
    for (let round = 0; round < 100; round++) state = sets.join(state, add(state, A, "x"));
    expect(state.store.get("x")).toHaveLength(1);
  });

  test("a removal that overtakes its addition still removes it", () => {
    const added = add(sets.bottom, A, "x");
    expect(elements(joinAll(sets, [drop(added, "x"), added]))).toEqual([]);
  });

  test("an element is present if some addition was not seen by a later operation on it", async () => {
    interface Op {
      readonly add: boolean;
      readonly element: string;
    }
    const subject: Subject<Elements, Op> = {
      lattice: sets,
      operations: fc.record({ add: fc.boolean(), element: fc.constantFrom("a", "b") }),
      mutate: (state, replica, op) => (op.add ? add(state, replica, op.element) : drop(state, op.element)),
    };
    await check(
      fc.property(runs(subject), (run) => {
        const state = joinAll(sets, run.deltas);
        for (const element of ["a", "b"]) {
          const touching = [...run.events.keys()].filter(
            (number) => run.events[number]!.op.element === element,
          );
          const left = unseen(run, touching).filter((number) => run.events[number]!.op.add);
          expect(state.store.get(element) ?? []).toHaveLength(left.length);
        }
        expect(cloudSize(state.context)).toBe(0);
      }),
      300,
    );
  });
});

describe("counters that can be removed", () => {
  const counters = causal("counters", dotMap(counterStores));
  const { join, bottom } = counters;
  const count = (state: typeof bottom, replica: typeof A, by: bigint) =>
    change(counterStores, state, replica, "k", counting(by));
  const value = (state: typeof bottom): bigint => BigInt(counterValue(state.store.get("k") ?? []));

  test("two sides of a partition count on, and nothing is lost or counted twice", () => {
    const right = count(bottom, B, -3n);
    const healed = join(count(bottom, A, 5n), right);
    expect(value(healed)).toBe(2n);
    expect(value(join(healed, right))).toBe(2n);
  });

  test("sums are exact on both sides of 2^53, and come back from their bytes as they were", () => {
    for (const first of [2n ** 49n, 2n ** 53n - 2n, 2n ** 53n - 1n, 2n ** 53n, -(2n ** 53n) + 1n])
      for (const second of [1, 2, -1, -2]) {
        const state = change(counterStores, count(bottom, A, first), A, "k", counting(second));
        expect(value(state)).toBe(first + BigInt(second));
        expect(fromBytes(counters, toBytes(counters, state))).toEqual(state);
      }
  });

  test("no replica adds more than its limit", () => {
    const full = count(bottom, A, MAX_ADDED);
    expect(() => count(full, A, 1n)).toThrow("used up");
    expect(value(join(full, count(full, B, 1n)))).toBe(MAX_ADDED + 1n);
  });

  test("a removed counter starts again at zero, and concurrent additions are all counted", () => {
    const five = count(bottom, A, 5n);
    const removed = join(five, remove(counterStores, five, "k"));
    const again = join(removed, count(removed, A, 1n));
    expect(value(again)).toBe(1n);
    expect(value(joinAll(counters, [again, count(again, B, 10n), count(again, C, -3n)]))).toBe(8n);
  });

  test("an addition concurrent with the counter's removal survives with its replica's own subtotal", () => {
    const start = join(count(bottom, A, 5n), count(bottom, B, 100n));
    const merged = joinAll(counters, [start, remove(counterStores, start, "k"), count(start, A, 1n)]);
    expect(value(merged)).toBe(6n);
  });
});
