/**
 * How watchers keep the changes of a key in order when it moves to another shard
 * (src/data/shard/ranges/SPEC.md, M8).
 */
import type { GroupId } from "../ids.ts";

/** An event without changes: keys have left the shard, or have arrived. */
export interface Crossing {
  readonly revision: number;
  readonly changes: readonly never[];
  /** For an arrival: the shard and revision at which the keys left. */
  readonly follows?: { readonly group: GroupId; readonly revision: number };
}

/** A watch that stopped at an arrival, to wait for the source shard, is reopened after this time. */
export const CROSSING_RETRY_MS = 25;

/**
 * The revision up to which these events may be delivered, given how far the other shards have been delivered.
 */
export function deliverableUpTo(
  events: readonly Omit<Crossing, "changes">[],
  upTo: number,
  positionOf: (group: GroupId) => number,
): number {
  const early = events.find(
    ({ follows }) => follows !== undefined && positionOf(follows.group) < follows.revision,
  );
  return early === undefined ? upTo : early.revision - 1;
}

/**
 * Nodes up to 1.4.0 add this to the revisions of a watch that has missed a resharding. No shard counts so far, and
 * clients take such a revision for `RESHARDED` (R9).
 */
export const MERGED_REVISIONS = 2 ** 52;
