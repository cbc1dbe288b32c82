/**
 * The active-group limit. When hundreds of groups share a node, each gets few requests, and heartbeating
 * until the next one costs more than the request. Above the limit, a group quiesces (quiescence.ts) as soon
 * as it can:
 *
 *   a pause           a quiesce offer replaces the heartbeats
 *   a lone write      goes to all peers at once; the offer follows their acks and announces the commit
 *   reads             wake no replica; the occasional confirmation round is an offer
 */
import type { NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Leadership } from "./leadership.ts";
import { requestPromises } from "./promises.ts";
import { hasEverything, isIdle, isQuiet, offer, wake } from "./quiescence.ts";
import type { RaftReplica } from "./replica.ts";
import { openRound, sendHeartbeat } from "./replication.ts";

/**
 * A group with shorter pauses between writes stays active even above the limit, so that its followers notice
 * a partitioned leader sooner.
 */
const PAUSE_OF_HEARTBEAT = 1 / 4;

const isPause = (r: RaftReplica, since: Millis): boolean =>
  r.now - since >= r.options.heartbeatInterval * PAUSE_OF_HEARTBEAT;

/**
 * How often per `sleepAfter` a busy group checks the active-group count, so that the host keeps counting it.
 */
const LOOKS = 2;

/** Records how many groups on this node were recently active or received requests. */
export function noteActiveGroups(r: RaftReplica, lead: Leadership, activeGroups: number): void {
  lead.isOverGroupLimit =
    activeGroups > r.options.maxActiveGroups && r.options.sleepAfter !== Number.POSITIVE_INFINITY;
  lead.limitCheckedAt = r.now;
}

/**
 * A leader that always quiesces at once never heartbeats, so a local timer refreshes its active-group count.
 */
export function scheduleLimitCheck(r: RaftReplica, lead: Leadership): void {
  if (!r.asleep || !lead.isOverGroupLimit || r.now - lead.limitCheckedAt < r.options.sleepAfter / LOOKS)
    return;
  lead.limitCheckedAt = r.now;
  r.setTimer("group-limit", r.options.heartbeatInterval, r.options.heartbeatInterval);
}

export function onLimitCheckTimer(r: RaftReplica, activeGroups: number): void {
  if (r.lead !== null) noteActiveGroups(r, r.lead, activeGroups);
}

/**
 * Offers to quiesce instead of heartbeating: it costs the same and saves all rounds until the next request.
 * Returns false if heartbeats are needed.
 */
export function quiesceEarly(r: RaftReplica, lead: Leadership): boolean {
  if (!lead.isOverGroupLimit) return false;
  if (!lead.wasOfferTaken) {
    // A follower that declines to quiesce answers only heartbeats.
    lead.wasOfferTaken = true;
    return false;
  }
  if (!isPause(r, lead.busyAt) || !isIdle(r, lead)) return false;
  r.setTimer("heartbeat", r.options.heartbeatInterval, r.options.heartbeatInterval);
  offerInNewRound(r, lead);
  return true;
}

function offerInNewRound(r: RaftReplica, lead: Leadership): void {
  lead.lastAppend = null;
  lead.broadcastIn = openRound(r, lead);
  requestPromises(r, lead);
  // A returning peer lacks entries, so only its heartbeat response shows that it is back.
  for (const [peer, progress] of lead.progress) if (progress.absent) sendHeartbeat(r, lead, peer, progress);
  offer(r, lead);
}

// ---- writes

export function noteProposal(r: RaftReplica, lead: Leadership): void {
  lead.isLoneWrite = lead.isOverGroupLimit && isPause(r, lead.proposedAt);
  lead.proposedAt = r.now;
}

/**
 * Whether to skip a heartbeat because all peers were just sent an append. Never twice in a row: only
 * heartbeats detect lost messages.
 */
export function skipsBeat(lead: Leadership): boolean {
  lead.hasSkippedBeat = lead.isLoneWrite && !lead.hasSkippedBeat;
  return lead.hasSkippedBeat;
}

export function quiesceAfterLoneWrite(r: RaftReplica, lead: Leadership): void {
  if (!lead.isLoneWrite || lead.confirming.length > 0 || !isQuiet(r, lead)) return;
  if (lead.commitTimerSet) r.cancelTimer("commit");
  lead.commitTimerSet = false;
  offerInNewRound(r, lead);
}

// ---- reads

/** Whether the leader can stay quiesced while it answers this peer's read-index request. */
export function staysQuiescedForRead(r: RaftReplica, from: NodeId): boolean {
  const progress = r.lead?.isOverGroupLimit === true ? r.lead.progress.get(from) : undefined;
  return progress !== undefined && !progress.absent && hasEverything(r, progress);
}

/** Opens a read confirmation round with a quiesce offer. Returns false if heartbeats are needed. */
export function confirmByOffer(r: RaftReplica, lead: Leadership): boolean {
  const isQuiescing = r.asleep || lead.sleepers !== null;
  wake(r);
  if (!lead.isOverGroupLimit || !isQuiescing || !isQuiet(r, lead)) return false;
  offerInNewRound(r, lead);
  return true;
}

/** A read was served by a lease that ends at `until`: the next ones should not have to wait for a round. */
export function renewLease(r: RaftReplica, lead: Leadership, until: Millis): void {
  if (r.asleep && until - r.now < r.options.heartbeatInterval + r.roundTrip) confirmByOffer(r, lead);
}
