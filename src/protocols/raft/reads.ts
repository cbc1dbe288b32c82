/**
 * Linearizable reads (thesis, 6.4). The leader answers from which index a read may be served, after it has
 * made sure that it led at some time after the read was asked:
 * - by read index: a quorum answers a round of heartbeats that was opened after the read was asked. Reads
 *   that come while a round is under way share the next one;
 * - by its lease, if that was chosen: a quorum answered a message sent so recently that no other leader can
 *   have been elected since.
 * A follower asks its leader for the index and serves the read itself. Where the two of them are a quorum,
 * the question is the proof.
 */
import type { NodeId, RequestId } from "../../core/ids.ts";
import type { LogIndex, Millis } from "../../core/replication/machine.ts";
import { confirmByOffer, renewLease } from "./active-group-limit.ts";
import { LOOKS, lookSoon, noteReads } from "./deferral.ts";
import type { Leadership } from "./leadership.ts";
import type { MessageOf, ReadId } from "./messages.ts";
import { extendedLeaseEnd } from "./promises.ts";
import { quiesceAgain } from "./quiescence.ts";
import { quorumValue } from "./quorum.ts";
import type { RaftReplica } from "./replica.ts";
import { broadcastHeartbeat, openRound, sendAppends, sendHeartbeat } from "./replication.ts";
import { becomeFollower, failForwardedReads, waitForAnswer } from "./roles.ts";

/** Between far nodes, a read that waited for the round before its own would take up to two round trips. */
const MAX_FAR_CONFIRMATIONS = 64;

export function requestRead(r: RaftReplica, id: RequestId, lease: boolean | "needed"): void {
  // After a failed transfer only a new term can have a lease, and a healthy leader would never end this one.
  if (lease === "needed" && r.lead?.timeoutNowSent === true && r.lead.transfer === null)
    becomeFollower(r, r.term, null);
  const { lead, forwarded } = r;
  if (lead !== null) {
    const validUntil = lease === "needed" || (lease && r.options.lease) ? leaseEnd(r, lead) : null;
    if (validUntil !== null) {
      lead.leasePromisedUntil = Math.max(lead.leasePromisedUntil, validUntil);
      if (r.now < lead.ownPromiseUntil)
        lead.extendedLeaseUntil = Math.max(lead.extendedLeaseUntil, validUntil);
      r.out.emit({ type: "read-ready", ids: [id], index: r.commitIndex, validUntil });
      renewLease(r, lead, validUntil);
    } else if (pendingReads(lead) >= r.options.maxPendingReads) {
      r.reply(id, { ok: false, error: "overloaded" });
    } else {
      lead.waiting.local.push(id);
      startConfirmation(r, lead);
    }
  } else if (r.leader === null) {
    r.reply(id, { ok: false, error: "no-leader" });
  } else if (forwarded.waiting.length + (forwarded.asked?.ids.length ?? 0) >= r.options.maxPendingReads) {
    r.reply(id, { ok: false, error: "overloaded" });
  } else {
    forwarded.waiting.push({ id, lease: lease !== false && r.options.lease });
    askLeader(r);
  }
}

const pendingReads = ({ waiting, confirming }: Leadership): number =>
  confirming.reduce((sum, { local }) => sum + local.length, waiting.local.length);

/**
 * When the lease ends, or null without one. It is short by `maxClockDrift`, so that it ends first on every
 * clock. A leader that hands over waits until what it has promised is over, and promises nothing beyond that.
 */
export function leaseEnd(r: RaftReplica, lead: Leadership): Millis | null {
  if (!r.ready || lead.timeoutNowSent || lead.confirmedAt <= lead.resumedAt) return null;
  const end = lead.confirmedAt + r.options.electionTimeoutMin * (1 - r.options.maxClockDrift);
  const promised = extendedLeaseEnd(r, lead);
  const extended = promised > lead.voidPromisesUntil ? promised : -Infinity;
  const until = Math.min(Math.max(end, extended), lead.transfer?.readyAt ?? Infinity);
  return r.now < until ? until : null;
}

/** The clock has stood still, so the followers' promises may be over. The leader keeps its own. */
export function dropLease({ lead }: RaftReplica, resumedAt: Millis): void {
  if (lead === null || resumedAt <= lead.resumedAt) return;
  lead.resumedAt = resumedAt;
  lead.voidPromisesUntil = lead.ownPromiseUntil;
}

/**
 * Opens a round for the reads that wait, unless enough are under way or the leader does not know yet what is
 * committed.
 */
export function startConfirmation(r: RaftReplica, lead: Leadership): void {
  if (lead.confirming.length >= (r.roundTrip > 0 ? MAX_FAR_CONFIRMATIONS : 1) || !r.ready) return;
  const { local, remote } = lead.waiting;
  if (local.length === 0 && remote.size === 0) return;
  lead.waiting = { local: [], remote: new Map() };
  lead.confirming.push({ round: lead.round + 1, index: r.commitIndex, since: r.now, local, remote });
  if (!confirmByOffer(r, lead) && !askQuickest(r, lead)) broadcastHeartbeat(r, lead);
  finishConfirmation(r, lead);
}

/**
 * Opens a round with only the peers that a quorum needs. Each ordinary round of heartbeats chooses them anew.
 * Returns false if all have to be asked: between far nodes, a silent peer would take too long to notice.
 */
function askQuickest(r: RaftReplica, lead: Leadership): boolean {
  if (r.options.deferralDelay === 0 || r.roundTrip > 0) return false;
  if (!formsQuorum(r, (id) => lead.progress.get(id)?.confirmsReads === true)) return false;
  const round = openRound(r, lead);
  for (const [peer, progress] of lead.progress)
    if (progress.confirmsReads) sendHeartbeat(r, lead, peer, progress);
  if (lead.confirmedRound < round) lookSoon(r, lead);
  return true;
}

/** Asks all peers once the quickest have kept reads waiting. */
export function widenLateRound(r: RaftReplica, lead: Leadership): void {
  const batch = lead.confirming[0];
  if (batch === undefined || lead.broadcastIn >= batch.round) return;
  if (r.now - batch.since < r.options.deferralDelay / LOOKS) lookSoon(r, lead);
  else broadcastHeartbeat(r, lead);
}

/** Whether the leader and these peers are a quorum. */
const formsQuorum = (r: RaftReplica, isWith: (peer: NodeId) => boolean): boolean =>
  quorumValue(r.configuration, (id) => Number(id === r.id || isWith(id))) > 0;

/** Answers the reads whose round a quorum has answered. */
export function finishConfirmation(r: RaftReplica, lead: Leadership): void {
  const batch = lead.confirming[0];
  if (batch === undefined || lead.confirmedRound < batch.round) return;
  lead.confirming.shift();
  if (batch.local.length > 0) r.out.emit({ type: "read-ready", ids: batch.local, index: batch.index });
  for (const [peer, read] of batch.remote) {
    answer(r, peer, read, batch.index);
  }
  finishConfirmation(r, lead);
  startConfirmation(r, lead);
}

// ---- a follower's reads

function askLeader(r: RaftReplica): void {
  const { forwarded } = r;
  if (forwarded.asked !== null || forwarded.waiting.length === 0 || r.leader === null) return;
  const waiting = forwarded.waiting;
  forwarded.waiting = [];
  if (forwarded.lastRead === 0) r.beginIncarnation();
  forwarded.asked = {
    read: ++forwarded.lastRead,
    lease: waiting.every((read) => read.lease),
    ids: waiting.map((read) => read.id),
    sentAt: r.now,
  };
  sendQuestion(r);
}

function sendQuestion(r: RaftReplica): void {
  const { asked } = r.forwarded;
  if (asked === null || r.leader === null) return;
  asked.sentAt = r.now;
  const { incarnation, term } = r;
  const question = { type: "read-index", term, incarnation, read: asked.read, lease: asked.lease } as const;
  r.out.sendAfterWrite(r.leader, question, r.incarnationWrite!);
}

/** Whether the read-index request still waits for our disk. */
export const holdsQuestion = (r: RaftReplica): boolean =>
  r.forwarded.asked !== null && !r.out.isDurable(r.incarnationWrite!);

/** Restarts the election timeout. A follower that woke only for a read still quiesces after it. */
export function waitForReadIndex(r: RaftReplica): void {
  const { halfAwake } = r;
  waitForAnswer(r);
  r.halfAwake = halfAwake;
}

/** Repeats the read-index request if a live leader has not answered for a while: a message was lost. */
export function repeatQuestion(r: RaftReplica): void {
  const { asked } = r.forwarded;
  if (asked === null || holdsQuestion(r)) return;
  if (r.now - asked.sentAt >= r.options.heartbeatInterval + r.roundTrip) sendQuestion(r);
}

export function onReadIndexResponse(
  r: RaftReplica,
  from: NodeId,
  message: MessageOf<"read-index-response">,
): void {
  const { forwarded } = r;
  const { asked } = forwarded;
  if (
    asked === null ||
    message.incarnation !== r.incarnation ||
    asked.read !== message.read ||
    r.leader !== from
  )
    return;
  if (message.index === null) {
    failForwardedReads(r);
    return;
  }
  forwarded.asked = null;
  // Commit up to the leader's index, as far as our log is known to match.
  r.commitTo(Math.min(message.index, r.matchedIndex));
  r.applyCommitted();
  r.out.emit({ type: "read-ready", ids: asked.ids, index: message.index });
  askLeader(r);
  quiesceAgain(r, from, message.index);
}

// ---- a follower's question at the leader

function answer(r: RaftReplica, to: NodeId, { incarnation, read }: ReadId, index: LogIndex | null): void {
  r.out.send(to, { type: "read-index-response", term: r.term, incarnation, read, index });
}

/**
 * Whether leader and asker form a quorum. Neither knew a later term after the reads arrived, so no later
 * leader had been elected by then.
 */
const provesLeadership = (r: RaftReplica, asker: NodeId): boolean =>
  r.ready && formsQuorum(r, (id) => id === asker);

export function onReadIndex(r: RaftReplica, from: NodeId, message: MessageOf<"read-index">): void {
  const { lead } = r;
  if (lead === null || !lead.progress.has(from)) {
    answer(r, from, message, null);
    return;
  }
  const progress = lead.progress.get(from)!;
  noteReads(r, progress);
  sendAppends(r, lead, from, progress);
  const isLeased = message.lease && r.options.lease && leaseEnd(r, lead) !== null;
  if (isLeased || provesLeadership(r, from)) {
    answer(r, from, message, r.commitIndex);
    return;
  }
  // A repeated question whose round is under way will be answered by that round.
  for (const { remote } of lead.confirming) {
    const asked = remote.get(from);
    if (asked?.incarnation === message.incarnation && asked.read === message.read) return;
  }
  lead.waiting.remote.set(from, { incarnation: message.incarnation, read: message.read });
  startConfirmation(r, lead);
}
