/**
 * A replica of a view-based group (core/replication/views.ts) that receives its log from one node and forwards
 * it to others. This file has its term, log and commit index. The protocol built on it decides who the source
 * is and whether the replica leads.
 */
import { invariant } from "../../core/assert.ts";
import type { NodeId, WriteId } from "../../core/ids.ts";
import type {
  Committed,
  LogIndex,
  Millis,
  SnapshotChunk,
  SnapshotId,
} from "../../core/replication/machine.ts";
import type { LogEntry } from "../../core/replication/ordered.ts";
import type { View } from "../../core/replication/views.ts";
import { Log } from "../ordered/log.ts";
import type { Outlet } from "../ordered/outbox.ts";
import { checkLog, committedEntry, LogReplica } from "../ordered/replica.ts";
import { TermHistory, type Run } from "./history.ts";
import type { ShippingTimer, ShippingVocabulary } from "./messages.ts";
import {
  type ShippingOptions,
  RETRY_ROUND_TRIPS,
  STALLED_LEARNER_RETRIES,
  STALLED_MEMBER_RETRIES,
} from "./options.ts";
import type { ReceiverProgress } from "./progress.ts";
import { Questions } from "./questions.ts";
import type { ShippingRecovered } from "./recovery.ts";
import { epochOf } from "./terms.ts";

export interface Learners {
  /** The learners that every commit waits for, and those of them that were reported. */
  readonly counted: Set<NodeId>;
  readonly reported: Set<NodeId>;
}

/** A snapshot on its way in. */
export interface IncomingSnapshot {
  readonly snapshot: SnapshotId;
  readonly runs: readonly Run[];
  /** The piece that is expected next, or being stored. */
  cursor: Uint8Array;
  storing: boolean;
  /**
   * With the last piece: the state is about to be replaced. Nothing is applied meanwhile, and the log stays
   * as it is.
   */
  installing: boolean;
  /** The last piece, held until the `installing` record is durable. */
  announced: { readonly write: WriteId; readonly chunk: SnapshotChunk } | null;
}

export abstract class ShippingReplica<
  Out extends Outlet<ShippingVocabulary> = Outlet<ShippingVocabulary>,
> extends LogReplica<ShippingOptions, Out> {
  // Durable, besides term and log.
  readonly history: TermHistory;
  /** The replica has no valid state: its previous state diverged from the group's. */
  needsSnapshot: boolean;

  // Volatile.
  /** The latest view from the host. The term may already belong to a later one. */
  view: View | null = null;
  /** Whether our log is a prefix of our source's in this term. */
  follows = false;
  /** What the host's state had when this process started. */
  #stateIndex: LogIndex;
  /** Whether `synchronised` was emitted for this view. */
  reportedSynchronised = false;
  /** The peers to which we replicate. */
  readonly peers = new Map<NodeId, ReceiverProgress>();
  incoming: IncomingSnapshot | null = null;

  readonly questions: Questions;
  readonly timers = new Set<ShippingTimer>();

  constructor(options: ShippingOptions, recovered: ShippingRecovered, out: Out) {
    const { term, start, entries, isInstalled, applied } = recovered;
    const history = new TermHistory(start.runs);
    super(options, out, term, new Log(start.index, history.lastTerm, entries));
    this.needsSnapshot = start.needsSnapshot;
    this.history = history;
    entries.forEach((entry, at) => history.extend(entry.term, start.index + 1 + at));
    this.#stateIndex = applied;
    this.questions = new Questions(recovered.incarnation);
    if (start.needsSnapshot) out.emitBeforeWrite({ type: "diverged", count: 0, entries: [], applied: true });
    if (isInstalled) out.recordLog({ type: "log-start", ...start }, start.index);
  }

  // ---- defined by the protocol

  /** The node that replicates to us, as far as we know. */
  abstract get source(): NodeId | null;

  /** Whether we accept `from` as the source of our log in this term. */
  abstract acceptsSource(from: NodeId): boolean;

  /** The learners that this replica catches up; null if another replica does. */
  abstract get ownLearners(): Learners | null;

  /** Whether this is the first member, and has learners and readers among its receivers by now. */
  abstract get feedsNonMembers(): boolean;

  /** The commit index that receivers should have confirmed by now. */
  get dueCommit(): LogIndex {
    return this.commitIndex;
  }

  // ---- queries

  /** The epoch of the latest view known to exist. */
  override get epoch(): number {
    return epochOf(this.term);
  }

  /** The state is being replaced by a snapshot. */
  get installing(): boolean {
    return this.incoming?.installing === true;
  }

  /** The last index that the host's state includes. */
  get shownIndex(): LogIndex {
    return this.needsSnapshot ? 0 : Math.max(this.appliedIndex, this.#stateIndex);
  }

  isReader(node: NodeId): boolean {
    const { view, readers } = this;
    if (view === null || !readers.includes(node)) return false;
    return !view.members.includes(node) && !view.learners.includes(node);
  }

  /** Nothing is repeated before its answer can have arrived. */
  get retryInterval(): Millis {
    return Math.max(this.options.retryInterval, RETRY_ROUND_TRIPS * this.roundTrip);
  }

  /** The retries without progress after which a member is stalled: the same time, if they are enough. */
  get stalledAfter(): number {
    const inSameTime = STALLED_MEMBER_RETRIES * (this.options.retryInterval / this.retryInterval);
    return Math.max(inSameTime, STALLED_LEARNER_RETRIES);
  }

  /** Whether this node has made no progress for a long time. */
  isStalled(node: NodeId): boolean {
    return (this.peers.get(node)?.stalls ?? 0) > this.stalledAfter;
  }

  setTimer(timer: ShippingTimer, delay: Millis): void {
    if (this.timers.has(timer)) return;
    this.timers.add(timer);
    this.out.emit({ type: "set-timer", timer, min: delay, max: delay });
  }

  /** Messages of earlier terms are ignored from now on. */
  enterTerm(term: number): void {
    invariant(term > this.term, `the term goes back from ${this.term} to ${term}`);
    this.term = term;
    this.follows = false;
    this.questions.beginAnew();
    this.out.recordState({ type: "term", term });
  }

  // ---- the log

  override append(entries: readonly LogEntry[]): void {
    const start = this.log.lastIndex + 1;
    super.append(entries);
    entries.forEach((entry, at) => this.history.extend(entry.term, start + at));
  }

  /**
   * Truncates the log after `index`, where it diverges from the group's, and tells the host of the loss. If
   * the state already includes a truncated entry, the whole replica is discarded.
   */
  discardAfter(index: LogIndex): void {
    const { log } = this;
    const applied = this.shownIndex > index;
    const entries: Committed<ShippingVocabulary>[] = [];
    for (let at = Math.max(index, log.startIndex) + 1; at <= log.lastIndex; at++) {
      entries.push(committedEntry(at, log.at(at), null));
    }
    this.out.emitBeforeWrite({ type: "diverged", count: log.lastIndex - index, entries, applied });
    if (applied) {
      this.needsSnapshot = true;
      this.#restart(0, []);
      return;
    }
    // With `ack: primary`, even committed entries may be lost, as long as they are not applied here.
    this.commitIndex = Math.min(this.commitIndex, index);
    log.truncateFrom(index + 1);
    this.history.truncateTo(index);
    this.recountUncommitted();
    this.out.truncateTo(index);
    this.out.recordLog({ type: "entries", start: index + 1, entries: [] }, index);
  }

  /** Forgets the log up to `index`, which has been applied. */
  compactTo(index: LogIndex): void {
    if (index <= this.log.startIndex || this.installing) return;
    invariant(index <= this.appliedIndex, `compaction to ${index}, applied up to ${this.appliedIndex}`);
    this.log.compactTo(index);
    this.out.record({ type: "log-start", index, runs: this.history.upTo(index), needsSnapshot: false });
  }

  /** The state has been replaced by that of a snapshot. */
  installSnapshot(index: LogIndex, runs: readonly Run[]): void {
    this.needsSnapshot = false;
    this.#restart(index, runs);
    this.pending.covered(index, (id) => this.reply(id, { ok: false, error: "unknown" }));
  }

  /** Resets the log and all indexes to `index`. */
  #restart(index: LogIndex, runs: readonly Run[]): void {
    this.history.reset(runs);
    this.log.reset(index, this.history.lastTerm);
    this.commitIndex = index;
    this.appliedIndex = index;
    this.#stateIndex = index;
    this.recountUncommitted();
    this.out.truncateTo(0);
    this.out.recordLog({ type: "log-start", index, runs, needsSnapshot: this.needsSnapshot }, index);
  }
}

/** Invariants of the log and its term history. */
export function checkShipping(r: ShippingReplica): void {
  checkLog(r);
  const { log, history } = r;
  invariant(
    history.lastIndex === log.lastIndex && history.lastTerm === log.lastTerm,
    "H1: the history does not end as the log does",
  );
  invariant(!r.needsSnapshot || log.lastIndex === 0, "H2: a log without a state");
}
