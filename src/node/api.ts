/**
 * The interface that a node offers to its endpoints (RESP, HTTP, the command line) and to simulated clients.
 */
import type { FasterNodes } from "../api/transport.ts";
import type { AdminRequest, AdminResult } from "../api/admin.ts";
import type { Envelope } from "../api/envelope.ts";
import type { KeyspaceInfo, KeyspaceSpec, ShardInfo } from "../api/keyspaces.ts";
import type { TransactionMode } from "../api/operation.ts";
import type { LeadershipInfo, MembershipInfo, NodeInfo, NodeStatus } from "../api/status.ts";
import type { WatchHandle, WatchListener, WatchOptions } from "../api/watch.ts";
import type { ErrorCode } from "../core/errors.ts";
import type { GroupId, NodeId } from "../core/ids.ts";
import type { Ack, Millis, PlainData } from "../core/replication/machine.ts";
import type { TimeAlone } from "../core/replication/ordered.ts";
import type { Consistency } from "../core/replication/replications.ts";
import type { Seen } from "../core/replication/seen.ts";
import type { Failure, Reply } from "../core/reply.ts";
import type { Latency } from "../io/storage/latency.ts";
import type { CommandCall } from "../data/engine/contract.ts";
import type { DatabaseCall, DatabaseWatch } from "../data/engine/database-call.ts";
import type { ListenerCounts, OutsideFacts } from "../data/engine/state/scope.ts";
import type { ChannelDelivery, Outlet } from "./network/channels/delivery.ts";
import type { Position } from "../protocols/broadcast/messages.ts";
import type { CatalogReader } from "./requests/catalog-reader-api.ts";
import type { CatalogUser } from "./catalog/state.ts";
import type { BackupAccess } from "./cluster/backup/access.ts";
import type { CallRelay } from "./network/call-relay/call-relay.ts";
import type { Inquiries } from "./network/peers/inquiries.ts";
import type { LostFiles } from "./replicas/log/lost-files.ts";
import type { SeenPositions } from "./requests/seen-positions.ts";

/**
 * Milliseconds that each leg of a quorum's operations took, from its coordinator to one replica or back:
 * recent samples.
 */
export interface MeasuredLegs {
  /** One list for each of the other replicas, the quickest first. */
  readonly write: readonly (readonly Millis[])[];
  readonly acknowledgement: readonly (readonly Millis[])[];
  readonly read: readonly Millis[];
  readonly response: readonly Millis[];
  /** How long a coordinator that is a replica needs until it has a write itself. */
  readonly durable: readonly Millis[];
}

export interface Durations {
  /** Exact, while the others are estimated from the timed requests. */
  readonly started: number;
  /** For each of the meter's `DURATION_BOUNDS`; not cumulative. */
  readonly counts: readonly number[];
  readonly sum: Millis;
}

/** Since the start. */
export interface MeterTotals {
  readonly durations: Readonly<Record<"read" | "write", Durations>>;
  /** Under null: errors of commands. */
  readonly errors: ReadonlyMap<ErrorCode | null, number>;
}

export interface CallOptions {
  /** Milliseconds until the caller gets `timeout`. Default: the node's `requestTimeout`. */
  readonly timeout?: Millis;
  /** Time in line behind work that advances does not count. Default: true unless `timeout` is given. */
  readonly isExtensible?: boolean;
  /**
   * For reads. Default: linearizable in ordered keyspaces. Merging keyspaces have their own read semantics,
   * and refuse an explicit request for linearizability.
   */
  readonly consistency?: Consistency;
  /**
   * For non-linearizable reads: the positions the caller has seen, for read-your-writes and monotonic reads.
   */
  readonly atLeast?: Seen;
  /**
   * Replaces `atLeast` for a connection: the node records the positions of replies here, and sequential reads
   * wait for them. Default: positions shared by all callers of this node that pass neither.
   */
  readonly positions?: SeenPositions | undefined;
  /** For stale reads, in milliseconds: the read sees all writes acknowledged this long before it arrived. */
  readonly maxStaleness?: Millis;
  /**
   * On a quorum keyspace: how many replicas a write has to be on before it is acknowledged (its W), or how
   * many a read asks (its R), from 1 to the number of its replicas. Default: what the keyspace says.
   */
  readonly quorum?: number;
  /**
   * For writes, where that can be chosen: on which replicas this one has to be before it is acknowledged.
   * Default: what the keyspace says. It also waits for the writes that its shard was given before it.
   */
  readonly ack?: Ack;
  /**
   * For writes: deduplicates the write however often it is sent, so the node retries until the deadline even
   * after an unknown outcome. A session's operations lie in, or are decided by, the shard of its token.
   */
  readonly envelope?: Envelope;
  /** The caller sends to the shard's leader wherever that is, so the request does not keep the leader here. */
  readonly isDirect?: boolean;
  /** For writes without `positions`: they keep their order, and may overtake the large ones of other connections. */
  readonly connection?: object;
  /** For `execute` and `executeOn`: a monitoring request, excluded from throughput and latency metrics. */
  readonly unmetered?: boolean;
  /** The caller's span, in the W3C format. Ignored if it is malformed, or tracing is off. */
  readonly traceparent?: string | undefined;
  /** For scripts: their caller may publish. Default: true. */
  readonly mayPublish?: boolean;
  /** If it may not: the patterns, as binary strings, of the channels to which it may all the same. */
  readonly publishesTo?: readonly string[] | undefined;
  /**
   * For scripts: the shard that keeps the sources of their caller. Null: the caller may not write where the
   * script runs, so its source is not stored. Default: the first shard of `default`.
   */
  readonly scriptHome?: GroupId | null;
  /** For scripts that call INFO: its sections. Default: none. */
  readonly info?: (database: number) => NonNullable<OutsideFacts["info"]>;
  /** For a script outside a transaction: is told the keys that it changed, if they are few, before the reply. */
  readonly onChanged?: (keys: readonly Uint8Array[]) => void;
  /** For transactions. Default: as EXEC. */
  readonly mode?: TransactionMode;
  /**
   * For transactions: which of their shards decides, and remembers the envelope. Default: that of the first
   * queue, else the last one. Where keys move, also for commands: the shard that the caller takes for theirs.
   */
  readonly decider?: GroupId;
  /** The keyspace that the caller has named. Once that is dropped, the call fails instead of going to `default`. */
  readonly keyspace?: string;
  /** For a transaction of one command over several shards: it is answered and remembered as that command. */
  readonly asCommand?: boolean;
  /**
   * For a transaction of commands that the caller can also send one by one. Rather than fail a command for the cost
   * of the others, or hold keys while a shard is silent, it is refused as a whole.
   */
  readonly isRun?: boolean;
  /** For reads whose positions the caller compares: they all go to the same replica. */
  readonly keepsOrder?: boolean;
}

export interface BlockOptions extends CallOptions {
  /** Checked before each attempt, because a caller may lose its role while it waits. */
  readonly refusal?: () => Failure | null;
  /** For a call that stands in for a longer wait: its milliseconds, for which an unknown outcome is pursued. */
  readonly callerTimeout?: number;
}

/** `seen`: the state of its shard that the reply reflects; null if unknown, as in failures. */
export type ReplyCallback = (reply: Reply, seen: Seen | null) => void;

/** Counters and gauges for /metrics; names without the `kvorum_` prefix. */
export interface NodeMetrics {
  readonly requests?: MeterTotals;
  readonly syncs?: Latency["totals"] | undefined;
  readonly counters: Readonly<Record<string, number>>;
  readonly gauges: Readonly<Record<string, number>>;
}

/** Receives channel messages. None of these calls may throw. */
export interface ChannelListener {
  /** Messages wait a moment while this is congested. Without one, they never wait. */
  readonly outlet?: Outlet | undefined;
  /**
   * `pattern`: the pattern that matched; null if subscribed by name. Do not modify the bytes. Notifications
   * have no `position`. `delivery` shares encodings with the other listeners.
   */
  onMessage(
    channel: Uint8Array,
    message: Uint8Array,
    pattern: Uint8Array | null,
    position: Position | undefined,
    delivery: ChannelDelivery,
  ): void;
  /**
   * Messages of this guarantee, or of `ALL_GUARANTEES`, may have been missed: this node was cut off.
   */
  onInterrupted(guarantee: string): void;
}

/** The subscribers at one node. Names are binary strings. */
export interface NodeListeners {
  /** Null for this node while it has no id yet. */
  readonly node: NodeId | null;
  /** Channels that somebody listens to by name. To be read at once, and only once. */
  readonly channels: Iterable<string>;
  readonly patterns: Iterable<string>;
  /** How many listen to this channel by its name. */
  listenersOf(channel: string): number;
}

/** The number of receivers on all reachable nodes (as currently known), or why the publish failed. */
export type PublishOutcome = number | Failure;

export interface ChannelsInfo {
  /** The sequencer's term, or the epoch of the broadcast groups; 0: this node takes no part yet. */
  readonly epoch: number;
  /** `reliable`: it is in the group of the reliable guarantees. */
  readonly members: readonly { readonly node: NodeId; readonly reliable: boolean }[];
  /** Channels and patterns that somebody listens to at this node. */
  readonly channels: number;
  readonly patterns: number;
  /** The counters of this node, since its start. */
  readonly counters: {
    readonly published: number;
    readonly delivered: number;
    /** Messages that this node will never deliver. */
    readonly lost: number;
    readonly refused: number;
    /** How often this node's subscribers were told of a gap. */
    readonly interruptions: number;
  };
  readonly groups: readonly {
    readonly guarantee: string;
    readonly order: string;
    readonly reliability: string;
    /** This node publishes and receives. */
    readonly joined: boolean;
    /** Messages in the hold-back queue. */
    readonly heldBack: number;
    /** Further state of the broadcast machine, including the queue. */
    readonly detail: PlainData;
  }[];
}

/** Publish/subscribe: docs/guides/channels.md. */
export interface Channels {
  /** Why `publish` would refuse the message for its size, or null. */
  refuseMessage(channel: Uint8Array, message: Uint8Array): Failure | null;
  /** What `publish` answers, without publishing. */
  countReceivers(channel: Uint8Array, done: (count: number) => void): void;
  /**
   * Calls back once the message has its place in the order and this node's subscribers have it. The bytes must stay
   * unchanged until then.
   */
  publish(channel: Uint8Array, message: Uint8Array, done: (outcome: PublishOutcome) => void): void;
  /** The same, and tells the position of the message, if a broadcast group has given it one. */
  publishNumbered(
    channel: Uint8Array,
    message: Uint8Array,
    done: (outcome: PublishOutcome, position: Position | null) => void,
  ): void;
  /**
   * Whether all nodes deliver what is published now in this reliable channel after the messages at these
   * positions.
   */
  follows(channel: Uint8Array, positions: readonly Position[]): boolean;
  /**
   * Calls back once this node receives what others publish in this channel or pattern; at once
   * if it already does. A null failure means success.
   */
  join(channel: Uint8Array, done: (failure: Failure | null) => void, count?: number): void;
  /** Receives messages published from now on at this node, and at others once this node has joined. */
  subscribe(channel: Uint8Array, listener: ChannelListener): void;
  unsubscribe(channel: Uint8Array, listener: ChannelListener): void;
  /** By a pattern in the manner of Redis: `*`, `?`, `[a-z]`. */
  subscribePattern(pattern: Uint8Array, listener: ChannelListener): void;
  unsubscribePattern(pattern: Uint8Array, listener: ChannelListener): void;
  /** Delivers a message to this node's subscribers only. */
  tellHere(channel: Uint8Array, message: Uint8Array): void;
  /** Calls back, possibly in this turn, once this node's subscribers have been handed all earlier messages. */
  whenToldHere(done: () => void): void;
  /** Notifies local subscribers that may match this channel prefix that messages of this kind were missed. */
  interruptHere(prefix: string, kind: string): void;
  /**
   * Lists the subscribers of this node, then of the nodes that answer within 250 ms. Valid only during the
   * turn of `done`.
   */
  listeners(done: (listeners: readonly NodeListeners[]) => void): void;
  /**
   * The listeners at all nodes, as far as they are known without waiting. If there are many, only those of
   * the candidates are counted.
   */
  listenerCounts(candidates: () => readonly string[]): ListenerCounts;
  describe(): ChannelsInfo;
}

export interface KvorumNode {
  /**
   * Runs a command wherever its keys live, and calls back exactly once, in a later turn or in this one.
   * Errors are `Failure` replies. The arguments must stay unchanged until then. Arity and `validate` are
   * checked here.
   */
  execute(call: DatabaseCall, options: CallOptions, done: ReplyCallback): void;
  /** The same on one shard, for commands without a key (scans, counts). */
  executeOn(group: GroupId, call: CommandCall, options: CallOptions, done: ReplyCallback): void;
  /**
   * All commands in one atomic step, over any shards of ordered keyspaces. Answers an array of replies, or
   * NULL_ARRAY when a watched key has another version by then.
   */
  transaction(
    calls: readonly DatabaseCall[],
    watched: readonly DatabaseWatch[],
    options: CallOptions,
    done: ReplyCallback,
  ): void;
  /**
   * Like `execute`, but a command that asks to wait (`data/engine/contract.ts`) does so, also through
   * failovers; `timeout` bounds each attempt. Returns the function that ends the wait when the caller has
   * left. Calls back exactly once, also then.
   */
  block(call: DatabaseCall, options: BlockOptions, done: (reply: Reply) => void): () => void;
  /** A keyspace is being created or dropped, so a write may wait here while later ones of its shard go on. */
  readonly isHandingOver: boolean;
  /**
   * Whether a transaction may contain `.publish` with this key. The shard then sends the message in the order of its
   * commits, and the reply is that of PUBLISH.
   */
  logsMessagesAt(key: Uint8Array, database: number): boolean;
  /** The group of a key's shard; null while there are no keyspaces. */
  groupOfKey(key: Uint8Array, database: number): GroupId | null;
  /**
   * Streams one shard's committed changes as the local replica applies them, or from another node if there is
   * no local replica. Survives failovers, and ends with `no-leader` within seconds if this node is cut off
   * from the shard. `from` may come from any node; a revision of another history ends the watch as
   * `compacted`.
   */
  watch(group: GroupId, options: WatchOptions, listener: WatchListener): WatchHandle;
  /**
   * Delivers pending watch events now, not at the end of the turn. Must not be called from a node callback.
   */
  tellWatchers(): void;
  /** Every shard of every keyspace, in a stable order; the catalog's present state. */
  shards(): readonly ShardInfo[];
  /** The group's leader, as far as this node knows. */
  leaderOf(group: GroupId): NodeId | null;
  /**
   * A reachable node to which a caller should send requests for the group's leader. Null: ask this node,
   * which forwards if necessary. Redirects never form a cycle: see `Router.redirect`.
   */
  redirect(group: GroupId): NodeId | null;
  keyspaces(): readonly KeyspaceInfo[];
  /** Whether the group's keyspace is placed by hash, and has ever been resharded. */
  hasMovingSlots(group: GroupId): boolean;
  /** The name of the keyspace that a key belongs to; null while there are none. */
  keyspaceOfKey(key: Uint8Array, database: number): string | null;
  /** The specification of a key's keyspace; null while there are no keyspaces. */
  keyspaceSpec(key: Uint8Array, database: number): KeyspaceSpec | null;
  /**
   * The users in this node's catalog; the same array until they change. Includes verifiers, so use it only to
   * check passwords.
   */
  users(): readonly CatalogUser[];
  /**
   * How long the quorum operations that this node coordinated lately took, split into legs; null for other
   * keyspaces, and until there are enough of them.
   */
  measuredLegs(keyspace: string): MeasuredLegs | null;
  /**
   * Asks the leaders of these shards why they are placed where they are. Omits leaders that do not answer
   * within a second, and shards that merge or have no leader. Calls back exactly once.
   */
  leaderships(groups: readonly GroupId[], done: (leaderships: readonly LeadershipInfo[]) => void): void;
  /**
   * How long writes to these shards were on one disk alone after they were acknowledged, asked of their
   * primaries. As `leaderships`.
   */
  timesAlone(groups: readonly GroupId[], done: (times: readonly TimeAlone[]) => void): void;
  /** The node's wall-clock time, in whole milliseconds since 1970. */
  wall(): number;
  status(): NodeStatus;
  /** Whether this node reaches no majority of the system group, so that its clients may fare better elsewhere. */
  isCutOff(): boolean;
  /** Undefined until a node first gives way, and another object after each change. */
  readonly fasterNodes?: FasterNodes | undefined;
  /** Whether that node's disk is full, as far as this node knows. */
  isFull?(node: NodeId): boolean;
  /** The members of the cluster, as in `status`. */
  nodes(): readonly NodeInfo[];
  /** The liveness of members, as far as this node knows. The catalog alone defines who is a member. */
  members(): MembershipInfo;
  readonly catalog: CatalogReader;
  /** Publish/subscribe. */
  readonly channels: Channels;
  /** Carries the calls of served objects. */
  readonly relay: CallRelay;
  /**
   * Writes that this node had acknowledged as a primary, alone, before another one took over without them.
   */
  readonly lost: LostFiles;
  /** Null while the data directory is not open, or the cluster is below the floor. */
  readonly backup: BackupAccess | null;
  readonly inquiries: Pick<Inquiries, "self" | "serve" | "ask">;
  metrics(): NodeMetrics;
  /** The version of the protocol between nodes that all members have committed to. */
  readonly clusterVersion?: number;
  /** The refusal that all clients get while the cluster waits for its operator to complete an upgrade. */
  readonly upgradePending?: Failure | null;
  /** Like `execute`: forwarded to where it has to be decided. */
  admin(request: AdminRequest, done: (result: AdminResult) => void): void;
  /** Is called when the node becomes ready, or at once if it is. */
  whenReady(callback: () => void): void;
  /** Hands over leadership, answers what is in flight, closes files and sockets. */
  close(done: () => void): void;
}

export type { CatalogReader };
