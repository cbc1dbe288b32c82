/** What the node asks of every replica, whichever protocol its keyspace has chosen: so it need not know which kind each one is. */
import type { GroupId, NodeId } from "../../core/ids.ts";
import type { LogIndex } from "../../core/machine.ts";
import type { ReplicaDescription } from "../../core/replica-description.ts";
import type { Request } from "./request.ts";

/**
 * Where a request should be decided, as far as the replica at hand knows: by itself, by the group's leader, by any other holder, or nowhere
 * just now.
 */
export type Place = "here" | "leader" | "holder" | "nowhere";

export interface Hosted {
  readonly group: GroupId;
  readonly failure: Error | null;
  /** Who decides for the group; null: not known, or nobody does alone. */
  readonly leader: NodeId | null;
  readonly isLeader: boolean;
  /** Who says who the members are: their log, the views or the acceptors in the catalog, or each of them for itself, once it has everything. */
  readonly membersBy: "log" | "views" | "acceptors" | "themselves";
  /** Nothing is done for the group until somebody asks for it. */
  readonly isAsleep: boolean;
  /** The log before it is of no use to the others any more. */
  readonly neededFrom: LogIndex;
  /** `canLog`: this node's disk takes what has to be written. */
  placeOf(request: Request, canLog: boolean): Place;
  /** Does what is asked, for which this is the place. */
  take(request: Request): void;
  /** Somebody asks for the group here, and is sent to another node. */
  wake(): void;
  onReachable(peer: NodeId): void;
  onUnreachable(peer: NodeId): void;
  /** This node may answer clients again, or for longer. */
  onLease(): void;
  describe(): ReplicaDescription;
}
