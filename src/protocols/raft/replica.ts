/**
 * The state of one Raft replica and its primitive updates. The protocol rules are in the neighbouring files;
 * `raft.ts` is the entry point.
 */
import { invariant } from "../../core/assert.ts";
import { type NodeId, type RequestId, type WriteId, writeId } from "../../core/ids.ts";
import type { LogIndex, Millis, SnapshotId } from "../../core/replication/machine.ts";
import { Log } from "../ordered/log.ts";
import { StepEffects } from "../ordered/outbox.ts";
import { LogReplica } from "../ordered/replica.ts";
import { ConfigurationHistory, isJoint, isVoter } from "./configuration.ts";
import type { Configuration } from "./configuration.ts";
import type { Leadership } from "./leadership.ts";
import type { Entry, RaftTimer, RaftVocabulary } from "./messages.ts";
import type { RaftOptions } from "./options.ts";
import type { RaftRecovered } from "./recovery.ts";

export type Role = "follower" | "pre-candidate" | "candidate" | "leader";

/** A snapshot on its way in. */
export interface IncomingSnapshot {
  readonly snapshot: SnapshotId;
  readonly term: number;
  readonly configuration: Configuration;
  /** The piece that is expected next, or being stored. */
  cursor: Uint8Array;
  storing: boolean;
  /** The last piece is being stored: the state is about to be replaced. Nothing is applied meanwhile. */
  installing: boolean;
}

/** Reads of a follower, asked at the leader; one question at a time. */
export interface ForwardedReads {
  lastRead: number;
  waiting: { readonly id: RequestId; readonly lease: boolean }[];
  asked: {
    readonly read: number;
    readonly lease: boolean;
    readonly ids: readonly RequestId[];
    sentAt: Millis;
  } | null;
}

/** A membership change that waits for its outcome. */
export interface PendingChange {
  readonly id: RequestId;
  readonly index: LogIndex;
  readonly term: number;
  /** The joint configuration is committed, the final one is awaited. */
  joint: boolean;
}

export class RaftReplica extends LogReplica<RaftOptions, StepEffects<RaftVocabulary>> {
  // Durable, besides term and log.
  vote: NodeId | null;
  incarnation: number;
  /** No promise has more than this left, even after a restart (promises.ts). */
  promiseLength: Millis;
  readonly configurations: ConfigurationHistory;

  // Volatile.
  role: Role = "follower";
  /**
   * What the host's state had when this process started. All of it is committed; it need not be in our log.
   */
  readonly stateIndex: LogIndex;
  /** As a follower: up to here our log equals the leader's of this term. */
  matchedIndex: LogIndex = 0;
  lead: Leadership | null = null;
  votes = new Map<NodeId, boolean>();
  /** As a candidate: our own vote counts once this write is durable. */
  selfVoteWrite: WriteId | null = null;
  /** The write that makes `incarnation` durable. */
  incarnationWrite: WriteId | null = null;
  incoming: IncomingSnapshot | null = null;
  readonly forwarded: ForwardedReads = { lastRead: 0, waiting: [], asked: null };
  changes: PendingChange[] = [];
  /** A leadership transfer requested at this replica, until its outcome is known. */
  handover: { readonly id: RequestId; readonly to: NodeId; readonly term: number } | null = null;

  // Time.
  /** Whether the replica is quiesced: no timers and no heartbeats. See quiescence.ts. */
  asleep = false;
  /** As a follower: active only until its read-index request is answered. */
  halfAwake = false;
  /** As a follower: the round in which it quiesced. */
  sleptIn = 0;
  /** Votes are refused until then: a leader was heard, or may have been before a restart (6.4.1). */
  stickyUntil: Millis = Number.NEGATIVE_INFINITY;
  /** Until then some leader may hold an extended lease; and the write that stored `promiseLength`. */
  promisedUntil: Millis = Number.NEGATIVE_INFINITY;
  promiseWrite: WriteId = writeId(0);
  /** See `OrderedMachine.setLeaseMargin`. */
  leaseMargin: Millis | null = null;
  /** The term in which this replica let a rival campaign first, since it last knew a leader. */
  yieldedIn: number | null = null;
  /**
   * The start of the election timeout: the last message from a leader, or the last vote granted. It lies
   * ahead while the next message still has to make a round trip.
   */
  quietSince: Millis = 0;
  /** `guard`: the fixed part of the timeout. `draw`: its random rest. `campaign`: a candidate's timeout. */
  electionPhase: "off" | "guard" | "draw" | "campaign" = "off";

  constructor(options: RaftOptions, recovered: RaftRecovered) {
    const { hardState, start, entries } = recovered;
    super(options, new StepEffects(), hardState.term, new Log(start.index, start.term, entries));
    this.vote = hardState.vote;
    this.incarnation = hardState.incarnation;
    this.promiseLength = recovered.promiseLength ?? 0;
    this.configurations = new ConfigurationHistory(start.index, start.configuration);
    entries.forEach((entry, at) => {
      if (entry.kind === "configuration") {
        this.configurations.append(start.index + 1 + at, entry.configuration);
      }
    });
    this.stateIndex = recovered.applied ?? 0;
  }

  get configuration(): Configuration {
    return this.configurations.latest;
  }

  /**
   * Whether this replica may become leader. That includes a voter removed by a configuration not known to be
   * committed: it may hold the only copy, and then no other node could be elected (thesis, 4.2.2). It counts
   * its own vote only where it is a voter.
   */
  get promotable(): boolean {
    return this.configurations.since(this.commitIndex).some((one) => isVoter(one, this.id));
  }

  /** The state is being replaced by a snapshot. */
  get installing(): boolean {
    return this.incoming?.installing === true;
  }

  /** Whether this replica leads and has committed an entry of its term, and so knows the commit index. */
  get ready(): boolean {
    return this.lead !== null && this.commitIndex >= this.lead.termStart;
  }

  isReader(node: NodeId): boolean {
    if (!this.readers.includes(node)) return false;
    return !isVoter(this.configuration, node) && !this.configuration.learners.includes(node);
  }

  // ---- effects

  setTimer(timer: RaftTimer, min: Millis, max: Millis): void {
    this.out.emit({ type: "set-timer", timer, min: Math.max(0, min), max: Math.max(0, max) });
  }

  cancelTimer(timer: RaftTimer): void {
    this.out.emit({ type: "cancel-timer", timer });
  }

  /** Term and vote change together, durably. Returns the write that makes them durable. */
  setHardState(term: number, vote: NodeId | null): WriteId {
    invariant(term >= this.term, `term goes back from ${this.term} to ${term}`);
    invariant(term > this.term || this.vote === null || vote === this.vote, `second vote in term ${term}`);
    this.term = term;
    this.vote = vote;
    return this.#recordHardState();
  }

  /**
   * Starts a new incarnation, in a step that changes neither term nor vote. Only read-index requests wait for
   * its write: if heartbeat responses did, a read on a slow disk would cost the leader its quorum.
   */
  beginIncarnation(): void {
    this.incarnationWrite = this.out.record({
      type: "hard-state",
      term: this.term,
      vote: this.vote,
      incarnation: ++this.incarnation,
    });
  }

  #recordHardState(): WriteId {
    const { term, vote, incarnation } = this;
    return this.out.recordState({ type: "hard-state", term, vote, incarnation });
  }

  // ---- the log

  override append(entries: readonly Entry[]): void {
    const start = this.log.lastIndex + 1;
    super.append(entries);
    entries.forEach((entry, at) => {
      if (entry.kind === "configuration") this.configurations.append(start + at, entry.configuration);
    });
  }

  /** Removes uncommitted entries; the caller appends at `index` in the same step, which makes it durable. */
  truncateFrom(index: LogIndex): void {
    invariant(
      index > this.commitIndex,
      `truncation at ${index} of what is committed up to ${this.commitIndex}`,
    );
    invariant(this.role !== "leader", "a leader never truncates its log");
    this.log.truncateFrom(index);
    this.configurations.truncateFrom(index);
    this.out.truncateTo(index - 1);
    this.matchedIndex = Math.min(this.matchedIndex, index - 1);
    this.recountUncommitted();
  }

  /** Forgets the log up to `index`, which has been applied. */
  compactTo(index: LogIndex): void {
    if (index <= this.log.startIndex) return;
    invariant(index <= this.appliedIndex, `compaction to ${index}, applied up to ${this.appliedIndex}`);
    const configuration = this.configurations.at(index);
    this.log.compactTo(index);
    this.configurations.compactTo(index);
    this.out.record({ type: "log-start", index, term: this.log.startTerm, configuration });
  }

  /**
   * The state has been replaced by that of a snapshot. Entries after it survive if the log agrees with it
   * (thesis 5.3).
   */
  installSnapshot(index: LogIndex, term: number, configuration: Configuration): void {
    invariant(index > this.appliedIndex, `snapshot of ${index}, applied up to ${this.appliedIndex}`);
    if (this.log.termAt(index) === term) {
      this.log.compactTo(index);
      this.configurations.compactTo(index);
    } else {
      this.log.reset(index, term);
      this.configurations.reset(index, configuration);
      this.out.truncateTo(0);
    }
    this.out.recordLog({ type: "log-start", index, term, configuration }, index);
    this.commitIndex = Math.max(this.commitIndex, index);
    this.appliedIndex = index;
    this.recountUncommitted();
    this.pending.covered(index, (id) => this.reply(id, { ok: false, error: "unknown" }));
    this.changes = this.changes.filter((change) => {
      if (change.index > index && !change.joint) return true;
      this.reply(change.id, { ok: false, error: "unknown" });
      return false;
    });
  }

  /** Resolves membership changes like `PendingEntries`, but only after the joint configuration is left. */
  protected override onApply(index: LogIndex, entry: Entry): void {
    if (this.changes.length === 0) return;
    this.changes = this.changes.filter((change) => {
      if (!change.joint) {
        if (change.index === index && change.term === entry.term) change.joint = true;
        else if (change.index === index || (change.index > index && change.term < entry.term)) {
          this.reply(change.id, { ok: false, error: "overwritten" });
          return false;
        }
      }
      if (!change.joint || entry.kind !== "configuration" || isJoint(entry.configuration)) return true;
      this.reply(change.id, { ok: true, configuration: entry.configuration });
      return false;
    });
  }
}
