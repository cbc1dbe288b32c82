/** The internal commands with which a leader keeps its shard within a size limit (SPEC.md). */
import { EVICTION_POLICIES, evictionPolicyNamed } from "../../../core/keys/eviction.ts";
import type { RecordWriter } from "../../../core/records.ts";
import { OK, type Reply } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { keyArg } from "../../engine/arguments/arguments.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { noKeys, readCommand, writeCommand } from "../../engine/define.ts";
import { SYNTAX_ERROR } from "../../engine/failures.ts";
import { NOTHING_TO_LOAD } from "../../engine/keys/elements.ts";
import { headerVersion } from "../../engine/records/header.ts";
import { findKeyToWrite, removeKey } from "../../engine/keys/keys.ts";
import { Bound } from "../../engine/limits/bound.ts";
import { ShardSize } from "../../engine/limits/shard-size.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { endsPiece, type Work } from "../../engine/work.ts";
import { numberArg } from "../ranges/define.ts";
import { candidatesCommand, isInUse } from "./candidates.ts";
import { lendingCommands } from "./lending.ts";

const UPKEEP = {
  cost: { work: "page", written: "arguments", reply: "small" },
  keys: noKeys,
  frees: true,
  housekeeping: true,
  peerVersion: SINCE.eviction,
} as const;

/** The reply of `.size`; the policy is given by its position. Settled: nothing is left to measure or evict. */
export type SizeReport = readonly [
  bytes: number,
  peak: number,
  limit: number,
  policy: number,
  isSettled: 0 | 1,
];

/** `catalog-version limit policy`. A leader with an older catalog changes nothing. */
function setBound(records: RecordWriter, args: Args, { shard }: ShardContext): Reply {
  const policy = evictionPolicyNamed(keyArg(args, 2));
  if (policy === undefined) return SYNTAX_ERROR;
  const bound = (shard.bound ??= new Bound());
  if (numberArg(args, 0) < bound.catalogVersion) return null;
  bound.catalogVersion = numberArg(args, 0);
  bound.limit = numberArg(args, 1);
  if (bound.loans !== null && policy !== bound.policy) bound.loans.rank = 0;
  bound.policy = policy;
  bound.searchedAt = -1;
  if (bound.limit > 0) bound.size ??= new ShardSize(shard.version, shard.epoch, shard.keys === 0);
  else if (bound.size !== null) {
    records.drop(bound.size.space);
    bound.size = null;
    // The loans stay: a shard that is down until there is a limit again would keep its side of them.
    bound.loans?.noteStep(Infinity);
  }
  return OK;
}

/**
 * `room [key version ...]` evicts until the shard is `room` bytes below its capacity. Answers how many of the keys
 * it has dealt with.
 */
function* evict(records: RecordWriter, args: Args, context: ShardContext): Work {
  const { shard } = context;
  const { bound } = shard;
  if (bound === null) return 0;
  const room = numberArg(args, 0);
  let done = 0;
  for (let at = 1; at + 1 < args.length && bound.excess + room > 0; at += 2) {
    if (endsPiece(++done)) yield;
    const key = keyArg(args, at);
    const header = isInUse(shard, key) ? undefined : findKeyToWrite(records, context, key);
    if (header === undefined || headerVersion(header) !== numberArg(args, at + 1)) continue;
    // The policy may have changed since the key was chosen.
    if (!bound.mayEvict(key, header)) continue;
    removeKey(records, context, key, header);
    shard.counts.evicted++;
    bound.searchedAt = -1;
  }
  return done;
}

export const evictionCommands: readonly CommandSpec[] = [
  writeCommand({ ...UPKEEP, id: 810, name: ".bound", arity: 4, run: setBound }),
  /** Counts another page of what the shard had before it got a limit. */
  writeCommand({
    ...UPKEEP,
    id: 811,
    name: ".measure",
    arity: 1,
    ranges: (records, _args, { shard }) =>
      shard.bound?.size?.ranges(records, shard.keySpace) ?? NOTHING_TO_LOAD,
    run(records, _args, { shard, loaded }) {
      shard.bound?.size?.measure(records, loaded);
      return OK;
    },
  }),
  writeCommand({ ...UPKEEP, id: 812, name: ".evict", arity: -2, event: () => ["e evicted"], run: evict }),
  /** `version`: a search that began at this command number has found nothing to evict. */
  writeCommand({
    ...UPKEEP,
    id: 813,
    name: ".evict-none",
    arity: 2,
    run(_records, args, { shard: { bound } }) {
      if (bound !== null) bound.searchedAt = numberArg(args, 0);
      return OK;
    },
  }),
  /** `key [key ...]`: the keys that a follower has served. It changes no replicated state. */
  writeCommand({
    ...UPKEEP,
    id: 814,
    name: ".used",
    arity: -2,
    run(_records, args, { shard, time }) {
      for (const at of args.keys()) shard.noteUse(keyArg(args, at), time);
      return OK;
    },
  }),
  candidatesCommand,
  ...lendingCommands,
  readCommand({
    id: 816,
    name: ".size",
    ignoresHolds: true,
    cost: { work: "constant", written: "nothing", reply: "small" },
    arity: 1,
    keys: noKeys,
    peerVersion: SINCE.eviction,
    run(_records, _args, { shard }): SizeReport {
      const { size, bytes, limit, policy, excess, isFull } = shard.bound ?? new Bound();
      const isSettled = size?.isComplete === false || (excess > 0 && !isFull) ? 0 : 1;
      return [bytes, size?.peak ?? 0, limit, EVICTION_POLICIES.indexOf(policy), isSettled];
    },
  }),
];
