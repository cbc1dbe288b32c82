/**
 * The calls of sorted sets. A score is a number or its text. Bounds are a lower and an upper one as Redis
 * writes them, such as `-inf` and `(5` for scores, or `[a` and `+` for members of equal score.
 */
import { NullArray, type Reply } from "../../../core/reply.ts";
import { call, type Word } from "../call.ts";
import { arrayOf, bytesListOf, bytesOf, countOf, doubleOf, orNull, textOf } from "../replies.ts";

type Bounds = readonly Word[];

export interface Scored<Member = Uint8Array, Score = number> {
  readonly member: Member;
  readonly score: Score;
}

export interface Page {
  /** From the highest member down. */
  readonly reverse: boolean;
  readonly offset: number;
  /** -1: all. */
  readonly limit: number;
}

const FLAGS = { new: "nx", existing: "xx", higher: "gt", lower: "lt", countChanged: "ch" } as const;

export const entriesOf = (reply: Reply): Scored[] =>
  arrayOf(reply).map((pair) => {
    const [member, score] = arrayOf(pair);
    return { member: bytesOf(member!), score: doubleOf(score!) };
  });

/** Answers how many members are new; with `countChanged`, new or with another score. */
export const add = (entries: readonly Scored<Word, Word>[], flags: readonly (keyof typeof FLAGS)[] = []) =>
  call(
    "zadd",
    [...flags.map((flag) => FLAGS[flag]), ...entries.flatMap((entry) => [entry.score, entry.member])],
    countOf,
  );

/** Answers the new score. */
export const increment = (member: Word, by: Word) => call("zincrby", [by, member], doubleOf);

/** This and the other removals answer how many members went. */
export const remove = (members: readonly Word[]) => call("zrem", members, countOf);

export const removeByScore = (bounds: Bounds) => call("zremrangebyscore", bounds, countOf);

export const removeByText = (bounds: Bounds) => call("zremrangebylex", bounds, countOf);

/** Keeps the lowest members, or in reverse the highest. */
export const trim = (keep: number, reverse?: boolean) =>
  call("zremrangebyrank", reverse ? [0, -keep - 1] : [keep, -1], countOf);

/** Takes the lowest members, or in reverse the highest. */
export const pop = (count: number, reverse?: boolean) =>
  call(reverse ? "zpopmax" : "zpopmin", [count], entriesOf);

export const score = (member: Word) => call("zscore", [member], orNull(doubleOf));

export const scores = (members: readonly Word[]) =>
  call("zmscore", members, (reply) => arrayOf(reply).map(orNull(doubleOf)));

export const rank = (member: Word, reverse?: boolean) =>
  call(reverse ? "zrevrank" : "zrank", [member], orNull(countOf));

export const size = () => call("zcard", [], countOf);

export const countByScore = (bounds: Bounds) => call("zcount", bounds, countOf);

export const countByText = (bounds: Bounds) => call("zlexcount", bounds, countOf);

const ordered = (bounds: Bounds, reverse: boolean): Bounds => (reverse ? bounds.toReversed() : bounds);

export const rangeByScore = (bounds: Bounds, { reverse, offset, limit }: Page) =>
  call(
    reverse ? "zrevrangebyscore" : "zrangebyscore",
    [...ordered(bounds, reverse), "withscores", "limit", offset, limit],
    entriesOf,
  );

export const rangeByText = (bounds: Bounds, { reverse, offset, limit }: Page) =>
  call(
    reverse ? "zrevrangebylex" : "zrangebylex",
    [...ordered(bounds, reverse), "limit", offset, limit],
    bytesListOf,
  );

const zrangeWords = (bounds: Bounds, by: readonly Word[], { reverse, offset, limit }: Page): Word[] => [
  ...ordered(bounds, reverse),
  ...(reverse ? ["rev"] : []),
  ...by,
  "limit",
  offset,
  limit,
];

/** The same two ranges as options of ZRANGE, under which name HTTP requests are counted and traced. */
export const zrangeByScore = (bounds: Bounds, page: Page) =>
  call("zrange", zrangeWords(bounds, ["byscore", "withscores"], page), entriesOf);

export const zrangeByText = (bounds: Bounds, page: Page) =>
  call("zrange", zrangeWords(bounds, ["bylex"], page), bytesListOf);

/** In degrees; latitudes reach to ±85.05. Stored to within about half a metre. */
export interface Place {
  readonly longitude: number;
  readonly latitude: number;
}

/** A circle or a box, in metres. */
export type Shape =
  | { readonly radius: number; readonly width?: never; readonly height?: never }
  | { readonly width: number; readonly height: number; readonly radius?: never };

function placeOf(reply: Reply): Place {
  const [longitude, latitude] = arrayOf(reply).map(doubleOf);
  return { longitude: longitude!, latitude: latitude! };
}

const distanceOf = (reply: Reply): number => Number(textOf(reply));

/** Gives members scores that encode places. Answers like `add`. */
export const addPlaces = (
  places: readonly (Place & { readonly member: Word })[],
  flags: readonly "countChanged"[] = [],
) =>
  call(
    "geoadd",
    [
      ...flags.map((flag) => FLAGS[flag]),
      ...places.flatMap(({ longitude, latitude, member }) => [longitude, latitude, member]),
    ],
    countOf,
  );

export const place = (member: Word) =>
  call("geopos", [member], (reply) => {
    const found = arrayOf(reply)[0]!;
    return found instanceof NullArray ? null : placeOf(found);
  });

/** Between two members, in metres. Null unless both exist. */
export const distance = (members: readonly Word[]) => call("geodist", members, orNull(distanceOf));

/** The members within a shape around a place, the nearest first. */
export function nearby({ longitude, latitude }: Place, shape: Shape, limit?: number) {
  const area = shape.radius === undefined ? ["bybox", shape.width, shape.height] : ["byradius", shape.radius];
  const count = limit === undefined ? [] : ["count", limit];
  return call(
    "geosearch",
    ["fromlonlat", longitude, latitude, ...area, "m", "asc", ...count, "withdist", "withcoord"],
    (reply) =>
      arrayOf(reply)
        .map(arrayOf)
        .map(([member, length, point]) => ({
          member: bytesOf(member!),
          distance: distanceOf(length!),
          ...placeOf(point!),
        })),
  );
}
