/** The commands in the log of the system group. `commands.ts` applies them. */
import type { AdminRequest, Promotion } from "../../api/admin.ts";
import type { MaintenanceChange, SettingChange } from "../../api/settings.ts";
import type { UserDelete, UserSet } from "../../api/users.ts";
import type { GroupId, NodeId } from "../../core/ids.ts";
import type { QuarantineCommand } from "./quarantine/state.ts";
import type { BackupCommand } from "./backups.ts";
import type { ChannelCommand } from "./channels.ts";
import type { HandoverStep } from "./handovers.ts";
import type { MigrationCommand } from "./migration.ts";
import type { NumberReport } from "./numbers.ts";
import type { PlacementCommand } from "./placement-commands.ts";
import type { HolderReady } from "./quorums.ts";
import type { RangeCommand } from "./ranges.ts";
import type { CatalogNode, LargerCluster, NodeAddresses, ClosedKeys, DamagedKeys } from "./state.ts";
import type { ViewCommand } from "./views.ts";

export type CatalogCommand =
  /** The first entry: the founding members. Proposed by the first leader. */
  | { readonly type: "cluster-found"; readonly nodes: readonly CatalogNode[] }
  | {
      readonly type: "node-join";
      readonly name: string;
      readonly instance: string;
      readonly addresses: NodeAddresses;
    }
  | { readonly type: "node-update"; readonly node: NodeId; readonly addresses: Partial<NodeAddresses> }
  | { readonly type: "node-remove"; readonly name: string }
  /** Proposed by the system group's leader once a leaving node holds nothing any more. */
  | { readonly type: "node-forget"; readonly node: NodeId }
  | Extract<AdminRequest, { readonly type: `keyspace-${string}` }>
  | HandoverStep
  | RestoreCommand
  | DamageReport
  | { readonly type: "cluster-yield"; readonly to: LargerCluster | null; readonly isChosen: boolean }
  | UserSet
  | UserDelete
  | SettingChange
  | MaintenanceChange
  | BackupCommand
  | ChannelCommand
  | QuarantineCommand
  | ViewCommand
  | Promotion
  | AcceptorsMoved
  | HolderReady
  | RangeCommand
  | MigrationCommand
  | NumberReport
  | PlacementCommand
  /** Proposed by a group's leader: its configuration now has exactly these voters and no learners. */
  | { readonly type: "group-settled"; readonly group: GroupId; readonly replicas: readonly NodeId[] }
  /** Proposed by a replica of a merging shard once it has caught up, or has handed off all its data. */
  | {
      readonly type: "group-held";
      readonly group: GroupId;
      readonly node: NodeId;
      readonly held: boolean;
    };

/** Proposed by the replica that has decided every key again in this epoch. */
export interface AcceptorsMoved {
  readonly type: "acceptors-moved";
  readonly group: GroupId;
  readonly epoch: number;
}

/** Proposed by a group's leader. A finding adds to the closed keys, and a repair replaces them. */
export interface DamageReport {
  readonly type: "damage-found" | "damage-repaired";
  readonly group: GroupId;
  readonly found: DamagedKeys;
  /** The leader's version of the catalog when the comparison began. */
  readonly since: number;
}

export interface ClaimedKeys extends ClosedKeys {
  /** When a run first closes keys: the ids of the owners that it has seen on any of them, and takes over from. */
  readonly succeeds?: readonly string[];
}

/** Opening covers all that is closed within the given keys, also by an earlier restore. All keys have one `owner`. */
export interface RestoreCommand {
  readonly type: "restore-close" | "restore-open";
  readonly keys: readonly ClaimedKeys[];
}
