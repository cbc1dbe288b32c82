/**
 * What the typed client needs of a cluster: the topology, and one request delivered to one node. Sockets, an
 * embedded node and the simulator implement it. Retries and routing are left to the client's state machine.
 */
import type { ErrorCode, KvorumError } from "../core/errors.ts";
import type { GroupId, NodeId } from "../core/ids.ts";
import type { Ack, Millis } from "../core/replication/machine.ts";
import type { Site } from "../core/replication/mesh.ts";
import type { Consistency } from "../core/replication/replications.ts";
import type { Seen } from "../core/replication/seen.ts";
import type { Reply } from "../core/reply.ts";
import type { AdminResult } from "./admin.ts";
import type { CommandName } from "./command-ids.ts";
import type { Envelope } from "./envelope.ts";
import type { KeyspaceDeclaration, KeyspaceInfo } from "./keyspaces.ts";
import type { NumberedCall, TransactionMode, WatchedKey, WireOperation } from "./operation.ts";
import type { ShardRequest } from "./request.ts";
import type { WatchHandle, WatchListener, WatchOptions } from "./watch.ts";

/** A command by its name in `src/data`, with its arguments. */
export interface ClientCommand {
  readonly name: CommandName;
  readonly args: readonly Uint8Array[];
}

export type ClientOperation =
  | ({ readonly kind: "command" } & ClientCommand)
  /** Answers an array of replies, or NULL_ARRAY when a watched key has another version by then. */
  | {
      readonly kind: "transaction";
      readonly mode?: TransactionMode;
      readonly watched: readonly WatchedKey[];
      readonly calls: readonly ClientCommand[];
    };

export interface ClientRequest {
  readonly group: GroupId;
  readonly operation: ClientOperation;
  readonly write: boolean;
  /** For reads. */
  readonly consistency: Consistency;
  /** Milliseconds until the node may give up. */
  readonly timeout: Millis;
  readonly envelope: Envelope | null;
  /** For reads that are not linearizable: what the state has to contain; 0: any state will do. */
  readonly atLeast: Seen;
  /** For stale reads: the maximum age of the state in milliseconds; null: unbounded. */
  readonly maxStaleness: Millis | null;
  /** For quorum keyspaces; null: the keyspace's setting. */
  readonly quorum: number | null;
  /** For writes that can choose; null: the keyspace's setting. */
  readonly ack: Ack | null;
  readonly traceparent?: string | undefined;
  /** As in `ShardRequest`. */
  readonly otherGroups?: readonly GroupId[] | undefined;
}

/**
 * Converts a request, which names its commands, to the form that nodes take. `specOf` gives the command of a
 * name; for a request that is only encoded, its number is enough.
 */
export function toForwarded<Spec extends NumberedCall["spec"]>(
  request: ClientRequest,
  specOf: (name: CommandName) => Spec,
): ShardRequest<WireOperation<{ readonly spec: Spec; readonly args: readonly Uint8Array[] }>> {
  const { group, write, consistency, atLeast, maxStaleness, quorum, ack, timeout, envelope } = request;
  const { operation: named, traceparent, otherGroups } = request;
  const operation =
    named.kind === "command"
      ? { kind: named.kind, spec: specOf(named.name), args: named.args }
      : { ...named, calls: named.calls.map(({ name, args }) => ({ spec: specOf(name), args })) };
  if (envelope !== null) Object.assign(operation, { envelope });
  return {
    group,
    write,
    consistency,
    atLeast,
    maxStaleness,
    quorum,
    ack,
    timeout,
    traceparent,
    otherGroups,
    operation,
  };
}

/** The catalog from which a topology comes. */
export interface CatalogState {
  readonly version: number;
  /** The node has just caught up. Only then does it mean anything that a keyspace is missing. */
  readonly isCurrent: boolean;
}

/** For each slow node, the faster ones that it gives way to (src/node/cluster/slow/SPEC.md). */
export type FasterNodes = Readonly<Partial<Record<NodeId, readonly NodeId[]>>>;

export interface Topology {
  readonly nodes: readonly NodeId[];
  readonly keyspaces: readonly KeyspaceInfo[];
  readonly sites?: ReadonlyMap<NodeId, Site>;
  /** The node that sent this topology. */
  readonly toldBy?: NodeId;
  /** Identifies the cluster. */
  readonly cluster?: number;
  /** As in `WireTopology`. */
  readonly clusterVersion?: number | undefined;
  readonly catalog?: CatalogState | undefined;
  readonly fasterNodes?: FasterNodes | undefined;
}

/**
 * Receives the reply to one request. A `Failure` with the code null is the command's own reply; one with a
 * code comes from a node or the transport. `leader`: the group's leader, if the node knows it. `seen`: a
 * lower bound on the state that answered; null if unknown.
 */
export type ReplyListener = (reply: Reply, leader: NodeId | null, seen: Seen | null) => void;

export interface TransportListener {
  /** Called with the cluster's current catalog on connecting, after changes, and after `refresh`. */
  onTopology(topology: Topology): void;
  /** A node refuses this client for a reason that does not pass by itself, such as a wrong password. */
  onRefused(error: KvorumError): void;
  /** The connection to this node is gone. Its open requests get their answers separately. */
  onDown(node: NodeId): void;
  /** The nodes that the client keeps to at present; null: all. Idle connections to others can be closed. */
  subset?(): readonly NodeId[] | null;
}

/** Carries the messages of channels or of the relay (`api/wire`) to one node process, in order and at most once. */
export interface ChannelLink {
  send(request: Uint8Array): void;
  /** The listener is not called any more. */
  close(): void;
}

/** Never called from within a call of the transport or of the link. */
export interface ChannelLinkListener {
  onOpen(link: ChannelLink): void;
  onNotice(notice: Uint8Array): void;
  /** The link could not be opened, or is lost. The last call. */
  onEnd(code: ErrorCode, detail: string): void;
}

/** The numbers by which commands are sent to nodes. */
export type CommandIds = Readonly<Partial<Record<CommandName, number>>>;

export interface ClientTransport {
  /** As whom it logs in. */
  readonly user?: string | undefined;
  /** Called once, before anything is sent. */
  listen(listener: TransportListener): void;
  /** Names commands that will be sent, for a transport that does not carry the table of all of them. */
  addCommands?(ids: CommandIds): void;
  /** Asks for the present topology; any number of calls may be answered by one `onTopology`. */
  refresh(): void;
  /** Asks for a topology whose catalog is current. Nodes that cannot confirm theirs do not answer. */
  confirmTopology?(): void;
  /**
   * Sends the request at most once; requests of one turn may share a frame. Calls back asynchronously, at
   * most once, and possibly never. On a lost connection the error is `unknown` if the request may have been
   * sent, else `unreachable`. A request refused with a definite error will never take effect.
   */
  send(node: NodeId, request: ClientRequest, done: ReplyListener): void;
  /** Asks any node to create the keyspace. Answers once, as `KvorumNode.admin` does. */
  createKeyspace(definition: KeyspaceDeclaration, done: (result: AdminResult) => void): void;
  /**
   * Watches the shard through this node, like `KvorumNode.watch`. A lost watch ends with `unreachable` or
   * another error, and the client resumes elsewhere. Events delivered until then have no gaps.
   */
  watch(node: NodeId, group: GroupId, options: WatchOptions, listener: WatchListener): WatchHandle;
  /** Opens a link for channels to this node, or to one that stands in for it. A client has one at a time. */
  channels?(node: NodeId, listener: ChannelLinkListener): void;
  /** Likewise opens a link to the relay, which served objects need. A client may have many. */
  relay?(node: NodeId, listener: ChannelLinkListener): void;
  close(): void;
}
