/** Keyspaces and their shards, as they are declared and as nodes describe them. */
import type { GroupId, NodeId } from "../core/ids.ts";
import type { EvictionPolicy } from "../core/keys/eviction.ts";
import type { Layout } from "../core/placement/layout.ts";
import type { GossipSpec } from "../core/replication/gossip.ts";
import type { Ack } from "../core/replication/machine.ts";
import type { Migration } from "../core/replication/migration.ts";
import type { MinInSync, QuorumSpec, ReplicationChoice } from "../core/replication/replications.ts";

/**
 * How shards are placed on nodes. `spread`: evenly by the nodes' weights, also as nodes come and go. `ring`
 * (consistent hashing) and `rendezvous`: by hashes over the current nodes, so a joining node automatically
 * takes over about its share. These three assign keys to shards by hash. `range` places shards like `spread`,
 * and assigns contiguous key ranges to them.
 */
export const PLACEMENTS = ["spread", "ring", "rendezvous", "range"] as const;

export type Placement = (typeof PLACEMENTS)[number];

export interface KeyspaceLimits {
  readonly maxKeyBytes: number;
  readonly maxValueBytes: number;
  /** With placement `range`: a range splits beyond so many bytes, or requests a second. */
  readonly maxRangeBytes?: number;
  readonly maxRangeLoad?: number;
  /** The size of all keys and values, of which each shard gets its share. Absent or 0: no limit. */
  readonly maxBytes?: number;
  /** What happens beyond `maxBytes`. Absent: `noeviction`. */
  readonly eviction?: EvictionPolicy;
}

/** The failure domains of which a keyspace can ask to survive the loss of any one. */
export const FAILURE_DOMAINS = ["node", "zone", "region"] as const;

export type FailureDomain = (typeof FAILURE_DOMAINS)[number];

/** Where a keyspace wants its replicas. */
export interface Locality {
  /** A majority of each shard outlives the loss of any one of these. Absent: `node`. */
  readonly survives?: FailureDomain;
  /** Its leaders are in this region while a replica there can lead. */
  readonly leaderRegion?: string;
  /** Pins the keyspace: no copy of it is ever placed outside these regions. Absent: anywhere. */
  readonly regions?: readonly string[];
  /** By region: how many replicas without a vote each shard has there. */
  readonly readReplicas?: Readonly<Record<string, number>>;
}

/**
 * Why the cluster splits a keyspace: it has more nodes than replicas, a shard is large, or it is to migrate to a
 * protocol under which it could split no more. Only 0.5.0 split for `load`.
 */
export type SplitReason = "nodes" | "size" | "load" | "migration";

export interface KeyspaceSpec extends ReplicationChoice, Locality {
  readonly name: string;
  /** The target for each shard, which has fewer while there are fewer nodes; the N of a quorum. */
  readonly replicas: number;
  /** The number that it was created with, once `replicas` has been changed. */
  readonly firstReplicas?: number;
  /** The quorums that it had before an operator first changed R or W. */
  readonly firstQuorum?: QuorumSpec;
  readonly shards: number;
  /**
   * Whether the number of shards is left to the cluster. `always`: by `shards: "auto"`. `objects`: none was named, so
   * only while the keyspace holds nothing but objects. `never`: it has had other keys. Absent: its owner has named
   * the number.
   */
  readonly splits?: "always" | "objects" | "never";
  /** The cluster raises `shards` when that helps, up to 8. In a declaration, `shards` is then the least. */
  readonly autoSplit?: true;
  /** Why it last did so. */
  readonly splitFor?: SplitReason;
  /** It has held a split back, because this hash slot has too many keys to move without stopping them for long. */
  readonly blockerSlot?: number;
  /**
   * Scripts, batches and cluster-aware clients are held to eight shards, as it may come to have them. False: they
   * are not, but idempotency keys are stored so that they can move with their keys.
   */
  readonly hasKeyGroups?: boolean;
  readonly limits: KeyspaceLimits;
  readonly placement: Placement;
  /** Only with gossip. Absent: the defaults. */
  readonly gossip?: GossipSpec;
  /** Only with placement `range`. */
  readonly layout?: Layout;
  /** The migration in progress, or else the last one. */
  readonly migration?: Migration;
  /** The protocols that it has migrated from. */
  readonly formerly?: readonly ReplicationChoice["replication"][];
}

/**
 * A keyspace that is to be created: the catalog has defaults for what is left out, and refuses what
 * contradicts itself.
 */
export interface KeyspaceDeclaration
  extends
    Locality,
    Partial<
      Pick<
        KeyspaceSpec,
        | "replication"
        | "replicas"
        | "splits"
        | "autoSplit"
        | "hasKeyGroups"
        | "conflicts"
        | "placement"
        | "answer"
        | "order"
        | "formerly"
      >
    > {
  readonly name: string;
  readonly shards?: number | "auto";
  readonly limits?: Partial<KeyspaceLimits>;
  readonly quorum?: Partial<QuorumSpec> | null;
  readonly gossip?: Partial<GossipSpec>;
  readonly ack?: Ack;
  readonly minInSync?: MinInSync;
}

export interface ShardInfo {
  readonly group: GroupId;
  readonly keyspace: string;
  readonly shard: number;
  readonly replicas: readonly NodeId[];
  /** While replicas are added or moved: at least so many count for acknowledgements. Absent: all. */
  readonly counted?: number;
  /** Its read replicas; absent if it has none. */
  readonly readers?: readonly NodeId[];
  readonly leader: NodeId | null;
  /** Beyond the keyspace's number of shards: it is empty, or its keys are leaving. */
  readonly retired?: true;
  /** In a `gossip` or `quorum` keyspace: every complete copy is on a lost node, or gone. */
  readonly orphaned?: true;
  /** Only in `primary`, `chain` and `active` keyspaces. */
  readonly inSync?: InSyncInfo;
}

/** Which replicas of a shard take part, by the catalog. */
export interface InSyncInfo<Node = NodeId> {
  /** The members of the last established view. */
  readonly replicas: readonly Node[];
  /** Any subset of this size includes a replica with every write that must survive. */
  readonly enough: number;
  /** With fewer replicas the shard takes no writes. */
  readonly minimum: number;
  /** A majority of the configured replicas. */
  readonly majority: number;
  /** Up, but left out: they cannot replicate with one of the others. */
  readonly barred: readonly Node[];
  readonly takesWrites: boolean;
}

/** A change of a keyspace's number of shards, and how far it has come. */
export interface Resharding {
  readonly from: number;
  readonly to: number;
  /** What `moved` and `total` count: hash slots, of which a keyspace has 16,384, or ranges of keys. */
  readonly unit: "slot" | "range";
  readonly moved: number;
  readonly total: number;
}

export interface KeyspaceInfo extends KeyspaceSpec {
  /** By shard number. Longer than `shards` if some are retired. */
  readonly shardList: readonly ShardInfo[];
  /** Only while the number of shards changes. `shards` is the new number from the start. */
  readonly resharding?: Resharding;
}
