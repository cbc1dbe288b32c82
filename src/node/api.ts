/**
 * The interface that a node offers to its endpoints (RESP, HTTP, the command line) and to simulated clients.
 */
import type { MeterTotals } from "./report/meter.ts";
import type { Site } from "../core/mesh.ts";
import type { ErrorCode } from "../core/errors.ts";
import type { GroupId, NodeId } from "../core/ids.ts";
import type { Ack, Millis, PlainData } from "../core/machine.ts";
import type { TimeAlone } from "../core/ordered.ts";
import type { Consistency, MinInSync, QuorumSpec, ReplicationChoice } from "../core/replications.ts";
import type { Failure, Reply } from "../core/reply.ts";
import type { Seen } from "../core/seen.ts";
import type { CommandCall, WatchedKey } from "../data/engine/contract.ts";
import type { Envelope } from "../data/shard/delivery.ts";
import type { SeatReason } from "../core/placement/leader-seat.ts";
import type { BackupAccess } from "./backup-access.ts";
import type { ReplicaDescription } from "../core/replica-description.ts";
import type { MeasuredLegs } from "./report/explain.ts";
import type { LostFiles } from "./storage/lost-files.ts";
import type { CatalogUser, UserDelete, UserSet } from "./catalog/users.ts";
import type { TransactionMode } from "../data/shard/batch.ts";
import type { Finding } from "./quarantine/judging/cases.ts";
import type { QuarantineOrder } from "./catalog/quarantine.ts";
import type { QuarantineInfo } from "./quarantine/describe.ts";
import type { Crossing } from "../core/crossings.ts";
import type { Layout } from "../core/placement/layout.ts";
import type { RangeRequest } from "./catalog/ranges.ts";
import type { Inquiries } from "./report/inquiries.ts";
import type { SeenPositions } from "./requests/seen-positions.ts";
import type { Migration } from "../core/migration.ts";
import type { Promotion } from "./catalog/in-sync.ts";
import type { TakeOverRequest } from "./catalog/handovers.ts";
import type { MigrationRequest } from "./catalog/migration.ts";
import type { Position } from "../protocols/broadcast/messages.ts";

export interface CallOptions {
  /** Milliseconds until the caller gets `timeout`. Default: the node's `requestTimeout`. */
  readonly timeout?: Millis;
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
  /** For `executeOn`: a monitoring request, excluded from throughput and latency metrics. */
  readonly unmetered?: boolean;
  /** The caller's span, in the W3C format. Ignored if it is malformed, or tracing is off. */
  readonly traceparent?: string | undefined;
  /** For scripts: their caller may publish. Default: true. */
  readonly mayPublish?: boolean;
  /**
   * For scripts: the shard that keeps the sources of their caller. Null: the caller may not write where the
   * script runs, so its source is not stored. Default: the first shard of `default`.
   */
  readonly scriptHome?: GroupId | null;
  /** For transactions. Default: as EXEC. */
  readonly mode?: TransactionMode;
  /**
   * For transactions: which of their shards decides, and remembers the envelope. Default: that of the first
   * queue, else the last one. Where keys move, also for commands: the shard that the caller takes for theirs.
   */
  readonly decider?: GroupId;
}

export interface BlockOptions extends CallOptions {
  /** Checked before each attempt, because a caller may lose its role while it waits. */
  readonly refusal?: () => Failure | null;
}

/** `seen`: the state of its shard that the reply reflects; null if unknown, as in failures. */
export type ReplyCallback = (reply: Reply, seen: Seen | null) => void;

/**
 * How shards are placed on nodes. `spread`: on the least loaded nodes at creation, where they stay. `ring`
 * (consistent hashing) and `rendezvous`: by hashes over the current nodes, so a joining node automatically
 * takes over about its share. These three assign keys to shards by hash. `range` places shards like `spread`,
 * and assigns contiguous key ranges to them.
 */
export const PLACEMENTS = ["spread", "ring", "rendezvous", "range"] as const;

export type Placement = (typeof PLACEMENTS)[number];

export interface KeyspaceLimits {
  readonly maxKeyBytes: number;
  readonly maxValueBytes: number;
  /** With placement `range`: a range splits beyond so many bytes, or requests a second. */
  readonly maxRangeBytes?: number;
  readonly maxRangeLoad?: number;
}

export interface KeyspaceSpec extends ReplicationChoice {
  readonly name: string;
  /** Replicas per shard; the N of a quorum. */
  readonly replicas: number;
  readonly shards: number;
  readonly limits: KeyspaceLimits;
  readonly placement: Placement;
  /** Only with placement `range`. */
  readonly layout?: Layout;
  /** The migration in progress, or else the last one. */
  readonly migration?: Migration;
  /** The protocols that it has migrated from. */
  readonly formerly?: readonly ReplicationChoice["replication"][];
}

/**
 * A keyspace that is to be created: the catalog has defaults for what is left out, and refuses what
 * contradicts itself.
 */
export interface KeyspaceDeclaration extends Partial<
  Pick<KeyspaceSpec, "replication" | "replicas" | "shards" | "conflicts" | "placement" | "answer" | "order">
> {
  readonly name: string;
  readonly limits?: Partial<KeyspaceLimits>;
  readonly quorum?: Partial<QuorumSpec> | null;
  readonly ack?: Ack;
  readonly minInSync?: MinInSync;
}

export interface ShardInfo {
  readonly group: GroupId;
  readonly keyspace: string;
  readonly shard: number;
  readonly replicas: readonly NodeId[];
  readonly leader: NodeId | null;
  /** Only in `primary`, `chain` and `active` keyspaces, once all nodes are upgraded. */
  readonly inSync?: InSyncInfo;
}

/** Which replicas of a shard take part, by the catalog. */
export interface InSyncInfo<Node = NodeId> {
  /** The members of the last established view. */
  readonly replicas: readonly Node[];
  /** Any subset of this size includes a replica with every write that must survive. */
  readonly enough: number;
  /** With fewer replicas the shard takes no writes. */
  readonly minimum: number;
  /** Of the configured replicas. */
  readonly majority: number;
  /** Up, but left out: they cannot replicate with one of the others. */
  readonly barred: readonly Node[];
  readonly takesWrites: boolean;
}

export interface KeyspaceInfo extends KeyspaceSpec {
  readonly shardList: readonly ShardInfo[];
}

export interface NodeInfo extends Site {
  readonly id: NodeId;
  readonly name: string;
  readonly resp: string;
  readonly http: string;
  readonly peer: string;
  /** Where cluster-aware Redis clients connect; absent: it has no port for them. */
  readonly cluster?: string;
  /** Whether the reporting node reaches it, directly or through other nodes. */
  readonly up: boolean;
  /**
   * Its state in the reporting node's peer-to-peer membership; null if that is disabled or has no state yet.
   */
  readonly membership: MemberState | null;
}

/** `left`: the member announced that it stopped. `suspect`, then `dead`: the verdict of other members. */
export type MemberState = "alive" | "suspect" | "dead" | "left";

/** One member's view of another member, or of itself. */
export interface MemberInfo {
  readonly id: NodeId;
  readonly name: string;
  readonly peer: string;
  readonly state: MemberState;
  /** Incremented only by the member itself, to refute a false claim about it. */
  readonly incarnation: number;
  /** How long the reporting node has seen it in this state. */
  readonly milliseconds: number;
  /** Of a suspected member: who suspected it first, as far as is known. */
  readonly suspectedBy: NodeId | null;
}

/** One node's view of all cluster members; other nodes may briefly disagree. */
export interface MembershipInfo {
  /**
   * False: peer-to-peer membership is switched off, or this node belongs to no cluster yet. Then there are no
   * members.
   */
  readonly enabled: boolean;
  /** The reporting node. */
  readonly name: string;
  /**
   * Lifeguard's local health multiplier: scales this node's timeouts when it may be slow itself. 1: healthy.
   */
  readonly localHealth: number;
  /** Since this node's start. */
  readonly counters: MembershipCounters;
  /** The catalog's members, ordered by id. */
  readonly members: readonly MemberInfo[];
}

export interface MembershipCounters {
  /** Members probed, once each period. */
  readonly probes: number;
  /** Those probes that were not answered in time, so that others were asked to probe as well. */
  readonly indirectProbes: number;
  /** Probes made for others. */
  readonly relayedProbes: number;
  /** Suspicions of others that they refuted. */
  readonly falseSuspicions: number;
  /** False claims about this node that it refuted with a higher incarnation. */
  readonly refutations: number;
  readonly messages: number;
  readonly bytes: number;
}

/** One replica on this node. Role of those that merge: `holder`, `catching up`, `stand-in` or `failed`. */
export interface ReplicaStatus extends ReplicaDescription {
  readonly group: GroupId;
  readonly keyspace: string;
  readonly shard: number;
  /** Set when the replica stopped itself, and why. */
  readonly failed: string | null;
}

/** The reason why a node cannot serve clients right now. */
export interface Obstacle {
  readonly problem:
    | "starting"
    | "stopping"
    /** Local data is damaged, and is repaired as soon as the other nodes have all of it. */
    | "damaged"
    | "disk-failed"
    | "disk-full"
    | "no-leader"
    | "no-users";
  /** In words: completes "the node waits for …", where there is something to wait for. */
  readonly reason: string;
  readonly milliseconds: Millis;
}

export interface ExternalStatus {
  /** etcd's cluster id and the prefix, which all nodes must have in common; null: not known yet. */
  readonly store: string | null;
  /** Why this node cannot use it. */
  readonly problem: string | null;
}

export interface NodeStatus {
  readonly version: string;
  readonly cluster: string | null;
  readonly id: NodeId | null;
  readonly name: string;
  /** Null if the node can serve. */
  readonly obstacle: Obstacle | null;
  /** What it is waiting for to be ready, and since how many milliseconds; null when it waits for nothing. */
  readonly waiting: { readonly reason: string; readonly milliseconds: number } | null;
  /** Nothing keeps the node from serving. */
  readonly ready: boolean;
  readonly uptimeMilliseconds: number;
  readonly nodes: readonly NodeInfo[];
  readonly keyspaces: readonly KeyspaceInfo[];
  readonly replicas: readonly ReplicaStatus[];
  readonly storage: {
    readonly healthy: boolean;
    readonly problem: string | null;
    /** What was damaged here, while the node gets everything back from the others. */
    readonly healing?: string;
    readonly logBytes: number;
    readonly overlayBytes: number;
  };
  readonly loopLagMilliseconds: number;
  /** Absent in older versions. */
  readonly clock?: {
    /** How far the machine's clock is ahead of the cluster's time; negative: behind. */
    readonly skewMilliseconds: number;
    /** How far the latest log time of the shards here is ahead of that time; 0: none is. */
    readonly logAheadMilliseconds: number;
  };
  /** Absent in older versions, and until the data directory is open. */
  readonly quarantine?: QuarantineInfo;
  /** Only while there are keyspaces in etcd. */
  readonly external?: ExternalStatus;
  /** Only while creating or dropping a keyspace, or a take-over, has lasted a second or more. */
  readonly handovers?: readonly HandoverStatus[];
}

export interface HandoverStatus {
  readonly keyspace: string;
  readonly phase: string;
  /** Of keys with its prefix. */
  readonly takesWrites: boolean;
  /** Only on the node doing the work: the number of keys this attempt has processed. */
  readonly keys?: number;
}

/** A shard leader's own account of its placement. Rates are requests per second; a read counts half. */
export interface LeadershipInfo {
  readonly group: GroupId;
  /** The reporting leader. */
  readonly leader: NodeId;
  /** False: `placement.leadersFollowWrites` is off there, and only the preference counts. */
  readonly follows: boolean;
  /** The leader when request origins do not matter; null if there is no preference. */
  readonly preferred: NodeId | null;
  /** The node that should lead now: the current leader, unless a transfer is imminent. */
  readonly wanted: NodeId;
  readonly reason: SeatReason;
  /** The node that would be wanted if it were not busy or unfit. */
  readonly ideal: NodeId;
  readonly rate: number;
  /** Through which nodes the requests come, the most first. Shares add up to 1. */
  readonly origins: readonly { readonly node: NodeId; readonly rate: number; readonly share: number }[];
  /** The mean request cost for each candidate leader; empty if there are too few requests. */
  readonly costs: readonly { readonly node: NodeId; readonly cost: number }[];
  readonly leadsForMilliseconds: Millis;
  /** How long the decision has been unchanged. */
  readonly decidedForMilliseconds: Millis;
  /** Remaining cooldown: the leadership will not follow requests or, while it lingers, move at all. */
  readonly restsForMilliseconds: Millis;
  /** Until it moves, if nothing changes; null: it stays. */
  readonly movesInMilliseconds: Millis | null;
}

export type AdminRequest =
  | { readonly type: "keyspace-create"; readonly spec: KeyspaceDeclaration }
  | {
      readonly type: "keyspace-alter";
      readonly name: string;
      readonly limits: Partial<KeyspaceLimits>;
      readonly ack?: Ack;
      readonly minInSync?: MinInSync;
    }
  | { readonly type: "keyspace-drop"; readonly name: string }
  /** Spreads its shards evenly over the nodes that there are now. */
  | { readonly type: "keyspace-spread"; readonly name: string }
  | TakeOverRequest
  | RangeRequest
  | MigrationRequest
  | Promotion
  /** A user with a verifier in place of the password: see `src/server/security`. */
  | UserSet
  | UserDelete
  | QuarantineOrder
  /** Of a proxy, about a service behind it. */
  | Finding
  /** Nodes add themselves when they join; this removes one: its replicas move to other nodes. */
  | { readonly type: "node-remove"; readonly node: string }
  /** Moves the leadership of one shard (or of all that `from` leads) to the node named `to`. */
  | { readonly type: "transfer-leader"; readonly group: GroupId; readonly to: string }
  /** Ends what a shard has prepared of a transaction, as its decider says. */
  | { readonly type: "transaction-settle"; readonly group: GroupId; readonly id: string }
  /** Compares the replicas of one shard; a replica found to be wrong is repaired. */
  | { readonly type: "verify"; readonly group: GroupId };

/** How the replicas of one shard compare. */
export interface Verification {
  readonly group: GroupId;
  /** All of them answered, and hold the same. */
  readonly equal: boolean;
  readonly replicas: readonly {
    readonly node: string;
    /**
     * `wrong`: the others agree on something else. `differs`: no majority shows which is right. `unknown`:
     * not compared, see `detail`.
     */
    readonly state: "equal" | "wrong" | "differs" | "unknown";
    readonly records: number | null;
    readonly detail: string | null;
  }[];
}

export type AdminResult =
  | { readonly ok: true; readonly detail: string; readonly verification?: Verification }
  | { readonly ok: false; readonly code: string; readonly message: string };

/** Counters and gauges for /metrics; names without the `kvorum_` prefix. */
export interface NodeMetrics {
  readonly requests?: MeterTotals;
  readonly counters: Readonly<Record<string, number>>;
  readonly gauges: Readonly<Record<string, number>>;
}

/** How a key came to be changed. */
export interface WatchedCause {
  /** The last command that changed it. */
  readonly command: string;
  /** It was given a time to live. */
  readonly expires: boolean;
}

/**
 * Keys are in internal form: outside the default keyspace they begin with the keyspace's name and a colon.
 */
export type WatchedChange =
  | {
      readonly kind: "set";
      readonly key: Uint8Array;
      /**
       * The value of a register or counter of at most 64 KiB; if null, read it separately. Must not be
       * modified.
       */
      readonly value: Uint8Array | null;
      readonly cause?: WatchedCause;
    }
  | { readonly kind: "delete" | "expire"; readonly key: Uint8Array; readonly cause?: WatchedCause }
  | { readonly kind: "flush" };

/** What one operation changed, each key once. */
export interface WatchEvent extends Pick<Crossing, "follows"> {
  /**
   * The same on every replica, and growing; with gaps. A key's version is at most twice the revision that
   * changed it last.
   */
  readonly revision: number;
  readonly changes: readonly WatchedChange[];
}

export interface WatchOptions {
  /** Everything up to this revision is known: events begin after it. Default: the present one. */
  readonly from?: number;
  /** Only keys with this prefix, in internal form. A flush matches every prefix. */
  readonly prefix?: Uint8Array;
  /** Include the cause of each change. Only events from the local replica have one. */
  readonly causes?: boolean;
  /** Emit an event without changes whenever keys move out of or into the shard. */
  readonly crossings?: boolean;
}

export interface WatchListener {
  /** Once, before all events: they begin after this revision. */
  onStart(revision: number): void;
  /** Events in order, without gaps or duplicates. Covers all revisions up to `upTo`, even if none matched. */
  onEvents(events: readonly WatchEvent[], upTo: number): void;
  /**
   * The last call. `compacted`: events were missed, because the listener was away or paused for too long;
   * read the current state and continue from `resumeFrom`. After any other error, `resumeFrom` is the last
   * revision delivered, or null if there was none.
   */
  onEnd(error: ErrorCode, detail: string, resumeFrom: number | null): void;
}

/** None of these calls the listener back in the same turn. */
export interface WatchHandle {
  /**
   * Stops delivery, without buffering, until `resume`. If needed history is dropped meanwhile, the watch ends
   * as `compacted`.
   */
  pause(): void;
  resume(): void;
  /** The listener is not called any more. */
  close(): void;
}

/** Receives channel messages. None of these calls may throw. */
export interface ChannelListener {
  /**
   * `pattern`: the pattern that matched; null if subscribed by name. Do not modify the bytes. Notifications
   * have no `position`.
   */
  onMessage(channel: Uint8Array, message: Uint8Array, pattern: Uint8Array | null, position?: Position): void;
  /**
   * Messages of this guarantee, a reliable one, may have been missed: this node was cut off from the others.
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
  /** Of the view that this node knows; 0: nobody has used channels yet. */
  readonly epoch: number;
  /** `reliable`: it is in the group of the reliable guarantees. */
  readonly members: readonly { readonly node: NodeId; readonly reliable: boolean }[];
  /** Channels and patterns that somebody listens to at this node. */
  readonly channels: number;
  readonly patterns: number;
  /** Of this node, since its start. */
  readonly counters: {
    readonly published: number;
    readonly delivered: number;
    /** Messages that this node will never deliver: best effort gave up, or no node has them any more. */
    readonly lost: number;
    readonly refused: number;
    /** How often this node was out of a reliable group. */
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

/** Publish/subscribe. The channel's name chooses the guarantee: docs/CHANNELS.md. */
export interface Channels {
  /**
   * `done` once it is on its way to all nodes, also in this turn. The bytes must stay unchanged until then.
   */
  publish(channel: Uint8Array, message: Uint8Array, done: (outcome: PublishOutcome) => void): void;
  /** The same, and tells the position of a message that a reliable channel has accepted. */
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
   * Calls back once this node receives what others publish under the guarantee of this channel or pattern; at
   * once if it already does. A null failure means success.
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
  /** Notifies local subscribers that may match this channel prefix that messages of this kind were missed. */
  interruptHere(prefix: string, kind: string): void;
  /**
   * Lists the subscribers of this node, then of the nodes that answer within 250 ms. Valid only during the
   * turn of `done`.
   */
  listeners(done: (listeners: readonly NodeListeners[]) => void): void;
  describe(): ChannelsInfo;
}

export interface KvorumNode {
  /**
   * Runs a command wherever its keys live, and calls back exactly once, in a later turn or in this one.
   * Errors are `Failure` replies. The arguments must stay unchanged until then. Arity and `validate` are
   * checked here.
   */
  execute(call: CommandCall, options: CallOptions, done: ReplyCallback): void;
  /** The same on one shard, for commands without a key (scans, counts). */
  executeOn(group: GroupId, call: CommandCall, options: CallOptions, done: ReplyCallback): void;
  /**
   * All commands in one atomic step, over any shards of ordered keyspaces. Answers an array of replies, or
   * NULL_ARRAY when a watched key has another version by then.
   */
  transaction(
    calls: readonly CommandCall[],
    watched: readonly WatchedKey[],
    options: CallOptions,
    done: ReplyCallback,
  ): void;
  /**
   * Like `execute`, but a command that asks to wait (`data/engine/blocking.ts`) does so, also through
   * failovers; `timeout` bounds each attempt. Returns the function that ends the wait when the caller has
   * left. Calls back exactly once, also then.
   */
  block(call: CommandCall, options: BlockOptions, done: (reply: Reply) => void): () => void;
  /** The group of a key's shard; null while there are no keyspaces. */
  groupOfKey(key: Uint8Array): GroupId | null;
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
  /** The name of the keyspace that a key belongs to; null while there are none. */
  keyspaceOfKey(key: Uint8Array): string | null;
  /** The specification of a key's keyspace; null while there are no keyspaces. */
  keyspaceSpec(key: Uint8Array): KeyspaceSpec | null;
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
  /** The members of the cluster, as in `status`. */
  nodes(): readonly NodeInfo[];
  /** The liveness of members, as far as this node knows. The catalog alone defines who is a member. */
  members(): MembershipInfo;
  /** Publish/subscribe. */
  readonly channels: Channels;
  /**
   * Writes that this node had acknowledged as a primary, alone, before another one took over without them.
   */
  readonly lost: LostFiles;
  /** Null while the data directory is not open. */
  readonly backup: BackupAccess | null;
  readonly inquiries: Pick<Inquiries, "serve" | "ask">;
  metrics(): NodeMetrics;
  /** All nodes understand a `traceparent` in a request. */
  readonly takesTraces?: boolean;
  /** The version of the protocol between nodes that all members have committed to. */
  readonly clusterVersion?: number;
  /** Like `execute`: forwarded to where it has to be decided. */
  admin(request: AdminRequest, done: (result: AdminResult) => void): void;
  /** Is called when the node becomes ready, or at once if it is. */
  whenReady(callback: () => void): void;
  /** Hands over leadership, answers what is in flight, closes files and sockets. */
  close(done: () => void): void;
}

/** The `detail` of a `Verification` that is worth another try. */
export const LEADER_CHANGED = "its leader has changed";
