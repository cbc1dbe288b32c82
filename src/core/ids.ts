/**
 * Branded identifiers. A brand costs nothing at run time and keeps a node's id from being passed as a
 * group's.
 */

import { invariant } from "./assert.ts";

declare const brand: unique symbol;
type Branded<T, B extends string> = T & { readonly [brand]: B };

/**
 * The identity of one data directory, a positive integer below 2^32. It is never reused: a node whose
 * directory was lost comes back under the same name and a new id, because its votes and its log are gone
 * (Raft assumes stable storage).
 */
export type NodeId = Branded<number, "NodeId">;

/** A replicated group: 0 is the system group, every shard has one of its own. Never reused. Below 2^32. */
export type GroupId = Branded<number, "GroupId">;

/** Tells apart the requests in flight at one replica. Local to the process; never sent, never stored. */
export type RequestId = Branded<number, "RequestId">;

/** Numbers the `persist` effects of one replica, from 1, without gaps. Local to the process. */
export type WriteId = Branded<number, "WriteId">;

/**
 * One incarnation of a replica of a merging shard; it identifies the replica's events (dots) and stamps.
 * Unlike a `NodeId`, it also changes when a node regains a shard that it had lost or given away, because the
 * new replica numbers its events from 1 again. Below 2^53.
 */
export type ReplicaId = Branded<number, "ReplicaId">;

export const nodeId = (value: number): NodeId => value as NodeId;
export const groupId = (value: number): GroupId => value as GroupId;
export const requestId = (value: number): RequestId => value as RequestId;
export const writeId = (value: number): WriteId => value as WriteId;

export const replicaId = (value: number): ReplicaId => value as ReplicaId;

/** `incarnation` is an integer below 2^31, chosen at random when the replica is created. */
export function replicaOf(node: NodeId, incarnation: number): ReplicaId {
  invariant(
    node < NODES_IN_REPLICA_IDS && incarnation >= 0 && incarnation < INCARNATIONS,
    `no replica ${incarnation} of node ${node}`,
  );
  return replicaId(incarnation * NODES_IN_REPLICA_IDS + node);
}

/**
 * An extra id under which only this replica writes: another incarnation of its node, equally unlikely to
 * collide.
 */
export const aliasOf = (replica: ReplicaId, rank: number): ReplicaId =>
  replicaOf(
    nodeId(replica % NODES_IN_REPLICA_IDS),
    (Math.floor(replica / NODES_IN_REPLICA_IDS) + rank) % INCARNATIONS,
  );

export const NODES_IN_REPLICA_IDS = 2 ** 22;
const INCARNATIONS = 2 ** 31;

export const SYSTEM_GROUP: GroupId = groupId(0);

/**
 * A prefix of the cluster id, enough to tell its watch positions from another cluster's with the same group
 * ids.
 */
export const clusterTag = (cluster: string): number => Number.parseInt(cluster.slice(0, 8), 16) || 0;
