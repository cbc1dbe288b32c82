/**
 * Dot stores: data tagged with the dots of the events that wrote it (Almeida et al. 2018, causal
 * delta-CRDTs). With a causal context they form a lattice in which **removal leaves nothing behind**: a dot
 * in the context but not in the store has been removed, so an old state cannot resurrect it and no tombstone
 * is needed.
 */
import { CodecError } from "../../../core/bytes.ts";
import { type CausalContext, compareDots, type Dot, knows } from "../../../core/lattices/causal-context.ts";
import { counts, readPositive, replicas } from "../../../core/lattices/encoding.ts";
import type { Codec, Lattice } from "../../../core/lattices/lattice.ts";
import { unit } from "./primitives.ts";

/** A kind of store; every operation on two stores sees the contexts that they stand in. */
export interface DotStore<Store> extends Codec<Store> {
  readonly empty: Store;
  isEmpty(store: Store): boolean;
  dots(store: Store): readonly Dot[];
  join(left: Store, leftKnows: CausalContext, right: Store, rightKnows: CausalContext): Store;
  /** Given that the left context is contained in the right one. */
  leq(left: Store, leftKnows: CausalContext, right: Store): boolean;
}

export interface Written<V> {
  readonly dot: Dot;
  readonly value: V;
}

/** Values by the dot that wrote them, ascending: the papers' DotFun. */
export type DotFun<V> = readonly Written<V>[];

const NONE: readonly never[] = [];

/**
 * `push` for a list under construction. Most lists have at most one element, and the first `push` would
 * allocate room for 17.
 */
export function appended<T>(list: readonly T[], element: T): readonly T[] {
  if (list.length === 0) return [element];
  (list as T[]).push(element);
  return list;
}

export function dotFun<V>(values: Lattice<V>): DotStore<DotFun<V>> {
  return {
    empty: NONE,
    isEmpty: (store) => store.length === 0,
    dots: (store) => (store.length === 0 ? NONE : store.map((written) => written.dot)),
    join(left, leftKnows, right, rightKnows) {
      let joined: DotFun<V> = NONE;
      let l = 0;
      let r = 0;
      while (l < left.length || r < right.length) {
        const mine = l < left.length ? left[l] : undefined;
        const other = r < right.length ? right[r] : undefined;
        const order = mine === undefined ? 1 : other === undefined ? -1 : compareDots(mine.dot, other.dot);
        if (order === 0)
          joined = appended(joined, { dot: mine!.dot, value: values.join(mine!.value, other!.value) });
        else if (order < 0 && !knows(rightKnows, mine!.dot)) joined = appended(joined, mine!);
        else if (order > 0 && !knows(leftKnows, other!.dot)) joined = appended(joined, other!);
        if (order <= 0) l++;
        if (order >= 0) r++;
      }
      return joined;
    },
    leq(left, leftKnows, right) {
      return right.every(({ dot, value }) => {
        const mine = left.find((written) => compareDots(written.dot, dot) === 0);
        return mine === undefined ? !knows(leftKnows, dot) : values.leq(mine.value, value);
      });
    },
    encode(writer, store) {
      writer.varint(store.length);
      for (const { dot, value } of store) {
        replicas.encode(writer, dot.replica);
        writer.varint(dot.counter);
        values.encode(writer, value);
      }
    },
    decode(reader) {
      let store: DotFun<V> = NONE;
      for (let left = counts.decode(reader); left > 0; left--) {
        const dot = { replica: replicas.decode(reader), counter: readPositive(reader) };
        const last = store.at(-1);
        if (last !== undefined && compareDots(last.dot, dot) >= 0) throw new CodecError("dots out of order");
        store = appended(store, { dot, value: values.decode(reader) });
      }
      return store;
    },
  };
}

/** Which events have happened: the papers' DotSet. */
export const dotSets = dotFun(unit);

/**
 * Applies a local change: removes the replaced dots and adds the written value under a new dot. Equivalent to
 * joining the change's delta, but needs no contexts.
 */
export function changed<V>(
  store: DotFun<V>,
  written: DotFun<V>,
  replaced: readonly Dot[],
): readonly Written<V>[] {
  let kept: DotFun<V> = NONE;
  for (const one of store) if (!includesDot(replaced, one.dot)) kept = appended(kept, one);
  if (kept.length === 0) return written;
  if (written.length === 0) return kept;
  // Insertion sort: `sort` has a high start-up cost, and there are only two or three elements.
  const all = kept as Written<V>[];
  for (const one of written) {
    let at = all.length;
    for (; at > 0 && compareDots(all[at - 1]!.dot, one.dot) > 0; at--) all[at] = all[at - 1]!;
    all[at] = one;
  }
  return all;
}

export function includesDot(dots: readonly Dot[], dot: Dot): boolean {
  for (const other of dots) if (compareDots(dot, other) === 0) return true;
  return false;
}

/** What an operation writes, under the dot that it was given or under none, and the dots that it replaces. */
export interface Change<Store> {
  readonly store: Store;
  readonly replaced: readonly Dot[];
}

/** An operation on a store. `dot` is the operation's own. */
export type Mutation<Store> = (store: Store, dot: Dot) => Change<Store>;
