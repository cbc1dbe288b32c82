/**
 * One member of a chain: a relay that receives the log from its predecessor and forwards it to its successor.
 * It also tracks what is durable upstream and what is committed downstream.
 */
import type { NodeId } from "../../core/ids.ts";
import type { LogIndex } from "../../core/machine.ts";
import { Outbox } from "../ordered/outbox.ts";
import type { Learners } from "../relay/learners.ts";
import type { MessageOf } from "../relay/messages.ts";
import type { RelayOptions } from "../relay/options.ts";
import type { RelayRecovered } from "../relay/recovery.ts";
import { Relay } from "../relay/relay.ts";
import { epochOf } from "../relay/terms.ts";
import type { ChainVocabulary } from "./messages.ts";

/** State that only the head keeps. */
interface Headship {
  /** The first entry of this term: with it everything is committed that was before. */
  readonly start: LogIndex;
}

export class Link extends Relay<Outbox<ChainVocabulary>> {
  headship: Headship | null = null;
  /** All members before us have the log durably up to here. */
  heldBefore: LogIndex = 0;
  /** The durable index last sent to the successor. `repeats`: it must be sent again. */
  passed: LogIndex = 0;
  repeats = false;
  /** The commit index reported from downstream, and the one last reported upstream. */
  committedBehind: LogIndex = 0;
  reportedCommit: LogIndex = 0;
  /**
   * Where our log ended when it became a part of the head's in this term: whatever was committed before is in
   * it. Null: it has not yet.
   */
  joinedAt: LogIndex | null = null;
  /** A `follow` that arrived before its view did. It is handled once we know our position. */
  early: { readonly from: NodeId; readonly message: MessageOf<"follow"> } | null = null;
  /** Whether our receivers in this term have been sent `follow`. */
  hasMet = false;
  /** The learners that the head catches up. */
  tended: Learners = { counted: new Set(), reported: new Set() };

  constructor(options: RelayOptions, recovered: RelayRecovered) {
    super(options, recovered, new Outbox());
  }

  /** The host has told the view of our term. */
  get isInView(): boolean {
    return this.view?.epoch === this.epoch;
  }

  get isMember(): boolean {
    return this.isInView && this.view!.members.includes(this.id);
  }

  get isTail(): boolean {
    return this.isInView && this.view!.members.at(-1) === this.id;
  }

  /** The member behind us. */
  get next(): NodeId | null {
    if (!this.isMember) return null;
    const { members } = this.view!;
    return members[members.indexOf(this.id) + 1] ?? null;
  }

  /** The member before us; a learner takes its log from the head, which changes least. */
  get source(): NodeId | null {
    if (!this.isInView) return null;
    const { members, learners } = this.view!;
    if (learners.includes(this.id)) return members[0]!;
    return members[members.indexOf(this.id) - 1] ?? null;
  }

  hears(from: NodeId): boolean {
    return from === this.source;
  }

  /** Our log is a part of the head's. */
  get isLinked(): boolean {
    return this.isInView && (this.headship !== null || this.follows);
  }

  get tends(): Learners | null {
    return this.headship === null ? null : this.tended;
  }

  /** All members up to us have the log durably up to here, and so have learners that count. */
  get held(): LogIndex {
    let index = this.out.durableIndex;
    if (this.headship === null) return Math.min(this.heldBefore, index);
    for (const learner of this.tended.counted) index = Math.min(index, this.peers.get(learner)?.match ?? 0);
    return index;
  }

  /** Everything that the next member is given comes back as committed. */
  override get dueCommit(): LogIndex {
    return this.isTail ? this.commitIndex : this.log.lastIndex;
  }

  /** At the head, which then has committed all that was acknowledged before. */
  get ready(): boolean {
    return this.headship !== null && this.commitIndex >= this.headship.start;
  }

  /**
   * What is applied here, everybody has, also where the histories do not reach back so far; unless a
   * promotion has lost it (V9).
   */
  override giveUpAfter(index: LogIndex): void {
    const mayBeLost = epochOf(this.log.lastTerm) < (this.view!.promotedIn ?? 0);
    const common = mayBeLost ? index : Math.max(index, this.shownIndex);
    if (common < this.log.lastIndex) super.giveUpAfter(common);
  }

  override enterTerm(term: number): void {
    super.enterTerm(term);
    this.headship = null;
    this.heldBefore = 0;
    this.passed = 0;
    this.reportedCommit = 0;
    this.joinedAt = null;
    this.hasMet = false;
    this.reportedSynchronised = false;
  }
}
