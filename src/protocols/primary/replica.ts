/**
 * The state of one replica: a shipping replica that may be the primary or be taking over. The protocol rules are in the
 * neighbouring files; `primary.ts` is the entry point.
 */
import type { NodeId } from "../../core/ids.ts";
import type { Ack, LogIndex } from "../../core/replication/machine.ts";
import type { ShippingRecovered } from "../log-shipping/recovery.ts";
import { ShippingReplica, type Learners } from "../log-shipping/shipping-replica.ts";
import type { Outlet } from "../ordered/outbox.ts";
import type { PrimaryVocabulary, MessageOf } from "./messages.ts";
import type { PrimaryOptions } from "./options.ts";
import { ReplicationDelay } from "./replication-delay.ts";
import type { RequiredAcks } from "./required-acks.ts";

export interface Takeover {
  readonly answers: Map<NodeId, MessageOf<"tell">>;
  /** The member whose log we fetch. */
  source: NodeId | null;
  /** Our log is complete, and is being replicated to the other members. */
  shares: boolean;
  /** Retries of the current phase. */
  retries: number;
}

export class PrimaryState implements Learners {
  /** The index of this term's first entry. Nothing is committed until that entry is. */
  readonly start: LogIndex;
  readonly asked: RequiredAcks;
  /**
   * The last index at the takeover. Any entry up to it may have been acknowledged, even if not committed
   * here.
   */
  readonly inherited: LogIndex;
  readonly counted = new Set<NodeId>();
  readonly reported = new Set<NodeId>();

  constructor(start: LogIndex, asked: RequiredAcks, inherited: LogIndex) {
    this.start = start;
    this.asked = asked;
    this.inherited = inherited;
  }
}

export class PrimaryBackupReplica<
  Out extends Outlet<PrimaryVocabulary> = Outlet<PrimaryVocabulary>,
> extends ShippingReplica<Out> {
  /** Set during a takeover. */
  takeover: Takeover | null = null;
  /**
   * Set while this replica is the primary, which replicates to all others. Any other replica sends its log
   * only to a successor that needs it.
   */
  primaryState: PrimaryState | null = null;
  /** The default acknowledgement level of proposals. */
  ack: Ack;
  readonly replicationDelay = new ReplicationDelay();

  constructor(options: PrimaryOptions, recovered: ShippingRecovered, out: Out) {
    super(options, recovered, out);
    this.ack = options.ack;
  }

  /** Whether this replica is the primary and has committed everything acknowledged before its term. */
  get ready(): boolean {
    return this.primaryState !== null && this.commitIndex >= this.primaryState.start;
  }

  get ownLearners(): Learners | null {
    return this.primaryState;
  }

  get feedsNonMembers(): boolean {
    return this.primaryState !== null || this.takeover?.shares === true;
  }

  get source(): NodeId | null {
    return this.takeover === null ? this.leader : this.takeover.source;
  }

  override isStalled(node: NodeId): boolean {
    const { takeover } = this;
    if (takeover === null || takeover.shares) return super.isStalled(node);
    if (node === this.id || takeover.retries <= this.stalledAfter) return false;
    // Once the source replicates to us, it is the one that detects a stall.
    return takeover.source === null ? !takeover.answers.has(node) : takeover.source === node && !this.follows;
  }

  acceptsSource(from: NodeId): boolean {
    // The member that we fetched from may not know yet that we are the primary.
    if (this.primaryState !== null) return false;
    if (this.takeover !== null) return this.takeover.source === from;
    if (this.view?.epoch === this.epoch && this.view.members[0] !== from) return false;
    this.leader = from;
    return true;
  }
}
