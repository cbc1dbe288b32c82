/**
 * Commands that wait for each other would each wait anew for a shard that does not answer, and hold up their
 * connection for minutes. So those that need the shard fail with the first.
 */
import type { GroupId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Failure } from "../../core/reply.ts";
import { databaseKeysOf } from "../../data/engine/database-call.ts";
import { failureReply } from "../../data/engine/failures.ts";
import { DataOperation, ExecOperation, type RunningCommand, ScriptOperation } from "./operations.ts";

/** A quicker failure costs the next command little. */
const SILENCE_MS = 1000;

const NOT_SENT = failureReply(
  "no-leader",
  "Its shard has not answered an earlier command of this connection.",
);

function shardsOf(operation: RunningCommand): ReadonlySet<GroupId | null> {
  const { node } = operation.connection.server;
  const keys = operation.calls().flatMap(databaseKeysOf);
  return new Set(keys.map(({ key, database }) => node.groupOfKey(key, database)));
}

const writes = (operation: RunningCommand): boolean =>
  !(operation instanceof DataOperation) || operation.call.spec.access === "write";

export function giveUpBehind(failed: RunningCommand, { code }: Failure, tookMs: Millis): void {
  const isLastUnderWay = (failed.traffic?.count ?? 1) === 1;
  if ((code !== "no-leader" && code !== "timeout") || tookMs < SILENCE_MS || !isLastUnderWay) return;
  const hasWritten = writes(failed);
  const silent = [...shardsOf(failed)];
  for (let others = 0; silent.length > 0; others++) {
    const next = failed.connection.order.waiting(others);
    if (next === undefined) return;
    // The end of an EXEC may decide in which database its connection goes on.
    const isPlain = next instanceof DataOperation || next instanceof ScriptOperation;
    if (!isPlain && !(next instanceof ExecOperation && next.onEnd === undefined)) continue;
    // A shard that takes no writes may still answer reads, and any replica those that are not linearizable.
    if (!writes(next) && (hasWritten || next.consistency !== "linearizable")) continue;
    const needed = shardsOf(next);
    if (next.sentAhead?.reply === undefined && silent.every((group) => needed.has(group)))
      next.sentAhead = { reply: NOT_SENT };
  }
}
