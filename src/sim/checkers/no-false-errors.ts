/** Detects errors that misreport the cluster's state. For histories whose one keyspace exists throughout. */
import type { Operation } from "../history/event.ts";
import { ACCEPTED, type Verdict, refusedFor } from "./verdict.ts";

const FALSE: ReadonlySet<string> = new Set(["unknown-keyspace", "wrong-shard"]);

/** No client is told that the keyspace does not exist, or that its keys lie elsewhere. */
export function checkNoFalseErrors(operations: readonly Operation[]): Verdict {
  const told = operations.find(({ error }) => error !== undefined && FALSE.has(error));
  if (told === undefined) return ACCEPTED;
  return refusedFor(`a client was told ${told.error}, which was not so`, [told]);
}
