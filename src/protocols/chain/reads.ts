/**
 * Linearizable reads at any member (Terrace and Freedman 2009). Every log has all acknowledged writes, so a
 * member with no uncommitted entry that affects the read can serve it locally. Otherwise it asks the tail for
 * the commit index. One question is in flight at a time, and reads that arrive meanwhile share the next. A
 * read replica always asks.
 */
import type { NodeId, RequestId } from "../../core/ids.ts";
import type { LogIndex } from "../../core/replication/machine.ts";
import { knowsCommit } from "./commit.ts";
import type { ChainReplica } from "./replica.ts";
import type { MessageOf } from "./messages.ts";

/**
 * `clean`: no unapplied entry up to this index changes the data read. If that covers the whole log, the read
 * is served at once.
 */
export function onRead(r: ChainReplica, id: RequestId, clean: LogIndex | undefined): void {
  if (clean === r.log.lastIndex && r.isMember && r.isLinked && r.view!.established)
    r.out.emit({ type: "read-ready", ids: [id], index: r.commitIndex });
  else r.questions.add(id);
}

/** Runs at the end of each step and resolves the waiting reads that it can. */
export function serveReads(r: ChainReplica): void {
  const { questions } = r;
  if (!questions.areAny) return;
  // Commits do not wait for a reader, so its own log proves nothing.
  if (r.isInView && r.isReader(r.id) && r.isLinked) questions.ask(r, tailOf(r));
  else if (r.isInView && !r.isMember) {
    for (const id of questions.takeAll()) r.reply(id, { ok: false, error: "not-leader", leader: r.leader });
  } else if (!r.isLinked || !r.view!.established) return;
  else if (r.commitIndex === r.log.lastIndex || (r.isTail && knowsCommit(r)))
    r.out.emit({ type: "read-ready", ids: questions.takeAll(), index: r.commitIndex });
  else if (!r.isTail) questions.ask(r, tailOf(r));
}

const tailOf = (r: ChainReplica): NodeId => r.view!.members.at(-1)!;

export function askAgain(r: ChainReplica): void {
  if (r.isLinked && !r.isTail) r.questions.repeat(r, tailOf(r));
}

/** At the tail: answers with the commit index. If that is not known yet, the asker retries. */
export function onQuestion(
  r: ChainReplica,
  from: NodeId,
  { incarnation, question }: MessageOf<"question">,
): void {
  if (!r.isTail || !r.isLinked || !r.view!.established || !knowsCommit(r)) return;
  const { term, commitIndex: commit } = r;
  r.out.sendAfterState(from, { type: "answer", term, incarnation, question, commit });
}

export function onAnswer(r: ChainReplica, m: MessageOf<"answer">): void {
  const ids = r.questions.answered(m);
  if (ids.length === 0) return;
  // The same commit index would arrive along the chain a little later.
  r.committedBehind = Math.max(r.committedBehind, m.commit);
  r.out.emit({ type: "read-ready", ids, index: m.commit });
}
