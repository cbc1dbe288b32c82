/**
 * A counter that can be removed and then restarts at zero (the causal counter of the library
 * delta-enabled-crdts; the embedded counter of Riak's maps). Each replica replaces its own subtotal under a
 * new dot. A removal drops the subtotals that it has seen. A concurrent addition wins and restores its
 * replica's whole subtotal: nothing is counted twice, but that replica's earlier additions come back.
 */
import { addAmounts, type Amount, greatestAmount, negated, sumOf } from "./amounts.ts";
import type { Dot } from "../../../core/lattices/causal-context.ts";
import { appended, type DotFun, dotFun, type Mutation } from "./dot-store.ts";
import { lattice } from "../../../core/lattices/lattice.ts";

export interface Subtotal {
  readonly added: Amount;
  readonly taken: Amount;
}

const subtotals = lattice<Subtotal>({
  name: "subtotal",
  bottom: { added: 0, taken: 0 },
  join: (left, right) => ({
    added: greatestAmount.join(left.added, right.added),
    taken: greatestAmount.join(left.taken, right.taken),
  }),
  leq: (left, right) => left.added <= right.added && left.taken <= right.taken,
  encode(writer, subtotal) {
    greatestAmount.encode(writer, subtotal.added);
    greatestAmount.encode(writer, subtotal.taken);
  },
  decode(reader) {
    const added = greatestAmount.decode(reader);
    return { added, taken: greatestAmount.decode(reader) };
  },
});

export const counterStores = dotFun(subtotals);

export function counterValue(store: DotFun<Subtotal>): Amount {
  let sum: Amount = 0;
  for (const { value } of store) sum = sumOf(sum, sumOf(value.added, negated(value.taken)));
  return sum;
}

/** Adds `by`, which may be negative. Throws `too-large` as `addAmounts`. */
export function counting(by: Amount): Mutation<DotFun<Subtotal>> {
  return (store, dot) => {
    let { added, taken } = subtotals.bottom;
    let replaced: readonly Dot[] = [];
    for (const { dot: before, value } of store) {
      if (before.replica !== dot.replica) continue;
      added = addAmounts(added, value.added);
      taken = addAmounts(taken, value.taken);
      replaced = appended(replaced, before);
    }
    const value =
      by >= 0 ? { added: addAmounts(added, by), taken } : { added, taken: addAmounts(taken, negated(by)) };
    return { store: [{ dot, value }], replaced };
  };
}
