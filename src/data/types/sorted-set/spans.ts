/** Converts ranges of scores and members to spans of ranks. */
import type { LexValue, Query, Range } from "./arguments.ts";

export interface Ranked {
  readonly size: number;
  /** How many scores are lower, or with `orEqual` not higher. */
  belowScore(score: number, orEqual: boolean): number;
  belowMember(member: Uint8Array, orEqual: boolean): number;
}

export interface Span {
  /** The lowest rank. */
  readonly from: number;
  readonly count: number;
}

const NOTHING: Span = { from: 0, count: 0 };

const between = (from: number, to: number): Span => (from < to ? { from, count: to - from } : NOTHING);

export function spanOfRange(set: Ranked, { by, min, max }: Range): Span {
  const { size } = set;
  if (by === "rank")
    return between(min < 0 ? Math.max(0, size + min) : min, Math.min(size, (max < 0 ? size + max : max) + 1));
  if (by === "score")
    return between(set.belowScore(min.value, min.open), set.belowScore(max.value, !max.open));
  const below = (value: LexValue, orEqual: boolean): number =>
    value === "-" ? 0 : value === "+" ? size : set.belowMember(value, orEqual);
  return between(below(min.value, min.open), below(max.value, !max.open));
}

export function spanOfQuery(set: Ranked, { range, reverse, offset, limit }: Query): Span {
  const all = spanOfRange(set, range);
  if (offset < 0 || offset >= all.count) return NOTHING;
  const count = limit < 0 ? all.count - offset : Math.min(limit, all.count - offset);
  if (!reverse) return { from: all.from + offset, count };
  return { from: (range.by === "rank" ? set.size - all.from : all.from + all.count - offset) - count, count };
}
