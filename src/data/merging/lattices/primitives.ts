/**
 * The lattices that others are made of (Baquero et al. 2015, "Composition in state-based
 * replicated data types"): one point, and the greater of two.
 */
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
