/**
 * Linearizable reads. The primary knows the commit index, and backups ask it. Host leases rule out stale
 * views: a node that is excluded, or gets another primary, loses its lease before the new view acknowledges
 * anything (V3 to V5). Readers ask it too; for them the primary's own lease counts (N4).
 */
import type { NodeId } from "../../core/ids.ts";
import { learnCommit } from "../log-shipping/following.ts";
import type { MessageOf } from "./messages.ts";
import type { PrimaryBackupReplica } from "./replica.ts";
import { roleOf } from "./status.ts";

/** Runs at the end of each step and resolves the waiting reads that it can. */
export function serveReads(r: PrimaryBackupReplica): void {
  const { questions } = r;
  if (!questions.areAny) return;
  if (r.ready) r.out.emit({ type: "read-ready", ids: questions.takeAll(), index: r.commitIndex });
  else if (r.follows && (roleOf(r) === "backup" || roleOf(r) === "reader")) questions.ask(r, r.leader!);
  else {
    const leader = r.primaryState === null ? r.leader : null;
    for (const id of questions.takeAll()) r.reply(id, { ok: false, error: "not-leader", leader });
  }
}

/** Answers with the commit index. If that is not known yet, the asker retries. */
export function onQuestion(
  r: PrimaryBackupReplica,
  from: NodeId,
  { incarnation, question }: MessageOf<"question">,
): void {
  if (!r.ready) return;
  const { term, commitIndex: commit } = r;
  r.out.sendAfterState(from, { type: "answer", term, incarnation, question, commit });
}

export function onAnswer(r: PrimaryBackupReplica, m: MessageOf<"answer">): void {
  const ids = r.questions.answered(m);
  if (ids.length === 0) return;
  learnCommit(r, m.commit);
  r.out.emit({ type: "read-ready", ids, index: m.commit });
}
