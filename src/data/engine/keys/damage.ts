/** Collections whose records contradict each other, and how commands refuse them (data/RECORDS.md, "Damage"). */
import { InvariantError } from "../../../core/assert.ts";
import { CodecError } from "../../../core/bytes.ts";
import { ERRORS, NOT_DONE } from "../../../core/errors.ts";
import type { LoadedRange } from "../../../core/records.ts";
import { Failure } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { textOfKey } from "../failures.ts";
import type { ShardContext } from "../state/shard-state.ts";
import type { Work } from "../work.ts";
import { fieldCount, hasDeadlines, type Header, RESERVED_IDS } from "../records/header.ts";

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

/** Bounds what a replica notes about a command with many keys. */
const MAX_NOTED_LENGTH = 1000;

/** One of these keys is damaged. Other replicas may be intact, so the host learns of a refusal in the log. */
function refusalOf({ shard, meter, clusterVersion }: ShardContext, keys: readonly string[]): Failure {
  const names = keys.map(textOfKey).join(" or ");
  if (!meter.isOutsideLog && clusterVersion >= SINCE.refusedDamage)
    shard.refusals.push(names.slice(0, MAX_NOTED_LENGTH));
  const text = `The collection ${names} is damaged: its count and its elements disagree.`;
  return new Failure(`DAMAGED ${text} ${NOT_DONE} ${ERRORS.damaged.hint}`, "damaged");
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
