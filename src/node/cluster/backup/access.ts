/** What backup and restore (`src/server/backup/cluster`) need of a node's insides. */
import type { AdminResult } from "../../../api/admin.ts";
import type { GroupId, NodeId } from "../../../core/ids.ts";
import type { LoadedRange, RangeRequest, RecordTap } from "../../../core/records.ts";
import type { Reply } from "../../../core/reply.ts";
import type { Done } from "../../../core/world.ts";
import type { CommandCall } from "../../../data/engine/contract.ts";
import type { BackupCommand } from "../../catalog/backups.ts";
import type { ClaimedKeys } from "../../catalog/command-types.ts";
import type { Catalog } from "../../catalog/state.ts";
import type { CopyRoom } from "../../catalog/planner/fit.ts";
import type { WritePause } from "../../requests/write-pause.ts";

/** Holds disk space until it is released. */
export interface ShardSnapshot {
  readonly meta: Uint8Array;
  range(
    request: Required<Pick<RangeRequest, "space" | "from" | "limit" | "bytes">>,
    done: Done<LoadedRange>,
  ): void;
  release(): void;
}

/** A subset of `ShardRecords`. */
export interface ReplicaRecords {
  readonly meta: Uint8Array;
  readonly appliedIndex: number;
  readonly isAtRest: boolean;
  readonly generation: number;
  tap(tap: RecordTap): () => void;
}

/** The shards with which one has had transactions. */
export interface Partners {
  readonly groups: Iterable<GroupId>;
  /** False: only those since the replica was loaded. */
  readonly isComplete: boolean;
}

export interface BackupAccess {
  readonly catalog: Catalog;
  /** The cluster can have no users, since its nodes lack TLS. */
  readonly refusesUsers: boolean;
  readonly room: CopyRoom;
  readonly pause: Pick<WritePause, "begin" | "end">;
  /** Takes a snapshot of the local replica. */
  snapshot(group: GroupId, done: Done<ShardSnapshot>): void;
  /** Null: there is no working replica here. */
  records(group: GroupId): ReplicaRecords | null;
  /** Null: there is no replica of an ordered shard here. */
  partners(group: GroupId): Partners | null;
  /** Asks exactly this shard, whatever the keys and their sizes. */
  ask(group: GroupId, call: CommandCall, done: (reply: Reply) => void): void;
  /** Closes keys to clients, or opens them. */
  setClosed(keys: readonly ClaimedKeys[], isClosed: boolean, done: (result: AdminResult) => void): void;
  /** Records in the catalog that the shard has counted this far. */
  reportNumber(group: GroupId, reached: number, done: (result: AdminResult) => void): void;
  recordBackup(command: BackupCommand, done: (result: AdminResult) => void): void;
  /** Waits briefly until all reachable nodes have this version of the catalog. Names those that do not. */
  untilKnown(version: number, done: (lagging: readonly string[]) => void): void;
  /** Waits briefly until each replica of a merging shard has all that any has now. Names those that do not. */
  untilConverged(group: GroupId, done: (lagging: readonly string[]) => void): void;
  /** Waits briefly until one of these replicas has all that the running ones have now. Null: none has. */
  firstCaughtUp(group: GroupId, among: readonly NodeId[], done: (node: NodeId | null) => void): void;
  /** True: the catalog here now has every change from before this call. */
  confirmCatalog(done: (isCurrent: boolean) => void): void;
}
