/** Collections whose header and records disagree (R2 of data/RECORDS.md), as reads report them. */
import { InvariantError } from "../../../core/assert.ts";
import type { LoadedRange } from "../../../core/records.ts";
import type { Failure } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { failureReply, textOfKey } from "../failures.ts";
import type { ShardContext } from "../state/shard-state.ts";
import { fieldCount, hasDeadlines, type Header, RESERVED_IDS } from "./header.ts";

/** Fails a read, but stops a replica that applies its log, since the others may have the record. */
export class MissingRecord extends InvariantError {}

/** One of these keys is damaged. */
export const damaged = (keys: readonly string[]): Failure =>
  failureReply(
    "damaged",
    `The collection ${keys.map(textOfKey).join(" or ")} is damaged: its count and its elements disagree.`,
  );

/**
 * Checks a collection that was loaded whole. A command in the log is refused only where it would otherwise call the
 * collection too large: a further refusal on one replica would spread the difference.
 */
export function damageOf(
  { meter, clusterVersion }: ShardContext,
  key: string,
  header: Header,
  loaded: LoadedRange | undefined,
): Failure | null {
  const isCutShort = hasDeadlines(header)
    ? (loaded?.entries.length ?? 0) < fieldCount(header)
    : loaded?.more !== false;
  const isChecked = meter.isOutsideLog || (isCutShort && clusterVersion >= SINCE.damagedCollections);
  return isChecked && isMiscounted(header, loaded) ? damaged([key]) : null;
}

function isMiscounted(header: Header, loaded: LoadedRange | undefined): boolean {
  const count = fieldCount(header);
  // Removing uncounted elements can take the count below zero, where it wraps around.
  if (loaded === undefined) return !Number.isSafeInteger(count);
  const { entries, more } = loaded;
  if (entries.length < count) return !more;
  if (!hasDeadlines(header)) return more;
  return entries.findLastIndex(({ id }) => id < RESERVED_IDS) + 1 !== count;
}
