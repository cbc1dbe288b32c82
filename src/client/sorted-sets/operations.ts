/** The commands of a sorted set, for calls, batches and transactions. */
import type { Word } from "../../api/types/call.ts";
import { type Combination, weightingWords } from "../../api/types/set/combining.ts";
import * as sortedSetCalls from "../../api/types/sorted-set/calls.ts";
import type { Place } from "../../api/types/sorted-set/calls.ts";
import { KvorumError } from "../../core/errors.ts";
import { lexBounds } from "../../core/keys/lex-bounds.ts";
import type { Reply } from "../../core/reply.ts";
import { checkOptions, checkRange, type OptionNames } from "../calls/check-options.ts";
import { nameText } from "../calls/name-text.ts";
import { type Args, checkedCount, type Operation } from "../calls/operation.ts";
import { encodedAll, withValue, withValues } from "../keyspaces/encoded.ts";
import { isOneElement, KeyOperations, orUndefined } from "../keyspaces/keyspace.ts";
import type { Names } from "../schema/names.ts";
import { encodeText } from "../calls/utf8.ts";
import type { Values } from "../schema/values.ts";
import type { Area, Nearby } from "./places.ts";

export interface Scored<T> {
  readonly member: T;
  readonly score: number;
}

export interface ScoreCondition {
  /**
   * `new` only adds members, and `existing` only updates them. `higher` and `lower` change a score only in
   * that direction, and still add new members.
   */
  readonly only?: "new" | "existing" | "higher" | "lower";
}

/** `min` and `max` include their score, `above` and `below` do not. Default: all scores. */
export type ScoreRange = (
  | { readonly min?: number; readonly above?: never }
  | { readonly above: number; readonly min?: never }
) &
  ({ readonly max?: number; readonly below?: never } | { readonly below: number; readonly max?: never });

export interface ScoreOrder {
  /** From the highest score down. */
  readonly reverse?: boolean;
}

interface Paging extends ScoreOrder {
  /** Members to skip, which costs nothing. */
  readonly offset?: number;
  readonly limit?: number;
}

export type ScoreQuery = ScoreRange & Paging;

/**
 * A bytewise range of members with equal scores. `min` and `max` are inclusive, `above` and `below`
 * exclusive; all given bounds apply.
 */
export interface TextRange {
  readonly prefix?: string;
  readonly min?: string;
  readonly max?: string;
  readonly above?: string;
  readonly below?: string;
}

export type TextQuery = TextRange & Paging;

/** How scores are combined. Not for a difference, which keeps the scores of the first set. */
export interface Weighting {
  /** A factor for each source. Default 1. */
  readonly weights?: readonly number[];
  /** How a member's weighted scores are aggregated. Default `sum`. */
  readonly aggregate?: "sum" | "min" | "max";
}

const CONDITION: OptionNames<ScoreCondition> = { only: "nx xx gt lt condition" };
const ORDER: OptionNames<ScoreOrder> = { reverse: "rev desc descending" };
const PAGING: OptionNames<Paging> = { ...ORDER, offset: "skip", limit: "count take" };
const SCORE_RANGE: OptionNames<ScoreRange> = {
  min: "from start gte minScore",
  max: "to end stop lte maxScore",
  above: "gt",
  below: "lt",
};
const TEXT_RANGE: OptionNames<TextRange> = { ...SCORE_RANGE, prefix: "match startsWith" };
const SCORE_QUERY: OptionNames<ScoreQuery> = { ...SCORE_RANGE, ...PAGING };
const TEXT_QUERY: OptionNames<TextQuery> = { ...TEXT_RANGE, ...PAGING };
const AREA: OptionNames<Area> = {
  longitude: "lon lng",
  latitude: "lat",
  radius: "",
  width: "",
  height: "",
  limit: "count",
};
export const WEIGHTING: OptionNames<Weighting> = { weights: "", aggregate: "aggregation" };

/** Builds the operations of a `batch`, which do what the methods of `SortedSetKeyspace` do. */
export class SortedSetOperations<In, Out> extends KeyOperations {
  readonly #values: Values<In, Out>;

  constructor(names: Names, values: Values<In, Out>) {
    super(names);
    this.#values = values;
  }

  add(key: string, member: In, score: number, condition: ScoreCondition = {}): Operation<boolean> {
    const call = this.#adding([{ member, score }], condition);
    return this.write(key, call, isOneElement).taking(condition, CONDITION);
  }

  addAll(key: string, entries: readonly Scored<In>[], condition: ScoreCondition = {}): Operation<number> {
    return this.write(key, this.#adding(entries, condition)).taking(condition, CONDITION);
  }

  increment(key: string, member: In, by = 1): Operation<number> {
    const amount = scoreText(by);
    const call = withValue(this.#values.encode(member), (bytes) => sortedSetCalls.increment(bytes, amount));
    return this.write(key, call);
  }

  remove(key: string, member: In): Operation<boolean> {
    return this.write(key, withValues(this.#encoded([member]), sortedSetCalls.remove), isOneElement);
  }

  removeAll(key: string, members: readonly In[]): Operation<number> {
    return this.write(key, withValues(this.#encoded(members), sortedSetCalls.remove));
  }

  removeRange(key: string, range: ScoreRange): Operation<number> {
    checkRange(range, SCORE_RANGE);
    return this.write(key, sortedSetCalls.removeByScore(boundsOf(range)));
  }

  trim(key: string, keep: number, order: ScoreOrder = {}): Operation<number> {
    return this.write(key, sortedSetCalls.trim(checkedCount(keep), order.reverse)).taking(order, ORDER);
  }

  popMin(key: string, count = 1): Operation<Scored<Out>[]> {
    return this.write(key, sortedSetCalls.pop(checkedCount(count)), this.#entries);
  }

  popMax(key: string, count = 1): Operation<Scored<Out>[]> {
    return this.write(key, sortedSetCalls.pop(checkedCount(count), true), this.#entries);
  }

  score(key: string, member: In): Operation<number | undefined> {
    return this.read(key, withValue(this.#values.encode(member), sortedSetCalls.score), orUndefined);
  }

  scores(key: string, members: readonly In[]): Operation<(number | undefined)[]> {
    const call = withValues(this.#encoded(members), sortedSetCalls.scores);
    return this.read(key, call, (scores) => scores.map(orUndefined));
  }

  rank(key: string, member: In, order: ScoreOrder = {}): Operation<number | undefined> {
    const call = withValue(this.#values.encode(member), (bytes) => sortedSetCalls.rank(bytes, order.reverse));
    return this.read(key, call, orUndefined).taking(order, ORDER);
  }

  size(key: string, range: ScoreRange = {}): Operation<number> {
    // Where replicas merge, ZCOUNT loads all members.
    const isWhole = (range.min ?? range.max ?? range.above ?? range.below) === undefined;
    const call = isWhole ? sortedSetCalls.size() : sortedSetCalls.countByScore(boundsOf(range));
    return this.read(key, call).taking(range, SCORE_RANGE);
  }

  range(key: string, query: ScoreQuery = {}): Operation<Scored<Out>[]> {
    const call = sortedSetCalls.rangeByScore(boundsOf(query), pageOf(query));
    return this.read(key, call, this.#entries).taking(query, SCORE_QUERY);
  }

  rangeByText(key: string, query: TextQuery = {}): Operation<Out[]> {
    const call = sortedSetCalls.rangeByText(this.#textBounds(query), pageOf(query));
    const decoded = (members: Args): Out[] => members.map((member) => this.decoded(member));
    return this.read(key, call, decoded).taking(query, TEXT_QUERY);
  }

  sizeByText(key: string, range: TextRange): Operation<number> {
    return this.read(key, sortedSetCalls.countByText(this.#textBounds(range))).taking(range, TEXT_RANGE);
  }

  removeByText(key: string, range: TextRange): Operation<number> {
    checkRange(range, TEXT_RANGE);
    return this.write(key, sortedSetCalls.removeByText(this.#textBounds(range)));
  }

  addPlace(key: string, member: In, { longitude, latitude }: Place): Operation<boolean> {
    const call = withValue(this.#values.encode(member), (bytes) =>
      sortedSetCalls.addPlaces([{ longitude, latitude, member: bytes }]),
    );
    return this.write(key, call, isOneElement);
  }

  place(key: string, member: In): Operation<Place | undefined> {
    return this.read(key, withValue(this.#values.encode(member), sortedSetCalls.place), orUndefined);
  }

  distance(key: string, from: In, to: In): Operation<number | undefined> {
    return this.read(key, withValues(this.#encoded([from, to]), sortedSetCalls.distance), orUndefined);
  }

  nearby(key: string, area: Area): Operation<Nearby<Out>[]> {
    checkOptions(area, AREA);
    const { limit = Infinity } = area;
    const call = sortedSetCalls.nearby(area, area, limit === Infinity ? undefined : checkedCount(limit));
    return this.read(key, call, (found) =>
      found.map((one) => ({ ...one, member: this.decoded(one.member) })),
    );
  }

  #textBounds(range: TextRange): Args {
    if (this.#values.codecName !== "json" && this.#values.codecName !== "richJson")
      return lexBounds(range, (bound) => encodeText(nameText(bound, "A bound")));
    throw new KvorumError(
      "contradiction",
      "Members stored as JSON do not sort as their text: declare sortedSet({ codec: text() }).",
    );
  }

  /** @internal */
  decoded(member: Uint8Array): Out {
    return this.#values.decode(member);
  }

  /** @internal */
  readonly entries = (reply: Reply): Scored<Out>[] => this.#entries(sortedSetCalls.entriesOf(reply));

  readonly #entries = (entries: readonly Scored<Uint8Array>[]): Scored<Out>[] =>
    entries.map(({ member, score }) => ({ member: this.decoded(member), score }));

  #encoded(members: readonly In[]): Args | Promise<Args> {
    return encodedAll(members, this.#values.encode);
  }

  #adding(entries: readonly Scored<In>[], { only }: ScoreCondition) {
    const scores = entries.map(({ score }) => scoreText(score));
    return withValues(this.#encoded(entries.map(({ member }) => member)), (members) =>
      sortedSetCalls.add(
        members.map((member, i) => ({ member, score: scores[i]! })),
        only === undefined ? [] : [only, "countChanged"],
      ),
    );
  }
}

function scoreText(score: number): string {
  if (typeof score === "number" && !Number.isNaN(score)) return String(score);
  throw new KvorumError("bad-request", `${String(score)} is not a score: give a number.`);
}

const boundsOf = ({ min = -Infinity, max = Infinity, above, below }: ScoreRange): string[] => [
  above === undefined ? scoreText(min) : `(${scoreText(above)}`,
  below === undefined ? scoreText(max) : `(${scoreText(below)}`,
];

const pageOf = ({ reverse = false, offset = 0, limit = Infinity }: Paging): sortedSetCalls.Page => ({
  reverse,
  offset: checkedCount(offset),
  limit: limit === Infinity ? -1 : checkedCount(limit),
});

export function weightingOf(
  how: Combination,
  sources: number,
  { weights, aggregate }: Weighting = {},
): Word[] {
  const words = weightingWords(weights?.map(scoreText), aggregate);
  if (how === "difference" && words.length > 0)
    throw new KvorumError("bad-request", "A difference takes neither weights nor aggregate.");
  if (weights && weights.length !== sources)
    throw new KvorumError("bad-request", "Give one weight for each key.");
  return words;
}
