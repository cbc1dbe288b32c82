/** The interface between the node and a replica, independent of the keyspace's replication protocol. */
import type { GroupId, NodeId } from "../../core/ids.ts";
import type { LogIndex } from "../../core/machine.ts";
import type { ReplicaDescription } from "../../core/replica-description.ts";
import type { Request } from "./request.ts";

/**
 * Where a request should be served, as far as this replica knows: here, at the group's leader, at any other
 * replica, or nowhere for now.
 */
export type Place = "here" | "leader" | "holder" | "nowhere";

export interface Hosted {
  readonly group: GroupId;
  readonly failure: Error | null;
  /** The group's leader; null if it is unknown, or the protocol has none. */
  readonly leader: NodeId | null;
  readonly isLeader: boolean;
  /**
   * The source of membership: the group's log, the views or acceptors in the catalog, or each replica for
   * itself once it has caught up.
   */
  readonly membersBy: "log" | "views" | "acceptors" | "themselves";
  /** Whether the group is quiesced: it does no work until a request arrives. */
  readonly isQuiesced: boolean;
  /** Other replicas no longer need the log before this index. */
  readonly neededFrom: LogIndex;
  /** `canLog`: whether this node's disk accepts writes. */
  placeOf(request: Request, canLog: boolean): Place;
  /** Serves a request that was placed here. */
  take(request: Request): void;
  /** Signals that a request for the group is being forwarded from here to another node. */
  wake(): void;
  onReachable(peer: NodeId): void;
  onUnreachable(peer: NodeId): void;
  /** Called when this node's lease is granted or extended. */
  onLease(): void;
  describe(): ReplicaDescription;
}
