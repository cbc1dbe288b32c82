/** An ordered replica as its parts see it: its role in the group, and the way to step its machine. */
import type { GroupId, NodeId } from "../../../core/ids.ts";
import type { Input, LogIndex, Millis } from "../../../core/replication/machine.ts";
import type {
  Members,
  OrderedMachine,
  OrderedProtocol,
  OrderedVocabulary,
} from "../../../core/replication/ordered.ts";
import type { Prepared } from "../../../data/engine/transactions/open-transactions.ts";
import type { ShardRecords } from "../../../io/storage/state/records.ts";
import type { ReplicaHost } from "../host.ts";
import { HostedReplica } from "../hosted.ts";
import type { Applier } from "../hosting/applier.ts";
import { Demand } from "./demand.ts";

export abstract class OrderedBase<Host extends ReplicaHost = ReplicaHost> extends HostedReplica<Host> {
  readonly machine: OrderedMachine;
  readonly applier: Applier;
  /** Counts by node of origin the requests that this replica serves as leader. */
  readonly demand: Demand;
  /** The prepared parts whose recovery has failed, because a shard did not answer. */
  readonly stuckParts = new WeakSet<Prepared>();
  protected readonly protocol: OrderedProtocol;

  constructor(
    group: GroupId,
    host: Host,
    protocol: OrderedProtocol,
    applier: Applier,
    records: ShardRecords,
  ) {
    super(group, host, records);
    this.machine = protocol.machine;
    this.protocol = protocol;
    // Where all logs are complete, each replica decides the reads that come in there.
    this.demand = new Demand(!protocol.logsAreComplete);
    this.applier = applier;
  }

  /** False once the replica has stopped, is being drained or leaves its view, though its machine may still lead. */
  abstract readonly takesRequests: boolean;
  abstract readonly appliedIndex: LogIndex;
  /**
   * The time, on this node's clock, up to which a linearizable read has proved that the state has all
   * acknowledged writes.
   */
  abstract readonly freshAt: Millis;
  /** Null unless this is a front end that goes by its leader's clock. */
  abstract readonly leaderTime: number | null;
  abstract step(input: Input<OrderedVocabulary>): void;
  /** Continues after a run has made progress in a turn of its own. */
  abstract onProgress(): void;

  get isLeader(): boolean {
    return this.machine.role === "leader" && this.takesRequests;
  }

  /** Leads, and has committed an entry of its own term. */
  get isReady(): boolean {
    return this.failure === null && this.machine.isReady;
  }

  get leader(): NodeId | null {
    const { leader } = this.machine;
    const isKnown = leader === this.host.self ? this.takesRequests : this.failure === null;
    return isKnown ? leader : null;
  }

  override get isReader(): boolean {
    return this.machine.isReader;
  }

  /** Whether the group cannot serve requests yet. A reader without a leader forwards them. */
  get isWaiting(): boolean {
    return this.leader === null && !this.isReader;
  }

  /** False while the replica is only a learner, or its disk is full or stalled: it may then lag for long. */
  get getsChanges(): boolean {
    if (this.isLeader) return true;
    if (this.isWithdrawn) return false;
    const follows = this.isReader || this.configuration.voters.includes(this.host.self);
    const { persister } = this.host;
    return follows && !this.records.installing && !persister.full && !persister.isStalled;
  }

  get configuration(): Members {
    return this.machine.configuration;
  }

  /** Whether the replica can serve linearizable reads. */
  get servesReads(): boolean {
    return (this.protocol.followersRead && this.machine.frontEndFrom !== null) || this.isLeader;
  }

  /** Whether to tell the machine which reads are unaffected by unapplied entries. */
  get looksForCleanReads(): boolean {
    return this.protocol.logsAreComplete || (this.machine.roundTrip > 0 && this.isLeader);
  }

  /** Whether the system group assigns membership and roles, rather than the group itself. */
  get hasViews(): boolean {
    return this.protocol.hasViews;
  }

  get membersBy(): "log" | "views" {
    return this.hasViews ? "views" : "log";
  }

  /** Whether the group is quiesced: it has been idle for a while, and runs no timers. */
  get isQuiesced(): boolean {
    return this.machine.isQuiesced;
  }

  get era(): number {
    return this.host.era ?? 0;
  }

  /** Whether the expiry of the election timeout would start an election. */
  get isReadyToCampaign(): boolean {
    return this.failure === null && this.machine.isReadyToCampaign;
  }

  campaign(): void {
    this.step({ type: "timer", timer: "election" });
  }

  /** Called when this node forwards a request to the leader, which is silent while the group is quiesced. */
  override wake(): void {
    // A reader could not replace a leader that is gone.
    if (this.isReader) return;
    if (this.isQuiesced) this.step({ type: "wake" });
    this.needLease();
  }

  /** Marks the lease as in use, so that all members keep renewing theirs and absent ones are detected. */
  needLease(): void {
    if (this.protocol.hasViews && !this.isReader) this.host.leaseUntil(this.group);
  }

  /** Call after a read has arrived, and before the machine may answer it by its own lease. */
  noticeSuspension(): void {
    this.machine.dropLease?.(this.host.resumedAt());
  }

  followRoundTrips(): void {
    const { voters, outgoing, learners } = this.configuration;
    // Raft waits for no learner, so a far one slows no failover. Under views a learner is soon a member.
    const awaited = [...voters, ...outgoing, ...(this.hasViews ? learners : [])];
    this.machine.roundTrip = this.host.roundTrip(awaited);
    this.machine.setLeaseMargin?.(this.host.leaseMargin(this.group));
  }
}
