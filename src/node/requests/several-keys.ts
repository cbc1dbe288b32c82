/**
 * MGET, EXISTS, DEL and their like are atomic over all their keys that lie in shards with a log. Other keyspaces take
 * no part in transactions, so each of their shards does its part by itself. So does every shard for a read that is
 * not linearizable, which promises nothing across shards.
 */
import { Failure, type Reply } from "../../core/reply.ts";
import { type DatabaseCall, databaseOfCall } from "../../data/engine/database-call.ts";
import { MAX_REPLY_BYTES } from "../../data/engine/limits/cost.ts";
import { REPLY_TOO_LARGE, sizeOfReply } from "../../data/engine/limits/meter.ts";
import type { CallOptions, KvorumNode, ReplyCallback } from "../api.ts";
import { mergeReplies, type Part, partsByShard } from "../calls/commands.ts";
import type { RoutingTable } from "../catalog/routing-table.ts";
import { type Reader, readTwice } from "./read-twice.ts";

/** Its `execute` reads shard by shard. It makes a transaction of a write whose shards all have logs. */
export interface SeveralKeysHost extends Reader, Pick<KvorumNode, "transaction"> {
  table(): RoutingTable;
  /** Counts one read, however many requests it takes. */
  metered(done: ReplyCallback): ReplyCallback;
}

/** Internal commands promise nothing across shards. */
export const namesSeveralKeys = ({ spec, args }: DatabaseCall): boolean =>
  spec.acrossShards !== undefined && args.length > 1 && spec.doc !== undefined;

/** None for the usual command, whose keys lie in one shard. */
function partsWithLogs(table: RoutingTable, call: DatabaseCall): readonly Part[] {
  const database = databaseOfCall(call);
  const first = table.groupOf(call.args[0]!, database);
  if (call.args.every((key) => table.groupOf(key, database) === first)) return [];
  return partsByShard(call, (key) => table.groupOf(key, database)).filter(({ group }) =>
    table.takesNumberedWrites(group),
  );
}

export function executeOnSeveralKeys(
  host: SeveralKeysHost,
  call: DatabaseCall,
  options: CallOptions,
  done: ReplyCallback,
): void {
  const table = host.table();
  const database = databaseOfCall(call);
  const isRead = call.spec.access === "read";
  const isLocal = isRead && (options.consistency ?? "linearizable") !== "linearizable";
  if (isLocal || options.envelope !== undefined || host.groupOfKey(call.args[0]!, database) === null)
    return host.execute(call, options, done);
  const logged = partsWithLogs(table, call);
  if (logged.length < 2)
    return host.execute(call, options, (reply, seen) => {
      const hasParted = isRead && host.table() !== table && partsWithLogs(host.table(), call).length > 1;
      if (hasParted) executeOnSeveralKeys(host, call, options, done);
      else done(reply, seen);
    });
  const positions = logged.flatMap((part) => part.positions);
  if (positions.length === call.args.length)
    return isRead
      ? readAtomically(host, call, logged, { ...options, unmetered: true }, host.metered(done))
      : host.execute(call, options, done);
  const taken = new Set(positions);
  const halves = [positions, [...call.args.keys()].filter((at) => !taken.has(at))].map((own) => ({
    positions: own,
    call: { ...call, args: own.map((at) => call.args[at]!) },
  }));
  // The half that is more likely to be refused goes first, so that a refusal has deleted nothing.
  return host.execute(halves[1]!.call, options, (others) => {
    if (others instanceof Failure) done(others, null);
    else
      executeOnSeveralKeys(host, halves[0]!.call, options, (reply) =>
        done(mergeReplies(call, halves, [reply, others]), null),
      );
  });
}

function readAtomically(
  host: SeveralKeysHost,
  call: DatabaseCall,
  parts: readonly Part[],
  options: CallOptions,
  done: ReplyCallback,
): void {
  const calls = parts.map((part) => part.call);
  const end = (replies: Reply): void => {
    if (replies instanceof Failure) done(replies, null);
    // Each shard bounds only its own part.
    else if (sizeOfReply(replies) > MAX_REPLY_BYTES) done(REPLY_TOO_LARGE, null);
    else done(mergeReplies(call, parts, replies as readonly Reply[]), null);
  };
  readTwice(host, calls, options, (replies, unchanged) => {
    if (replies instanceof Failure || unchanged === calls.length) end(replies);
    else host.transaction(calls, [], options, end);
  });
}
