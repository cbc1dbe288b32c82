/** What a node reports about itself and the cluster. */
import type { GroupId, NodeId } from "../core/ids.ts";
import type { SeatReason } from "../core/placement/leader-seat.ts";
import type { Millis } from "../core/replication/machine.ts";
import type { Site } from "../core/replication/mesh.ts";
import type { ReplicaDescription } from "../core/replication/replica-description.ts";
import type { BackupFailure, BackupStatus } from "./backups.ts";
import type { KeyspaceInfo } from "./keyspaces.ts";
import type { IncompleteLists } from "./objects/lists.ts";
import type { WaitingSummary } from "./objects/waiting.ts";
import type { PlacementStatus } from "./plan.ts";
import type { QuarantineInfo } from "./quarantine.ts";
import type { SettingInfo } from "./settings.ts";
import type { UpgradeStatus } from "./upgrade.ts";

export interface NodeInfo extends Site {
  readonly id: NodeId;
  readonly name: string;
  readonly resp: string;
  readonly http: string;
  readonly peer: string;
  /** Where cluster-aware Redis clients connect; absent: it has no port for them. */
  readonly cluster?: string;
  /** Whether the reporting node reaches it, directly or through other nodes. */
  readonly up: boolean;
  /** The link to it is broken, and this node relays. */
  readonly via?: NodeId;
  /**
   * Its state in the reporting node's peer-to-peer membership; null if that is disabled or has no state yet.
   */
  readonly membership: MemberState | null;
  /** It was removed, and is being drained. */
  readonly leaving?: true;
  /** It has been down for so long that its replicas are replaced. */
  readonly lost?: true;
  /** An operator has marked it as under maintenance. */
  readonly maintenance?: true;
}

/** `left`: the member announced that it stopped. `suspect`, then `dead`: the verdict of other members. */
export type MemberState = "alive" | "suspect" | "dead" | "left";

/** One member's view of another member, or of itself. */
export interface MemberInfo {
  readonly id: NodeId;
  readonly name: string;
  readonly peer: string;
  readonly state: MemberState;
  /** Incremented only by the member itself, to refute a false claim about it. */
  readonly incarnation: number;
  /** How long the reporting node has seen it in this state. */
  readonly milliseconds: number;
  /** For a suspected member: who suspected it first, as far as is known. */
  readonly suspectedBy: NodeId | null;
}

/** One node's view of all cluster members; other nodes may briefly disagree. */
export interface MembershipInfo {
  /**
   * False: peer-to-peer membership is switched off, or this node belongs to no cluster yet. Then there are no
   * members.
   */
  readonly enabled: boolean;
  /** The reporting node. */
  readonly name: string;
  /**
   * Lifeguard's local health multiplier: scales this node's timeouts when it may be slow itself. 1: healthy.
   */
  readonly localHealth: number;
  /** Since this node's start. */
  readonly counters: MembershipCounters;
  /** The catalog's members, ordered by id. */
  readonly members: readonly MemberInfo[];
}

export interface MembershipCounters {
  /** Members probed, once each period. */
  readonly probes: number;
  /** Those probes that were not answered in time, so that others were asked to probe as well. */
  readonly indirectProbes: number;
  /** Probes made for others. */
  readonly relayedProbes: number;
  /** Suspicions of others that they refuted. */
  readonly falseSuspicions: number;
  /** False claims about this node that it refuted with a higher incarnation. */
  readonly refutations: number;
  readonly messages: number;
  readonly bytes: number;
}

/** One replica on this node. Role of those that merge: `holder`, `catching up`, `stand-in` or `failed`. */
export interface ReplicaStatus extends ReplicaDescription {
  readonly group: GroupId;
  readonly keyspace: string;
  readonly shard: number;
  /** Set when the replica stopped itself, and why. */
  readonly failed: string | null;
}

/** The reason why a node cannot serve clients right now. */
export interface Obstacle {
  readonly problem:
    | "starting"
    /** The data is from before 1.3.0, and a member is down or runs such a release. */
    | "upgrade-pending"
    | "stopping"
    /** Local data is damaged, and is repaired as soon as the other nodes have all of it. */
    | "damaged"
    | "disk-failed"
    | "disk-full"
    /** The disk hangs or is much slower than those of the other nodes. */
    | "disk-slow"
    /** A larger cluster counts a node of this one as its member, so this one takes no writes. */
    | "second-cluster"
    | "no-leader"
    | "no-users";
  /** In words: completes "the node waits for …", where there is something to wait for. */
  readonly reason: string;
  readonly milliseconds: Millis;
}

export interface SlowDisk {
  readonly part: "log" | "store";
  /** How long its latest slow operation has taken. */
  readonly milliseconds: Millis;
}

/** A node that is lastingly much slower than others, and leaves leaderships and chains to them. */
export interface SlowNode {
  /** `process`: it keeps standing still, as when it gets too little of the CPU. */
  readonly cause: "disk" | "process";
}

/** A shard that is asked through the reporting node, and has served no such request for seconds. */
export interface StalledShard {
  readonly group: GroupId;
  readonly access: "read" | "write";
  readonly milliseconds: Millis;
}

export interface ExternalStatus {
  /** etcd's cluster id and the prefix, which all nodes must have in common; null: not known yet. */
  readonly store: string | null;
  /** Why this node cannot use it. */
  readonly problem: string | null;
}

export interface ShardAdvice {
  readonly keyspace: string;
  readonly shards: number;
  readonly reason: "nodes" | "size";
}

/** An estimate of how many commands of one kind there were. A transaction counts as one command. */
export interface RecentCommands {
  readonly keyspace: string;
  /** The lowest and the highest key group among the keys of each. */
  readonly keyGroups: readonly [number, number];
  readonly isScript: boolean;
  readonly count: number;
}

/** Something that the cluster counts upwards, and the fraction of its range that is used. */
export interface NumbersUsed {
  readonly of: "commands" | "shards" | "nodes";
  readonly ratio: number;
}

export interface ClosedKeys {
  readonly group: number;
  readonly keyspace: string;
  readonly count: number | "all";
  /** The first few, quoted and escaped. Empty for a user who may not read the keyspace. */
  readonly names: readonly string[];
}

export interface NodeStatus {
  readonly version: string;
  readonly cluster: string | null;
  readonly id: NodeId | null;
  readonly name: string;
  /** Null if the node can serve. */
  readonly obstacle: Obstacle | null;
  /** What it is waiting for to be ready, and since how many milliseconds; null when it waits for nothing. */
  readonly waiting: { readonly reason: string; readonly milliseconds: number } | null;
  /** Nothing keeps the node from serving. */
  readonly ready: boolean;
  readonly uptimeMilliseconds: number;
  readonly nodes: readonly NodeInfo[];
  readonly keyspaces: readonly KeyspaceInfo[];
  readonly replicas: readonly ReplicaStatus[];
  readonly storage: {
    readonly healthy: boolean;
    readonly problem: string | null;
    /** What was damaged here, while the node gets everything back from the others. */
    readonly healing?: string;
    /** Only while the disk hangs or is slow. */
    readonly slow?: SlowDisk;
    readonly logBytes: number;
    readonly overlayBytes: number;
  };
  readonly loopLagMilliseconds: number;
  /** Only while the node gives way to faster ones. */
  readonly slow?: SlowNode;
  /** Only while a CPU limit keeps stopping the process: in which share of the kernel's periods. */
  readonly cpuThrottledRatio?: number;
  /** How often the node has restarted in the last hour. Absent if never, and before 1.4.0. */
  readonly recentRestarts?: number;
  /** Of the process's container or control group. Absent without a limit, and before 1.4.0. */
  readonly memoryLimitBytes?: number;
  readonly clock?: {
    /** How far the machine's clock is ahead of the cluster's time; negative: behind. */
    readonly skewMilliseconds: number;
    /** How far the latest log time of the shards here is ahead of that time; 0: none is. */
    readonly logAheadMilliseconds: number;
  };
  /** Only with TLS: how long the node's certificate and its authority are still valid; negative: expired. */
  readonly certificateMilliseconds?: {
    readonly cert: number;
    readonly ca: number;
    /** The certificate's whole period of validity. */
    readonly lifetime: number;
  };
  /** Absent until the data directory has been measured. */
  readonly disk?: {
    readonly freeBytes: number;
    readonly usedBytes: number;
    /** By how much the free space has been falling; 0 until the node has run for three days. */
    readonly growthBytesPerDay: number;
  };
  /** The numbers that are closest to their end. */
  readonly numbersUsed?: NumbersUsed;
  /** The measured round trips to the nodes that have answered. */
  readonly roundTrips?: readonly { readonly node: NodeId; readonly milliseconds: number }[];
  /**
   * Only while the node reaches the system group's leader and yet gets no lease in time: for how long. It then
   * serves no keyspace under views.
   */
  readonly leaseMissingMilliseconds?: number;
  /** The members have confirmed that this node is none of them: it was removed, replaced or never known. */
  readonly removed?: true;
  /** Another cluster that looks for a member of this name at this node's address. */
  readonly claimedBy?: OtherCluster;
  /** Others have joined this node, and its options would found a second cluster from an empty directory. */
  readonly loneFounder?: true;
  /** The cluster from which this one was recovered, while it serves too. */
  readonly livePredecessor?: OtherCluster;
  /** Absent until the data directory is open. */
  readonly quarantine?: QuarantineInfo;
  /** Only while there are any. */
  readonly stalled?: readonly StalledShard[];
  /** The last good backups. */
  readonly backups?: readonly BackupStatus[];
  readonly backupFailures?: readonly BackupFailure[];
  /** The node was started by `kvorum dev`, or by an application under development. */
  readonly development?: true;
  /** Only while there are keyspaces in etcd. */
  readonly external?: ExternalStatus;
  /** Only while creating or dropping a keyspace, or a take-over, has lasted a second or more. */
  readonly handovers?: readonly HandoverStatus[];
  /** Only if copies that this node directs have lately stopped for lack of disk space. */
  readonly stoppedCopies?: readonly StoppedCopy[];
  /** The keyspaces of one shard that this node leads, and that could use more. */
  readonly shardAdvice?: readonly ShardAdvice[];
  /** Of the whole cluster. Only present where it was asked for, since it has to be read from the keyspaces. */
  readonly waitingWork?: readonly WaitingSummary[];
  /** With `waitingWork`: the lists across objects that may be wrong. */
  readonly incompleteLists?: readonly IncompleteLists[];
  /** The keyspaces that could not be read for `waitingWork`. */
  readonly waitingWorkUnknown?: readonly string[];
  /** What this node's clients have sent to keyspaces of one shard in the last five to ten minutes. */
  readonly recentCommands?: readonly RecentCommands[];
  /** The shards of the whole cluster that have closed keys as damaged; absent if there are none. */
  readonly closedKeys?: readonly ClosedKeys[];
  /** The keyspaces in which a restore has closed keys; absent if there are none. */
  readonly restoring?: readonly string[];
  /** The patterns of `restore --match` and `object delete --match`, for the keyspaces in which no other keys are closed. */
  readonly restoringPatterns?: readonly {
    readonly keyspace: string;
    readonly pattern: string;
    readonly isDeletion?: true;
  }[];
  /** How often this process has lost its connections to all other nodes. Absent if never. */
  readonly isolations?: number;
  /** Rises with every change of the catalog that this node applies. */
  readonly catalogVersion?: number;
  /** Absent until the node has a catalog. */
  readonly upgrade?: UpgradeStatus;
  /** Absent until the data directory is open. */
  readonly settings?: readonly SettingInfo[];
  /** Absent until the node has a catalog of cluster version 5 or later. */
  readonly placement?: PlacementStatus;
}

export interface StoppedCopy {
  readonly keyspace: string;
  readonly reason: string;
  /** False: it was given up. */
  readonly waits: boolean;
  /** Its destination lacks working replicas, rather than disk space. */
  readonly lacksReplicas?: true;
}

export interface HandoverStatus {
  readonly keyspace: string;
  readonly phase: string;
  /** Whether keys with the keyspace's prefix can be written. */
  readonly takesWrites: boolean;
  /** Only on the node doing the work: the number of keys this attempt has processed. */
  readonly keys?: number;
}

/** A shard leader's own account of its placement. Rates are requests per second; a read counts half. */
export interface LeadershipInfo {
  readonly group: GroupId;
  /** The reporting leader. */
  readonly leader: NodeId;
  /** False: `placement.leadersFollowWrites` is off there, and only the preference counts. */
  readonly follows: boolean;
  /** The leader when request origins do not matter; null if there is no preference. */
  readonly preferred: NodeId | null;
  /** The node that should lead now: the current leader, unless a transfer is imminent. */
  readonly wanted: NodeId;
  readonly reason: SeatReason;
  /** The node that would be wanted if it were not busy or unfit. */
  readonly ideal: NodeId;
  readonly rate: number;
  /** Through which nodes the requests come, the most first. Shares add up to 1. */
  readonly origins: readonly { readonly node: NodeId; readonly rate: number; readonly share: number }[];
  /** The mean request cost for each candidate leader; empty if there are too few requests. */
  readonly costs: readonly { readonly node: NodeId; readonly cost: number }[];
  readonly leadsForMilliseconds: Millis;
  /** How long the decision has been unchanged. */
  readonly decidedForMilliseconds: Millis;
  /** Remaining cooldown: the leadership will not follow requests or, while it lingers, move at all. */
  readonly restsForMilliseconds: Millis;
  /** Until it moves, if nothing changes; null: it stays. */
  readonly movesInMilliseconds: Millis | null;
}

export interface OtherCluster {
  readonly cluster: string;
  /** The peer address of one of its nodes. */
  readonly address: string;
}
