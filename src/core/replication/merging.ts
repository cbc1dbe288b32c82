/**
 * The contract between a **merging** protocol (gossip, quorum) and its host; `machine.ts` is its counterpart
 * for ordered protocols.
 *
 * The state of such a shard is a join-semilattice: any replica changes it independently and sends the change
 * as a *delta*, and deltas may arrive late, twice and in any order. So there is no shared log. Each replica
 * logs its own commands and merges in the order in which it applied them, and only recovery reads that log.
 *
 * ```
 *   propose ──▶ persist ──(durable)──▶ apply ──▶ applied(delta) ──▶ sends; reply once enough replicas have it
 *   message ──▶ persist ──(durable)──▶ apply ──▶ applied        ──▶ acknowledgement to the sender
 * ```
 *
 * Rules H1 to H7 of `machine.ts` hold here too, with "log" meaning this replica's own. In addition:
 * - M1. Every entry handed out with `apply` is answered by one `applied`, in order.
 * - M2. A change leaves this node only after it is durable here (it comes with `applied`, which follows
 *   `apply`, which is held until its write is durable). Otherwise a crash could give the same dot to two
 *   events.
 * - M3. `query` is answered by one `answer`, in any order; a failing disk stops the replica instead.
 * - M4. The machine's `Summary` reflects the state after the last `applied`; it never changes during a step.
 */
import type { MerkleTree } from "../merkle/tree.ts";
import type { Hash64 } from "../encoding/hash64.ts";
import type { ErrorCode } from "../errors.ts";
import type { NodeId, RequestId, WriteId } from "../ids.ts";
import type { GossipSpec } from "./gossip.ts";
import type { Ack, LogIndex, Millis, PlainData } from "./machine.ts";
import type { Acceptors } from "./per-key.ts";
import type { QuorumSets } from "./quorum-sets.ts";
import type { View } from "./views.ts";

/** Numbers the queries of one machine. Local to the process. */
export type QueryId = number;

/** The unencoded changes of a batch of commands. Opaque except to the state that produced it. */
export interface ShortDelta {
  /** Approximate encoded size in bytes; at most `MAX_SHORT_DELTA_BYTES`. */
  readonly size: number;
}

/** The most that is encoded without yielding, which takes about a millisecond. */
export const MAX_SHORT_DELTA_BYTES = 32 << 10;

/** The changes of a batch of commands. A long delta is already encoded. */
export type OwnDelta = ShortDelta | Uint8Array;

/** The small, in-memory summary of the replicated state that a machine may read. */
export interface Summary {
  /** Covers all items of the shard, and has the same shape on all replicas. */
  readonly tree: MerkleTree;
  /** The encoded causal context: every event in it is in the state or has been removed. */
  context(): Uint8Array;
  /** Whether this replica knows every event in the given context. */
  covers(context: Uint8Array): boolean;
  /**
   * Joins consecutive deltas of this replica, of bounded total size, into one encoded delta without
   * overwritten values.
   */
  joined(deltas: readonly ShortDelta[]): Uint8Array;
}

/** A question about the items of the state, which may lie on the disk. */
export type StateQuery =
  /** All items of these Merkle leaves, up to about `maxBytes`; always at least some whole leaves. */
  | { readonly type: "leaves"; readonly leaves: readonly number[]; readonly maxBytes: number }
  /** The items from a position of the tree's order on ("" is the start), up to about `maxBytes`. */
  | { readonly type: "page"; readonly from: string; readonly maxBytes: number }
  /** The items that a read accessed. With a `digest`, only if they do not match it. */
  | { readonly type: "reading"; readonly reading: Uint8Array; readonly digest: Hash64 | null };

export type StateAnswer =
  /** `leaves`: the prefix of the requested leaves that `delta` covers. */
  | { readonly type: "leaves"; readonly leaves: readonly number[]; readonly delta: Uint8Array }
  /** `next`: where the following page starts; null after the last one. */
  | { readonly type: "page"; readonly delta: Uint8Array; readonly next: string | null }
  /** `delta`: null when the digests are equal. */
  | { readonly type: "reading"; readonly delta: Uint8Array | null };

/** The group's membership according to the catalog. */
export interface GroupMembers {
  /** The nodes that should hold the shard. Where replicas merge, also those that serve until a move ends. */
  readonly holders: readonly NodeId[];
  /** Nodes that may stand in for a holder that cannot be reached, the first choice first. */
  readonly fallbacks: readonly NodeId[];
  /** Only for ordered protocols: the read replicas. */
  readonly readers?: readonly NodeId[];
  /** Only for quorums: the holders that count. Absent: all of them, with R and W of 1. */
  readonly quorums?: QuorumSets;
  /** Only where replicas merge: an operator has declared this holder ready, since no ready one is left. */
  readonly promoted?: NodeId;
  /** Only for protocols under views. */
  readonly view?: View;
  /** Only for per-key consensus (paxos). */
  readonly acceptors?: Acceptors;
  /** Only in a shard that has begun a new history: its command numbers go on above this. */
  readonly floor?: number;
  readonly ack?: Ack;
  /** Only for gossip, once its keyspace has chosen options. */
  readonly gossip?: GossipSpec;
}

/**
 * One entry of this replica's own log. A **command** runs against the current state and produces a delta. A
 * **merge** joins another replica's delta. An **adoption** takes over the causal context of a replica that
 * has nothing this one lacks: events in that context that neither replica holds were removed.
 */
export type MergingEntry =
  | {
      readonly type: "command";
      readonly index: LogIndex;
      readonly command: Uint8Array;
      /** Present when this process proposed it. */
      readonly request: RequestId | null;
    }
  | { readonly type: "merge"; readonly index: LogIndex; readonly delta: Uint8Array }
  | { readonly type: "adopt"; readonly index: LogIndex; readonly context: Uint8Array };

export type MergingInput<Message, Timer extends string> =
  | { readonly type: "start" }
  | { readonly type: "message"; readonly from: NodeId; readonly message: Message }
  /** Replaces the previous membership. Given once before `start`. */
  | { readonly type: "members"; readonly members: GroupMembers }
  /**
   * A batch of commands. `w`: on how many replicas it has to be before it is acknowledged; null for the
   * shard's own W. Gossip takes it as 1.
   */
  | {
      readonly type: "propose";
      readonly id: RequestId;
      readonly command: Uint8Array;
      readonly w: number | null;
    }
  /**
   * Asks whether a read may be served. `reading` names the items that it accessed, `digest` hashes their
   * local values, and `r` is the number of replicas to ask, including this one; null for the shard's own R.
   * Answered by `read-ready`, or by a `reply` with an error. After `config-change-pending` it is to be run anew.
   */
  | {
      readonly type: "read";
      readonly id: RequestId;
      readonly r: number | null;
      readonly reading: Uint8Array;
      readonly digest: Hash64;
    }
  /**
   * The entry has been applied. `delta`: a command's changes, for the other replicas; null if it changed
   * nothing, and for all other entries. `taken`: false for a merge rejected because too many earlier events
   * are missing here; anti-entropy repairs that.
   */
  | {
      readonly type: "applied";
      readonly index: LogIndex;
      readonly delta: OwnDelta | null;
      readonly taken: boolean;
    }
  | { readonly type: "answer"; readonly id: QueryId; readonly answer: StateAnswer }
  | { readonly type: "timer"; readonly timer: Timer }
  /** Starts anti-entropy with the peer now, unless already running, because a request waits for its data. */
  | { readonly type: "exchange"; readonly peer: NodeId }
  /** Everything up to this write is durable on this node. */
  | { readonly type: "persisted"; readonly upTo: WriteId }
  /**
   * The transport has lost or gained its connection to the peer. Only hints; peers are reachable by default.
   */
  | { readonly type: "unreachable"; readonly peer: NodeId }
  | { readonly type: "reachable"; readonly peer: NodeId }
  /**
   * The state up to this index is durable in the state store: the log before it is no longer needed for
   * recovery.
   */
  | { readonly type: "compact"; readonly upTo: LogIndex };

export type MergingEffect<Message, Record, Timer extends string> =
  | { readonly type: "persist"; readonly id: WriteId; readonly records: readonly Record[] }
  | { readonly type: "send"; readonly to: NodeId; readonly message: Message; readonly after?: WriteId }
  | { readonly type: "apply"; readonly entries: readonly MergingEntry[]; readonly after?: WriteId }
  | { readonly type: "query"; readonly id: QueryId; readonly query: StateQuery }
  /**
   * The reads under `ids` may be served once this replica has applied `index`. Their results stand unless
   * something was `merged` for them.
   */
  | {
      readonly type: "read-ready";
      readonly ids: readonly RequestId[];
      readonly index: LogIndex;
      readonly merged: boolean;
    }
  /** The outcome of a proposal, or of a read that cannot be served. */
  | { readonly type: "reply"; readonly id: RequestId; readonly outcome: MergingOutcome }
  | { readonly type: "set-timer"; readonly timer: Timer; readonly min: Millis; readonly max: Millis }
  | { readonly type: "cancel-timer"; readonly timer: Timer }
  /** A stand-in or removed replica has handed off all its data and may be deleted. */
  | { readonly type: "retire" };

export type MergingOutcome = { readonly ok: true } | { readonly ok: false; readonly error: ErrorCode };

/** Counters since the machine was created. Those described as "now" are gauges. */
export interface MergingCounts {
  /** Rumors that this replica still spreads, now. */
  readonly hotRumors: number;
  /** Deltas that came as rumors and were new here. */
  readonly deltasByRumor: number;
  /** Anti-entropy exchanges started by this replica: completed, and abandoned. */
  readonly exchangesDone: number;
  readonly exchangesFailed: number;
  /**
   * Differing Merkle leaves that this replica fetched, and the bytes that anti-entropy fetched or pushed
   * here.
   */
  readonly leavesReceived: number;
  readonly leafBytesReceived: number;
  /** Bytes of hints kept for unreachable holders, now. */
  readonly hintBytes: number;
  readonly hintsRefused: number;
  /** Completed handoffs from a stand-in replica to a holder. */
  readonly handoversDone: number;
  /** Replicas that were sent what a read found to be missing there. */
  readonly readRepairs: number;
  /** Writes that were refused, or given up, for want of W replicas. */
  readonly writesWithoutQuorum: number;
  /** Deltas that could not be joined because too many earlier events were missing here. */
  readonly deltasRefused: number;
}

export interface RoundTrip {
  readonly peer: NodeId;
  readonly milliseconds: Millis;
}

/**
 * Latencies of a coordinator's recent operations, unordered. Only round trips can be measured, not one-way
 * delays.
 */
export interface OperationTimes {
  /**
   * Milliseconds from a proposal until it was durable and applied at the coordinator, before it was sent to
   * anybody.
   */
  readonly durable: readonly Millis[];
  /** From a write's sending until the answer that it is durable and applied there. */
  readonly writes: readonly RoundTrip[];
  /** From a read's question until the answer. */
  readonly reads: readonly RoundTrip[];
}

/** The last complete exchange of anti-entropy with a holder that this replica began. */
export interface LastExchange {
  /** By the machine's clock. */
  readonly at: Millis;
  /** This replica has all that the other had then. */
  readonly began: Millis;
  /** The Merkle roots were equal from the start, so nothing was missing on either side. */
  readonly same: boolean;
}

export interface MergingMachine<Message, Record, Timer extends string> {
  /** Synchronous, total, deterministic. Throws only `InvariantError`. */
  step(now: Millis, input: MergingInput<Message, Timer>): readonly MergingEffect<Message, Record, Timer>[];
  /**
   * Whether this replica may serve reads: it is an initial holder, or has received all that another holder
   * had. A new replica is not ready until its first anti-entropy exchange completes.
   */
  readonly isReady: boolean;
  /** It has handed over all that it had, and does nothing any more. */
  readonly isRetired: boolean;
  /** The latest epoch of the quorum sets that it has entered. After a restart the catalog may be behind that. */
  readonly epoch: number;
  /** During a move: its epoch, once this replica has every write that was acknowledged in an earlier one. */
  readonly caughtUpIn: number | null;
  /** Bytes of this replica's log that the state store does not have yet. */
  readonly logBytes: number;
  /** Up to here the log is compacted. */
  readonly logStart: LogIndex;
  readonly lastIndex: LogIndex;
  readonly counts: MergingCounts;
  /** Null: no operation of this protocol waits for another replica. */
  readonly times: OperationTimes | null;
  readonly exchanges: ReadonlyMap<NodeId, LastExchange>;
  /** The round trip to the group's farthest member, which lengthens timeouts. */
  setRoundTrip(roundTrip: Millis): void;
  /** For transcripts, checkers, `kvorum status` and the console. */
  status(): PlainData;
  check(): void;
  /** Records that, replayed alone, rebuild this machine's durable state. */
  checkpoint(): readonly Record[];
}

/** Records of merging protocols begin with at least this byte, which distinguishes them in the log. */
export const FIRST_MERGING_RECORD = 0x80;
