/** What a follower does with the messages of its leader (5.3 of the paper). */
import { invariant } from "../../core/assert.ts";
import type { NodeId } from "../../core/ids.ts";
import type { LogIndex } from "../../core/replication/machine.ts";
import type { MessageOf } from "./messages.ts";
import { quiesce, waitsForOutcome } from "./quiescence.ts";
import { repeatQuestion } from "./reads.ts";
import type { RaftReplica } from "./replica.ts";
import { followLeader, standByLeader, waitForAnswer } from "./roles.ts";

export function onAppend(r: RaftReplica, from: NodeId, m: MessageOf<"append">): void {
  followLeader(r, from, m.term);
  const { log } = r;
  // Committed entries always match the leader's log, so only the uncommitted part is compared.
  if (m.prevIndex >= r.commitIndex && log.termAt(m.prevIndex) !== m.prevTerm) {
    reject(r, from, m);
    return;
  }
  store(r, m);
  const last = m.prevIndex + m.entries.length;
  r.matchedIndex = Math.max(r.matchedIndex, last, r.commitIndex);
  learnCommit(r, m.commit);
  r.out.sendAfterLog(from, {
    type: "append-accepted",
    term: r.term,
    round: m.round,
    match: r.matchedIndex,
  });
}

/**
 * Appends what we lack, and replaces from the first conflict on. An old or repeated message changes nothing.
 */
function store(r: RaftReplica, m: MessageOf<"append">): void {
  for (let at = Math.max(0, r.commitIndex - m.prevIndex); at < m.entries.length; at++) {
    const index = m.prevIndex + 1 + at;
    const term = r.log.termAt(index);
    if (term === m.entries[at]!.term) continue;
    if (term !== undefined) {
      invariant(index > r.matchedIndex, `conflict at ${index} with what matched up to ${r.matchedIndex}`);
      r.truncateFrom(index);
    }
    r.append(at === 0 ? m.entries : m.entries.slice(at));
    return;
  }
}

function reject(r: RaftReplica, from: NodeId, m: MessageOf<"append">): void {
  const { log } = r;
  const conflict = m.prevIndex > log.lastIndex ? undefined : log.termAt(m.prevIndex);
  const hintTerm = conflict ?? 0;
  const firstOfTerm = conflict === undefined ? log.lastIndex + 1 : log.firstIndexOf(conflict);
  r.out.sendAfterState(from, {
    type: "append-rejected",
    term: r.term,
    round: m.round,
    prevIndex: m.prevIndex,
    // Committed entries always match, so the leader need not back up further.
    hintIndex: Math.max(firstOfTerm, r.commitIndex + 1),
    hintTerm,
  });
}

/** The leader has committed up to `commit`; so have we, as far as our log is known to equal its log. */
export function learnCommit(r: RaftReplica, commit: LogIndex): void {
  r.commitTo(Math.min(commit, r.matchedIndex));
  r.applyCommitted();
}

export function onHeartbeat(r: RaftReplica, from: NodeId, m: MessageOf<"heartbeat">): void {
  followLeader(r, from, m.term);
  learnCommit(r, m.commit);
  r.out.sendAfterState(from, {
    type: "heartbeat-response",
    term: r.term,
    round: m.round,
    matched: r.matchedIndex,
    durable: Math.min(r.matchedIndex, r.out.durableIndex),
  });
  repeatQuestion(r);
}

export function onCommit(r: RaftReplica, from: NodeId, m: MessageOf<"commit">): void {
  followLeader(r, from, m.term);
  learnCommit(r, m.commit);
}

/**
 * Handles an offer to quiesce. A follower accepts if it has the whole log, knows it to be committed, and
 * waits for nothing but a read index.
 */
export function onSleep(r: RaftReplica, from: NodeId, m: MessageOf<"sleep">): void {
  const sleepsOn = r.asleep && m.term === r.term && m.commit === r.commitIndex;
  if (sleepsOn) standByLeader(r);
  else {
    followLeader(r, from, m.term);
    // The leader sends no heartbeats while it waits for the answers to its offer.
    waitForAnswer(r);
    learnCommit(r, m.commit);
    repeatQuestion(r);
    if (r.log.lastIndex !== m.commit || r.matchedIndex < m.commit || r.appliedIndex < m.commit) return;
    if (r.incoming !== null || waitsForOutcome(r)) return;
    quiesce(r, from);
  }
  r.sleptIn = m.round;
  r.out.sendAfterState(from, { type: "asleep", term: r.term, round: m.round });
}
