import * as fc from "fast-check";
import { causal, change, dotMap, remove } from "./causal.testkit.ts";
import { causalContexts, contextOf, counterStores, counting, dotSets, nextDot } from "./index.ts";
import { adding, lawsOf } from "./laws.testkit.ts";
import { lwwAdd, lwwElementSets, lwwRemove } from "./lww-element-set.testkit.ts";
import { extremumWrite, maxRegisters, minRegisters } from "./monotonic-register.testkit.ts";

const element = fc.constantFrom("", "a", "b", "\xff\x00");
const numbers = fc.oneof(fc.integer(), fc.constantFrom(-0, 0, Infinity, -Infinity, 0.1));
const amount = fc.oneof(fc.bigInt(-3n, 3n), fc.bigInt(-(2n ** 70n), 2n ** 70n));
const addOrRemove = fc.record({ add: fc.boolean(), element });

lawsOf({
  lattice: causalContexts,
  operations: fc.constant(null),
  mutate: (state, replica) => contextOf([nextDot(state, replica)]),
});

for (const lattice of [maxRegisters, minRegisters])
  lawsOf({ lattice, operations: numbers, mutate: (_, __, value) => extremumWrite(value) });

lawsOf({
  lattice: lwwElementSets,
  operations: addOrRemove,
  mutate: (_, __, { add, element }, stamp) => (add ? lwwAdd(stamp, element) : lwwRemove(stamp, element)),
});

lawsOf({
  lattice: causal("observed-remove set", dotMap(dotSets)),
  operations: addOrRemove,
  mutate: (state, replica, { add, element }) =>
    add ? change(dotSets, state, replica, element, adding) : remove(dotSets, state, element),
});

lawsOf({
  lattice: causal("counters by key", dotMap(counterStores)),
  operations: fc.record({ key: fc.constantFrom("k", "l"), by: fc.option(amount) }),
  mutate: (state, replica, { key, by }) =>
    by === null
      ? remove(counterStores, state, key)
      : change(counterStores, state, replica, key, counting(by)),
});
