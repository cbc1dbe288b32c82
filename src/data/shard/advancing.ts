/**
 * `.advance` takes the log time over a forward step of the clocks, together with the lifetimes that began while
 * the step was doubted (data/RECORDS.md, "Setting the log time forward").
 *
 * Lifetimes that began while a step was doubted are still shortened by it:
 *
 * - in `gossip`, `quorum` and `paxos` keyspaces, if the node that took the write has gone, had not noticed the
 *   step, or has more of them than it rewrites in 2 s (at most 50,000);
 * - in `gossip` and `quorum` keyspaces, for counters, if a replica has the value but is out of reach at the step;
 * - in a shard that has no leader at the step, or that a transaction holds up for over 2 s;
 * - for keys that are moving;
 * - beyond a million deadlines or 64 MiB in one shard.
 *
 * A key whose lifetime is spared gets a new version.
 */
import { readU64 } from "../../core/encoding/big-endian.ts";
import type { LoadedRange, RangeRequest, RecordReader, RecordWriter } from "../../core/records.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { SINCE } from "../../core/versions.ts";
import type { Args, CommandSpec } from "../engine/contract.ts";
import { noKeys, writeCommand } from "../engine/define.ts";
import { refuseDamaged, unlessDamaged } from "../engine/keys/damage.ts";
import {
  expireAt,
  expiryId,
  hasDeadlines,
  INDEXED_TYPES,
  indexSpaceOf,
  splitExpiryId,
  u64,
  withExpiry,
} from "../engine/records/header.ts";
import { findKey, storeKey } from "../engine/keys/keys.ts";
import {
  postponeIdempotencyKey,
  postponeSession,
  rangesOfRemembered,
} from "../engine/sessions/remembered.ts";
import { FIXED_DEADLINE } from "../engine/state/rewinds.ts";
import type { ShardContext } from "../engine/state/shard-state.ts";
import { endsPiece, type Work } from "../engine/work.ts";
import { rangeOfHashes } from "../types/hash/due-fields.ts";
import { Fields } from "../types/hash/fields.ts";
import { Lock } from "../types/lock/lock.ts";
import { DATA_TYPES } from "../types/table.ts";
import { mustNotChange } from "./freeing.ts";
import { numberArg } from "./ranges/define.ts";

/** Of each index, the earliest first. These limits are part of the log format. */
const MAX_DEADLINES = 1_000_000;
/** The writes of a log entry are all in memory at once. */
const MAX_REWRITTEN_BYTES = 64 * 1024 * 1024;
const RECORD_OVERHEAD_BYTES = 200;
/** Adding to a later deadline could make it inexact. */
const LAST_DEADLINE = 2 ** 52;

const LOCKS = INDEXED_TYPES.find(({ name }) => name === "lock")!;
const ADVANCED_TYPES = INDEXED_TYPES.filter(({ name }) => "advance" in DATA_TYPES[name]);

function ranges(_records: RecordReader, _args: Args, { shard, time }: ShardContext): readonly RangeRequest[] {
  const live = { from: u64(time + 1), to: u64(LAST_DEADLINE), limit: MAX_DEADLINES, whole: true } as const;
  return [
    { space: indexSpaceOf(LOCKS, shard.epoch), from: "", limit: MAX_DEADLINES },
    ...rangesOfRemembered(0).map(({ space }) => ({ ...live, space })),
    { ...live, space: shard.expirySpace },
    { ...rangeOfHashes(shard, MAX_DEADLINES), whole: true },
    ...ADVANCED_TYPES.map((type) => ({
      space: indexSpaceOf(type, shard.epoch),
      from: "",
      limit: MAX_DEADLINES,
    })),
  ];
}

/**
 * The arguments: when the doubt began and ended, by the old time, and the step's length. Entries without a fourth
 * one pass over queues and directories. Answers the length, or 0.
 */
function* run(records: RecordWriter, args: Args, context: ShardContext): Work {
  const { shard, time } = context;
  const [locks, sessions, idempotencyKeys, keys, hashes, ...ofTypes] = context.loaded;
  const since = numberArg(args, 0);
  const length = numberArg(args, 2);
  // Another node has made the step already.
  if (time > numberArg(args, 1) + length / 2) return 0;
  const beganInDoubt = ({ value }: { readonly value: Uint8Array }): boolean =>
    value.length > FIXED_DEADLINE.length && readU64(value, 0) >= since && readU64(value, 0) <= time;
  let room = MAX_REWRITTEN_BYTES;
  function* postpone(entries: LoadedRange["entries"], each: Postpone): Work<void> {
    for (let at = 0; at < entries.length && room > 0; at++) {
      room -= RECORD_OVERHEAD_BYTES + each(records, context, entries[at]!.id, length);
      if (endsPiece(at + 1)) yield;
    }
  }
  function* postponeFields(fields: Fields): Work<void> {
    const moved = fields.postpone(length, LAST_DEADLINE, (value) => beganInDoubt({ value }));
    room -= (1 + moved) * RECORD_OVERHEAD_BYTES;
    yield* fields.save(records);
  }
  // Locks and sessions do not note each renewal, so all of them go along.
  yield* postpone(locks!.entries, postponeLock);
  yield* postpone(sessions!.entries, postponeSession);
  for (const [at, { name }] of (args.length > 3 ? ADVANCED_TYPES : []).entries()) {
    for (const { id } of ofTypes[at]!.entries) {
      if (room <= 0 || findKey(records, context, id) === undefined || mustNotChange(shard, id)) continue;
      const step = { since, length, room: room / RECORD_OVERHEAD_BYTES };
      const moved = yield* unlessDamaged(context, id, DATA_TYPES[name].advance!(records, context, id, step));
      if (typeof moved === "number") room -= RECORD_OVERHEAD_BYTES * moved;
    }
  }
  yield* postpone(idempotencyKeys!.entries.filter(beganInDoubt), postponeIdempotencyKey);
  yield* postpone(keys!.entries.filter(beganInDoubt), postponeKey);
  for (const key of new Set(hashes!.entries.map(({ id }) => splitExpiryId(id).key))) {
    if (room <= 0) break;
    const hash = findKey(records, context, key);
    if (hash === undefined || !hasDeadlines(hash) || mustNotChange(shard, key)) continue;
    yield* unlessDamaged(context, key, postponeFields(new Fields(records, context, key, hash)));
    yield;
  }
  shard.logTime = time + length;
  return length;
}

/** Moves the deadline that has this id in its index. Returns the size of the value that it had to write again. */
type Postpone = (records: RecordWriter, context: ShardContext, id: string, length: Millis) => number;

const postponeLock: Postpone = (records, context, key, length) => {
  try {
    const lock = Lock.open(records, context, key);
    if (!(lock instanceof Lock) || mustNotChange(context.shard, key)) return 0;
    lock.shift((expiry) => (expiry > context.time ? expiry + length : expiry));
    lock.save(records);
  } catch (error) {
    refuseDamaged(context, error, [key]);
  }
  return 0;
};

const postponeKey: Postpone = (records, context, id, length) => {
  const { shard, time, version } = context;
  const { expiry, key } = splitExpiryId(id);
  const header = findKey(records, context, key);
  if (header === undefined || expireAt(header) !== expiry || mustNotChange(shard, key)) return 0;
  storeKey(records, context, key, header, withExpiry(header, version, expiry + length));
  // So that a rewind takes it back, should the step turn out wrong.
  records.put(shard.expirySpace, expiryId(expiry + length, key), shard.originOf(time + length));
  return header.length;
};

export const advanceCommand: CommandSpec = writeCommand({
  id: 781,
  name: ".advance",
  arity: -4,
  keys: noKeys,
  cost: { work: "linear", written: "collection", reply: "small" },
  frees: true,
  housekeeping: true,
  peerVersion: SINCE.advance,
  ranges,
  run,
});
