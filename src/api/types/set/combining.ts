/** Unions, intersections and differences of sets (`s`) and of sorted sets (`z`). */
import { keyedCall, type Optional, type Word } from "../call.ts";

/** A `difference` is the members of the first set that are in no other. */
export type Combination = "union" | "intersection" | "difference";

export const VERBS = { union: "union", intersection: "inter", difference: "diff" } as const;

/** With a `destination` the result is stored, and its size answered. `words` follow the keys. */
export const combine = (
  type: "s" | "z",
  how: Combination,
  sources: readonly Word[],
  { destination, words = [] }: Optional<{ destination: Word; words: readonly Word[] }> = {},
) =>
  keyedCall(
    `${type}${VERBS[how]}${destination === undefined ? "" : "store"}`,
    [
      ...(destination === undefined ? [] : [destination]),
      ...(type === "z" ? [sources.length] : []),
      ...sources,
      ...words,
    ],
    (reply) => reply,
  );

export const weightingWords = (weights?: readonly Word[], aggregate?: string): Word[] => [
  ...(weights ? ["weights", ...weights] : []),
  ...(aggregate ? ["aggregate", aggregate] : []),
];
