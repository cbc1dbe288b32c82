/** What `.expire` and `.rewind` do for hashes whose fields have deadlines. */
import type { LoadedRange, RangeRequest, RecordWriter } from "../../../core/records.ts";
import { refuseDamaged } from "../../engine/keys/damage.ts";
import {
  endOfKey,
  expireAt,
  expiryId,
  fieldExpirySpaceOf,
  firstDeadline,
  hasDeadlines,
  type Header,
  splitExpiryId,
} from "../../engine/records/header.ts";
import { EMPTY, expireKey, removeKey } from "../../engine/keys/keys.ts";
import { reachedSince, type Rewind } from "../../engine/state/rewinds.ts";
import type { ShardContext, ShardState } from "../../engine/state/shard-state.ts";
import { atOnce, endsPiece, type Work } from "../../engine/work.ts";
import { deadlinesOf } from "./deadlines.ts";
import { Fields } from "./fields.ts";

/** Fields that one `.expire` removes, and the hashes that it visits for them. */
const MAX_FIELDS = 500;
export const MAX_HASHES = 100;

/** The start of the index of hashes by their first deadline. */
export const rangeOfHashes = ({ epoch }: ShardState, limit: number): RangeRequest => ({
  space: fieldExpirySpaceOf(epoch),
  from: "",
  limit,
});

/**
 * Removes the due fields of the hashes in `index`, which holds one more than `MAX_HASHES`. `retryAt` tells
 * when a key that must not change now may be tried again, or null. Returns when there is more to do.
 */
export function removeDueFields(
  records: RecordWriter,
  context: ShardContext,
  index: LoadedRange | undefined,
  retryAt: (key: string) => number | null,
): number {
  const { shard, time } = context;
  const space = fieldExpirySpaceOf(shard.epoch);
  let next = Number.POSITIVE_INFINITY;
  let room = MAX_FIELDS;
  for (const [nth, { id }] of (index?.entries ?? []).entries()) {
    const { expiry, key } = splitExpiryId(id);
    if (expiry > time) return Math.min(next, expiry);
    if (nth === MAX_HASHES) return room < MAX_FIELDS ? time : next;
    const retry = retryAt(key);
    if (retry !== null) {
      next = Math.min(next, retry);
      continue;
    }
    const hash = records.get(shard.keySpace, key);
    room -=
      hash !== undefined && hasDeadlines(hash) ? removeFrom(records, context, key, hash, expiry, room) : 1;
    if (room <= 0) return time;
    const left = records.get(shard.keySpace, key);
    const first = left === undefined ? 0 : firstDeadline(left);
    if (first !== 0) next = Math.min(next, first);
    // Only a record that a rewind has added can be left.
    records.delete(space, id);
  }
  return next;
}

/** `indexedAt`: the time of the hash's record in the index. Returns the room that it used, at least 1. */
function removeFrom(
  records: RecordWriter,
  context: ShardContext,
  key: string,
  hash: Header,
  indexedAt: number,
  room: number,
): number {
  if (context.isDue(expireAt(hash))) {
    expireKey(records, context, key, hash);
    return 1;
  }
  if (context.isDue(endOfKey(hash))) {
    removeKey(records, context, key, hash);
    return 1;
  }
  const due = new Set<string>();
  try {
    for (const field of dueFields(records, context, hash, indexedAt)) if (due.add(field).size === room) break;
    const fields = new Fields(records, context, key, hash);
    for (const field of due) fields.delete(field);
    atOnce(fields.save(records));
  } catch (error) {
    // The hash leaves the index, so that it does not hold up the others.
    refuseDamaged(context, error, [key]);
  }
  return Math.max(1, due.size);
}

function* dueFields(
  records: RecordWriter,
  context: ShardContext,
  hash: Header,
  indexedAt: number,
): Generator<string> {
  const { shard, time } = context;
  const deadlines = deadlinesOf(records, context, hash);
  for (const { field } of deadlines.between(0, time)) yield field;
  for (const [nth, rewind] of shard.rewinds.entries()) {
    const stored = indexedAt + rewind.length;
    for (const { field, origin } of deadlines.between(stored, stored))
      if (rewind.moves(stored, origin, reachedSince(shard.rewinds, nth, time))) yield field;
  }
}

/**
 * Lists each hash of `index` once more for every deadline that the rewind moves. The stored deadlines stay,
 * so they hold again if the rewind ends first.
 */
export function* rewindFields(
  records: RecordWriter,
  context: ShardContext,
  index: LoadedRange,
  rewind: Rewind,
): Work<void> {
  const { keySpace, epoch } = context.shard;
  let steps = 0;
  for (const key of new Set(index.entries.map(({ id }) => splitExpiryId(id).key))) {
    if (endsPiece(++steps)) yield;
    const hash = records.get(keySpace, key);
    if (hash === undefined || !hasDeadlines(hash)) continue;
    const deadlines = deadlinesOf(records, context, hash).between(rewind.from, rewind.from + rewind.length);
    try {
      for (const { at, origin } of deadlines) {
        if (rewind.moves(at, origin, rewind.to))
          records.put(fieldExpirySpaceOf(epoch), expiryId(at - rewind.length, key), EMPTY);
        if (endsPiece(++steps)) yield;
      }
    } catch (error) {
      refuseDamaged(context, error, [key]);
    }
  }
}
