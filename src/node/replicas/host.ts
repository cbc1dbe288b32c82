/** What every replica needs from its node. */
import type { Bytes } from "../../core/encoding/pieces.ts";
import type { GroupId, NodeId } from "../../core/ids.ts";
import type { LogIndex, Millis } from "../../core/replication/machine.ts";
import type { GroupMembers } from "../../core/replication/merging.ts";
import type { ReplicationChoice } from "../../core/replication/replications.ts";
import type { Clock, Logger, Random } from "../../core/world.ts";
import type { ShardRecords } from "../../io/storage/state/records.ts";
import type { StateStore } from "../../io/storage/state/state-store.ts";
import type { GossipOptions } from "../../protocols/gossip/gossip.ts";
import type { ActiveGroupCounter } from "./hosting/active-groups.ts";
import type { Applier } from "./hosting/applier.ts";
import type { LargeWork } from "./hosting/large-work.ts";
import type { Persister } from "./hosting/persister.ts";
import type { Pulse } from "./hosting/pulse.ts";
import type { QuarantineGuard } from "./hosting/quarantine-guard.ts";
import type { BytePace } from "./log/byte-pace.ts";
import type { Elections } from "./log/elections.ts";

export interface Flushable {
  flushTurn(): void;
}

interface GroupInEra {
  readonly group: GroupId;
  readonly era: number;
}

export interface ReplicaHost {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly persister: Persister;
  readonly pulses: ReadonlyMap<string, Pulse>;
  readonly activeGroups: ActiveGroupCounter;
  readonly elections: Elections;
  readonly largeWork: LargeWork;
  readonly largeReads: LargeWork;
  /** The event-loop lag of this node and its peers, by which answers are delayed. */
  lateness(): Millis;
  /** The round trip to allow for, to the farthest of these nodes; 0 if all are near. */
  roundTrip(nodes: readonly NodeId[]): Millis;
  /** The same, to any node of the cluster. */
  farthestRoundTrip(): Millis;
  /** See `OrderedMachine.setLeaseMargin`. */
  leaseMargin(group: GroupId): Millis | null;
  isUp(node: NodeId): boolean;
  reachesAllNodes(): boolean;
  isSlow(node: NodeId): boolean;
  /** Its disk is within the limits, though it may be slow. */
  keepsUp(node: NodeId): boolean;
  /** How long a write to this node's log takes if its disk is slow; otherwise 0. */
  slowSyncTime(): Millis;
  /** The node is up, but its replica of the group is muted. */
  isAbsent(node: NodeId, group: GroupId): boolean;
  /** This node is in touch with the leader of the system group, and so hears of new views. */
  followsCatalog(): boolean;
  /** The prefix of each message that the group sends. */
  frameStart(group: GroupId, era?: number): Uint8Array;
  send(to: NodeId, frame: Bytes): void;
  /** The replica has work for the end of this turn: `flushTurn` will be called. */
  schedule(replica: Flushable): void;
  /** The protocol generation of the replica that is given this host. Default 0. */
  readonly era?: number;
  /** Called when the replica reaches a seal. If false, it has to stop before the seal. */
  mayPassSeal(replica: GroupInEra, step: number): boolean;
  /** For protocols under views: the time until which this node may answer clients of the group. */
  leaseUntil(group: GroupId): Millis;
  /** When the machine last woke from a suspension. Earlier times are longer ago than they seem. */
  resumedAt(): Millis;
  /** Calls back once the replicas here know all views made so far; with false if the system group cannot tell. */
  readViews(done: (areCurrent: boolean) => void): void;
  /** A replica can serve requests that found no place before. */
  onReady(): void;
  /** Tells the system group that the next acceptors of this epoch have every key. */
  onMoved(group: GroupId, epoch: number): void;
  onFailed(group: GroupId, error: Error): void;
  /** A command is about to be applied. */
  readonly onApply?: (replica: GroupInEra, index: LogIndex, command: Uint8Array) => void;
  /** The proposer's clock, in whole milliseconds. */
  proposalTime(): number;
  /** See `ClusterClock.wallOf`. */
  wallOf(node: NodeId): Millis | null;
  maxValueBytes(group: GroupId): number;
  /** For `BatchHeader.clusterVersion`. */
  clusterVersion(): number;
  quarantineGuard(group: GroupId): QuarantineGuard;
  readonly timings: RaftTimings;
  readonly merging: MergingTuning;
  readonly snapshotChunkBytes: number;
  readonly snapshotPace: Pick<BytePace, "admit">;
  /** False: one of the nodes is getting a new replica of the group, and its disk cannot spare the next piece. */
  hasRoomFor(group: GroupId, nodes: readonly NodeId[]): boolean;
  /** Bytes a second for each copy that is made without a snapshot. */
  readonly copyBytesPerSecond: () => number;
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
  /** A group that is idle this long is quiesced. Not a user option; default: two seconds. */
  readonly sleepAfter?: number;
  /**
   * The active-group limit: if a node leads more active groups, they quiesce in every pause. Not a user
   * option; default: 32.
   */
  readonly maxActiveGroups?: number;
}

/** The parameters for opening a replica. */
export interface Opening {
  readonly group: GroupId;
  readonly state: StateStore;
  readonly records: ShardRecords;
  /** The replica's records from the log; undefined for a new replica. */
  readonly recovered: readonly Uint8Array[] | undefined;
  /** The group's initial members, including this node. Empty if the replica has to catch up from others. */
  readonly founders: readonly NodeId[];
  /**
   * Set only when founding a protocol generation: the state is durable up to this index, and the log starts
   * after it.
   */
  readonly base?: LogIndex;
  /** From the catalog. Null for the system group, and while the catalog is not known yet. */
  readonly shard: { readonly keyspace: ReplicationChoice; readonly members: GroupMembers } | null;
}
