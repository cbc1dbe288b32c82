/**
 * Elections (5.2 of the paper), with pre-vote (thesis, 9.6) and with voters that stand by a leader they hear
 * (6.4.1).
 *
 *   follower ──timeout──▶ pre-candidate ──a quorum would──▶ candidate ──a quorum does──▶ leader
 *      ▲ ◀── leader or newer term ──┘ ◀────────────────────────┘ ◀── newer term, no quorum ──┘
 */
import type { NodeId } from "../../core/ids.ts";
import { isVoter, members } from "./configuration.ts";
import { becomeLeader } from "./leader.ts";
import type { MessageOf } from "./messages.ts";
import { inheritPromise, promiseLeft } from "./promises.ts";
import { voteOutcome } from "./quorum.ts";
import { holdsQuestion, waitForReadIndex } from "./reads.ts";
import type { RaftReplica } from "./replica.ts";
import {
  becomeFollower,
  electionTimeoutIsOver,
  forgetLeader,
  setLeader,
  waitForAnswer,
  waitForElection,
} from "./roles.ts";
import { wake } from "./quiescence.ts";

export function onElectionTimer(r: RaftReplica): void {
  if (r.role === "leader" || !electionTimeoutIsOver(r)) return;
  if (!r.promotable) {
    forgetLeader(r);
  } else if (holdsQuestion(r)) {
    // A quiesced leader has not been asked yet.
    waitForReadIndex(r);
  } else if (r.installing) {
    // Do not campaign now.
    r.electionPhase = "off";
    waitForElection(r);
  } else if (r.options.preVote) {
    campaignForPreVotes(r);
  } else {
    campaign(r, false);
  }
}

function campaignForPreVotes(r: RaftReplica): void {
  r.role = "pre-candidate";
  r.votes.clear();
  r.votes.set(r.id, true);
  r.selfVoteWrite = null;
  setLeader(r, null);
  waitForVotes(r);
  requestVotes(r, true, false);
  countVotes(r);
}

/** Starts a new term and votes for itself. Like any vote, it counts only once durable. */
export function campaign(r: RaftReplica, transfer: boolean): void {
  r.selfVoteWrite = r.setHardState(r.term + 1, r.id);
  r.role = "candidate";
  r.votes.clear();
  setLeader(r, null);
  waitForVotes(r);
  requestVotes(r, false, transfer);
}

function waitForVotes(r: RaftReplica): void {
  r.electionPhase = "campaign";
  const { electionTimeoutMin, electionTimeoutMax } = r.options;
  r.setTimer("election", electionTimeoutMin + r.roundTrip, electionTimeoutMax + 2 * r.roundTrip);
}

function requestVotes(r: RaftReplica, pre: boolean, transfer: boolean): void {
  const { lastIndex, lastTerm } = r.log;
  const term = pre ? r.term + 1 : r.term;
  for (const peer of members(r.configuration)) {
    if (peer === r.id || !isVoter(r.configuration, peer) || r.votes.has(peer)) continue;
    r.out.sendAfterState(peer, { type: "vote-request", term, pre, transfer, lastIndex, lastTerm });
  }
}

function countVotes(r: RaftReplica): void {
  const outcome = voteOutcome(r.configuration, r.votes);
  if (outcome === "pending") return;
  if (outcome === "lost") becomeFollower(r, r.term, null);
  else if (r.role === "pre-candidate") campaign(r, false);
  else becomeLeader(r);
}

/** Our own vote has become durable. */
export function onSelfVoteDurable(r: RaftReplica): void {
  r.selfVoteWrite = null;
  r.votes.set(r.id, true);
  countVotes(r);
}

export function onVoteRequest(r: RaftReplica, from: NodeId, m: MessageOf<"vote-request">): void {
  if (r.asleep && !m.transfer) {
    if (isOutsider(r, from, m)) return;
    wake(r);
    // A peer misses the leader. Give the leader one election timeout to show up, unless it is the requester.
    if (r.leader !== from) return;
  }
  // While the leader is heard, ignore the request and its term: a lease may depend on this.
  if (!m.transfer && r.now < standsByLeaderUntil(r)) return;
  if (!m.pre && m.term > r.term) becomeFollower(r, m.term, null);
  const free = r.vote === from || (r.vote === null && r.leader === null);
  const wouldVote = m.pre && m.term > r.term;
  const granted = (wouldVote || (m.term === r.term && free)) && r.log.isUpToDate(m.lastIndex, m.lastTerm);
  if (m.pre) {
    const term = granted ? m.term : r.term;
    r.out.sendAfterState(from, { type: "vote-response", term, pre: true, granted });
    if (r.roundTrip > 0 && wouldVote) avoidSplitVote(r, from, m, granted);
    return;
  }
  if (granted) {
    if (r.role === "pre-candidate") becomeFollower(r, r.term, null);
    if (r.vote === null) r.setHardState(r.term, from);
    waitForAnswer(r);
  }
  const vote = { type: "vote-response", term: r.term, pre: false, granted } as const;
  // A leader that hands over has waited for the end of all leases.
  const promised = granted && !m.transfer ? promiseLeft(r) : 0;
  r.out.sendAfterState(from, promised > 0 ? { ...vote, promised } : vote);
}

/**
 * Between far nodes, random timeouts would have to span many round trips to keep candidates apart. So the
 * pre-vote picks one: the longer log goes first, and of two pre-candidates with equal logs the lower id. A
 * replica yields once, as its rival may be unable to win.
 */
function avoidSplitVote(r: RaftReplica, from: NodeId, m: MessageOf<"vote-request">, granted: boolean): void {
  if (r.role === "leader" || r.role === "candidate") return;
  if (!granted) {
    // Our log is ahead. The peer may have ignored our request while it stood by the leader.
    if (r.role === "pre-candidate") requestVotes(r, true, false);
    else if (r.promotable && !r.installing) campaignForPreVotes(r);
    return;
  }
  const isEqual = m.lastIndex === r.log.lastIndex && m.lastTerm === r.log.lastTerm;
  if (r.yieldedIn === r.term || (r.role === "pre-candidate" && isEqual && r.id < from)) return;
  r.yieldedIn = r.term;
  if (r.role === "pre-candidate") becomeFollower(r, r.term, null);
  waitForAnswer(r);
}

/**
 * Whether the sender was removed without learning of it. A sender whose log is ahead of ours may have been
 * added without our knowledge.
 */
function isOutsider(
  r: RaftReplica,
  from: NodeId,
  { lastIndex, lastTerm }: MessageOf<"vote-request">,
): boolean {
  const knowsMore = lastTerm > r.log.lastTerm || lastIndex > r.log.lastIndex;
  return !knowsMore && !members(r.configuration).includes(from);
}

function standsByLeaderUntil(r: RaftReplica): number {
  if (r.lead === null) return r.stickyUntil;
  return Math.max(r.stickyUntil, r.lead.confirmedAt + r.options.electionTimeoutMin);
}

export function onVoteResponse(r: RaftReplica, from: NodeId, m: MessageOf<"vote-response">): void {
  const grantedPreVote = m.pre && m.granted;
  if (m.term > r.term && !grantedPreVote) {
    becomeFollower(r, m.term, null);
    return;
  }
  if (r.role !== (m.pre ? "pre-candidate" : "candidate")) return;
  if (m.term !== (grantedPreVote ? r.term + 1 : r.term)) return;
  if (m.promised !== undefined) inheritPromise(r, m.promised);
  if (!r.votes.has(from)) r.votes.set(from, m.granted);
  countVotes(r);
}

/** The leader wants us to take over (thesis, 3.10). */
export function onTimeoutNow(r: RaftReplica, from: NodeId, m: MessageOf<"timeout-now">): void {
  if (m.term !== r.term || r.role !== "follower" || r.leader !== from) return;
  if (!r.promotable || r.installing) return;
  wake(r);
  // The leader has waited for the end of all leases, and grants no more.
  r.promisedUntil = Number.NEGATIVE_INFINITY;
  campaign(r, true);
}
