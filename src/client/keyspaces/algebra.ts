/** Unions, intersections and differences, as commands on sets or sorted sets. */
import { KvorumError } from "../../core/errors.ts";
import type { Word } from "../../api/types/call.ts";
import { type Combination, combine, VERBS } from "../../api/types/set/combining.ts";
import type { SpanningCommand } from "../calls/across-shards.ts";
import type { Names } from "../schema/names.ts";

interface Combining {
  readonly how: Combination;
  readonly sources: readonly string[];
  /** Omitted, not undefined, if nothing is written. */
  readonly destination?: string;
  /** The arguments after the keys. */
  readonly words?: readonly Word[];
}

export function combining(type: "s" | "z", names: Names, given: Combining): SpanningCommand {
  const { how, sources, words } = given;
  if (!Object.hasOwn(VERBS, how) || sources.length === 0)
    throw new KvorumError(
      "bad-request",
      'Give "union", "intersection" or "difference", and at least one key.',
    );
  const read = sources.map((key) => names.inside(key));
  const written = "destination" in given ? [names.inside(given.destination)] : [];
  const { name, args } = combine(type, how, read, { destination: written[0], words });
  return { keyspace: names.keyspace, keys: [...written, ...read], name, args };
}
