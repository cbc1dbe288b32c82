/** The leader's sending side: confirmation rounds, appends, heartbeats and commit notifications. */
import type { NodeId } from "../../core/ids.ts";
import type { LogIndex, Millis } from "../../core/replication/machine.ts";
import { entriesUnderWay } from "../ordered/inflight.ts";
import { entryBytes } from "../ordered/log.ts";
import { abandonSnapshot, SnapshotSender } from "../ordered/snapshot-sender.ts";
import { chooseDeferred, holdsBack } from "./deferral.ts";
import type { Leadership } from "./leadership.ts";
import type { Entry, MessageOf } from "./messages.ts";
import { SNAPSHOT_HOLD_TIMEOUTS } from "./options.ts";
import type { PeerProgress } from "./progress.ts";
import { requestPromises } from "./promises.ts";
import { quorumValue } from "./quorum.ts";
import type { RaftReplica } from "./replica.ts";

/**
 * Appends open a round of their own this many times per heartbeat interval: under load, leases stay fresh.
 */
const ROUNDS_PER_HEARTBEAT = 4;

/** The limit on unconfirmed rounds that are remembered. */
const MAX_OPEN_ROUNDS = 4096;

/**
 * Opens a round: every answer to it proves that its sender followed this leader at some time after now (6.4,
 * 6.4.1). The time is taken before anything of the round is sent, so the lease that rests on it errs on the
 * short side.
 */
export function openRound(r: RaftReplica, lead: Leadership): number {
  lead.round++;
  lead.roundTimes.push(r.now);
  if (lead.roundTimes.length > MAX_OPEN_ROUNDS) {
    // Only without check-quorum: a round this old proves nothing that anybody still asks for.
    lead.roundTimes.shift();
    lead.firstRound++;
  }
  noteConfirmedRounds(r, lead);
  return lead.round;
}

/** Advances the highest round that a quorum has answered. Returns true if it moved. */
export function noteConfirmedRounds(r: RaftReplica, lead: Leadership): boolean {
  const confirmed = quorumValue(r.configuration, (id) =>
    id === r.id ? lead.round : (lead.progress.get(id)?.ackedRound ?? 0),
  );
  if (confirmed <= lead.confirmedRound) return false;
  lead.confirmedRound = confirmed;
  for (const progress of lead.progress.values())
    progress.confirmsReads = progress.ackedRound >= confirmed && !progress.isReader;
  const at = confirmed - lead.firstRound;
  if (at >= 0) {
    lead.confirmedAt = lead.roundTimes[at]!;
    lead.roundTimes.splice(0, at + 1);
    lead.firstRound = confirmed + 1;
  }
  return true;
}

export function sendHeartbeat(r: RaftReplica, lead: Leadership, to: NodeId, progress: PeerProgress): void {
  if (progress.state === "replicate" && progress.lossCheck === null) {
    progress.lossCheck = { round: lead.round, sentUpTo: progress.next - 1 };
  }
  progress.sentCommit = r.commitIndex;
  progress.wokenIn = lead.round;
  r.out.send(to, { type: "heartbeat", term: r.term, round: lead.round, commit: r.commitIndex });
}

/** A round of heartbeats to everybody. */
export function broadcastHeartbeat(r: RaftReplica, lead: Leadership): void {
  // Drop the cached append: its entries may have been compacted.
  lead.lastAppend = null;
  lead.broadcastIn = openRound(r, lead);
  requestPromises(r, lead);
  for (const [peer, progress] of lead.progress) sendHeartbeat(r, lead, peer, progress);
}

/** Sends the peer the entries it lacks, as far as its window allows, unless it is deferred. */
export function sendAppends(r: RaftReplica, lead: Leadership, peer: NodeId, progress: PeerProgress): void {
  if (holdsBack(r, lead, progress)) return;
  while (progress.state !== "snapshot") {
    const replicating = progress.state === "replicate";
    if (replicating ? windowIsFull(r, progress) : progress.probeSent) return;
    if (replicating && progress.next > r.log.lastIndex) return;
    const prevIndex = progress.next - 1;
    const prevTerm = r.log.termAt(prevIndex);
    if (prevTerm === undefined) {
      startSnapshot(r, peer, progress);
      return;
    }
    const { entries } = sendAppend(r, lead, peer, progress, prevIndex, prevTerm);
    if (!replicating) {
      progress.probeSent = true;
      return;
    }
    progress.next += entries.length;
    progress.inflight.add(progress.next - 1, totalBytes(entries));
    progress.answerTime.asked(r.now, progress.next - 1);
  }
}

function sendAppend(
  r: RaftReplica,
  lead: Leadership,
  peer: NodeId,
  progress: PeerProgress,
  prevIndex: LogIndex,
  prevTerm: number,
): MessageOf<"append"> {
  const lastRoundAt = lead.roundTimes.at(-1) ?? lead.confirmedAt;
  const isDue = r.now - lastRoundAt >= r.options.heartbeatInterval / ROUNDS_PER_HEARTBEAT;
  // A quiesced follower treats messages of the offer's round as older than the offer.
  if (isDue || lead.round === lead.offeredIn) openRound(r, lead);
  progress.sentCommit = r.commitIndex;
  progress.wokenIn = lead.round;
  const message = appendFrom(r, lead, prevIndex, prevTerm);
  r.out.send(peer, message);
  return message;
}

/** Builds the append that follows `prevIndex`, reusing the previous message if it is identical. */
function appendFrom(
  r: RaftReplica,
  lead: Leadership,
  prevIndex: LogIndex,
  prevTerm: number,
): MessageOf<"append"> {
  const { term, commitIndex: commit, log } = r;
  const { round, lastAppend: last } = lead;
  if (
    last !== null &&
    last.prevIndex === prevIndex &&
    last.commit === commit &&
    last.round === round &&
    // Reuse only a message that reaches the end of the log; one cut by the size limit is rare.
    prevIndex + last.entries.length === log.lastIndex
  ) {
    return last;
  }
  const entries = log.slice(prevIndex + 1, r.options.maxMessageBytes);
  lead.lastAppend = { type: "append", term, round, prevIndex, prevTerm, commit, entries };
  return lead.lastAppend;
}

function totalBytes(entries: readonly Entry[]): number {
  let bytes = 0;
  for (const entry of entries) bytes += entryBytes(entry);
  return bytes;
}

function windowIsFull(r: RaftReplica, progress: PeerProgress): boolean {
  const { inflight } = progress;
  return (
    inflight.count >= r.options.maxInflightMessages + entriesUnderWay(r.roundTrip) ||
    (inflight.count > 0 && inflight.bytes >= r.options.maxInflightBytes)
  );
}

export function broadcastAppends(r: RaftReplica, lead: Leadership): void {
  for (const [peer, progress] of lead.progress) sendAppends(r, lead, peer, progress);
}

/** Chooses the deferred followers again, and sends the entries that have waited long enough. */
export function flushDeferred(r: RaftReplica, lead: Leadership): void {
  for (const [peer, progress] of chooseDeferred(r, lead)) sendAppends(r, lead, peer, progress);
}

/** The peer's log equals ours up to `match`, durably: go on from there. */
export function acknowledge(r: RaftReplica, lead: Leadership, progress: PeerProgress, match: LogIndex): void {
  // A match beyond our log cannot come from a follower of this term.
  if (match > r.log.lastIndex) return;
  if (match > progress.match) {
    progress.match = match;
    progress.matchedIn = lead.round;
    progress.answerTime.answered(r.now, match);
  }
  progress.next = Math.max(progress.next, progress.match + 1);
  progress.inflight.acknowledge(progress.match);
  if (progress.state === "probe") progress.becomeReplicate();
  if (progress.state === "snapshot") {
    // The snapshot is there, or no longer needed. If the log was compacted beyond it meanwhile, the next one
    // follows.
    const snapshotIndex = progress.transfer?.source?.snapshot.index ?? Number.POSITIVE_INFINITY;
    if (progress.match < Math.min(r.log.startIndex, snapshotIndex)) return;
    abandonSnapshot(progress);
    progress.becomeReplicate();
  }
}

/**
 * The peer's log differs at `prevIndex`, or ends before it: back up (5.3 of the paper, with its
 * optimisation).
 */
export function backUp(
  r: RaftReplica,
  peer: NodeId,
  progress: PeerProgress,
  message: MessageOf<"append-rejected">,
): void {
  const { prevIndex, hintIndex, hintTerm, round } = message;
  if (prevIndex <= progress.match) {
    // The rejection is stale, unless the append was sent in a later round than the peer's ack.
    if (round <= progress.matchedIn) return;
    if (!progress.isReader) {
      r.out.emit({ type: "forgotten", peer, index: progress.match });
      return;
    }
    // Nothing rests on a reader's log, so it may start over (N2).
    progress.match = 0;
  }
  if (progress.state === "snapshot") return;
  if (progress.state === "probe" && prevIndex !== progress.next - 1) return;
  let next = Math.min(hintIndex, prevIndex);
  if (hintTerm > 0) {
    // The peer's entries of the conflicting term may agree with ours of that term: try after the last of
    // them.
    const last = r.log.lastIndexOf(hintTerm);
    if (last !== undefined) next = Math.max(next, Math.min(last + 1, prevIndex));
  }
  progress.becomeProbe(next);
}

/** Uses a heartbeat response to detect lost appends and to find where to resume. */
export function noteHeartbeatResponse(
  r: RaftReplica,
  lead: Leadership,
  progress: PeerProgress,
  message: MessageOf<"heartbeat-response">,
): void {
  // Until a probe reaches it, a peer vouches only for what it knows to be committed, which after a restart is little.
  // Going on from there would take a snapshot, although its log may be complete.
  const needsProbe = progress.state === "probe" && message.durable < r.log.startIndex;
  if (message.durable > progress.match && !needsProbe) acknowledge(r, lead, progress, message.durable);
  if (progress.state === "replicate") {
    const check = progress.lossCheck;
    if (check !== null && message.round >= check.round) {
      progress.lossCheck = null;
      if (message.matched < check.sentUpTo) progress.becomeProbe(message.matched + 1);
    }
  } else if (progress.state === "probe") {
    progress.probeSent = false;
  }
}

/** Whether the peer lacks the commit index, and no append or answer is due that would bring it. */
const awaitsCommit = (r: RaftReplica, progress: PeerProgress): boolean =>
  progress.sentCommit < r.commitIndex &&
  progress.state === "replicate" &&
  (progress.inflight.count === 0 || progress.isReader) &&
  progress.next > r.log.lastIndex;

export function hasUnsentCommit(r: RaftReplica, lead: Leadership): boolean {
  for (const progress of lead.progress.values()) if (awaitsCommit(r, progress)) return true;
  return false;
}

/**
 * Tells idle peers of a new commit index, so that they need not wait for the next heartbeat. A peer with
 * appends under way will answer one of them and is told then, or by the next append. A distant reader
 * would wait a round trip for that, and so is told at once.
 */
export function spreadCommit(r: RaftReplica, lead: Leadership): void {
  for (const [peer, progress] of lead.progress) {
    if (!awaitsCommit(r, progress)) continue;
    progress.sentCommit = r.commitIndex;
    r.out.send(peer, { type: "commit", term: r.term, commit: r.commitIndex });
  }
}

/** Since when a quorum has been in contact (6.2). The leader itself always is. */
export function quorumHeardAt(r: RaftReplica, lead: Leadership): Millis {
  return quorumValue(r.configuration, (id) =>
    id === r.id ? r.now : (lead.progress.get(id)?.lastHeard ?? Number.NEGATIVE_INFINITY),
  );
}

/** The entries that the peer needs are compacted. No snapshot is prepared for a peer that is not heard. */
function startSnapshot(r: RaftReplica, peer: NodeId, progress: PeerProgress): void {
  if (r.now - progress.lastHeard > r.options.electionTimeoutMax) return;
  progress.state = "snapshot";
  progress.inflight.clear();
  progress.lossCheck = null;
  progress.transfer = new SnapshotSender(r, peer, (snapshot) => {
    // After a restart the host's state may be ahead of our commit index. It is still committed, so it is in
    // the leader's log (5.4). Waiting for the commit index would deadlock if the commit needs this peer.
    const snapshotTerm = r.log.termAt(snapshot.index);
    if (snapshotTerm === undefined) return null;
    const configuration = r.configurations.at(snapshot.index);
    return (chunk) =>
      r.out.send(peer, { type: "snapshot", term: r.term, snapshot, snapshotTerm, configuration, chunk });
  });
}

/** Releases the snapshot of a peer that stays silent, since holding it costs the host resources. */
export function giveUpOnSilentPeer(r: RaftReplica, progress: PeerProgress): void {
  if (progress.transfer === null) return;
  if (r.now - progress.lastHeard <= SNAPSHOT_HOLD_TIMEOUTS * r.options.electionTimeoutMax) return;
  abandonSnapshot(progress);
  progress.becomeProbe(progress.match + 1);
}
