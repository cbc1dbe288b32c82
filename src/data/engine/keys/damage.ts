/** Collections whose records contradict each other, and how commands refuse them (data/RECORDS.md, "Damage"). */
import { InvariantError } from "../../../core/assert.ts";
import { CodecError } from "../../../core/bytes.ts";
import type { LoadedRange } from "../../../core/records.ts";
import type { Failure } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { failureReply, textOfKey } from "../failures.ts";
import type { ShardContext } from "../state/shard-state.ts";
import type { Work } from "../work.ts";
import { fieldCount, hasDeadlines, type Header, RESERVED_IDS } from "./header.ts";

/** A collection lacks a record that it refers to, or has an older one. Must be thrown before the key is written. */
export class MissingRecord extends InvariantError {}

/** What a collection refers to, and so has to be there. */
export function present<T>(value: T | undefined): T {
  if (value === undefined) throw new MissingRecord("a collection lacks a record that it refers to");
  return value;
}

/** Removing records that were never counted takes a count below zero, which cannot be decoded again. */
export const asDamage = (error: unknown): unknown =>
  error instanceof CodecError ? new MissingRecord("the counts of a collection cannot be decoded") : error;

/** One of these keys is damaged. */
export const damaged = (keys: readonly string[]): Failure =>
  failureReply(
    "damaged",
    `The collection ${keys.map(textOfKey).join(" or ")} is damaged: its count and its elements disagree.`,
  );

/** In the log, the refusal is noted: other replicas may not have the damage, so the host has to compare. */
function refusalOf({ shard, meter, clusterVersion }: ShardContext, keys: readonly string[]): Failure {
  if (!meter.isOutsideLog && clusterVersion >= SINCE.refusedDamage)
    shard.refusals.push({ commandNumber: shard.version, keys });
  return damaged(keys);
}

/** The reply for a `MissingRecord` in one of these keys. Rethrows other errors, and all that older nodes would. */
export function refuseDamaged(context: ShardContext, error: unknown, keys: readonly string[]): Failure {
  if (!(error instanceof MissingRecord) || keys.length === 0 || context.clusterVersion < SINCE.refusedDamage)
    throw error;
  return refusalOf(context, keys);
}

/** For work on many keys, which passes over a damaged one. */
export function* unlessDamaged<T>(context: ShardContext, key: string, work: Work<T>): Work<T | Failure> {
  try {
    return yield* work;
  } catch (error) {
    return refuseDamaged(context, error, [key]);
  }
}

/**
 * Checks a collection that was loaded whole. A command in the log is refused only where it would otherwise call the
 * collection too large.
 */
export function damageOf(
  context: ShardContext,
  key: string,
  header: Header,
  loaded: LoadedRange | undefined,
): Failure | null {
  const { meter, clusterVersion } = context;
  const isCutShort = hasDeadlines(header)
    ? (loaded?.entries.length ?? 0) < fieldCount(header)
    : loaded?.more !== false;
  const isChecked = meter.isOutsideLog || (isCutShort && clusterVersion >= SINCE.damagedCollections);
  return isChecked && isMiscounted(header, loaded) ? refusalOf(context, [key]) : null;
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
