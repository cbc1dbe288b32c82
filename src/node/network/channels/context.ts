/** What publish/subscribe gets from its node. Channels exist also while the node does not serve. */
import type { Bytes } from "../../../core/encoding/pieces.ts";
import type { NodeId } from "../../../core/ids.ts";
import type { Failure } from "../../../core/reply.ts";
import type { Clock, Logger, Random } from "../../../core/world.ts";
import type { ChannelCommand } from "../../catalog/channels.ts";

export interface ChannelsContext {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** The maximum time, in milliseconds, that a caller waits for this node to join, or for a majority. */
  readonly joinTimeout: number;
  /** Subscriptions at this node; more are refused. */
  readonly limit: number;
  /** Why the node serves no client at all. */
  refusal?(): Failure | null;
  /** See `NodeOptions.teachesBroadcast`. */
  readonly teaches?: boolean | undefined;
}

/** The dependencies that are available once the node has its identity. */
export interface ChannelsProcess {
  readonly self: NodeId;
  /** Distinguishes this process from earlier ones of the node: random, below 2^32. */
  readonly incarnation: number;
  /** Other members of the cluster. */
  others(): readonly NodeId[];
  /** The voters of the system group. */
  voters(): readonly NodeId[];
  /** The term of the system group, and its leader if that is known. */
  leadership(): { readonly term: number; readonly leader: NodeId | null };
  /** Ends the quiescence of the system group. */
  wake(): void;
  clusterVersion(): number;
  /** The most that a value of the default keyspace may have. Null while the node's catalog is from before its start. */
  maxValueBytes(): number | null;
  /** Whether this node reaches no majority of them. */
  isCutOff(): boolean;
  /** To be sent this turn; may be lost. False: it surely is. */
  send(to: NodeId, frame: Bytes): boolean;
  /** Proposes the command to the system group, if it is reachable. */
  change(command: ChannelCommand, done: () => void): void;
  /** Whether this node leads the system group, and so removes dead members. */
  decides(): boolean;
  isUp(node: NodeId): boolean;
  /** It has been much slower than a majority for seconds. */
  givesWay(node: NodeId): boolean;
  /** The round trip to allow for, to any node. */
  roundTrip(): number;
  /** The verdict of peer-to-peer membership; null if it has none. */
  isDead(node: NodeId): boolean | null;
}
