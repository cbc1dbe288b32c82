/** The state that changes as a node starts, heals and stops. `lifecycle/` writes it; all others only read. */
import type { OtherCluster } from "../../api/status.ts";
import type { FloorWait } from "../catalog/floor.ts";
import type { RoutingTable } from "../catalog/routing-table.ts";
import type { Identity } from "../cluster/identity.ts";
import type { Running } from "./running.ts";

export interface NodeState {
  identity: Identity;
  /** Null: the node does not serve from its directory. */
  running: Running | null;
  /** The routing table of the newest locally known catalog. */
  table: RoutingTable;
  /** The catalog holds everything from before the start of this process. */
  catalogCurrent: boolean;
  /** Why the node is not ready yet, and since when. */
  waiting: { readonly reason: string; readonly since: number } | null;
  /** Set while the cluster is known to be below the floor (`catalog/floor.ts`). Clients are refused with it. */
  floorWait: FloorWait | null;
  closing: boolean;
  /** A description of the storage's fault; null if none is known. */
  storageProblem: string | null;
  /** Local data is damaged, and the other nodes are being asked whether they can do without it. */
  isDamaged: boolean;
  /** Why all requests are refused: damaged data that no other node has, or a cluster that was replaced. */
  unrecoverable: string | null;
  /** The directory cannot be opened, or written to, before the volume has room. */
  needsRoom: boolean;
  /** The members have confirmed that this node has left the cluster. */
  isRemoved: boolean;
  /** As in `NodeStatus`. */
  claimedBy: OtherCluster | null;
  livePredecessor: OtherCluster | null;
}
