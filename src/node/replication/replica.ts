/** A replica on this node, of whichever kind its keyspace's protocol is, and what it needs from the node. */
import type { GroupId, NodeId } from "../../core/ids.ts";
import type { Committed, Effect, LogIndex, Millis } from "../../core/machine.ts";
import type { OrderedVocabulary } from "../../core/ordered.ts";
import type { Bytes } from "../../core/pieces.ts";
import type { Clock, Logger, Random } from "../../core/world.ts";
import type { GossipOptions } from "../../protocols/gossip/gossip.ts";
import type { ShardRecords } from "../../io/storage/state/records.ts";
import type { Applier } from "./hosting/applier.ts";
import type { Elections } from "./log/elections.ts";
import type { MergingReplica } from "./merging/merging-replica.ts";
import type { AdminOutcome, OrderedReplica } from "./log/ordered-replica.ts";
import type { PaxosReplica } from "./per-key/paxos-replica.ts";
import type { Persister } from "./hosting/persister.ts";
import type { Crowd } from "./hosting/crowd.ts";
import type { Pulse } from "./hosting/pulse.ts";
import type { Sentry } from "./hosting/sentry.ts";

export type Replica = OrderedReplica | MergingReplica | PaxosReplica;

export type ViewReport = Extract<Effect<OrderedVocabulary>, { readonly type: "synchronised" | "caught-up" }>;

export interface ReplicaHost {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly persister: Persister;
  readonly pulses: ReadonlyMap<string, Pulse>;
  readonly crowd: Crowd;
  readonly elections: Elections;
  /** How late this node and those around it run: answers take so much longer. */
  lateness(): Millis;
  isUp(node: NodeId): boolean;
  /** This node is in touch with the leader of the system group, and so hears of new views. */
  followsCatalog(): boolean;
  /** Of the protocol between nodes that it speaks. */
  versionOf(node: NodeId): number;
  /** What the others get before each message of the group. */
  frameStart(group: GroupId, era?: number): Uint8Array;
  send(to: NodeId, frame: Bytes): void;
  /** The replica has work for the end of this turn: `flushTurn` will be called. */
  schedule(replica: Replica): void;
  onLeaderChange(replica: OrderedReplica): void;
  /** Of the replica that this host is given to (era.ts). Default 0. */
  readonly era?: number;
  /** The replica has reached a seal. False: it has to stay before it. */
  mayPassSeal(replica: OrderedReplica, step: number): boolean;
  /** Where protocols have views: until then this node may answer clients of the group. */
  leaseUntil(group: GroupId): Millis;
  /** Members of its present view, or a learner, have what they lacked: the system group has to know. */
  onViewReport(replica: OrderedReplica, report: ViewReport): void;
  /** Where views say who leads: another member should, in the next one. `done` hears whether it does. */
  handOver(replica: OrderedReplica, to: NodeId, done: (outcome: AdminOutcome) => void): void;
  /** A replica may be asked now; a merging one has nothing more to do here. */
  onReady(replica: Replica): void;
  onRetired(replica: MergingReplica): void;
  /** Frees what is due in a merging replica. */
  expire(replica: MergingReplica, done: () => void): void;
  /** The next acceptors of this epoch have every key: the system group has to know. */
  onMoved(group: GroupId, epoch: number): void;
  onFailed(replica: Replica, error: Error): void;
  /**
   * The replica gives up writes that may have been acknowledged, and that the group does not have: these, and perhaps earlier ones. `applied`: its state shows
   * them, and it has to begin anew.
   */
  onDiverged(
    replica: OrderedReplica,
    entries: readonly Committed<OrderedVocabulary>[],
    applied: boolean,
  ): void;
  /** `peer` lacks what it had acknowledged of this group. */
  onForgotten(replica: OrderedReplica, peer: NodeId, index: LogIndex): void;
  /** A command is about to be applied. */
  readonly onApply?: (replica: OrderedReplica, index: LogIndex, command: Uint8Array) => void;
  /** The machine of an ordered protocol has taken a step. */
  readonly onStep?: (replica: OrderedReplica) => void;
  /** The proposer's clock, in whole milliseconds. */
  proposalTime(): number;
  maxValueBytes(group: GroupId): number;
  /** For `BatchHeader.clusterVersion`. */
  clusterVersion(): number;
  sentry(group: GroupId): Sentry;
}

/** What it takes besides to open one. */
export interface OpeningHost extends ReplicaHost {
  readonly timings: RaftTimings;
  readonly merging: MergingTuning;
  readonly snapshotChunkBytes: number;
  createApplier(group: GroupId, records: ShardRecords): Applier;
}

/** Not to be chosen by users: the playground slows rumors and anti-entropy down. */
export type MergingTuning = Partial<Pick<GossipOptions, "interval" | "maxInterval" | "rumors">>;

export interface RaftTimings {
  readonly electionTimeoutMin: number;
  readonly electionTimeoutMax: number;
  readonly heartbeatInterval: number;
  /** Serve reads under a leader lease (true) or confirm leadership for every batch of reads (false). */
  readonly lease: boolean;
  /** A group that nobody asks for so long falls asleep. Not to be chosen by users; default: two seconds. */
  readonly sleepAfter?: number;
  /** Beyond so many that a node leads and that would be awake, they fall asleep in every pause. Not to be chosen by users; default: 32. */
  readonly mostAwake?: number;
}
