/**
 * Where hundreds of groups share a node, each is asked seldom, and staying awake for the next request costs more than the request. So a
 * group that is one of a crowd goes back to sleep (sleep.ts) as soon as it can:
 *
 *   a pause           the offer to sleep takes the place of the heartbeats
 *   a lone write      goes to all at once, and the offer follows their answers, as the news of its commit
 *   reads             wake nobody; the round that they need now and then is an offer
 */
import type { NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/machine.ts";
import type { Leadership } from "./leadership.ts";
import type { Replica } from "./replica.ts";
import { openRound, sendHeartbeat } from "./replication.ts";
import { hasEverything, isIdle, isQuiet, offer, wake } from "./sleep.ts";

/** A group that is written to more often stays awake also in a crowd: its followers notice sooner that the leader is cut off. */
const PAUSE_OF_HEARTBEAT = 1 / 4;

const isPause = (r: Replica, since: Millis): boolean =>
  r.now - since >= r.options.heartbeatInterval * PAUSE_OF_HEARTBEAT;

/** A group that is asked all the time looks at the crowd so often in `sleepAfter`: the host must not miss it in its count. */
const LOOKS = 2;

/** `crowd`: so many groups of this node have been awake or asked of late. */
export function noteCrowd(r: Replica, lead: Leadership, crowd: number): void {
  lead.isCrowded = crowd > r.options.mostAwake && r.options.sleepAfter !== Number.POSITIVE_INFINITY;
  lead.crowdSeenAt = r.now;
}

/** A leader that always dozes off at once never beats. A timer that wakes nobody tells it whether the crowd is still there. */
export function lookAtCrowd(r: Replica, lead: Leadership): void {
  if (!r.asleep || !lead.isCrowded || r.now - lead.crowdSeenAt < r.options.sleepAfter / LOOKS) return;
  lead.crowdSeenAt = r.now;
  r.setTimer("crowd", r.options.heartbeatInterval, r.options.heartbeatInterval);
}

export function onCrowdTimer(r: Replica, crowd: number): void {
  if (r.lead !== null) noteCrowd(r, r.lead, crowd);
}

/** In place of a round of heartbeats: the offer costs no more, and spares all rounds until the next request. False: it has to be heartbeats. */
export function dozeOff(r: Replica, lead: Leadership): boolean {
  if (!lead.isCrowded) return false;
  if (!lead.wasOfferTaken) {
    // Who does not want to sleep answers only heartbeats.
    lead.wasOfferTaken = true;
    return false;
  }
  if (!isPause(r, lead.busyAt) || !isIdle(r, lead)) return false;
  r.setTimer("heartbeat", r.options.heartbeatInterval, r.options.heartbeatInterval);
  offerInNewRound(r, lead);
  return true;
}

function offerInNewRound(r: Replica, lead: Leadership): void {
  lead.lastAppend = null;
  openRound(r, lead);
  // One that is back lacks entries, so only its answer to a heartbeat tells that it is.
  for (const [peer, progress] of lead.progress) if (progress.absent) sendHeartbeat(r, lead, peer, progress);
  offer(r, lead);
}

// ---- writes

export function noteProposal(r: Replica, lead: Leadership): void {
  lead.isLoneWrite = lead.isCrowded && isPause(r, lead.proposedAt);
  lead.proposedAt = r.now;
}

/** Everybody has just been sent the append. Never twice in a row, as only heartbeats find out what was lost. */
export function skipsBeat(lead: Leadership): boolean {
  lead.hasSkippedBeat = lead.isLoneWrite && !lead.hasSkippedBeat;
  return lead.hasSkippedBeat;
}

export function dozeAfterLoneWrite(r: Replica, lead: Leadership): void {
  if (!lead.isLoneWrite || lead.confirming !== null || !isQuiet(r, lead)) return;
  if (lead.commitTimerSet) r.cancelTimer("commit");
  lead.commitTimerSet = false;
  offerInNewRound(r, lead);
}

// ---- reads

/** A question of this peer is no reason to stay awake. */
export function sleepsOverQuestion(r: Replica, from: NodeId): boolean {
  const progress = r.lead?.isCrowded === true ? r.lead.progress.get(from) : undefined;
  return progress !== undefined && !progress.absent && hasEverything(r, progress);
}

/** Opens the round that confirms reads. False: it has to be heartbeats. */
export function confirmByOffer(r: Replica, lead: Leadership): boolean {
  const isDrowsy = r.asleep || lead.sleepers !== null;
  wake(r);
  if (!lead.isCrowded || !isDrowsy || !isQuiet(r, lead)) return false;
  offerInNewRound(r, lead);
  return true;
}

/** A read was served by a lease that ends at `until`: the next ones should not have to wait for a round. */
export function renewLease(r: Replica, lead: Leadership, until: Millis): void {
  if (r.asleep && until - r.now < r.options.heartbeatInterval) confirmByOffer(r, lead);
}
