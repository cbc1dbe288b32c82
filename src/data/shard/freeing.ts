/**
 * Frees the records of expired and flushed keys (data/RECORDS.md, "How things are freed"), with the internal
 * commands for that.
 */
import type { LoadedRange, RangeRequest, RecordReader, RecordWriter } from "../../core/records.ts";
import { OK, type Reply } from "../../core/reply.ts";
import { SINCE } from "../../core/versions.ts";
import { nextSweepOfDeliveries } from "../commands/pops/deliveries.ts";
import { Offers } from "../commands/pops/offers.ts";
import type { Args, CommandSpec } from "../engine/contract.ts";
import { noKeys, readCommand, writeCommand } from "../engine/define.ts";
import { removes } from "../engine/key-events.ts";
import { NOTHING_TO_LOAD } from "../engine/keys/elements.ts";
import { ExpiringKeys } from "../engine/state/expiring-keys.ts";
import {
  elementSpace,
  expireAt,
  fieldExpirySpaceOf,
  INDEXED_TYPES,
  indexSpaceOf,
  isCollection,
  keySpaceOf,
  splitExpiryId,
} from "../engine/records/header.ts";
import { expireKey } from "../engine/keys/keys.ts";
import { SlotIndex } from "../engine/records/slot-index.ts";
import { expireRemembered, forgetRemembered, rangesOfRemembered } from "../engine/sessions/remembered.ts";
import { NOT_HERE } from "../engine/state/ownership.ts";
import { BEING_HANDED_OVER } from "../engine/state/prefixes.ts";
import { DEADLINE_INDEXES, reachedSince } from "../engine/state/rewinds.ts";
import type { ShardContext, ShardState } from "../engine/state/shard-state.ts";
import { MAX_HASHES, rangeOfHashes, removeDueFields } from "../types/hash/due-fields.ts";

/** Due keys that one `.expire` removes. */
const MAX_DUE = 200;
/**
 * Headers of a flushed epoch that one `.expire` sweeps; also the number of keys that a flush handles by
 * itself.
 */
const MAX_SWEPT = 1000;

/** Retry delay for an expired key that a transaction holds or that is being moved. */
const HELD_RETRY_MS = 50;

const NOTHING_DUE = -1;

/** The first record beyond those that are removed tells when the next one is due. */
function rangesOfExpire(
  _records: RecordReader,
  _args: Args,
  { shard }: ShardContext,
): readonly RangeRequest[] {
  const due = rangesOfDeadlines(shard, MAX_DUE + 1);
  const heads = due.map(({ space, from, limit }) => ({ space, from, limit, head: true }));
  const moved = shard.rewinds.flatMap(({ cursors }) =>
    due.map((range, at) => ({ ...range, from: cursors[at]! })),
  );
  const garbage = shard.garbage[0];
  const always = [...heads, ...moved, { ...rangeOfHashes(shard, MAX_HASHES + 1), head: true }];
  return garbage === undefined
    ? always
    : [...always, { space: keySpaceOf(garbage.epoch), from: garbage.from, limit: MAX_SWEPT }];
}

const rangesOfDeadlines = (shard: ShardState, limit: number): readonly RangeRequest[] => [
  { space: shard.expirySpace, from: "", limit },
  ...rangesOfRemembered(limit),
];

/**
 * Returns when to propose the next `.expire`, in milliseconds (at or before the log time: at once), or -1.
 */
function expire(records: RecordWriter, _args: Args, context: ShardContext): Reply {
  const { loaded, shard } = context;
  const [due, sessions, keys] = loaded;
  const [hashes, garbage] = loaded.slice(DEADLINE_INDEXES * (1 + shard.rewinds.length));
  sweepFirstGarbage(records, context, garbage);
  let next = expireRemembered(records, context, sessions, keys);
  if (context.clusterVersion >= SINCE.replyExpiry)
    next = Math.min(next, shard.nodeSessions.expire(records, context.time));
  for (const at of shard.rewinds.keys()) next = Math.min(next, expireMoved(records, context, at));
  const retryAt = (key: string): number | null =>
    mustNotChange(shard, key) ? context.time + HELD_RETRY_MS : null;
  next = Math.min(next, removeDueFields(records, context, hashes, retryAt));
  let held = 0;
  const entries = due?.entries ?? [];
  for (let i = 0; i < entries.length; i++) {
    const { id } = entries[i]!;
    const { expiry, key } = splitExpiryId(id);
    if (expiry > context.time || (i === MAX_DUE && held < i))
      return nextExpiry(context, Math.min(next, expiry));
    if (!isHeld(shard, key)) removeDueKey(records, context, id, key, expiry);
    else if (++held === 1) next = Math.min(next, context.time + HELD_RETRY_MS);
  }
  return nextExpiry(context, next);
}

const isHeld = ({ ownership, transactions }: ShardState, key: string): boolean =>
  ownership?.isInTransit(key) === true || transactions.holds.holderOf(key) !== undefined;

/** A hash that is handed over is copied page by page, so its records must not change meanwhile. */
export const mustNotChange = (shard: ShardState, key: string): boolean =>
  isHeld(shard, key) || (shard.prefixes?.stateOfId(key) ?? "closed") !== "closed";

/**
 * Expires entries whose lifetime began in the clock jump undone by the rewind at this position. Returns when
 * to check again.
 */
function expireMoved(records: RecordWriter, context: ShardContext, at: number): number {
  const { shard, time } = context;
  const rewind = shard.rewinds[at]!;
  const reached = reachedSince(shard.rewinds, at, time);
  const loaded = context.loaded.slice(DEADLINE_INDEXES * (1 + at));
  const nexts = rangesOfDeadlines(shard, 0).map(({ space }, index) => {
    for (const [i, { id, value }] of loaded[index]!.entries.entries()) {
      const { expiry, key } = splitExpiryId(id);
      const moved = expiry - rewind.length;
      if (moved >= rewind.from) break;
      if (moved > time || i === MAX_DUE) return moved;
      // Another rewind may have ended it since it was loaded.
      if (rewind.moves(expiry, value, reached) && records.get(space, id) !== undefined) {
        if (space !== shard.expirySpace) forgetRemembered(records, shard, space, id);
        else if (isHeld(shard, key)) return time + HELD_RETRY_MS;
        else removeDueKey(records, context, id, key, expiry);
      }
      rewind.cursors[index] = `${id}\0`;
    }
    return Number.POSITIVE_INFINITY;
  });
  return Math.min(...nexts);
}

/** `expiry`: infinity when nothing is due ever. */
function nextExpiry({ shard, time }: ShardContext, expiry: number): number {
  if (shard.garbage.length > 0) return time;
  return expiry === Number.POSITIVE_INFINITY ? NOTHING_DUE : expiry;
}

function removeDueKey(
  records: RecordWriter,
  context: ShardContext,
  id: string,
  key: string,
  expiry: number,
): void {
  const header = records.get(context.shard.keySpace, key);
  if (header !== undefined && expireAt(header) === expiry) expireKey(records, context, key, header);
  else records.delete(context.shard.expirySpace, id);
}

/** Drops the collections among the next headers of the oldest flushed epoch, and at its end the epoch. */
function sweepFirstGarbage(
  records: RecordWriter,
  { shard }: ShardContext,
  range: LoadedRange | undefined,
): void {
  const garbage = shard.garbage[0];
  if (garbage === undefined || range === undefined) return;
  for (const { id, value } of range.entries) {
    garbage.from = `${id}\0`;
    if (!isCollection(value)) continue;
    records.drop(elementSpace(value));
    garbage.collections--;
  }
  if (garbage.collections > 0 && range.more) return;
  records.drop(keySpaceOf(garbage.epoch));
  shard.garbage.shift();
}

export function rangesOfFlush(
  _records: RecordReader,
  _args: Args,
  { shard }: ShardContext,
): readonly RangeRequest[] {
  if (shard.collections === 0 || shard.keys > MAX_SWEPT) return NOTHING_TO_LOAD;
  return [{ space: shard.keySpace, from: "", limit: MAX_SWEPT }];
}

/** Removes every key of the shard, in constant time. */
export function flush(records: RecordWriter, args: Args, context: ShardContext): Reply {
  return context.shard.prefixes?.isCopying === true
    ? BEING_HANDED_OVER
    : removeAllKeys(records, args, context);
}

/** A flush that cannot be refused, as a prepared transaction needs it. */
export function removeAllKeys(records: RecordWriter, _args: Args, context: ShardContext): Reply {
  const { shard } = context;
  const headers = context.loaded[0];
  if (shard.collections > 0 && headers === undefined) {
    shard.garbage.push({ epoch: shard.epoch, collections: shard.collections, from: "" });
    context.noteExpiry(context.time);
  } else {
    for (const { value } of headers?.entries ?? [])
      if (isCollection(value)) records.drop(elementSpace(value));
    records.drop(shard.keySpace);
  }
  records.drop(shard.expirySpace);
  if (shard.collections > 0 && context.clusterVersion >= SINCE.fieldExpiry)
    records.drop(fieldExpirySpaceOf(shard.epoch));
  if (shard.collections > 0) for (const type of INDEXED_TYPES) records.drop(indexSpaceOf(type, shard.epoch));
  restartSlotIndex(records, context);
  shard.epoch++;
  shard.noteRemovalOfAll();
  shard.history.noteFlush();
  shard.offered.noteFlush();
  shard.keys = 0;
  shard.expiring = new ExpiringKeys();
  shard.collections = 0;
  return OK;
}

function restartSlotIndex(records: RecordWriter, { shard: { ownership }, version }: ShardContext): void {
  if (ownership === null || ownership.index === null) return;
  const { lowest } = ownership.index;
  ownership.dropIndex(records);
  ownership.index = new SlotIndex(version, lowest, null);
}

export function rangesOfNextExpiry(
  _records: RecordReader,
  _args: Args,
  { shard }: ShardContext,
): readonly RangeRequest[] {
  return [...rangesOfDeadlines(shard, 1), rangeOfHashes(shard, 1)];
}

/** The earliest deadline that `rangesOfNextExpiry` loaded; infinity if there is none. */
export function firstDeadline(loaded: readonly LoadedRange[]): number {
  const firsts = loaded.flatMap(({ entries }) => entries.slice(0, 1));
  return Math.min(...firsts.map(({ id }) => splitExpiryId(id).expiry));
}

/** When the next `.expire` has something to do, in milliseconds, or -1. For a host that has just started. */
function readNextExpiry(records: RecordReader, _args: Args, context: ShardContext): Reply {
  // The review of offers that follows `.expire` announces their deadlines.
  if (new Offers(records).size > 0) return context.time;
  // Only `.expire` finds out when a deadline comes that a rewind has moved.
  if (context.shard.rewinds.length > 0) return context.time;
  const sweep = nextSweepOfDeliveries(records, context.time);
  return nextExpiry(
    context,
    Math.min(firstDeadline(context.loaded), context.shard.nodeSessions.nextExpiry, sweep),
  );
}

export const freeingCommands: readonly CommandSpec[] = [
  writeCommand({
    id: 21,
    name: ".expire",
    cost: { work: "page", written: "arguments", reply: "small" },
    // A merging shard takes an argument.
    arity: -1,
    keys: noKeys,
    frees: true,
    housekeeping: true,
    event: removes("h hexpired"),
    ranges: rangesOfExpire,
    run: expire,
  }),
  writeCommand({
    id: 22,
    name: ".flush",
    cost: { work: "page", written: "arguments", reply: "small" },
    arity: 1,
    keys: noKeys,
    frees: true,
    ranges: rangesOfFlush,
    // Its node has not heard that slots move, and would miss shards, or bring back keys in transit.
    run: (records, args, context) =>
      context.shard.ownership?.bySlot === true ? NOT_HERE : flush(records, args, context),
  }),
  readCommand({
    id: 20,
    name: ".next-expiry",
    cost: { work: "constant", written: "nothing", reply: "small" },
    arity: 1,
    keys: noKeys,
    ranges: rangesOfNextExpiry,
    run: readNextExpiry,
  }),
];
