/**
 * A group that nobody asks falls asleep: no heartbeats, no timers, no lease.
 *
 *   leader    awake ──idle──▶ offers sleep ──all members that are there sleep──▶ asleep      not in time: it beats on, and offers it again
 *   member    awake ──offer, and it has everything──▶ asleep                  otherwise it does not answer
 *             asleep ──asks for the index of a read──▶ half awake ──the answer──▶ asleep      any other word of the leader: awake
 *
 * Whoever is asked for something wakes up, and by its messages the others; so does a member that misses its leader. That the
 * node of the leader is still there is no matter of the group while it sleeps: the host says when it is not (`watch`).
 */
import type { NodeId } from "../../core/ids.ts";
import type { LogIndex } from "../../core/machine.ts";
import type { Leadership } from "./leadership.ts";
import type { MessageOf, RaftMessage } from "./messages.ts";
import type { Progress } from "./progress.ts";
import { voteOutcome } from "./quorum.ts";
import type { Replica } from "./replica.ts";
import { waitForElection } from "./roles.ts";

/** Something is wanted of the group. */
export function stir(r: Replica): void {
  if (r.lead !== null) {
    r.lead.busyAt = r.now;
    r.lead.sleepers = null;
  }
  r.halfAwake = false;
  wake(r);
}

/** A follower that sleeps wakes up only to miss the leader, should that not answer. */
export function stirForRead(r: Replica): void {
  if (r.lead === null) {
    if (!r.asleep) return;
    wake(r);
    r.halfAwake = true;
  } else if (!r.lead.isCrowded) stir(r);
}

/** The leader has answered a question, and may have done so in its sleep. */
export function sleepOn(r: Replica, leader: NodeId, commit: LogIndex): void {
  if (!r.halfAwake || r.log.lastIndex !== commit) return;
  waitForElection(r);
  fallAsleep(r, leader);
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

export function offer(r: Replica, lead: Leadership): void {
  lead.busyAt = r.now;
  lead.sleepers = new Map<NodeId, boolean>().set(r.id, true);
  lead.offeredIn = lead.round;
  lead.wasOfferTaken = false;
  lead.isLoneWrite = false;
  lead.hasSkippedBeat = false;
  const message = { type: "sleep", term: r.term, round: lead.round, commit: r.commitIndex } as const;
  for (const [peer, progress] of lead.progress) {
    progress.sentCommit = r.commitIndex;
    r.out.send(peer, message);
  }
}

export const hasEverything = (r: Replica, { state, match }: Progress): boolean =>
  state === "replicate" && match >= r.log.lastIndex;

/** Everything is committed, everybody who is there has it, and nobody waits for anything but reads. */
export function isQuiet(r: Replica, lead: Leadership): boolean {
  const { commitIndex } = r;
  if (!r.ready || r.log.lastIndex > commitIndex || r.appliedIndex < commitIndex) return false;
  if (lead.transfer !== null || waitsForOutcome(r)) return false;
  for (const progress of lead.progress.values()) {
    if (progress.leavingUntil !== null || !(progress.absent || hasEverything(r, progress))) return false;
  }
  return true;
}

/** Quiet, everybody knows it, and no read waits. */
export function isIdle(r: Replica, lead: Leadership): boolean {
  if (lead.confirming !== null || lead.commitTimerSet || !isQuiet(r, lead)) return false;
  if (lead.waiting.local.length > 0 || lead.waiting.remote.size > 0) return false;
  for (const { sentCommit, absent } of lead.progress.values()) {
    if (!absent && sentCommit < r.commitIndex) return false;
  }
  return true;
}

export const waitsForOutcome = (r: Replica): boolean =>
  r.pending.size > 0 || r.changes.length > 0 || r.handover !== null;

export function onAsleep(lead: Leadership, from: NodeId, m: MessageOf<"asleep">): void {
  if (m.round === lead.offeredIn) lead.sleepers?.set(from, true);
}

/** Once all who are there sleep, and they are a quorum. */
export function sleepWithAll(r: Replica, lead: Leadership): void {
  const { sleepers } = lead;
  // A later round has woken them.
  if (sleepers === null || lead.round !== lead.offeredIn) return;
  for (const [peer, { absent }] of lead.progress) if (!absent && !sleepers.has(peer)) return;
  if (voteOutcome(r.configuration, sleepers) !== "won" || !isIdle(r, lead)) return;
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

/** As far as a follower's questions let it. */
export function fallAsleep(r: Replica, leader: NodeId): void {
  r.halfAwake = r.forwarded.asked !== null;
  if (r.halfAwake) return;
  r.asleep = true;
  r.electionPhase = "off";
  r.cancelTimer("election");
  r.out.emit({ type: "watch", peers: [leader] });
}
