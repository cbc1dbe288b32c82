/**
 * A node's startup options. Times are in milliseconds, sizes in bytes; every limit has a name and a default.
 */
import type { Safeguards } from "./cluster/safeguards.ts";
import type { KeyspaceDeclaration } from "../api/keyspaces.ts";
import type { GroupId, NodeId } from "../core/ids.ts";
import { SEAT_RULES, type SeatRules } from "../core/placement/leader-seat.ts";
import type { LogIndex, Millis } from "../core/replication/machine.ts";
import type { LogView } from "../core/replication/ordered.ts";
import type { Address } from "../core/world.ts";
import { DEFAULT_SWIM_OPTIONS, type SwimOptions } from "../protocols/swim/index.ts";
import type { NodeAddresses } from "./catalog/state.ts";
import type { ExternalEngine, ExternalHost } from "./replicas/external.ts";
import type { MergingTuning, RaftTimings } from "./replicas/host.ts";
import type { BlackBox, QuarantineOptions } from "./replicas/quarantine/black-box.ts";
import type { Tracer } from "./calls/tracer.ts";

/** What the time can be when a node starts, judging by its last run. */
export interface PlausibleTime {
  readonly earliest: Millis;
  readonly latest: Millis;
}

export interface InitialMember {
  readonly name: string;
  readonly peer: Address;
}

/**
 * Peer-to-peer membership; the same on every node of a cluster. SWIM's other options are fixed.
 */
export interface MembershipOptions extends Pick<
  SwimOptions,
  "period" | "directTimeout" | "helpers" | "suspicionFactor"
> {
  /** False: this node neither probes nor answers probes, so nodes that do probe consider it dead. */
  readonly enabled: boolean;
}

export interface PlacementOptions {
  /**
   * The leadership of a shard moves to the node through which most of its requests come; false: it stays with
   * the preferred node.
   */
  readonly leadersFollowWrites: boolean;
  /** How many moves of replicas a node takes part in at a time; 0: none begins. */
  readonly movesPerNode: number;
  /** Bytes a second that a node sends as snapshots, to all others together. */
  readonly snapshotRateBytes: number;
  /** How long a node is down before its replicas are replaced; 0: for ever. */
  readonly replaceAfter: Millis;
  /** The rules for moving leaderships. Not configurable by users. */
  readonly rules: SeatRules;
  /** When a keyspace is split. Not configurable by users. */
  readonly splitting: SplitRules;
  /** A collection with more records is copied ahead of its slice. Not configurable by users. */
  readonly copyAheadRecords: number;
}

interface SplitRules {
  /** The time between two checks of the shards that a node leads. */
  readonly interval: Millis;
  /** A larger shard takes too long to move. */
  readonly maxShardBytes: number;
}

export interface IntegrityOptions {
  /**
   * A node whose data are damaged gives them up and gets them back from the others; false: it refuses to
   * serve, and says why.
   */
  readonly heal: boolean;
  /** A copied data directory is used without waiting for absent members to confirm it. */
  readonly trustCopy: boolean;
  /** How often the replicas of a shard are compared, if it was written to; 0: only by request. */
  readonly compareEvery: Millis;
  /** Percent of each node's event loop that comparing may take at most. */
  readonly compareLoad: number;
}

export const DEFAULT_INTEGRITY: IntegrityOptions = {
  heal: true,
  trustCopy: false,
  compareEvery: 3_600_000,
  compareLoad: 2,
};

export interface NodeLimits {
  /** Requests under way at this node; beyond it, new ones are refused as overloaded. */
  readonly maxInFlight: number;
  /** Applied state that has not reached the store yet; beyond it, writes are refused as overloaded. */
  readonly maxOverlayBytes: number;
  /**
   * Memory for the index of stored keys' kinds, at 16 to 32 bytes a key. Writing an unindexed key reads its
   * record.
   */
  readonly recordIndexBytes: number;
  /** Records of the store that are also kept in memory. */
  readonly recordCacheBytes: number;
  /** Log that is not durable yet; beyond it, writes are refused as overloaded. */
  readonly maxUnsyncedBytes: number;
  /** Size of a group's log at which entries that every replica has are dropped. */
  readonly compactAtBytes: number;
  /**
   * Size of a group's log at which also entries that a lagging replica still lacks are dropped: it gets a
   * snapshot.
   */
  readonly compactForcedAtBytes: number;
  /** Age at which entries are dropped from a shorter log too, while all nodes are up. 0: never. */
  readonly compactAfter: Millis;
  /** Memory of all groups' logs at which the longest are shortened. Not a user option: it follows the memory limit. */
  readonly logMemoryBytes: number;
  /** Size of the node's whole log at which the oldest segments are freed. */
  readonly logRetainBytes: number;
  readonly logSegmentBytes: number;
  /** Values from this size on are stored in slots, outside LevelDB. */
  readonly valueFileBytes: number;
  readonly snapshotChunkBytes: number;
  /** Memory of one shard's changes that watchers can go back to. */
  readonly watchHistoryBytes: number;
  /** The maximum number of changes in that history. */
  readonly watchHistoryChanges: number;
  /** Memory of all shards' changes: with many replicas here, each remembers less. Also that of their backlogs. */
  readonly watchTotalBytes: number;
  /** Shards of which this node holds a replica; a keyspace that would bring more is refused. */
  readonly maxShards: number;
  /**
   * Shards being watched at this node, each watcher counted; beyond it, new ones are refused as overloaded.
   */
  readonly maxWatches: number;
  /** Channels and patterns that clients listen to at this node, for each client. */
  readonly maxSubscriptions: number;
}

export interface NodeOptions {
  readonly name: string;
  readonly version: string;
  readonly listen: Address;
  /** The system has just chosen the port of `listen`, so no earlier cluster can be looking for the node there. */
  readonly hasEphemeralPort?: boolean;
  readonly addresses: NodeAddresses;
  readonly initial: readonly InitialMember[];
  readonly join: readonly Address[];
  /** The id of the cluster that the node must belong to, or its beginning. */
  readonly clusterId?: string | undefined;
  /** Absent in simulations and under `kvorum dev`, which know all nodes and choose how each starts. */
  readonly safeguards?: Safeguards | undefined;
  /** A join that is refused for a missing option is fatal. Set where nobody may read what the node waits for. */
  readonly endsIfRefused?: boolean | undefined;
  /** Holds the upgrade if the cluster has an older version (cluster/upgrade/SPEC.md). */
  readonly holdUpgrade?: boolean;
  /** The lowest cluster version that it serves (catalog/floor.ts). Only simulations, to make old data, choose one. */
  readonly floor?: number;
  /** When the open data directory was created, which differs in a copy of its files; null: unknown. */
  readonly directoryCreatedAt?: () => number | null;
  /** The id of the drive that holds the data directory. A drive restored from a snapshot has a new id. */
  readonly driveId?: () => string | undefined;
  readonly requestTimeout: number;
  readonly raft: RaftTimings;
  readonly membership: MembershipOptions;
  readonly placement: PlacementOptions;
  readonly integrity: IntegrityOptions;
  readonly quarantine: QuarantineOptions;
  readonly box: BlackBox;
  readonly limits: NodeLimits;
  /** Shards of the keyspace that a new cluster starts with. Default: 1. */
  readonly defaultShards?: number;
  /** The other options of that keyspace. Default: as for any keyspace. */
  readonly defaultKeyspace?: Omit<KeyspaceDeclaration, "name" | "shards">;
  /** For the status: the Redis endpoint sends the notifications. */
  readonly notifyKeyspaceEvents?: string;
  readonly merging?: MergingTuning;
  /** Without it, keyspaces in etcd are refused. */
  readonly openExternal?: (host: ExternalHost) => ExternalEngine;
  /** While there are no users, nobody can log in, and the node is not ready. */
  readonly needsUsers?: boolean;
  /** Started by `kvorum dev` or by an application under development, so nobody is reminded of backups. */
  readonly isDevelopment?: boolean;
  /** Started on the directory of a removed node, it joins as a new member. */
  readonly rejoins?: boolean;
  /** The longest delay of the event loop lately, in milliseconds; for the status. */
  readonly loopLag: () => number;
  /** The share of its time, from 0 to 1, that the event loop has lately spent working. */
  readonly busyShare: () => number;
  /** For how many milliseconds in all the event loop has stood still without working. */
  readonly stalledTime: () => number;
  /** The part of that time in which a write to the disk held it up. */
  readonly blockedTime?: () => number;
  /** In which share of the kernel's periods a CPU limit has lately stopped the process, and whether that lasts. */
  readonly throttling?: { ratio(): number; isLasting(): boolean };
  /** How often the node has restarted in the last hour. */
  readonly recentRestarts?: () => number;
  /** Of the process's control group; 0: it has none. */
  readonly memoryLimitBytes?: number;
  /**
   * A clock that is further off, in milliseconds, is not believed. Default 1000; raised where tests set
   * clocks.
   */
  readonly maxClockSkew?: number;
  readonly plausibleTime?: PlausibleTime | undefined;
  /** Times do not follow the round trips. Not a user option: the playground slows messages down to show them. */
  readonly fixedTimes?: boolean;
  /** Bytes in the data directory; null while unknown. */
  readonly diskUsed?: () => number | null;
  /** When the certificate in use and its authority expire, by the wall clock, and its lifetime. Only with TLS. */
  readonly certificateEnds?: () => { readonly cert: number; readonly ca: number; readonly lifetime: number };
  /** Bytes of its volume; null while unknown. */
  readonly diskSize?: () => number | null;
  /**
   * Storage has stopped for good, and a new process might get it back. The node goes on forwarding requests.
   */
  readonly onStorageStopped?: (error: Error) => void;
  readonly tracer?: Tracer | undefined;
  /** Receives replica events, for the checkers of a simulation. Absent in production. */
  readonly observe?: (event: ReplicaEvent) => void;
  /** For the playground: a channel's name chooses a broadcast protocol, whose anomalies a lesson can then show. */
  readonly teachesBroadcast?: boolean | undefined;
}

export type ReplicaEvent = { readonly era?: number } & (
  | { readonly type: "leader"; readonly node: NodeId; readonly group: GroupId; readonly term: number }
  | {
      /** After every step of a machine: its log as it is now, not to be kept. */
      readonly type: "stepped";
      readonly node: NodeId;
      readonly group: GroupId;
      readonly term: number;
      /** Whether it leads, even in a term that is not durable yet and so has had no `leader` event. */
      readonly leads?: boolean;
      readonly commitIndex: LogIndex;
      readonly log: LogView;
    }
  | {
      readonly type: "applied";
      readonly node: NodeId;
      readonly group: GroupId;
      readonly index: LogIndex;
      readonly command: Uint8Array;
    }
);

export const DEFAULT_TIMINGS: RaftTimings = {
  electionTimeoutMin: 300,
  electionTimeoutMax: 600,
  heartbeatInterval: 75,
  lease: false,
};

export const DEFAULT_MEMBERSHIP: MembershipOptions = {
  enabled: true,
  period: DEFAULT_SWIM_OPTIONS.period,
  directTimeout: DEFAULT_SWIM_OPTIONS.directTimeout,
  helpers: DEFAULT_SWIM_OPTIONS.helpers,
  suspicionFactor: DEFAULT_SWIM_OPTIONS.suspicionFactor,
};

const MIB = 1024 * 1024;

export const DEFAULT_PLACEMENT: PlacementOptions = {
  leadersFollowWrites: true,
  movesPerNode: 4,
  snapshotRateBytes: 32 * MIB,
  replaceAfter: 300_000,
  rules: SEAT_RULES,
  splitting: { interval: 10_000, maxShardBytes: 512 * MIB },
  copyAheadRecords: 4000,
};

export const DEFAULT_NODE_LIMITS: NodeLimits = {
  maxInFlight: 100_000,
  maxOverlayBytes: 256 * MIB,
  recordIndexBytes: 256 * MIB,
  recordCacheBytes: 256 * MIB,
  maxUnsyncedBytes: 128 * MIB,
  compactAtBytes: 4 * MIB,
  compactForcedAtBytes: 64 * MIB,
  compactAfter: 0,
  logMemoryBytes: Infinity,
  logRetainBytes: 256 * MIB,
  logSegmentBytes: 16 * MIB,
  valueFileBytes: 64 * 1024,
  snapshotChunkBytes: MIB / 4,
  watchHistoryBytes: 4 * MIB,
  watchHistoryChanges: 10_000,
  watchTotalBytes: 128 * MIB,
  maxShards: 2000,
  maxWatches: 20_000,
  maxSubscriptions: 250_000,
};

/** Clocks within this distance of each other agree. */
export const MAX_SKEW_MS = 1000;

/** The largest gap between the clocks of two nodes that agree with the majority. */
export const MAX_CLOCK_GAP_MS: Millis = 2 * MAX_SKEW_MS;
