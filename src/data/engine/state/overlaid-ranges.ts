/** Loads ranges from a store below changes that it has not got yet. */
import type { LoadedRange, LoadedRecord, RangeRequest } from "../../../core/records.ts";

/** The changes of one space by id; null means deleted. */
export type Changes = ReadonlyMap<string, Uint8Array | null>;

/** The range to load from the store, if so many records of the space have changed. */
export function widen(request: RangeRequest, changed: number): RangeRequest {
  if (request.ranks === undefined) return { ...request, limit: request.limit + changed };
  const ranks = widenRanks(request.ranks, changed);
  return { ...request, limit: Math.max(ranks.length, request.limit + changed), ranks };
}

/** The range with the changes, from what was loaded for `widen`. */
export function merge(
  { from, limit, ranks }: RangeRequest,
  loaded: LoadedRange,
  changes: Changes,
  isStored: (id: string) => boolean,
): LoadedRange {
  if (ranks !== undefined) return mergeRanks(ranks, changes, loaded, isStored);
  const end = loaded.more ? loaded.entries.at(-1)?.id : undefined;
  const entries = loaded.entries.filter(({ id }) => !changes.has(id));
  for (const [id, value] of changes) {
    if (value !== null && id >= from && (end === undefined || id <= end)) entries.push({ id, value });
  }
  entries.sort((a, b) => (a.id < b.id ? -1 : 1));
  return { entries: entries.slice(0, limit), more: loaded.more || entries.length > limit };
}

// Finds records by rank in a whole space that has changes in an overlay. The result is exactly what the store
// would answer after the changes, because a trial run and the real one must draw the same elements.

const NO_VALUE = new Uint8Array(0);

/** The stored ranks that so many changes may shift to one of `ranks`, and their neighbours. */
function widenRanks(ranks: readonly number[], changes: number): readonly number[] {
  if (changes === 0) return ranks;
  const widened: number[] = [];
  let next = 0;
  for (const rank of ranks)
    for (next = Math.max(next, rank - changes - 1); next <= rank + changes; next++) widened.push(next);
  return widened;
}

/** `loaded`: what the store answered for the widened ranks. */
function mergeRanks(
  ranks: readonly number[],
  changes: Changes,
  { entries, more }: LoadedRange,
  isStored: (id: string) => boolean,
): LoadedRange {
  const widened = widenRanks(ranks, changes.size);
  const wanted = new Set(ranks);
  const changed = [...changes.keys()].sort();
  const found: LoadedRecord[] = [];
  // Records that were added before the current place, less those that were deleted.
  let shift = 0;
  let next = 0;
  for (let at = 0; at <= entries.length; at++) {
    const entry = entries[at];
    const afterPrevious = at === 0 ? 0 : widened[at - 1]! + 1;
    // The rank of an added record is known only between stored ones that are neighbours.
    const isAdjacent = widened[at] === afterPrevious && (entry !== undefined || !more);
    for (; next < changed.length; next++) {
      const id = changed[next]!;
      if (entry !== undefined && id >= entry.id) break;
      const change = Number(changes.get(id) !== null) - Number(isStored(id));
      if (change > 0 && isAdjacent && wanted.has(afterPrevious + shift)) found.push({ id, value: NO_VALUE });
      shift += change;
    }
    if (entry !== undefined && changes.get(entry.id) !== null && wanted.has(widened[at]! + shift))
      found.push(entry);
  }
  return { entries: found, more };
}
