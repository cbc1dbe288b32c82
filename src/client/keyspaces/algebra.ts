/** Unions, intersections and differences, as commands on sets or sorted sets. */
import { KvorumError } from "../../core/errors.ts";
import type { SpanningCommand } from "../calls/across-shards.ts";
import { word } from "../calls/operation.ts";
import type { Names } from "./names.ts";

/** A `difference` is the members of the first set that are in no other. */
export type Combination = "union" | "intersection" | "difference";

const VERBS = { union: "union", intersection: "inter", difference: "diff" } as const;

interface Combining {
  readonly how: Combination;
  readonly sources: readonly string[];
  /** Omitted, not undefined, if nothing is written. */
  readonly destination?: string;
  /** The arguments after the keys. */
  readonly words?: readonly string[];
}

export function combining(type: "s" | "z", names: Names, given: Combining): SpanningCommand {
  const { how, sources, words = [] } = given;
  if (!Object.hasOwn(VERBS, how) || sources.length === 0)
    throw new KvorumError(
      "bad-request",
      'Give "union", "intersection" or "difference", and at least one key.',
    );
  const read = sources.map((key) => names.inside(key));
  const written = "destination" in given ? [names.inside(given.destination)] : [];
  return {
    keyspace: names.keyspace,
    keys: [...written, ...read],
    name: `${type}${VERBS[how]}${written.length === 0 ? "" : "store"}`,
    args: [...written, ...(type === "z" ? [word(read.length)] : []), ...read, ...words.map(word)],
  };
}
