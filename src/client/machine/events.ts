/** What a session has seen of a shard that merges: the causal contexts of nodes' answers, joined. */
import { binaryString } from "../../core/bytes.ts";
import { contextCodec, joinContexts } from "../../core/lattices/causal-context.ts";
import { fromBytes, toBytes } from "../../core/lattices/lattice.ts";

export const NO_EVENTS = new Uint8Array(0);

/** Joins two encoded contexts. Throws `CodecError` for a malformed one. */
export function joinEvents(left: Uint8Array, right: Uint8Array): Uint8Array {
  if (left.length === 0 || binaryString(left) === binaryString(right)) return right;
  if (right.length === 0) return left;
  return toBytes(contextCodec, joinContexts(fromBytes(contextCodec, left), fromBytes(contextCodec, right)));
}
