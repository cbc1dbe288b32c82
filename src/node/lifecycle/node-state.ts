/** The state that changes as a node starts, heals and stops. `Lifecycle` writes it; all others only read. */
import type { Identity } from "../cluster/identity.ts";
import type { RoutingTable } from "../catalog/routing-table.ts";
import type { Running } from "../running/running.ts";

export interface NodeState {
  identity: Identity;
  /** Null: the node does not serve from its directory. */
  running: Running | null;
  /** The routing table of the newest locally known catalog. */
  table: RoutingTable;
  /** The catalog holds everything from before the start of this process. */
  catalogCurrent: boolean;
  waiting: { readonly reason: string; readonly since: number } | null;
  closing: boolean;
}
