/**
 * Commitment along the chain. Each member forwards entries at once, and tells its successor the index up to
 * which it and all its predecessors are durable. The tail commits that index, and the commit index travels
 * back to the head.
 */
import type { NodeId } from "../../core/ids.ts";
import type { LogIndex } from "../../core/replication/machine.ts";
import { feedAll, setReceivers, onHave, spreadCommitSoon } from "../log-shipping/feeding.ts";
import { promoteLearners } from "../log-shipping/learners.ts";
import { nonMembersOf } from "../log-shipping/readers.ts";
import { epochOf, nextTerm } from "../log-shipping/terms.ts";
import type { ChainReplica } from "./replica.ts";
import type { MessageOf } from "./messages.ts";

/** Runs at the end of each step of the head, and of members whose log is a prefix of the head's. */
export function advanceChain(r: ChainReplica): void {
  r.joinedAt ??= r.log.lastIndex;
  // A recruit forwards nothing until it has an entry of this term: its log may lack anything, and the
  // successor would truncate its own to match. Nor does a member that has begun anew.
  if (!r.isForwarding && r.log.lastTerm !== r.term && mayLackEntries(r)) return;
  if (!r.isForwarding) startForwarding(r);
  feedAll(r);
  passHeld(r);
  r.commitTo(r.isTail ? committedByAll(r) : Math.min(r.committedBehind, r.log.lastIndex));
  r.applyCommitted();
  reportCommit(r);
  if (r.isTail) reportSynchronised(r);
  if (r.ready) {
    promoteLearners(r, r.trackedLearners, Math.max(r.passed, r.commitIndex));
    spreadCommitSoon(r);
  }
}

const mayLackEntries = (r: ChainReplica): boolean =>
  r.view!.recruits?.includes(r.id) === true || (r.joinedAt === 0 && r.term > nextTerm(0, 1));

function startForwarding(r: ChainReplica): void {
  r.isForwarding = true;
  const others = r.headState === null ? [] : nonMembersOf(r);
  setReceivers(r, r.next === null ? others : [r.next, ...others]);
  if (r.roundTrip > 0 && r.next !== null && r.view!.recruits?.includes(r.next) !== true) sendAhead(r, r.next);
}

/**
 * A member has all that is committed, so the rest can be sent before it has answered the `follow`. That saves
 * a round trip for each link. If the guess is wrong, its answer says where to go on.
 */
function sendAhead(r: ChainReplica, next: NodeId): void {
  const progress = r.peers.get(next)!;
  if (progress.state !== "probe") return;
  progress.state = "replicate";
  progress.next = Math.max(r.commitIndex, r.log.startIndex) + 1;
  progress.sentBefore = r.log.lastIndex;
}

function passHeld(r: ChainReplica): void {
  const { next, held } = r;
  if (next === null || (held <= r.passed && !r.repeats) || r.peers.get(next)!.state !== "replicate") return;
  r.passed = Math.max(r.passed, held);
  r.repeats = false;
  r.out.sendAfterState(next, { type: "held", term: r.term, upTo: r.passed });
}

export function onHeld(r: ChainReplica, from: NodeId, m: MessageOf<"held">): void {
  if (r.acceptsSource(from) && r.follows) r.heldBefore = Math.max(r.heldBefore, m.upTo);
}

/** The tail's commit index. Nothing is committed before the view is established. */
const committedByAll = (r: ChainReplica): LogIndex => (r.view!.established ? r.held : r.commitIndex);

/** Reports the commit index to the predecessor. */
function reportCommit(r: ChainReplica): void {
  const { source, commitIndex: commit, term } = r;
  if (source === null || !r.isMember || commit <= r.reportedCommit) return;
  r.reportedCommit = commit;
  const { durableIndex: match } = r.out;
  const { lastIndex: last } = r.log;
  r.out.sendAfterState(source, { type: "have", term, round: 0, match, last, commit, needsSnapshot: false });
}

/** Handles a receiver's report of its log position. */
export function onReceiver(r: ChainReplica, from: NodeId, m: MessageOf<"have">): void {
  onHave(r, from, m);
  const progress = r.peers.get(from);
  if (from !== r.next || progress === undefined) return;
  r.committedBehind = Math.max(r.committedBehind, m.commit);
  progress.sentCommit = progress.commit;
  // A restarted receiver may have forgotten what it was told.
  if (m.round > 0) r.repeats = true;
}

/** At the tail: emits `synchronised` once all members have the head's log, up to an entry of this view. */
function reportSynchronised(r: ChainReplica): void {
  if (r.view!.established || r.reportedSynchronised) return;
  if (epochOf(r.history.termAt(r.held) ?? 0) !== r.epoch) return;
  r.reportedSynchronised = true;
  r.out.emit({ type: "synchronised", epoch: r.epoch });
}

/** At the tail: whether it knows of every commit from before it joined or restarted. */
export const knowsCommit = (r: ChainReplica): boolean => r.joinedAt !== null && r.commitIndex >= r.joinedAt;
