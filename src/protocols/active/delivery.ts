/** Appends delivered requests to the log. Each member appends for itself. */
import type { NodeId } from "../../core/ids.ts";
import type { LogEntry } from "../../core/replication/ordered.ts";
import { feedAll } from "../log-shipping/feeding.ts";
import { entryBytes } from "../ordered/log.ts";
import { refuse } from "./front-end.ts";
import type { ActiveReplica } from "./replica.ts";
import type { Request, Write } from "./messages.ts";

export function deliver(r: ActiveReplica, from: NodeId, request: Request): void {
  const { present } = r;
  if (request.type === "write") place(r, from, request);
  else if (from === r.id) {
    present.marked.push({ place: present.delivered, ids: present.marking });
    present.marking = [];
  }
}

function place(
  r: ActiveReplica,
  frontEnd: NodeId,
  { number, uniform, isBarrier, barriers, command }: Write,
): void {
  const { present } = r;
  // A barrier overtook this request. All members see that, and its front end has refused it.
  if (barriers < present.barriers && frontEnd !== r.view!.members[0]) return;
  const entry: LogEntry = { kind: "command", term: r.term, command, ticket: { frontEnd, number, uniform } };
  present.delivered++;
  present.backlog.push(entry);
  present.backlogBytes += entryBytes(entry);
  if (frontEnd === r.id) present.lastOwn = number;
  if (!isBarrier) return;
  present.barriers++;
  present.lastBarrier = present.delivered;
  if (frontEnd !== r.id && r.requests.term === r.term) refuse(r, r.requests.takeAfter(present.lastOwn));
}

/** Whether the local disk is falling behind the total order. */
export const isDiskBehind = (r: ActiveReplica): boolean =>
  r.present.unsynced.bytes > r.options.maxUncommittedBytes;

export function appendDelivered(r: ActiveReplica): void {
  const { present, start } = r;
  const { backlog } = present;
  if (backlog.length === 0) return;
  // The first member may have replicated some of them to us already.
  const lacking = start === null ? Infinity : start + present.delivered - r.log.lastIndex;
  if (lacking > backlog.length || r.installing || (r.primaryState === null && isDiskBehind(r))) {
    // No one waits for this member: it gets the dropped entries from the first member's log, at its own pace.
    while (present.backlogBytes > r.options.maxInflightBytes)
      present.backlogBytes -= entryBytes(backlog.shift()!);
    return;
  }
  if (lacking > 0) append(r, backlog.slice(-lacking));
  backlog.length = 0;
  present.backlogBytes = 0;
}

function append(r: ActiveReplica, entries: readonly LogEntry[]): void {
  const before = r.log.lastIndex;
  r.append(entries);
  if (r.primaryState === null) return;
  // Count the entries as sent to members that keep up. A member that lacks them is caught up like a learner.
  for (const member of r.view!.members) {
    const progress = r.peers.get(member);
    if (progress?.state === "replicate" && progress.next > before)
      progress.next = Math.max(progress.next, r.log.lastIndex + 1);
  }
  feedAll(r);
}
