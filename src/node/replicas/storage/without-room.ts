/**
 * What a full disk still accepts: reads, deletions, and what a worker needs to keep and end the job that it has. No new
 * work is handed out, since its writes would fail and it would have to be repeated. The node that admits a write decides
 * this before the log, so no replica's result depends on it.
 */
import { binaryBytes } from "../../../core/bytes.ts";
import { SINCE } from "../../../core/versions.ts";
import type { CommandCall } from "../../../data/engine/contract.ts";
import { callsOf, type Operation } from "../../../data/engine/log/batch.ts";

const names = (text: string): ReadonlySet<string> => new Set(text.split(" "));
/** They count as freeing space, since a keyspace at its size limit is emptied by them. */
const HAND_OUT = names("queue.take xreadgroup .xreadgroup xclaim xautoclaim");
/** They replace a few bytes. */
const NOTES = names("queue.progress queue.pause");

const isAccepted = ({ spec }: CommandCall): boolean =>
  spec.access === "read" || (spec.frees ? !HAND_OUT.has(spec.name) : NOTES.has(spec.name));

export const needsRoom = (operation: Operation): boolean => !callsOf(operation).every(isAccepted);

/** QUEUE.NEXT acknowledges jobs and takes the next ones. Refusing it would lose the acknowledgements, so it takes none. */
export function withoutNextJobs(operation: Operation, clusterVersion: number): Operation {
  if (clusterVersion < SINCE.nextWithoutJobs) return operation;
  const changed = <Call extends CommandCall>(call: Call): Call =>
    call.spec.name === "queue.next" ? { ...call, args: call.args.with(1, binaryBytes("0")) } : call;
  return operation.kind === "command"
    ? changed(operation)
    : { ...operation, calls: operation.calls.map(changed) };
}
