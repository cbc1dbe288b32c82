/** A member as the front end of the requests that reach it: multicasts them, and takes the first answer. */
import type { RequestId } from "../../core/ids.ts";
import type { LogIndex } from "../../core/replication/machine.ts";
import type { ActiveReplica } from "./replica.ts";
import type { ActiveInput, Result } from "./messages.ts";

/** Refuses the requests, so that the host redirects them to the first member. */
export function refuse(r: ActiveReplica, ids: readonly RequestId[]): void {
  const leader = r.primaryState === null ? r.leader : null;
  for (const id of ids) r.reply(id, { ok: false, error: "not-leader", leader });
}

export function propose(r: ActiveReplica, input: Extract<ActiveInput, { readonly type: "propose" }>): void {
  const { id, command, ack = "primary", barrier: isBarrier = false } = input;
  const { requests, options } = r;
  const { multicast, barriers } = r.present;
  if (!r.isFrontEnd || (isBarrier && r.primaryState === null)) {
    refuse(r, [id]);
    return;
  }
  if (
    multicast!.isFull ||
    (requests.size > 0 && requests.bytes + command.length > options.maxUncommittedBytes)
  ) {
    r.reply(id, { ok: false, error: "overloaded" });
    return;
  }
  const number = requests.add(r.term, id, command.length);
  const uniform = options.answer === "uniform" || ack !== "primary";
  multicast!.send({ type: "write", number, uniform, isBarrier, barriers, command });
}

/** Sends the result of an executed request to its front end, as every member does. */
export function onExecuted(r: ActiveReplica, index: LogIndex, result: Uint8Array): void {
  if (index <= r.log.startIndex || r.log.termAt(index) !== r.term) return;
  const entry = r.log.at(index);
  if (entry.kind !== "command") return;
  const { frontEnd, number } = entry.ticket!;
  r.out.sendAfterState(frontEnd, { type: "result", term: r.term, number, index, result });
}

export function onResult(r: ActiveReplica, { number, index, result }: Result): void {
  const id = r.requests.answer(number);
  if (id !== null) r.out.emit({ type: "answered", id, index, result });
}

/**
 * No member is ahead of the sequencer's log. So it serves a read at once if no unapplied entry changes its
 * keys, which the host says by `clean`.
 */
export function onRead(r: ActiveReplica, id: RequestId, clean: LogIndex | undefined): void {
  const isSequencer = r.ready && r.isFrontEnd && r.options.order === "sequencer";
  if (isSequencer && clean === r.log.lastIndex)
    r.out.emit({ type: "read-ready", ids: [id], index: r.appliedIndex });
  else r.questions.add(id);
}

/**
 * Orders linearizable reads: a mark sent now follows everything that any member has executed. One mark is in
 * flight at a time, and reads that arrive meanwhile share the next one.
 */
export function markReads(r: ActiveReplica): void {
  const { present, questions } = r;
  if (!questions.areAny || !r.isFrontEnd || present.marking.length > 0) return;
  const ids = questions.takeAll();
  // No member is ahead of the sequencer.
  if (r.primaryState !== null && r.options.order === "sequencer")
    present.marked.push({ place: present.delivered, ids });
  else if (present.multicast!.isFull) for (const id of ids) r.reply(id, { ok: false, error: "overloaded" });
  else {
    present.marking = ids;
    present.multicast!.send({ type: "read" });
  }
}

/**
 * Releases a read only once the writes before its mark are applied: until then, another term may reuse their
 * indexes.
 */
export function serveReads(r: ActiveReplica): void {
  const { marked } = r.present;
  if (!r.isFrontEnd) refuse(r, [...marked.splice(0).flatMap(({ ids }) => ids), ...r.questions.takeAll()]);
  while (marked.length > 0 && r.start! + marked[0]!.place <= r.appliedIndex) {
    const { place, ids } = marked.shift()!;
    r.out.emit({ type: "read-ready", ids, index: r.start! + place });
  }
}
