/**
 * The sending side of log replication. Both sides first find where their logs diverge (`follow`, `have`),
 * then entries are pipelined. Losses are detected by a gap, or by probing a silent peer.
 */
import type { NodeId } from "../../core/ids.ts";
import type { LogIndex } from "../../core/replication/machine.ts";
import { entriesUnderWay } from "../ordered/inflight.ts";
import { entryBytes } from "../ordered/log.ts";
import { abandonSnapshot, SnapshotSender } from "../ordered/snapshot-sender.ts";
import type { MessageOf } from "./messages.ts";
import { SNAPSHOT_HOLD_RETRIES } from "./options.ts";
import { ReceiverProgress } from "./progress.ts";
import type { ShippingReplica } from "./shipping-replica.ts";

/** Sends the peer our log's term history, and asks how much of the log it has. */
export function sendFollow(r: ShippingReplica, peer: NodeId, progress: ReceiverProgress): void {
  // Leave learners and readers alone until the view is established: if it never is, one of them may be a
  // member of the next view, and its log must be intact.
  const isTentative = r.view?.epoch === r.epoch && !r.view.established;
  if (isTentative && (r.view!.learners.includes(peer) || r.isReader(peer))) return;
  progress.round++;
  progress.askedAt = r.now;
  progress.sentBefore = progress.next - 1;
  r.out.sendAfterState(peer, {
    type: "follow",
    term: r.term,
    round: progress.round,
    runs: [...r.history.runs],
  });
}

/** Replicates to exactly these receivers from now on. A snapshot transfer to one of them continues. */
export function setReceivers(r: ShippingReplica, receivers: readonly NodeId[]): void {
  const before = new Map(r.peers);
  r.peers.clear();
  for (const peer of receivers) {
    const progress = new ReceiverProgress();
    const transfer = before.get(peer)?.transfer ?? null;
    if (transfer !== null) {
      progress.state = "snapshot";
      progress.transfer = transfer;
      before.delete(peer);
    }
    r.peers.set(peer, progress);
    sendFollow(r, peer, progress);
  }
  for (const progress of before.values()) abandonSnapshot(progress);
}

export function onLost(r: ShippingReplica, from: NodeId): void {
  const progress = r.peers.get(from);
  if (progress === undefined) return;
  progress.silence = 0;
  // Every message after a gap reports it, so probe only once.
  const isAsked = progress.answeredRound < progress.round && r.now < progress.askedAt + r.retryInterval;
  if (isAsked) return;
  sendFollow(r, from, progress);
}

export function onHave(r: ShippingReplica, from: NodeId, m: MessageOf<"have">): void {
  const progress = r.peers.get(from);
  if (progress === undefined) return;
  progress.silence = 0;
  if (m.round > progress.answeredRound) {
    progress.answeredRound = m.round;
    if (m.last < progress.match && m.round > progress.matchedIn && !mayLack(r, from, progress)) {
      r.out.emit({ type: "forgotten", peer: from, index: progress.match });
      return;
    }
    acknowledge(progress, m.match);
    resume(r, from, progress, m);
    // A restarted peer may have a lower commit index than before.
    progress.sentCommit = m.commit;
    progress.commit = m.commit;
  } else {
    acknowledge(progress, m.match);
    progress.commit = Math.max(progress.commit, m.commit);
  }
  feed(r, from, progress);
}

/**
 * Whether the peer may lack entries it had acknowledged. A reader may start over, and so may a learner while
 * it is not counted.
 */
function mayLack({ view, ownLearners }: ShippingReplica, peer: NodeId, progress: ReceiverProgress): boolean {
  // Only the node that began the term counts rounds across all of it: this response may be stale.
  if (ownLearners === null) return true;
  if (view!.members.includes(peer) || ownLearners.reported.has(peer)) return false;
  ownLearners.counted.delete(peer);
  progress.match = 0;
  if (progress.state === "replicate") progress.state = "probe";
  return true;
}

/** Resumes replication from the position that the peer has reported, unless nothing was lost. */
function resume(r: ShippingReplica, peer: NodeId, progress: ReceiverProgress, m: MessageOf<"have">): void {
  if (progress.state === "probe") progress.stalls = 0;
  if (progress.state === "snapshot") progress.transfer!.drive(0);
  else if (m.needsSnapshot) startSnapshot(r, peer, progress);
  else if (progress.state === "probe" || m.last < progress.sentBefore) {
    progress.state = "replicate";
    // The peer may have acknowledged more since it sent this.
    progress.next = Math.max(m.last, progress.match) + 1;
    progress.inflight.clear();
  }
}

function acknowledge(progress: ReceiverProgress, match: LogIndex): void {
  if (match > progress.match) {
    progress.match = match;
    progress.matchedIn = progress.round;
    progress.stalls = 0;
  }
  progress.inflight.acknowledge(progress.match);
  progress.next = Math.max(progress.next, progress.match + 1);
  const { transfer } = progress;
  if (transfer !== null && transfer.source !== null && match >= transfer.source.snapshot.index) {
    abandonSnapshot(progress);
    progress.state = "replicate";
    progress.next = match + 1;
  }
}

/** Several peers often get the same message: the host encodes it once. */
interface Shared {
  message: MessageOf<"append"> | null;
}

/** Sends the peer what it lacks, as far as its window allows. */
export function feed(
  r: ShippingReplica,
  peer: NodeId,
  progress: ReceiverProgress,
  shared: Shared = { message: null },
): void {
  while (progress.state === "replicate" && progress.next <= r.log.lastIndex && !windowIsFull(r, progress)) {
    if (progress.next <= r.log.startIndex) {
      startSnapshot(r, peer, progress);
      return;
    }
    const message = appendFrom(r, progress.next - 1, shared);
    r.out.sendAfterState(peer, message);
    let bytes = 0;
    for (const entry of message.entries) bytes += entryBytes(entry);
    progress.next += message.entries.length;
    progress.inflight.add(progress.next - 1, bytes);
    progress.sentCommit = r.commitIndex;
  }
}

function windowIsFull(r: ShippingReplica, { inflight }: ReceiverProgress): boolean {
  const { maxInflightMessages, maxInflightBytes } = r.options;
  const maxMessages = maxInflightMessages + entriesUnderWay(r.roundTrip);
  return inflight.count >= maxMessages || (inflight.count > 0 && inflight.bytes >= maxInflightBytes);
}

function appendFrom(r: ShippingReplica, prevIndex: LogIndex, shared: Shared): MessageOf<"append"> {
  if (shared.message?.prevIndex === prevIndex) return shared.message;
  const { term, commitIndex: commit, log } = r;
  const entries = log.slice(prevIndex + 1, r.options.maxMessageBytes);
  shared.message = { type: "append", term, prevIndex, prevTerm: log.termAt(prevIndex)!, commit, entries };
  return shared.message;
}

export function feedAll(r: ShippingReplica): void {
  const shared: Shared = { message: null };
  for (const [peer, progress] of r.peers) feed(r, peer, progress, shared);
}

/**
 * Whether the peer lacks only the commit index, which no other message would carry. A distant reader's
 * acknowledgement is not waited for.
 */
const lacksOnlyCommit = (r: ShippingReplica, peer: NodeId, progress: ReceiverProgress): boolean =>
  progress.state === "replicate" &&
  progress.sentCommit < r.commitIndex &&
  (progress.inflight.count === 0 || r.isReader(peer)) &&
  progress.next > r.log.lastIndex;

/** Delays the commit notification, so that it does not wake backups in the middle of the next write. */
export function spreadCommitSoon(r: ShippingReplica): void {
  const { commitDelay } = r.options;
  if (commitDelay === 0) {
    spreadCommit(r);
    return;
  }
  for (const [peer, progress] of r.peers) {
    if (lacksOnlyCommit(r, peer, progress)) r.setTimer("commit", commitDelay);
  }
}

export function spreadCommit(r: ShippingReplica): void {
  const { lastIndex: prevIndex, lastTerm: prevTerm } = r.log;
  for (const [peer, progress] of r.peers) {
    if (!lacksOnlyCommit(r, peer, progress)) continue;
    progress.sentCommit = r.commitIndex;
    r.out.sendAfterState(peer, {
      type: "append",
      term: r.term,
      prevIndex,
      prevTerm,
      commit: r.commitIndex,
      entries: [],
    });
  }
}

/** Whether the peer is, or may be, behind. */
export const isLagging = (r: ShippingReplica, progress: ReceiverProgress): boolean =>
  progress.state !== "replicate" || progress.match < r.log.lastIndex || progress.commit < r.dueCommit;

/** Probes the peers whose responses are overdue. */
export function probeSilentPeers(r: ShippingReplica): void {
  for (const [peer, progress] of r.peers) {
    // Entries that are not durable here yet do not count as the peer's lag.
    const isBehind = progress.state === "probe" || progress.match < r.out.durableIndex;
    progress.stalls = isBehind ? progress.stalls + 1 : 0;
    if (!isLagging(r, progress) || progress.silence++ === 0) continue;
    if (progress.silence > SNAPSHOT_HOLD_RETRIES && progress.transfer !== null) {
      abandonSnapshot(progress);
      progress.state = "probe";
    }
    sendFollow(r, peer, progress);
  }
}

/** Stops replicating to all peers. */
export function dismissPeers(r: ShippingReplica): void {
  for (const progress of r.peers.values()) abandonSnapshot(progress);
  r.peers.clear();
}

function startSnapshot(r: ShippingReplica, peer: NodeId, progress: ReceiverProgress): void {
  progress.state = "snapshot";
  progress.inflight.clear();
  progress.transfer = new SnapshotSender(r, peer, (snapshot) => {
    if (snapshot.index < r.log.startIndex) return null;
    const runs = r.history.upTo(snapshot.index);
    return (chunk) => r.out.sendAfterState(peer, { type: "snapshot", term: r.term, snapshot, runs, chunk });
  });
}

export function onSnapshotResponse(
  r: ShippingReplica,
  from: NodeId,
  m: MessageOf<"snapshot-response">,
): void {
  const progress = r.peers.get(from);
  if (progress === undefined || progress.transfer === null) return;
  progress.silence = 0;
  if (progress.transfer.onResponse(m.snapshot, m.cursor)) progress.stalls = 0;
}
