/**
 * Quiescence ("sleep" in messages and options): an idle group has no heartbeats, timers or lease.
 *
 *   leader  awake ──idle──▶ offers sleep ──all reachable members accept──▶ asleep
 *           (if they do not accept in time, it resumes heartbeats and offers again)
 *   member  awake ──offer, and it is up to date──▶ asleep      (otherwise it does not answer)
 *           asleep ──requests a read index──▶ half awake ──response──▶ asleep
 *           (any other message from the leader wakes it)
 *
 * A replica wakes when it gets a request or misses its leader, and its messages wake the others. A quiesced
 * group does not monitor the leader's node: the host reports when that node is gone (`watch`).
 */
import type { NodeId } from "../../core/ids.ts";
import type { LogIndex } from "../../core/replication/machine.ts";
import type { Leadership } from "./leadership.ts";
import type { MessageOf, RaftMessage } from "./messages.ts";
import type { PeerProgress } from "./progress.ts";
import { voteOutcome } from "./quorum.ts";
import type { RaftReplica } from "./replica.ts";
import { waitForAnswer, waitForElection } from "./roles.ts";

/** Notes a request to the group, and wakes the replica. */
export function noteActivity(r: RaftReplica): void {
  if (r.lead !== null) {
    r.lead.busyAt = r.now;
    r.lead.sleepers = null;
  }
  r.halfAwake = false;
  wake(r);
}

/** Notes a read. A quiesced follower wakes only far enough to detect a leader that does not answer. */
export function noteReadActivity(r: RaftReplica): void {
  if (r.lead === null) {
    if (!r.asleep) return;
    wake(r);
    r.halfAwake = true;
  } else if (!r.lead.isOverGroupLimit) noteActivity(r);
}

/** Quiesces again after a read-index response, which the leader may have sent while quiesced. */
export function quiesceAgain(r: RaftReplica, leader: NodeId, commit: LogIndex): void {
  if (!r.halfAwake || r.log.lastIndex !== commit) return;
  waitForElection(r);
  quiesce(r, leader);
}

/**
 * Stays active until the peer has answered: its replica may be opened much later, and an empty replica knows
 * no members to wake.
 */
export function onPeerReachable(r: RaftReplica, peer: NodeId): void {
  const progress = r.lead?.progress.get(peer);
  if (progress !== undefined) progress.absent = false;
  // A reader is contacted without waking the members (readers.ts).
  if (progress?.isReader === true) progress.quiescedIn = -1;
  else wake(r);
}

export function wake(r: RaftReplica): void {
  if (!r.asleep) return;
  const { lead } = r;
  if (lead === null) {
    waitForAnswer(r);
    return;
  }
  r.asleep = false;
  lead.busyAt = r.now;
  lead.beatAt = r.now;
  // Restart the quorum check from now. This grants no lease, since leases count responses.
  for (const progress of lead.progress.values()) progress.lastHeard = r.now;
  r.setTimer("heartbeat", r.options.heartbeatInterval, r.options.heartbeatInterval);
}

/** After a round of heartbeats, a leader that has been idle long enough offers to quiesce. */
export function offerQuiesce(r: RaftReplica, lead: Leadership): void {
  // The heartbeat has woken the followers that accepted the last offer.
  lead.sleepers = null;
  const { sleepAfter } = r.options;
  if (sleepAfter === Number.POSITIVE_INFINITY || r.now - lead.busyAt < sleepAfter) return;
  const peers = [...lead.progress.keys()];
  // Do not wait for peers that lag because their node is down.
  if (peers.length > 0) r.out.emit({ type: "watch", peers });
  if (isIdle(r, lead)) offer(r, lead);
}

export function offer(r: RaftReplica, lead: Leadership): void {
  lead.busyAt = r.now;
  lead.sleepers = new Map<NodeId, boolean>().set(r.id, true);
  lead.offeredIn = lead.round;
  lead.wasOfferTaken = false;
  lead.isLoneWrite = false;
  lead.hasSkippedBeat = false;
  for (const [peer, progress] of lead.progress) sendOffer(r, lead, peer, progress);
}

export function sendOffer(r: RaftReplica, lead: Leadership, to: NodeId, progress: PeerProgress): void {
  progress.sentCommit = r.commitIndex;
  r.out.send(to, { type: "sleep", term: r.term, round: lead.round, commit: r.commitIndex });
}

export const hasEverything = (r: RaftReplica, { state, match }: PeerProgress): boolean =>
  state === "replicate" && match >= r.log.lastIndex;

/** Whether all entries are committed and on all reachable members, and only reads are pending. */
export function isQuiet(r: RaftReplica, lead: Leadership): boolean {
  const { commitIndex } = r;
  if (!r.ready || r.log.lastIndex > commitIndex || r.appliedIndex < commitIndex) return false;
  if (lead.transfer !== null || waitsForOutcome(r)) return false;
  for (const progress of lead.progress.values()) {
    if (progress.isReader) continue;
    if (progress.leavingUntil !== null || !(progress.absent || hasEverything(r, progress))) return false;
  }
  return true;
}

/** Whether the group is quiet, all members know the commit index, and no read is pending. */
export function isIdle(r: RaftReplica, lead: Leadership): boolean {
  if (lead.confirming.length > 0 || lead.commitTimerSet || !isQuiet(r, lead)) return false;
  if (lead.waiting.local.length > 0 || lead.waiting.remote.size > 0) return false;
  for (const { sentCommit, absent, isReader } of lead.progress.values()) {
    if (!absent && !isReader && sentCommit < r.commitIndex) return false;
  }
  return true;
}

export const waitsForOutcome = (r: RaftReplica): boolean =>
  r.pending.size > 0 || r.changes.length > 0 || r.handover !== null;

export function onAsleep(
  lead: Leadership,
  from: NodeId,
  progress: PeerProgress,
  m: MessageOf<"asleep">,
): void {
  progress.quiescedIn = Math.max(progress.quiescedIn, m.round);
  if (m.round === lead.offeredIn) lead.sleepers?.set(from, true);
}

/** Quiesces the leader once all reachable members have quiesced and form a quorum. */
export function maybeQuiesceLeader(r: RaftReplica, lead: Leadership): void {
  const { sleepers } = lead;
  // A later round has woken them.
  if (sleepers === null || lead.round !== lead.offeredIn) return;
  for (const [peer, { absent, isReader }] of lead.progress)
    if (!absent && !isReader && !sleepers.has(peer)) return;
  if (voteOutcome(r.configuration, sleepers) !== "won" || !isIdle(r, lead)) return;
  lead.sleepers = null;
  lead.wasOfferTaken = true;
  r.asleep = true;
  r.cancelTimer("heartbeat");
}

/** Whether a quiesced replica ignores the message: it predates the offer, or is late or duplicated. */
export function staysQuiesced(
  r: RaftReplica,
  m: Extract<RaftMessage, { readonly type: LeaderMessage }>,
): boolean {
  if (!r.asleep || r.lead !== null || m.term !== r.term) return false;
  return "round" in m ? m.round <= r.sleptIn : m.type === "commit" && m.commit <= r.commitIndex;
}

type LeaderMessage = "append" | "heartbeat" | "commit" | "sleep" | "snapshot";

/** Quiesces the replica, as far as a follower's pending read-index requests allow. */
export function quiesce(r: RaftReplica, leader: NodeId): void {
  r.halfAwake = r.forwarded.asked !== null;
  if (r.halfAwake) return;
  r.asleep = true;
  r.electionPhase = "off";
  r.cancelTimer("election");
  r.out.emit({ type: "watch", peers: [leader] });
}
