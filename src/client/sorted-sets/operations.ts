/** The commands of a sorted set, for calls, batches and transactions. */
import { KvorumError } from "../../core/errors.ts";
import type { Reply } from "../../core/reply.ts";
import { type Args, checkedCount, type Operation, word } from "../calls/operation.ts";
import { arrayOf, bytesOf, doubleOf, isOne, numberOf } from "../calls/replies.ts";
import { encodedAll } from "../keyspaces/encoded.ts";
import { KeyOperations } from "../keyspaces/keyspace.ts";
import type { Names } from "../keyspaces/names.ts";
import type { Values } from "../schema/values.ts";

export interface Scored<T> {
  readonly member: T;
  readonly score: number;
}

export interface ScoreCondition {
  /** Writes only `new` members, or only `existing` ones; or changes a score only to a `higher` or `lower` one, and adds new members. */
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

export type ScoreQuery = ScoreRange &
  ScoreOrder & {
    /** Members to skip, which costs nothing. */
    readonly offset?: number;
    readonly limit?: number;
  };

const FLAGS = { new: "nx", existing: "xx", higher: "gt", lower: "lt" } as const;

export class SortedSetOperations<In, Out> extends KeyOperations {
  readonly #values: Values<In, Out>;

  constructor(names: Names, values: Values<In, Out>) {
    super(names);
    this.#values = values;
  }

  add(key: string, member: In, score: number, condition?: ScoreCondition): Operation<boolean> {
    return this.write("zadd", key, this.#scored([{ member, score }], condition), isOne);
  }

  addAll(key: string, entries: readonly Scored<In>[], condition?: ScoreCondition): Operation<number> {
    return this.write("zadd", key, this.#scored(entries, condition), numberOf);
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
    return this.write("zremrangebyscore", key, boundsOf(range).map(word), numberOf);
  }

  trim(key: string, keep: number, { reverse }: ScoreOrder = {}): Operation<number> {
    const kept = checkedCount(keep);
    return this.write("zremrangebyrank", key, (reverse ? [0, -kept - 1] : [kept, -1]).map(word), numberOf);
  }

  popMin(key: string, count = 1): Operation<Scored<Out>[]> {
    return this.write("zpopmin", key, [word(checkedCount(count))], this.#entries);
  }

  popMax(key: string, count = 1): Operation<Scored<Out>[]> {
    return this.write("zpopmax", key, [word(checkedCount(count))], this.#entries);
  }

  score(key: string, member: In): Operation<number | undefined> {
    return this.read("zscore", key, this.#encoded([member]), scoreOf);
  }

  scores(key: string, members: readonly In[]): Operation<(number | undefined)[]> {
    return this.read("zmscore", key, this.#encoded(members), (reply) => arrayOf(reply).map(scoreOf));
  }

  rank(key: string, member: In, { reverse }: ScoreOrder = {}): Operation<number | undefined> {
    return this.read(reverse ? "zrevrank" : "zrank", key, this.#encoded([member]), (reply) =>
      reply === null ? undefined : numberOf(reply),
    );
  }

  size(key: string, range: ScoreRange = {}): Operation<number> {
    // Where replicas merge, ZCOUNT loads all members.
    if ((range.min ?? range.max ?? range.above ?? range.below) === undefined)
      return this.read("zcard", key, [], numberOf);
    return this.read("zcount", key, boundsOf(range).map(word), numberOf);
  }

  range(key: string, query: ScoreQuery = {}): Operation<Scored<Out>[]> {
    const { reverse, offset = 0, limit = Infinity } = query;
    const bounds = reverse ? boundsOf(query).reverse() : boundsOf(query);
    const words = [
      ...bounds,
      "withscores",
      "limit",
      checkedCount(offset),
      limit === Infinity ? -1 : checkedCount(limit),
    ];
    return this.read(reverse ? "zrevrangebyscore" : "zrangebyscore", key, words.map(word), this.#entries);
  }

  decoded(member: Uint8Array): Out {
    return this.#values.decode(member);
  }

  readonly #entries = (reply: Reply): Scored<Out>[] =>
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
