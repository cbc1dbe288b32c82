/** The public type of sorted sets in merging keyspaces. */
import type { MergingReadOptions, MergingWriteOptions } from "../calls/options.ts";
import type { MergingKeyspace, MergingPageSize } from "../keyspaces/merging.ts";
import type { Scored, ScoreOrder, ScoreQuery, ScoreRange, TextQuery, TextRange } from "./operations.ts";

/**
 * Sorted sets that merge member by member. Ranks and ranges sort the whole set, of at most 100,000 members.
 */
export interface MergingSortedSetKeyspace<In, Out = In> extends Omit<
  MergingKeyspace,
  "expire" | "persist" | "expiresIn"
> {
  /**
   * Returns whether the member is new. With `conflicts` `max` or `min`, only a higher or lower score replaces
   * the old one.
   */
  add(key: string, member: In, score: number, options?: MergingWriteOptions): Promise<boolean>;
  addAll(key: string, entries: readonly Scored<In>[], options?: MergingWriteOptions): Promise<number>;
  /** Adds an integer to the score. As for counters, not retried after an unknown outcome. */
  increment(key: string, member: In, by?: number, options?: MergingWriteOptions): Promise<number>;
  remove(key: string, member: In, options?: MergingWriteOptions): Promise<boolean>;
  removeAll(key: string, members: readonly In[], options?: MergingWriteOptions): Promise<number>;
  removeRange(key: string, range: ScoreRange, options?: MergingWriteOptions): Promise<number>;
  /** Keeps the `keep` lowest members that the replica has, or with `reverse` the highest. */
  trim(key: string, keep: number, options?: ScoreOrder & MergingWriteOptions): Promise<number>;
  clear(key: string, options?: MergingWriteOptions): Promise<boolean>;
  score(key: string, member: In, options?: MergingReadOptions): Promise<number | undefined>;
  scores(key: string, members: readonly In[], options?: MergingReadOptions): Promise<(number | undefined)[]>;
  rank(key: string, member: In, options?: ScoreOrder & MergingReadOptions): Promise<number | undefined>;
  size(key: string, options?: ScoreRange & MergingReadOptions): Promise<number>;
  range(key: string, options?: ScoreQuery & MergingReadOptions): Promise<Scored<Out>[]>;
  rangeByText(key: string, options?: TextQuery & MergingReadOptions): Promise<Out[]>;
  sizeByText(key: string, options: TextRange & MergingReadOptions): Promise<number>;
  removeByText(key: string, range: TextRange, options?: MergingWriteOptions): Promise<number>;
  entries(
    key: string,
    options?: MergingPageSize & MergingReadOptions,
  ): AsyncGenerator<Scored<Out>, void, undefined>;
}
