import * as fc from "fast-check";
import { causal, change, dotMap, remove } from "./causal.testkit.ts";
import { causalContexts, contextOf, counterStores, counting, dotSets, nextDot } from "./index.ts";
import { adding, lawsOf } from "./laws.testkit.ts";

const element = fc.constantFrom("", "a", "b", "\xff\x00");
const amount = fc.oneof(fc.bigInt(-3n, 3n), fc.bigInt(-(2n ** 70n), 2n ** 70n));
const addOrRemove = fc.record({ add: fc.boolean(), element });

lawsOf({
  lattice: causalContexts,
  operations: fc.constant(null),
  mutate: (state, replica) => contextOf([nextDot(state, replica)]),
});

lawsOf({
  lattice: causal("observed-remove set", dotMap(dotSets)),
  operations: addOrRemove,
  mutate: (state, replica, { add, element }) =>
    add ? change(dotSets, state, replica, element, adding) : remove(dotSets, state, element),
});

lawsOf({
  lattice: causal("counters by key", dotMap(counterStores)),
  operations: fc.record({
    key: fc.constantFrom("k", "l"),
    by: fc.option(amount),
    began: fc.nat(3),
    after: fc.nat(3),
  }),
  mutate: (state, replica, { key, by, began, after }) =>
    by === null
      ? remove(counterStores, state, key)
      : change(
          counterStores,
          state,
          replica,
          key,
          counting(by, true, { began, after: Math.min(began, after) }),
        ),
});
