/** What the parts of a running node share. */
import type { Bytes } from "../core/encoding/pieces.ts";
import type { GroupId, NodeId } from "../core/ids.ts";
import type { Clock, Logger, Random } from "../core/world.ts";
import type { CommandCall } from "../data/engine/contract.ts";
import type { CallOptions, ReplyCallback } from "./api.ts";
import type { CatalogCommand } from "./catalog/command-types.ts";
import type { CatalogResult } from "./catalog/refusal.ts";
import type { RoutingTable } from "./catalog/routing-table.ts";
import type { MeshTransport } from "./network/mesh/mesh-transport.ts";
import type { Inquiries } from "./network/peers/inquiries.ts";
import type { PeerRoundTrips } from "./network/peers/round-trips.ts";
import type { NodeOptions } from "./options.ts";
import type { CopyRoom } from "./catalog/planner/fit.ts";
import type { ReplicaSet } from "./replicas/replica-set.ts";

/** A plain object whose functions need no `this`, so parts may destructure and spread it. */
export interface NodeContext {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly options: NodeOptions;
  readonly self: NodeId;
  /** Distinguishes this incarnation of the node from others: random, below 2^32. */
  readonly epoch: number;
  /** The connections to the other nodes. Unlike `isUp` and `versionOf` below, it does not count this node. */
  readonly transport: MeshTransport;
  readonly replicas: ReplicaSet;
  readonly inquiries: Inquiries;
  readonly roundTrips: PeerRoundTrips;
  /** The routing table of the newest locally known catalog. */
  table(): RoutingTable;
  /** Also true while this node has no catalog. See `catalog/floor.ts`. */
  isBelowFloor(): boolean;
  room(): CopyRoom;
  isUp(node: NodeId): boolean;
  /** A member's current peer protocol version; 0 if it is unreachable. */
  versionOf(node: NodeId): number;
  /** Sends at the end of the turn. False: the frame was dropped, and surely not sent. */
  send(to: NodeId, frame: Bytes): boolean;
  /** Asks exactly this shard, whatever the keys and their sizes. */
  askShard(group: GroupId, call: CommandCall, options: CallOptions, done: ReplyCallback): void;
  /** Proposes a command of the catalog, through the system group's leader. */
  change(command: CatalogCommand, done: (result: CatalogResult) => void): void;
  /** This node leads the system group, and has committed an entry of its term. */
  leadsSystemGroup(): boolean;
  isStopped(): boolean;
}
