/** In release 0.5.0 `add` and `set` stored a copy, so its programs are told where they now store something else. */
import { ALLOWS, type Published, SERVES } from "../../../api/objects/published.ts";
import type { Names } from "../../../client/schema/names.ts";

/** The keyspaces that it has served. */
export const mayExpectCopies = new WeakSet<Names>();

/**
 * One signature that it has published, if any, which is never pruned. Later servers publish their release together
 * with their signatures, and later gateways their `allow`.
 */
export function signatureOf05(all: readonly Published[]): Published[] {
  const firstOfLater = all
    .filter(({ entry }) => entry.startsWith(SERVES) || entry.startsWith(ALLOWS))
    .reduce((time, { first }) => Math.min(time, first), Infinity);
  return all
    .filter(({ entry, first }) => first < firstOfLater && /^\S+ \[/.test(entry))
    .sort((a, b) => (a.entry < b.entry ? -1 : 1))
    .slice(0, 1);
}
