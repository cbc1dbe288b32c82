/**
 * The lattices that others are made of (Baquero et al. 2015, "Composition in state-based
 * replicated data types"): one point, the greater of two, and maps that join key by key.
 */
import { maps } from "../../../core/lattices/encoding.ts";
import { type Codec, lattice, type Lattice } from "../../../core/lattices/lattice.ts";

/** One state: nothing to know. The value of a set's elements. */
export const unit: Lattice<null> = lattice({
  name: "unit",
  bottom: null,
  join: () => null,
  leq: () => true,
  encode: () => undefined,
  decode: () => null,
});

/** A total order as a lattice: the join is the greater. */
export function chain<T>(
  name: string,
  bottom: T,
  compare: (left: T, right: T) => number,
  codec: Codec<T>,
): Lattice<T> {
  return lattice({
    name,
    bottom,
    join: (left, right) => (compare(left, right) >= 0 ? left : right),
    leq: (left, right) => compare(left, right) <= 0,
    encode: codec.encode,
    decode: codec.decode,
  });
}

/** A lattice, or an order with joins that lacks a bottom. */
export type Joinable<V> = Omit<Lattice<V>, "bottom" | "equals">;

/** Maps that join key by key. An absent key is below every value, including the values' bottom. */
export function pointwise<K extends string | number, V>(
  name: string,
  keys: Codec<K>,
  values: Joinable<V>,
): Lattice<ReadonlyMap<K, V>> {
  return lattice({
    name,
    bottom: new Map<K, V>(),
    join(left, right) {
      const [larger, smaller] = left.size >= right.size ? [left, right] : [right, left];
      if (smaller.size === 0) return larger;
      const joined = new Map(larger);
      for (const [key, value] of smaller) {
        const other = joined.get(key);
        joined.set(key, other === undefined ? value : values.join(other, value));
      }
      return joined;
    },
    leq(left, right) {
      if (left.size > right.size) return false;
      for (const [key, value] of left) {
        const other = right.get(key);
        if (other === undefined || !values.leq(value, other)) return false;
      }
      return true;
    },
    ...maps(keys, values),
  });
}
