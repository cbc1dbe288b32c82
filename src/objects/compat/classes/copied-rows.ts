/** In release 0.5.0 `add` and `set` stored a copy, so its programs are told where they now store something else. */
import { ALLOWS, type Published, SERVES } from "../../../api/objects/published.ts";
import type { Names } from "../../../client/keyspaces/names.ts";

/** Outlasts the signatures by which that release is recognized, since no entry of its kind is pruned. */
const SERVED_BY_0_5 = "served-by=0.5";

/** The keyspaces that it has served. */
export const mayExpectCopies = new WeakSet<Names>();

/**
 * Recognizes such a keyspace, and returns the entries to publish for it. Later servers publish their release together
 * with their signatures, and later gateways their `allow`.
 */
export function noteServersOf05(names: Names, all: readonly Published[]): string[] {
  const firstOf = (matches: (entry: string) => boolean): number =>
    all.reduce((time, { entry, first }) => (matches(entry) ? Math.min(time, first) : time), Infinity);
  const isMarked = all.some(({ entry }) => entry === SERVED_BY_0_5);
  const firstOfLater = firstOf((entry) => entry.startsWith(SERVES) || entry.startsWith(ALLOWS));
  if (!isMarked && firstOf((entry) => /^\S+ \[/.test(entry)) >= firstOfLater) return [];
  mayExpectCopies.add(names);
  return isMarked ? [] : [SERVED_BY_0_5];
}
