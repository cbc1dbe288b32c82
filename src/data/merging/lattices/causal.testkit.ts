/**
 * Stores by key in one causal context, as whole states with deltas: what a shard's items are to come to,
 * whatever way they are kept (Almeida et al. 2018: Causal, and ORMap). A removal takes away what its replica
 * has seen under the key.
 */
import { CodecError } from "../../../core/bytes.ts";
import type { ReplicaId } from "../../../core/ids.ts";
import {
  type CausalContext,
  causalContexts,
  contextOf,
  EMPTY_CONTEXT,
  knows,
  nextDot,
} from "../../../core/lattices/causal-context.ts";
import { maps, texts } from "../../../core/lattices/encoding.ts";
import { lattice, type Lattice } from "../../../core/lattices/lattice.ts";
import type { DotStore, Mutation } from "./dot-store.ts";

type DotMap<Inner> = ReadonlyMap<string, Inner>;

/** Stores by key. A key whose store is empty is not there. */
export function dotMap<Inner>(inner: DotStore<Inner>): DotStore<DotMap<Inner>> {
  const codec = maps(texts, inner);
  return {
    empty: new Map(),
    isEmpty: (store) => store.size === 0,
    dots: (store) => [...store.values()].flatMap((part) => inner.dots(part)),
    join(left, leftKnows, right, rightKnows) {
      const joined = new Map<string, Inner>();
      for (const [key, mine] of left) {
        const part = inner.join(mine, leftKnows, right.get(key) ?? inner.empty, rightKnows);
        if (!inner.isEmpty(part)) joined.set(key, part);
      }
      for (const [key, other] of right) {
        if (left.has(key)) continue;
        const part = inner.join(inner.empty, leftKnows, other, rightKnows);
        if (!inner.isEmpty(part)) joined.set(key, part);
      }
      return joined;
    },
    leq(left, leftKnows, right) {
      for (const [key, other] of right)
        if (!inner.leq(left.get(key) ?? inner.empty, leftKnows, other)) return false;
      return true;
    },
    encode: codec.encode,
    decode(reader) {
      const store = codec.decode(reader);
      for (const part of store.values())
        if (inner.isEmpty(part)) throw new CodecError("a key without a store");
      return store;
    },
  };
}

/** A store in its context: the papers' Causal. */
export interface Causal<Store> {
  readonly store: Store;
  readonly context: CausalContext;
}

export function causal<Store>(name: string, stores: DotStore<Store>): Lattice<Causal<Store>> {
  return lattice({
    name,
    bottom: { store: stores.empty, context: EMPTY_CONTEXT },
    join: (left, right) => ({
      store: stores.join(left.store, left.context, right.store, right.context),
      context: causalContexts.join(left.context, right.context),
    }),
    leq: (left, right) =>
      causalContexts.leq(left.context, right.context) && stores.leq(left.store, left.context, right.store),
    encode(writer, state) {
      causalContexts.encode(writer, state.context);
      stores.encode(writer, state.store);
    },
    decode(reader) {
      const context = causalContexts.decode(reader);
      const store = stores.decode(reader);
      const seen = new Map<ReplicaId, Set<number>>();
      for (const dot of stores.dots(store)) {
        const counters = seen.get(dot.replica) ?? new Set();
        if (counters.has(dot.counter)) throw new CodecError("one dot at two places");
        if (!knows(context, dot)) throw new CodecError("a dot outside of its context");
        seen.set(dot.replica, counters.add(dot.counter));
      }
      return { store, context };
    },
  });
}

export type Keyed<Inner> = Causal<DotMap<Inner>>;

/** The delta of an operation of a replica on what is under the key. */
export function change<Inner>(
  inner: DotStore<Inner>,
  state: Keyed<Inner>,
  replica: ReplicaId,
  key: string,
  mutation: Mutation<Inner>,
): Keyed<Inner> {
  const part = state.store.get(key) ?? inner.empty;
  const { store, replaced } = mutation(part, nextDot(state.context, replica));
  return {
    store: inner.isEmpty(store) ? new Map() : new Map([[key, store]]),
    context: contextOf([...inner.dots(store), ...replaced]),
  };
}

/** The delta that removes the key; names nothing, and so has no effect, where the key is not seen. */
export function remove<Inner>(inner: DotStore<Inner>, state: Keyed<Inner>, key: string): Keyed<Inner> {
  return { store: new Map(), context: contextOf(inner.dots(state.store.get(key) ?? inner.empty)) };
}
