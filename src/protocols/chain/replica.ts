/**
 * One member of a chain: a shipping replica that receives the log from its predecessor and forwards it to its
 * successor. It also tracks what is durable upstream and what is committed downstream.
 */
import type { NodeId } from "../../core/ids.ts";
import type { LogIndex } from "../../core/replication/machine.ts";
import type { MessageOf } from "../log-shipping/messages.ts";
import type { ShippingOptions } from "../log-shipping/options.ts";
import type { ShippingRecovered } from "../log-shipping/recovery.ts";
import { ShippingReplica, type Learners } from "../log-shipping/shipping-replica.ts";
import { epochOf } from "../log-shipping/terms.ts";
import { StepEffects } from "../ordered/outbox.ts";
import type { ChainMessage, ChainVocabulary } from "./messages.ts";

/** State that only the head keeps. */
interface HeadState {
  /** The index of this term's first entry. Committing it commits all earlier ones. */
  readonly start: LogIndex;
}

/** A `follow` that arrived before its view did, and what its sender has sent behind it. */
interface Early {
  readonly from: NodeId;
  readonly message: MessageOf<"follow">;
  readonly behind: Extract<ChainMessage, { readonly type: "append" | "held" }>[];
}

export class ChainReplica extends ShippingReplica<StepEffects<ChainVocabulary>> {
  headState: HeadState | null = null;
  /** All members before us have the log durably up to here. */
  heldBefore: LogIndex = 0;
  /** The durable index last sent to the successor. `repeats`: it must be sent again. */
  passed: LogIndex = 0;
  repeats = false;
  /** The commit index reported from downstream, and the one last reported upstream. */
  committedBehind: LogIndex = 0;
  reportedCommit: LogIndex = 0;
  /**
   * Our last index when our log became a prefix of the head's in this term, which covers all earlier commits.
   * Null until then.
   */
  joinedAt: LogIndex | null = null;
  /** Handled once we know our position. */
  early: Early | null = null;
  /** Whether our receivers in this term have been sent `follow`. */
  isForwarding = false;
  /** The learners that the head catches up. */
  trackedLearners: Learners = { counted: new Set(), reported: new Set() };

  constructor(options: ShippingOptions, recovered: ShippingRecovered) {
    super(options, recovered, new StepEffects());
  }

  /** Whether the host has given us the view of our term. */
  get isInView(): boolean {
    return this.view?.epoch === this.epoch;
  }

  get isMember(): boolean {
    return this.isInView && this.view!.members.includes(this.id);
  }

  get isTail(): boolean {
    return this.isInView && this.view!.members.at(-1) === this.id;
  }

  /** Our successor in the chain. */
  get next(): NodeId | null {
    if (!this.isMember) return null;
    const { members } = this.view!;
    return members[members.indexOf(this.id) + 1] ?? null;
  }

  /** Our predecessor. A learner or a reader replicates from the head, which changes least often. */
  get source(): NodeId | null {
    if (!this.isInView) return null;
    const { members, learners } = this.view!;
    if (learners.includes(this.id) || this.isReader(this.id)) return members[0]!;
    return members[members.indexOf(this.id) - 1] ?? null;
  }

  acceptsSource(from: NodeId): boolean {
    return from === this.source;
  }

  /** Whether our log is a prefix of the head's. */
  get isLinked(): boolean {
    return this.isInView && (this.headState !== null || this.follows);
  }

  get ownLearners(): Learners | null {
    return this.headState === null ? null : this.trackedLearners;
  }

  get feedsNonMembers(): boolean {
    return this.headState !== null && this.isForwarding;
  }

  /** The index up to which we, our predecessors and the counted learners are durable. */
  get held(): LogIndex {
    let index = this.out.durableIndex;
    if (this.headState === null) return Math.min(this.heldBefore, index);
    for (const learner of this.trackedLearners.counted)
      index = Math.min(index, this.peers.get(learner)?.match ?? 0);
    return index;
  }

  /** Except at the tail, every entry sent to the successor must come back as committed. */
  override get dueCommit(): LogIndex {
    return this.isTail ? this.commitIndex : this.log.lastIndex;
  }

  /** Whether this is the head, and it has committed everything acknowledged before its term. */
  get ready(): boolean {
    return this.headState !== null && this.commitIndex >= this.headState.start;
  }

  /**
   * Keeps applied entries where the term histories are too short to show that every member has them, unless a
   * promotion may have lost them (V9). Histories that share a term are exact: the head may be an old copy.
   */
  override discardAfter(index: LogIndex): void {
    const mayBeLost = index > 0 || epochOf(this.log.lastTerm) < (this.view!.promotedIn ?? 0);
    const common = mayBeLost ? index : Math.max(index, this.shownIndex);
    if (common < this.log.lastIndex) super.discardAfter(common);
  }

  override enterTerm(term: number): void {
    super.enterTerm(term);
    this.headState = null;
    this.heldBefore = 0;
    this.passed = 0;
    this.reportedCommit = 0;
    this.joinedAt = null;
    this.isForwarding = false;
    this.reportedSynchronised = false;
  }
}
