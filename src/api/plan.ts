/** What the planner intends, and how far the cluster has come. Nodes appear by name. */
import type { GroupId } from "../core/ids.ts";
import type { Resharding } from "./keyspaces.ts";

/**
 * Why a replica moves. `replicas`: the shard has more or fewer than its keyspace wants. `repair`: its node is
 * lost, or has no room to finish its copy. `drain`: its node is leaving. `region`: the keyspace's pinned
 * regions, leader region or read replicas ask for it. `survival`: too many replicas share a zone or a region.
 * `space`: its node is nearly full. `balance`: its node holds more than its share.
 */
export const MOVE_REASONS = [
  "repair",
  "drain",
  "replicas",
  "region",
  "survival",
  "space",
  "balance",
] as const;

export type MoveReason = (typeof MOVE_REASONS)[number];

/** One replica that is added (`from` is null), dropped (`to` is null) or moved. */
export interface Move {
  readonly group: GroupId;
  /** `(system)` for the voters of the system group. */
  readonly keyspace: string;
  readonly shard: number;
  readonly role: "voter" | "reader";
  readonly from: string | null;
  readonly to: string | null;
}

export interface PlannedMove extends Move {
  readonly reason: MoveReason;
}

export const SHORTFALL_PROBLEMS = [
  "replicas",
  "single-copy",
  "survives",
  "leader-region",
  "read-replicas",
  "stuck",
  "room",
] as const;

/** Something that a keyspace wants, or should want, and that no move can give it. */
export interface Shortfall {
  readonly keyspace: string;
  /**
   * `replicas`: too few nodes may hold it. `single-copy`: it wants one replica in a cluster of several nodes.
   * `survives`: too few zones or regions. `leader-region`, `read-replicas`: too few nodes in that region.
   * `stuck`: shards have lost so many replicas that they cannot be moved. `room`: disks lack the space.
   */
  readonly problem: (typeof SHORTFALL_PROBLEMS)[number];
  /** How many of its shards this concerns. */
  readonly shards: number;
  /** One sentence each: what is missing, and what the operator can do. */
  readonly text: string;
  readonly advice: string;
}

/** The replicas on one node, read replicas included, now and once the plan is carried out. */
export interface NodeShare {
  readonly node: string;
  readonly weight: number;
  readonly before: number;
  readonly after: number;
}

/** The answer to a request with `dryRun`: all that would move from now on if the request were made. */
export interface Plan {
  readonly moves: readonly PlannedMove[];
  /** Only if the request changes a number of shards. */
  readonly resharding?: Resharding;
  readonly shortfalls: readonly Shortfall[];
  readonly nodes: readonly NodeShare[];
}

export interface KeyspaceProgress {
  readonly keyspace: string;
  /** The replicas that each shard should have. */
  readonly wanted: number;
  /** The complete copies of the shard that has the fewest; those on nodes that are down do not count. */
  readonly copies: number;
  /** How many shards have fewer copies than wanted. */
  readonly underReplicated: number;
  /** How many shards have a move under way or waiting. */
  readonly unsettled: number;
  /** In a `quorum` keyspace: requests need the former R and W too, until replicas have exchanged data. */
  readonly changesQuorums?: true;
  readonly shards: number;
}

/** How far the cluster is from what its keyspaces want, by the reporting node's catalog. */
export interface PlacementStatus {
  /** The moves under way. */
  readonly moving: readonly Move[];
  /** How many planned moves wait for their turn, and the first hundred of them. */
  readonly waiting: number;
  readonly next: readonly PlannedMove[];
  /** The nodes that should vote in the system group, which changes its voters by itself. */
  readonly systemVoters: readonly string[];
  /** Every keyspace that the cluster stores itself. */
  readonly keyspaces: readonly KeyspaceProgress[];
  readonly shortfalls: readonly Shortfall[];
  readonly nodes: readonly NodeShare[];
}
