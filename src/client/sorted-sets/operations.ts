/** The commands of a sorted set, for calls, batches and transactions. */
import { KvorumError } from "../../core/errors.ts";
import { NullArray, type Reply } from "../../core/reply.ts";
import { type Args, checkedCount, type Operation, word } from "../calls/operation.ts";
import { arrayOf, bytesOf, doubleOf, isOne, numberOf, textOf } from "../calls/replies.ts";
import { encodedAll } from "../keyspaces/encoded.ts";
import { KeyOperations } from "../keyspaces/keyspace.ts";
import type { Names } from "../keyspaces/names.ts";
import type { Values } from "../schema/values.ts";
import { lexBounds } from "../../core/lex-bounds.ts";
import { encodeText } from "../schema/codec.ts";
import { type Area, type Nearby, type Place, placeOf, searchOf } from "./places.ts";
import type { Combination } from "../keyspaces/algebra.ts";
import { checkOptions, checkRange, type OptionNames } from "../calls/check-options.ts";
import { nameText } from "../calls/name-text.ts";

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

const FLAGS = { new: "nx", existing: "xx", higher: "gt", lower: "lt" } as const;

export class SortedSetOperations<In, Out> extends KeyOperations {
  readonly #values: Values<In, Out>;

  constructor(names: Names, values: Values<In, Out>) {
    super(names);
    this.#values = values;
  }

  add(key: string, member: In, score: number, condition: ScoreCondition = {}): Operation<boolean> {
    return this.write("zadd", key, this.#scored([{ member, score }], condition), isOne).taking(
      condition,
      CONDITION,
    );
  }

  addAll(key: string, entries: readonly Scored<In>[], condition: ScoreCondition = {}): Operation<number> {
    return this.write("zadd", key, this.#scored(entries, condition), numberOf).taking(condition, CONDITION);
  }

  increment(key: string, member: In, by = 1): Operation<number> {
    return this.write("zincrby", key, this.#scored([{ member, score: by }]), doubleOf);
  }

  remove(key: string, member: In): Operation<boolean> {
    return this.write("zrem", key, this.#encoded([member]), isOne);
  }

  removeAll(key: string, members: readonly In[]): Operation<number> {
    return this.write("zrem", key, this.#encoded(members), numberOf);
  }

  removeRange(key: string, range: ScoreRange): Operation<number> {
    checkRange(range, SCORE_RANGE);
    return this.write("zremrangebyscore", key, boundsOf(range).map(word), numberOf);
  }

  trim(key: string, keep: number, order: ScoreOrder = {}): Operation<number> {
    const kept = checkedCount(keep);
    return this.write(
      "zremrangebyrank",
      key,
      (order.reverse ? [0, -kept - 1] : [kept, -1]).map(word),
      numberOf,
    ).taking(order, ORDER);
  }

  popMin(key: string, count = 1): Operation<Scored<Out>[]> {
    return this.write("zpopmin", key, [word(checkedCount(count))], this.entries);
  }

  popMax(key: string, count = 1): Operation<Scored<Out>[]> {
    return this.write("zpopmax", key, [word(checkedCount(count))], this.entries);
  }

  score(key: string, member: In): Operation<number | undefined> {
    return this.read("zscore", key, this.#encoded([member]), scoreOf);
  }

  scores(key: string, members: readonly In[]): Operation<(number | undefined)[]> {
    return this.read("zmscore", key, this.#encoded(members), (reply) => arrayOf(reply).map(scoreOf));
  }

  rank(key: string, member: In, order: ScoreOrder = {}): Operation<number | undefined> {
    return this.read(order.reverse ? "zrevrank" : "zrank", key, this.#encoded([member]), (reply) =>
      reply === null ? undefined : numberOf(reply),
    ).taking(order, ORDER);
  }

  size(key: string, range: ScoreRange = {}): Operation<number> {
    // Where replicas merge, ZCOUNT loads all members.
    if ((range.min ?? range.max ?? range.above ?? range.below) === undefined)
      return this.read("zcard", key, [], numberOf).taking(range, SCORE_RANGE);
    return this.read("zcount", key, boundsOf(range).map(word), numberOf).taking(range, SCORE_RANGE);
  }

  range(key: string, query: ScoreQuery = {}): Operation<Scored<Out>[]> {
    const { reverse } = query;
    const bounds = reverse ? boundsOf(query).reverse() : boundsOf(query);
    const args = [...bounds.map(word), word("withscores"), ...pageOf(query)];
    return this.read(reverse ? "zrevrangebyscore" : "zrangebyscore", key, args, this.entries).taking(
      query,
      SCORE_QUERY,
    );
  }

  rangeByText(key: string, query: TextQuery = {}): Operation<Out[]> {
    const bounds = this.#textBounds(query);
    const args = [...(query.reverse ? bounds.toReversed() : bounds), ...pageOf(query)];
    return this.read(query.reverse ? "zrevrangebylex" : "zrangebylex", key, args, (reply) =>
      arrayOf(reply).map((member) => this.decoded(bytesOf(member))),
    ).taking(query, TEXT_QUERY);
  }

  sizeByText(key: string, range: TextRange): Operation<number> {
    return this.read("zlexcount", key, this.#textBounds(range), numberOf).taking(range, TEXT_RANGE);
  }

  removeByText(key: string, range: TextRange): Operation<number> {
    checkRange(range, TEXT_RANGE);
    return this.write("zremrangebylex", key, this.#textBounds(range), numberOf);
  }

  addPlace(key: string, member: In, { longitude, latitude }: Place): Operation<boolean> {
    const placed = (members: Args): Args => [word(longitude), word(latitude), ...members];
    const members = this.#encoded([member]);
    return this.write(
      "geoadd",
      key,
      members instanceof Promise ? members.then(placed) : placed(members),
      isOne,
    );
  }

  place(key: string, member: In): Operation<Place | undefined> {
    return this.read("geopos", key, this.#encoded([member]), (reply) => {
      const found = arrayOf(reply)[0]!;
      return found instanceof NullArray ? undefined : placeOf(found);
    });
  }

  distance(key: string, from: In, to: In): Operation<number | undefined> {
    return this.read("geodist", key, this.#encoded([from, to]), (reply) =>
      reply === null ? undefined : Number(textOf(reply)),
    );
  }

  nearby(key: string, area: Area): Operation<Nearby<Out>[]> {
    checkOptions(area, AREA);
    return this.read("geosearch", key, searchOf(area), (reply) =>
      arrayOf(reply)
        .map(arrayOf)
        .map(([member, distance, place]) => ({
          member: this.decoded(bytesOf(member!)),
          distance: Number(textOf(distance!)),
          ...placeOf(place!),
        })),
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

  decoded(member: Uint8Array): Out {
    return this.#values.decode(member);
  }

  readonly entries = (reply: Reply): Scored<Out>[] =>
    arrayOf(reply)
      .map(arrayOf)
      .map(([member, score]) => ({ member: this.decoded(bytesOf(member!)), score: doubleOf(score!) }));

  #encoded(members: readonly In[]): Args | Promise<Args> {
    return encodedAll(members, this.#values.encode);
  }

  #scored(entries: readonly Scored<In>[], { only }: ScoreCondition = {}): Args | Promise<Args> {
    const flags = only === undefined ? [] : [word(FLAGS[only]), word("ch")];
    const scores = entries.map(({ score }) => word(scoreText(score)));
    const joined = (members: Args): Args => [
      ...flags,
      ...members.flatMap((member, i) => [scores[i]!, member]),
    ];
    const members = this.#encoded(entries.map(({ member }) => member));
    return members instanceof Promise ? members.then(joined) : joined(members);
  }
}

const scoreOf = (reply: Reply): number | undefined => (reply === null ? undefined : doubleOf(reply));

function scoreText(score: number): string {
  if (typeof score === "number" && !Number.isNaN(score)) return String(score);
  throw new KvorumError("bad-request", `${String(score)} is not a score: give a number.`);
}

const boundsOf = ({ min = -Infinity, max = Infinity, above, below }: ScoreRange): string[] => [
  above === undefined ? scoreText(min) : `(${scoreText(above)}`,
  below === undefined ? scoreText(max) : `(${scoreText(below)}`,
];

const pageOf = ({ offset = 0, limit = Infinity }: Paging): Args =>
  ["limit", checkedCount(offset), limit === Infinity ? -1 : checkedCount(limit)].map(word);

export function weightingOf(
  how: Combination,
  sources: number,
  { weights, aggregate }: Weighting = {},
): string[] {
  const words = [
    ...(weights ? ["weights", ...weights.map(scoreText)] : []),
    ...(aggregate ? ["aggregate", aggregate] : []),
  ];
  if (how === "difference" && words.length > 0)
    throw new KvorumError("bad-request", "A difference takes neither weights nor aggregate.");
  if (weights && weights.length !== sources)
    throw new KvorumError("bad-request", "Give one weight for each key.");
  return words;
}
