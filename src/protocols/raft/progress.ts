/**
 * The leader's view of one peer.
 *
 *   probe ──accepted──▶ replicate      probe: one append at a time, to find where the logs agree
 *     ▲  ◀─rejected, lost─┘            replicate: appends are pipelined, `next` runs ahead of the answers
 *     │                                snapshot: what the peer needs is no longer in the log
 *     └──installed── snapshot ◀── log compacted beyond `next`
 */
import { AnswerTime } from "../../core/algorithms/answer-time.ts";
import type { LogIndex, Millis } from "../../core/replication/machine.ts";
import { Inflight } from "../ordered/inflight.ts";
import type { SnapshotSender } from "../ordered/snapshot-sender.ts";

export class PeerProgress {
  /** The highest index known to match the leader's log and to be durable at the peer. */
  match: LogIndex = 0;
  /** The leader's round when that was last learnt. */
  matchedIn = 0;
  /** The first entry of the next append. */
  next: LogIndex;
  state: "probe" | "replicate" | "snapshot" = "probe";
  /** In `probe`: an append is under way; the answer to it or to a heartbeat lets the next one go. */
  probeSent = false;
  readonly inflight = new Inflight();
  /** The peer's last answer in this term; at first, when the leader was elected or the peer added. */
  lastHeard: Millis;
  /** The peer is disconnected and has not been heard since. The group may quiesce without it. */
  absent = false;
  /** The highest round that the peer has answered. */
  ackedRound = 0;
  /** The peer was among the first to answer the last confirmed round, so reads ask it (reads.ts). */
  confirmsReads = false;
  /** Until when, on the leader's clock, the peer's promises extend the lease (promises.ts). */
  promisedUntil: Millis = Number.NEGATIVE_INFINITY;
  /** The highest commit index sent. */
  sentCommit: LogIndex = 0;
  /** An answer to this round or a later one must show `sentUpTo` as matched, or an append got lost. */
  lossCheck: { readonly round: number; readonly sentUpTo: LogIndex } | null = null;
  transfer: SnapshotSender | null = null;
  /** The peer is not needed for a majority, so its appends are deferred (deferral.ts). */
  deferred = false;
  /** Entries up to this index are sent without delay even if the peer is deferred. */
  dueUpTo: LogIndex = 0;
  /** Since when entries beyond `dueUpTo` have been held back. */
  heldSince: Millis | null = null;
  /** The peer is assumed to serve reads until this time. */
  readsUntil: Millis = Number.NEGATIVE_INFINITY;
  readonly answerTime = new AnswerTime();
  /** Set when the peer is removed: it gets the log until it can learn of its removal, or until this time. */
  leavingUntil: Millis | null = null;
  /** The peer is a read replica, and in no configuration (readers.ts). */
  isReader = false;
  /** The last round in which the peer was sent a message that wakes it, and the last in which it quiesced. */
  wokenIn = 0;
  quiescedIn = -1;

  constructor(next: LogIndex, now: Millis) {
    this.next = next;
    this.lastHeard = now;
  }

  /** `next` must be found anew, from `next` on. */
  becomeProbe(next: LogIndex): void {
    this.state = "probe";
    this.next = Math.max(next, this.match + 1);
    this.probeSent = false;
    this.lossCheck = null;
    this.inflight.clear();
    this.answerTime.forget();
  }

  /** Pipelines from `next` on, in the hope that the logs agree before it. */
  replicateUnprobed(): void {
    this.state = "replicate";
  }

  becomeReplicate(): void {
    this.state = "replicate";
    this.next = this.match + 1;
    this.probeSent = false;
    this.lossCheck = null;
    this.inflight.clear();
    this.answerTime.forget();
  }
}
