/**
 * A counter that can be removed and then restarts at zero. Each replica replaces its own subtotal under a new
 * dot; the subtotals that continue one another form a *run*.
 *
 * Only its own replica can end a run. Any other leaves the subtotal in place and marks how much of it was
 * removed, and later subtotals of the run inherit the mark. So a concurrent addition counts, and what was
 * removed does not come back with it.
 */
import { CodecError } from "../../../core/bytes.ts";
import type { Dot } from "../../../core/lattices/causal-context.ts";
import { counts, readPositive } from "../../../core/lattices/encoding.ts";
import { lattice } from "../../../core/lattices/lattice.ts";
import {
  addAmounts,
  type Amount,
  decodeAmountOrEscape,
  ESCAPE,
  greatestAmount,
  negated,
  sumOf,
} from "./amounts.ts";
import { appended, type DotFun, dotFun, type Mutation, type Written } from "./dot-store.ts";

/** How long a removal waits at least for the subtotal's replica, which may be gone for good. */
export const REMOVAL_KEPT_MS = 10 * 24 * 60 * 60 * 1000;

interface Amounts {
  readonly added: Amount;
  readonly taken: Amount;
}

/** The latest subtotal of a run that a removal has seen. */
interface Removal extends Amounts {
  /** The counter of its dot; 0: nothing was removed. */
  readonly upTo: number;
  /** When the removal may be forgotten, in milliseconds since 1970. */
  readonly until: number;
}

/** Which life of an expiring counter an addition belongs to (`current` in cells.ts). Milliseconds since 1970. */
export interface Lifetime {
  /** When the earliest count that the addition saw began. 0: not recorded, so that only a removal ends it. */
  readonly began: number;
  /** What began before this had expired by then. */
  readonly after: number;
}

const NO_LIFETIME: Lifetime = { began: 0, after: 0 };

export interface Subtotal extends Amounts, Lifetime {
  /** The counter of the run's first dot; 0: this is the first. */
  readonly since: number;
  readonly removal: Removal;
}

const NO_REMOVAL: Removal = { added: 0, taken: 0, upTo: 0, until: 0 };

const isLater = (one: Removal, other: Removal): boolean =>
  (one.upTo - other.upTo || one.until - other.until) > 0;

/** Whether the subtotal has the form that releases before 0.4.0 know. */
const isPlain = ({ since, removal }: Subtotal): boolean => since === 0 && removal.upTo === 0;

/** A run and a removal of 0, which no subtotal without a lifetime has after `ESCAPE`. */
const WITH_LIFETIME = Uint8Array.of(0, 0);

const subtotals = lattice<Subtotal>({
  name: "subtotal",
  bottom: { added: 0, taken: 0, since: 0, removal: NO_REMOVAL, ...NO_LIFETIME },
  join: (left, right) => ({
    added: greatestAmount.join(left.added, right.added),
    taken: greatestAmount.join(left.taken, right.taken),
    since: Math.max(left.since, right.since),
    removal: isLater(right.removal, left.removal) ? right.removal : left.removal,
    began: Math.max(left.began, right.began),
    after: Math.max(left.after, right.after),
  }),
  leq: (left, right) =>
    left.added <= right.added &&
    left.taken <= right.taken &&
    left.since <= right.since &&
    left.began <= right.began &&
    left.after <= right.after &&
    !isLater(left.removal, right.removal),
  encode(writer, subtotal) {
    const { since, removal, began, after } = subtotal;
    if (began > 0) {
      writer.raw(ESCAPE);
      writer.raw(WITH_LIFETIME);
      writer.varint(began);
      writer.varint(after);
    } else if (!isPlain(subtotal)) writer.raw(ESCAPE);
    if (began > 0 || !isPlain(subtotal)) {
      writer.varint(since);
      writer.varint(removal.upTo);
    }
    if (removal.upTo > 0) {
      greatestAmount.encode(writer, removal.added);
      greatestAmount.encode(writer, removal.taken);
      writer.varint(removal.until);
    }
    greatestAmount.encode(writer, subtotal.added);
    greatestAmount.encode(writer, subtotal.taken);
  },
  decode(reader) {
    const { decode: amount } = greatestAmount;
    const added = decodeAmountOrEscape(reader);
    if (added !== null)
      return { added, taken: amount(reader), since: 0, removal: NO_REMOVAL, began: 0, after: 0 };
    let [since, upTo, began, after] = [counts.decode(reader), counts.decode(reader), 0, 0];
    if (since + upTo === 0) {
      began = readPositive(reader);
      after = counts.decode(reader);
      since = counts.decode(reader);
      upTo = counts.decode(reader);
      if (after > began) throw new CodecError("a subtotal that has ended its own lifetime");
    }
    const removal =
      upTo === 0
        ? NO_REMOVAL
        : { added: amount(reader), taken: amount(reader), upTo, until: counts.decode(reader) };
    return { added: amount(reader), taken: amount(reader), since, removal, began, after };
  },
});

export const counterStores = dotFun(subtotals);

const runOf = ({ dot, value }: Written<Subtotal>): number => value.since || dot.counter;

/** Whether nothing was added since the subtotal was removed. */
export const isRemoved = ({ dot, value }: Written<Subtotal>): boolean => value.removal.upTo === dot.counter;

function withRemoval(
  { dot, value: { added, taken, since, began, after } }: Written<Subtotal>,
  removal: Removal,
): Written<Subtotal> {
  return { dot, value: { added, taken, since, removal, began, after } };
}

/** Another replica's subtotal after a removal at `now`. */
export const removedSubtotal = (one: Written<Subtotal>, now: number): Written<Subtotal> =>
  isRemoved(one) ? one : renewedRemoval(one, now);

/** Marks all of the subtotal as removed at `now`, even if it was removed before. */
export function renewedRemoval(one: Written<Subtotal>, now: number): Written<Subtotal> {
  const { added, taken } = one.value;
  return withRemoval(one, { added, taken, upTo: one.dot.counter, until: now + REMOVAL_KEPT_MS });
}

/** Passes the removals in `from` on to the subtotals of the same runs in `store`. */
export function inheriting(store: DotFun<Subtotal>, from: DotFun<Subtotal>): DotFun<Subtotal> {
  let result = store;
  for (const earlier of from) {
    const { removal } = earlier.value;
    if (removal.upTo === 0) continue;
    result = result.map((one) =>
      one.dot.replica === earlier.dot.replica &&
      runOf(one) === runOf(earlier) &&
      isLater(removal, one.value.removal)
        ? withRemoval(one, removal)
        : one,
    );
  }
  return result;
}

/** The same value without runs and removals, for a copy that is never joined again. */
export function plainSubtotals(store: DotFun<Subtotal>): DotFun<Subtotal> {
  return store
    .filter((one) => !isRemoved(one))
    .map(({ dot, value: { added, taken, removal } }) => ({
      dot,
      value: {
        ...subtotals.bottom,
        added: sumOf(added, negated(removal.added)),
        taken: sumOf(taken, negated(removal.taken)),
      },
    }));
}

const net = ({ added, taken }: Amounts): Amount => sumOf(added, negated(taken));

export function counterValue(store: DotFun<Subtotal>): Amount {
  let sum: Amount = 0;
  for (const { value } of store) {
    sum = sumOf(sum, net(value));
    if (value.removal.upTo > 0) sum = sumOf(sum, negated(net(value.removal)));
  }
  return sum;
}

/**
 * Adds `by`, which may be negative. Throws `too-large` as `addAmounts`. Without `namesRun`, a plain subtotal
 * stays plain.
 */
export function counting(
  by: Amount,
  namesRun = true,
  { began, after } = NO_LIFETIME,
): Mutation<DotFun<Subtotal>> {
  return (store, dot) => {
    let { added, taken, since, removal } = subtotals.bottom;
    let replaced: readonly Dot[] = [];
    for (const before of store) {
      if (before.dot.replica !== dot.replica) continue;
      added = addAmounts(added, before.value.added);
      taken = addAmounts(taken, before.value.taken);
      removal = before.value.removal;
      if (namesRun || !isPlain(before.value)) since = runOf(before);
      replaced = appended(replaced, before.dot);
    }
    if (by >= 0) added = addAmounts(added, by);
    else taken = addAmounts(taken, negated(by));
    return { store: [{ dot, value: { added, taken, since, removal, began, after } }], replaced };
  };
}
