/**
 * How an entry becomes committed. Each member passes the log on at once, and tells the next one up to where it and all before it have it durably. The tail
 * commits what it has durably with all others, and the news goes back along the chain.
 */
import type { NodeId } from "../../core/ids.ts";
import type { LogIndex } from "../../core/machine.ts";
import { feedAll, meetAll, onHave, spreadCommitSoon } from "../relay/feeding.ts";
import { tendLearners } from "../relay/learners.ts";
import { epochOf } from "../relay/terms.ts";
import type { Link } from "./link.ts";
import type { MessageOf } from "./messages.ts";

/** Ends every step of a member whose log is a part of the head's, and of the head. */
export function workTheChain(r: Link): void {
  r.joinedAt ??= r.log.lastIndex;
  // The next member gives up what our log lacks, and a recruit's may lack anything until it has an entry of this term.
  if (!r.hasMet && r.view!.recruits?.includes(r.id) === true && r.log.lastTerm !== r.term) return;
  if (!r.hasMet) meetReceivers(r);
  feedAll(r);
  passHeld(r);
  r.commitTo(r.isTail ? committedByAll(r) : Math.min(r.committedBehind, r.log.lastIndex));
  r.applyCommitted();
  reportCommit(r);
  if (r.isTail) reportSynchronised(r);
  if (r.ready) {
    tendLearners(r, r.tended, Math.max(r.passed, r.commitIndex));
    spreadCommitSoon(r);
  }
}

function meetReceivers(r: Link): void {
  r.hasMet = true;
  const learners = r.headship === null ? [] : r.view!.learners;
  meetAll(r, r.next === null ? learners : [r.next, ...learners]);
}

function passHeld(r: Link): void {
  const { next, held } = r;
  if (next === null || (held <= r.passed && !r.repeats) || r.peers.get(next)!.state !== "replicate") return;
  r.passed = Math.max(r.passed, held);
  r.repeats = false;
  r.out.sendAfterState(next, { type: "held", term: r.term, upTo: r.passed });
}

export function onHeld(r: Link, from: NodeId, m: MessageOf<"held">): void {
  if (r.hears(from) && r.follows) r.heldBefore = Math.max(r.heldBefore, m.upTo);
}

/** At the tail. Nothing is committed in a view that may come to nothing. */
const committedByAll = (r: Link): LogIndex => (r.view!.established ? r.held : r.commitIndex);

/** The member before us waits for it. */
function reportCommit(r: Link): void {
  const { source, commitIndex: commit, term } = r;
  if (source === null || !r.isMember || commit <= r.reportedCommit) return;
  r.reportedCommit = commit;
  const { durableIndex: match } = r.out;
  const { lastIndex: last } = r.log;
  r.out.sendAfterState(source, { type: "have", term, round: 0, match, last, commit, isVoid: false });
}

/** Somebody to whom we give our log says what he has of it. */
export function onReceiver(r: Link, from: NodeId, m: MessageOf<"have">): void {
  onHave(r, from, m);
  const progress = r.peers.get(from);
  if (from !== r.next || progress === undefined) return;
  r.committedBehind = Math.max(r.committedBehind, m.commit);
  progress.sentCommit = progress.commit;
  // After a restart it knows less than it did.
  if (m.round > 0) r.repeats = true;
}

/** At the tail: all members have the head's log, and an entry of this view behind it. */
function reportSynchronised(r: Link): void {
  if (r.view!.established || r.reportedSynchronised) return;
  if (epochOf(r.history.termAt(r.held) ?? 0) !== r.epoch) return;
  r.reportedSynchronised = true;
  r.out.emit({ type: "synchronised", epoch: r.epoch });
}

/** At the tail: nothing was committed before it came, or before its restart, that it does not know to be. */
export const knowsCommit = (r: Link): boolean => r.joinedAt !== null && r.commitIndex >= r.joinedAt;
