/** Keyspaces and their shards, as they are declared and as nodes describe them. */
import type { GroupId, NodeId } from "../core/ids.ts";
import type { Ack } from "../core/machine.ts";
import type { MinInSync, QuorumSpec, ReplicationChoice } from "../core/replications.ts";
import type { Layout } from "../core/placement/layout.ts";
import type { Migration } from "../core/migration.ts";

/**
 * How shards are placed on nodes. `spread`: on the least loaded nodes at creation, where they stay. `ring`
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
}

export interface KeyspaceSpec extends ReplicationChoice {
  readonly name: string;
  /** Replicas per shard; the N of a quorum. */
  readonly replicas: number;
  readonly shards: number;
  readonly limits: KeyspaceLimits;
  readonly placement: Placement;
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
export interface KeyspaceDeclaration extends Partial<
  Pick<KeyspaceSpec, "replication" | "replicas" | "shards" | "conflicts" | "placement" | "answer" | "order">
> {
  readonly name: string;
  readonly limits?: Partial<KeyspaceLimits>;
  readonly quorum?: Partial<QuorumSpec> | null;
  readonly ack?: Ack;
  readonly minInSync?: MinInSync;
}

export interface ShardInfo {
  readonly group: GroupId;
  readonly keyspace: string;
  readonly shard: number;
  readonly replicas: readonly NodeId[];
  readonly leader: NodeId | null;
  /** Only in `primary`, `chain` and `active` keyspaces, once all nodes are upgraded. */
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

export interface KeyspaceInfo extends KeyspaceSpec {
  readonly shardList: readonly ShardInfo[];
}
