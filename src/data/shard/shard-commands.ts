/** Internal commands with which nodes and endpoints query a shard. */
import { binaryBytes } from "../../core/bytes.ts";
import type { RangeRequest } from "../../core/records.ts";
import { Failure } from "../../core/reply.ts";
import { SINCE } from "../../core/versions.ts";
import { countArg, failureOrNull, keyArg } from "../engine/arguments/arguments.ts";
import { because, CANNOT_MERGE } from "../engine/cannot-merge.ts";
import type { CommandSpec } from "../engine/contract.ts";
import { allKeys, noKeys, readCommand, writeCommand } from "../engine/define.ts";
import { NOTHING_TO_LOAD } from "../engine/keys/elements.ts";
import { hasDeadlines, isString, splitExpiryId, stringValue, typeName } from "../engine/records/header.ts";
import { expiryInEffect, findKey, keyVersion } from "../engine/keys/keys.ts";
import { closeSession, openSession, rangesOfOpening } from "../engine/sessions/remembered.ts";
import type { ShardContext } from "../engine/state/shard-state.ts";
import { changesCommand } from "./changes.ts";

/** More keys are expired at once only briefly: `.expire` frees them as fast as it can. */
const MAX_DUE_COUNTED = 1000;

const EXPIRIES_PER_PAGE = 2000;

/** The reply of `.expiring`. The mean time to live is in milliseconds. */
export type ExpiringReport = readonly [count: number, meanTtl: number, isComplete: 0 | 1];

export const rangesOfCount = (_records: unknown, _args: unknown, { shard }: ShardContext): RangeRequest[] => [
  { space: shard.expirySpace, from: "", limit: MAX_DUE_COUNTED },
];

export function countKeys(_records: unknown, _args: unknown, context: ShardContext): number {
  const expiring = context.loaded[0]?.entries ?? [];
  const { keys, ownership } = context.shard;
  const due = expiring
    .map(({ id }) => splitExpiryId(id))
    .filter(({ expiry, key }) => ownership?.owns(key) !== false && context.isDue(expiry));
  return keys - due.length + (ownership === null ? 0 : ownership.purged - ownership.imported);
}

export const shardCommands: readonly CommandSpec[] = [
  changesCommand,
  /** For WATCH: changes with every change of the key, and is odd while the key is absent. */
  readCommand({
    id: 16,
    name: ".version",
    cost: { work: "constant", written: "nothing", reply: "small" },
    arity: 2,
    cannotMerge: because("WATCH needs one order for all changes"),
    forClients: true,
    run: (records, args, context) => keyVersion(records, context, keyArg(args, 0)),
  }),
  /** `.version` of several keys, by which the owners of served objects confirm their reads. */
  readCommand({
    id: 990,
    name: ".versions",
    cost: { work: "arguments", written: "nothing", reply: "values" },
    arity: -2,
    keys: allKeys,
    acrossShards: "array",
    cannotMerge: because("versions need one order for all changes"),
    forClients: true,
    peerVersion: SINCE.keyVersions,
    run: (records, args, context) => args.map((_, at) => keyVersion(records, context, keyArg(args, at))),
  }),
  /**
   * For GET with an entity tag: an atomic [type, version, milliseconds to live or -1, value or null]; null if
   * the key is absent. A 1 follows for a hash whose fields expire, which a migration must know.
   */
  readCommand({
    id: 29,
    name: ".entry",
    cost: { work: "constant", written: "nothing", reply: "value" },
    arity: 2,
    forClients: true,
    run(records, args, context) {
      const key = keyArg(args, 0);
      const header = findKey(records, context, key);
      if (header === undefined) return null;
      const expiry = expiryInEffect(records, context, key, header);
      return [
        binaryBytes(typeName(header)),
        keyVersion(records, context, key),
        expiry === 0 ? -1 : Math.max(expiry - context.clock, 0),
        isString(header) ? stringValue(header) : null,
        ...(hasDeadlines(header) ? [1] : []),
      ];
    },
  }),
  /**
   * Excludes expired keys that are not yet freed, as far as they were loaded. Moved keys count in the shard
   * that created them.
   */
  readCommand({
    id: 18,
    name: ".dbsize",
    cost: { work: "constant", written: "nothing", reply: "small" },
    arity: 1,
    keys: noKeys,
    forClients: true,
    ranges: rangesOfCount,
    run: countKeys,
  }),
  /** For INFO, from the replica that is asked. Until the count is complete, each call adds a page to it. */
  readCommand({
    id: 818,
    name: ".expiring",
    cost: { work: "page", written: "nothing", reply: "small" },
    arity: 1,
    keys: noKeys,
    peerVersion: SINCE.expiringCounts,
    ranges: (_records, _args, { shard: { expiring, expirySpace } }) =>
      expiring.unread === null
        ? NOTHING_TO_LOAD
        : [{ space: expirySpace, from: expiring.unread, limit: EXPIRIES_PER_PAGE }],
    run(_records, _args, { shard: { expiring }, loaded, clock }): ExpiringReport {
      if (loaded[0] !== undefined) expiring.catchUp(loaded[0]);
      const meanTtl = Math.max(0, Math.round(expiring.meanExpiry - clock));
      return [expiring.count, meanTtl, expiring.unread === null ? 1 : 0];
    },
  }),
  /** Answers the token of a new session (api/envelope.ts). */
  writeCommand({
    id: 25,
    name: ".session-open",
    cost: { work: "page", written: "arguments", reply: "small" },
    arity: 1,
    keys: noKeys,
    cannotMerge: CANNOT_MERGE.sessions,
    frees: true,
    forClients: true,
    lasting: true,
    housekeeping: true,
    ranges: (_records, _args, context) => rangesOfOpening(context),
    run: (records, _args, context) => openSession(records, context),
  }),
  /** Ends the session with this token before its time: 1, or 0 when there is none. */
  writeCommand({
    id: 26,
    name: ".session-close",
    cost: { work: "constant", written: "arguments", reply: "small" },
    arity: 2,
    keys: noKeys,
    cannotMerge: CANNOT_MERGE.sessions,
    frees: true,
    forClients: true,
    housekeeping: true,
    validate: ([token]) => failureOrNull(countArg(token!)),
    run: (records, [token], context) => {
      const number = countArg(token!);
      if (number instanceof Failure) return number;
      return closeSession(records, context, number) ? 1 : 0;
    },
  }),
];
