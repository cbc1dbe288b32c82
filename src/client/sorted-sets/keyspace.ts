/** A keyspace with a sorted set for each key. */
import type { Caller } from "../calls/caller.ts";
import { READ_OPTIONS, type ReadOptions, type WriteOptions } from "../calls/options.ts";
import { numberOf } from "../calls/replies.ts";
import { textOf } from "../../api/types/replies.ts";
import { type ElementOptions, elements } from "../keyspaces/elements.ts";
import { KEY_READS, KEY_WRITE_OPTIONS, KEY_WRITES, Keyspace, notAString } from "../keyspaces/keyspace.ts";
import type { Names } from "../schema/names.ts";
import type { Values } from "../schema/values.ts";
import { type Scoped, scoped, type TransactionScope, WITHIN } from "../transactions/scope.ts";
import type { Watch, WatchOptions } from "../watch/watch.ts";
import {
  type ScoreCondition,
  type Scored,
  type ScoreOrder,
  type ScoreQuery,
  type ScoreRange,
  SortedSetOperations,
  type TextQuery,
  type TextRange,
  type Weighting,
  WEIGHTING,
  weightingOf,
} from "./operations.ts";
import { readAcross, writeAcross } from "../calls/across-shards.ts";
import type { Combination } from "../../api/types/set/combining.ts";
import { combining } from "../keyspaces/algebra.ts";
import type { Area, Nearby } from "./places.ts";
import type { Place } from "../../api/types/sorted-set/calls.ts";
import { checkOptions } from "../calls/check-options.ts";

/** The reads available in transactions. */
const READS = [
  ...KEY_READS,
  "score",
  "scores",
  "rank",
  "size",
  "range",
  "rangeByText",
  "sizeByText",
  "place",
  "distance",
  "nearby",
] as const;
const WRITES = [
  ...KEY_WRITES,
  "add",
  "addAll",
  "increment",
  "remove",
  "removeAll",
  "removeRange",
  "removeByText",
  "addPlace",
  "trim",
  "clear",
] as const;

/** Ranks, counts and any `offset` take O(log n) time. */
export class SortedSetKeyspace<In, Out = In, Choices = unknown> extends Keyspace<
  SortedSetOperations<In, Out>,
  Choices
> {
  constructor(caller: Caller, names: Names, values: Values<In, Out>) {
    super(caller, new SortedSetOperations(names, values), "zset");
  }

  [WITHIN](
    scope: TransactionScope,
  ): Scoped<SortedSetOperations<In, Out>, (typeof READS)[number], (typeof WRITES)[number]> {
    return scoped(this.operations, scope, READS, WRITES);
  }

  /** Adds a member or updates its score. Returns whether it is new; with `only`, whether anything changed. */
  add(
    key: string,
    member: In,
    score: number,
    options?: ScoreCondition & WriteOptions & Choices,
  ): Promise<boolean> {
    return this.writing((at) => at.add(key, member, score, options), options);
  }

  /** Adds one or more members. Returns how many are new; with `only`, how many are new or changed. */
  addAll(
    key: string,
    entries: readonly Scored<In>[],
    options?: ScoreCondition & WriteOptions & Choices,
  ): Promise<number> {
    return this.writing((at) => at.addAll(key, entries, options), options);
  }

  /** Adds to a member's score, and returns the new score. A missing member starts at 0. */
  increment(key: string, member: In, by = 1, options?: WriteOptions & Choices): Promise<number> {
    return this.writing((at) => at.increment(key, member, by), options, "additive");
  }

  /** Removes a member. Returns whether it was in the set. Removing the last member deletes the key. */
  remove(key: string, member: In, options?: WriteOptions & Choices): Promise<boolean> {
    return this.writing((at) => at.remove(key, member), options);
  }

  /** Removes members. Returns how many were in the set. */
  removeAll(key: string, members: readonly In[], options?: WriteOptions & Choices): Promise<number> {
    return this.writing((at) => at.removeAll(key, members), options);
  }

  /** Removes the members in a score range. Returns their number. */
  removeRange(key: string, range: ScoreRange, options?: WriteOptions & Choices): Promise<number> {
    return this.writing((at) => at.removeRange(key, range), options);
  }

  /** Keeps the `keep` lowest members, or with `reverse` the highest. Returns how many were removed. */
  trim(key: string, keep: number, options?: ScoreOrder & WriteOptions & Choices): Promise<number> {
    return this.writing((at) => at.trim(key, keep, options), options);
  }

  /** Takes out up to `count` members, the lowest first. */
  popMin(key: string, count = 1, options?: WriteOptions & Choices): Promise<Scored<Out>[]> {
    return this.writing((at) => at.popMin(key, count), options);
  }

  /** Takes out up to `count` members, the highest first. */
  popMax(key: string, count = 1, options?: WriteOptions & Choices): Promise<Scored<Out>[]> {
    return this.writing((at) => at.popMax(key, count), options);
  }

  /** Deletes the whole sorted set. Returns whether it existed. */
  clear(key: string, options?: WriteOptions & Choices): Promise<boolean> {
    return this.writing((at) => at.clear(key), options);
  }

  /** Returns the member's score, or undefined if it is missing. */
  score(key: string, member: In, options?: ReadOptions): Promise<number | undefined> {
    return this.reading((at) => at.score(key, member), options);
  }

  /** Like `score`, for several members in their order. */
  scores(key: string, members: readonly In[], options?: ReadOptions): Promise<(number | undefined)[]> {
    return this.reading((at) => at.scores(key, members), options);
  }

  /** Returns the number of members before this one. */
  rank(key: string, member: In, options?: ScoreOrder & ReadOptions): Promise<number | undefined> {
    return this.reading((at) => at.rank(key, member, options), options);
  }

  /** Returns the number of members, in total or within a range. */
  size(key: string, options?: ScoreRange & ReadOptions): Promise<number> {
    return this.reading((at) => at.size(key, options), options);
  }

  /** Reads members in order, atomically: at most a million and 64 MiB. */
  range(key: string, options?: ScoreQuery & ReadOptions): Promise<Scored<Out>[]> {
    return this.reading((at) => at.range(key, options), options);
  }

  /** Reads a lexicographic range. All members must have the same score and use `codec: text()`. */
  rangeByText(key: string, options?: TextQuery & ReadOptions): Promise<Out[]> {
    return this.reading((at) => at.rangeByText(key, options), options);
  }

  /** Counts the members in a lexicographic range. */
  sizeByText(key: string, options: TextRange & ReadOptions): Promise<number> {
    return this.reading((at) => at.sizeByText(key, options), options);
  }

  /** Removes a lexicographic range. Returns how many members were removed. */
  removeByText(key: string, range: TextRange, options?: WriteOptions & Choices): Promise<number> {
    return this.writing((at) => at.removeByText(key, range), options);
  }

  /** Adds a member with a score that encodes the place. Returns whether it is new. */
  addPlace(key: string, member: In, place: Place, options?: WriteOptions & Choices): Promise<boolean> {
    return this.writing((at) => at.addPlace(key, member, place), options);
  }

  /** Returns the member's place, or undefined if it is missing. */
  place(key: string, member: In, options?: ReadOptions): Promise<Place | undefined> {
    return this.reading((at) => at.place(key, member), options);
  }

  /** Returns the distance in metres, or undefined unless both are members. */
  distance(key: string, from: In, to: In, options?: ReadOptions): Promise<number | undefined> {
    return this.reading((at) => at.distance(key, from, to), options);
  }

  /** The members within the area, the nearest first. */
  nearby(key: string, area: Area, options?: ReadOptions): Promise<Nearby<Out>[]> {
    return this.reading((at) => at.nearby(key, area), options);
  }

  /**
   * Returns the union, intersection or difference of sorted sets in any shards, read atomically, lowest score
   * first. Not available in batches and transactions.
   */
  async combine(
    how: Combination,
    sources: readonly string[],
    options?: Weighting & ReadOptions,
  ): Promise<Scored<Out>[]> {
    checkOptions(options, WEIGHTING, READ_OPTIONS);
    const words = [...weightingOf(how, sources.length, options), "withscores"];
    const command = combining("z", this.operations.names, { how, sources, words });
    return this.operations.entries(await readAcross(this.caller, command, options));
  }

  /** Like `combine`, but stores the result in `destination`, replacing it. Returns its size. */
  async combineInto(
    destination: string,
    how: Combination,
    sources: readonly string[],
    options?: Weighting & WriteOptions & Choices,
  ): Promise<number> {
    checkOptions(options, WEIGHTING, KEY_WRITE_OPTIONS);
    const words = weightingOf(how, sources.length, options);
    const command = combining("z", this.operations.names, { how, sources, destination, words });
    return numberOf(await writeAcross(this.caller, command, options));
  }

  /**
   * Iterates over the members in no particular order. A member that exists throughout is returned exactly
   * once, even if its score changes.
   */
  async *entries(key: string, options: ElementOptions = {}): AsyncGenerator<Scored<Out>, void, undefined> {
    for await (const page of elements(this.caller, ".zscan", this.operations.names, key, options)) {
      for (let at = 0; at < page.length; at += 2) {
        const score = Number(textOf(page[at + 1]!).replace("inf", "Infinity"));
        yield { member: this.operations.decoded(page[at]!), score };
      }
    }
  }

  /** Watches for keys whose members or scores change. Changes carry no values. */
  watch(options?: WatchOptions): Watch<never> {
    return this.watching(notAString, options);
  }
}
