/**
 * A group that nobody asks falls asleep: no heartbeats, no timers, no lease.
 *
 *   leader    awake ──idle──▶ offers sleep ──all members that are there sleep──▶ asleep      not in time: it beats on, and offers it again
 *   member    awake ──offer, and it has everything──▶ asleep                  otherwise it does not answer
 *
 * Whoever is asked for something wakes up, and by its messages the others; so does a member that misses its leader. That the
 * node of the leader is still there is no matter of the group while it sleeps: the host says when it is not (`watch`).
 */
import type { NodeId } from "../../core/ids.ts";
import { learnCommit } from "./follower.ts";
import type { Leadership } from "./leadership.ts";
import type { MessageOf, RaftMessage } from "./messages.ts";
import { voteOutcome } from "./quorum.ts";
import type { Replica } from "./replica.ts";
import { openRound, sendHeartbeat } from "./replication.ts";
import { followLeader, waitForElection } from "./roles.ts";

/** A group that is asked more often stays awake also in a crowd: its followers notice sooner that the leader is cut off. */
const PAUSE_OF_HEARTBEAT = 1 / 4;

/** Something is wanted of the group. */
export function stir(r: Replica): void {
  if (r.lead !== null) {
    r.lead.busyAt = r.now;
    r.lead.sleepers = null;
  }
  wake(r);
}

/** No sleep until it has answered: its replica may be opened much later, and an empty one knows nobody whom it could wake. */
export function onPeerReachable(r: Replica, peer: NodeId): void {
  const progress = r.lead?.progress.get(peer);
  if (progress !== undefined) progress.absent = false;
  wake(r);
}

export function wake(r: Replica): void {
  if (!r.asleep) return;
  const { lead } = r;
  if (lead === null) {
    waitForElection(r);
    return;
  }
  r.asleep = false;
  lead.busyAt = r.now;
  lead.beatAt = r.now;
  // Whether a quorum is in contact is judged anew, from here on. No lease comes of that: it counts answers.
  for (const progress of lead.progress.values()) progress.lastHeard = r.now;
  r.setTimer("heartbeat", r.options.heartbeatInterval, r.options.heartbeatInterval);
}

/** After a round of heartbeats: a leader that has had nothing to do for a while asks the members to sleep. */
export function offerSleep(r: Replica, lead: Leadership): void {
  // Whoever took the last offer has been woken by the heartbeat.
  lead.sleepers = null;
  const { sleepAfter } = r.options;
  if (sleepAfter === Number.POSITIVE_INFINITY || r.now - lead.busyAt < sleepAfter) return;
  const peers = [...lead.progress.keys()];
  // Who lacks something because it is gone need not be waited for.
  if (peers.length > 0) r.out.emit({ type: "watch", peers });
  if (isIdle(r, lead)) offer(r, lead);
}

/**
 * In place of a round of heartbeats, where many groups beat: the offer costs no more, and spares all rounds until the next request. False:
 * it has to be heartbeats.
 */
export function dozeOff(r: Replica, lead: Leadership): boolean {
  const { heartbeatInterval, sleepAfter } = r.options;
  if (!lead.wasOfferTaken) {
    // Who does not want to sleep answers only heartbeats, and repeats its questions when it gets one.
    lead.wasOfferTaken = true;
    return false;
  }
  const isPause = r.now - lead.busyAt >= heartbeatInterval * PAUSE_OF_HEARTBEAT;
  if (sleepAfter === Number.POSITIVE_INFINITY || !isPause || !isIdle(r, lead)) return false;
  lead.lastAppend = null;
  openRound(r, lead);
  // One that is back lacks entries, so only its answer to a heartbeat tells that it is.
  for (const [peer, progress] of lead.progress) if (progress.absent) sendHeartbeat(r, lead, peer, progress);
  r.setTimer("heartbeat", heartbeatInterval, heartbeatInterval);
  offer(r, lead);
  return true;
}

function offer(r: Replica, lead: Leadership): void {
  lead.busyAt = r.now;
  lead.sleepers = new Map([[r.id, true]]);
  lead.offeredIn = lead.round;
  lead.wasOfferTaken = false;
  for (const peer of lead.progress.keys()) {
    r.out.send(peer, { type: "sleep", term: r.term, round: lead.round, commit: r.commitIndex });
  }
  sleepWithAll(r, lead);
}

/** Everybody who is there has everything and knows it, and nobody waits for anything. */
function isIdle(r: Replica, lead: Leadership): boolean {
  const { commitIndex } = r;
  if (!r.ready || r.log.lastIndex > commitIndex || r.appliedIndex < commitIndex) return false;
  if (lead.transfer !== null || lead.confirming !== null || lead.commitTimerSet) return false;
  if (lead.waiting.local.length > 0 || lead.waiting.remote.size > 0 || waitsForOutcome(r)) return false;
  for (const { state, match, sentCommit, leavingUntil, absent } of lead.progress.values()) {
    if (leavingUntil !== null) return false;
    if (!absent && (state !== "replicate" || match < commitIndex || sentCommit < commitIndex)) return false;
  }
  return true;
}

const waitsForOutcome = (r: Replica): boolean =>
  r.pending.size > 0 || r.changes.length > 0 || r.handover !== null;

export function onAsleep(r: Replica, lead: Leadership, from: NodeId, m: MessageOf<"asleep">): void {
  if (lead.sleepers === null || m.round !== lead.round) return;
  lead.sleepers.set(from, true);
  sleepWithAll(r, lead);
}

/** Once all who are there sleep, and they are a quorum. */
export function sleepWithAll(r: Replica, lead: Leadership): void {
  const { sleepers } = lead;
  if (sleepers === null || voteOutcome(r.configuration, sleepers) !== "won") return;
  for (const [peer, { absent }] of lead.progress) if (!absent && !sleepers.has(peer)) return;
  if (!isIdle(r, lead)) return;
  lead.sleepers = null;
  lead.wasOfferTaken = true;
  r.asleep = true;
  r.cancelTimer("heartbeat");
}

/** What the leader said before it offered sleep, and what came late or twice, is no reason to wake up. */
export function sleepsOver(r: Replica, m: Extract<RaftMessage, { readonly type: LeaderMessage }>): boolean {
  if (!r.asleep || r.lead !== null || m.term !== r.term) return false;
  return "round" in m ? m.round <= r.sleptIn : m.type === "commit" && m.commit <= r.commitIndex;
}

type LeaderMessage = "append" | "heartbeat" | "commit" | "sleep" | "snapshot";

/** The leader offers sleep. Taken by those who have all of its log, know that it is committed, and want nothing. */
export function onSleep(r: Replica, from: NodeId, m: MessageOf<"sleep">): void {
  followLeader(r, from, m.term);
  learnCommit(r, m.commit);
  const { forwarded } = r;
  if (r.log.lastIndex !== m.commit || r.matchedIndex < m.commit || r.appliedIndex < m.commit) return;
  if (forwarded.asked !== null || forwarded.waiting.length > 0 || r.incoming !== null || waitsForOutcome(r)) {
    return;
  }
  r.asleep = true;
  r.sleptIn = m.round;
  r.electionPhase = "off";
  r.cancelTimer("election");
  r.out.emit({ type: "watch", peers: [from] });
  r.out.sendAfterState(from, { type: "asleep", term: r.term, round: m.round });
}
