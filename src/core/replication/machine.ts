/**
 * The contract between a replication protocol and its host.
 *
 * A protocol is a pure state machine: it never sees a clock, a socket, a disk or a random source. The host
 * feeds it inputs, together with the time, and runs the effects it returns. Effects are plain data, so the
 * same machine runs in production, in the simulator and in a browser, and its transcripts are readable.
 *
 * Rules of the host
 * - H1. Inputs of one machine are stepped one at a time; the effects of a step are run before the next step.
 * - H2. `persist` effects become durable in order. `persisted` is reported in that order.
 * - H3. An effect with `after` is held until that write is durable on this node; held effects of one machine
 *   are released in order. An effect without `after` runs at once, even while writes are in flight.
 * - H4. Messages may be lost, delayed, duplicated and reordered. The protocol must tolerate that.
 * - H5. `apply` effects arrive in log order without gaps, and the host applies them in that order.
 * - H6. A `set-timer` replaces the timer of that name. The host draws the delay from [min, max] uniformly; it
 *   is never shorter than a millisecond, so that a rounding error cannot become an endless loop. Only timers
 *   named `heartbeat`, `commit` and `spare` may fire early, so that all groups of a node send together. Any
 *   timer may fire late.
 * - H7. `now` is monotonic within a process, in milliseconds, unrelated between nodes, and read after the
 *   input arose (for a message: after it was received). Leases depend on that.
 * - H8. `unreachable` is a hint, except after `watch`: then it is reported for each watched peer when its
 *   connection ends, and at once if there is none. A quiesced machine relies on this alone.
 * - H9. Between steps the host may set the round trip to the group's farthest member, which is 0 on a fast
 *   network. It lengthens timeouts. It is a hint, differs between replicas, and no guarantee depends on it.
 */
import type { Bytes } from "../encoding/pieces.ts";
import type { ErrorCode } from "../errors.ts";
import type { NodeId, RequestId, WriteId } from "../ids.ts";
import type { View } from "./views.ts";

/** Monotonic milliseconds of the host's clock; fractions count. */
export type Millis = number;

/** Position in a group's log; the first entry has index 1. */
export type LogIndex = number;

/**
 * Which replicas must have an entry durably before it commits: the primary, a majority including it, or all.
 */
export type Ack = "primary" | "majority" | "all";

/** The types that a protocol defines. All of them are plain data. */
export interface Vocabulary {
  readonly message: unknown;
  readonly record: unknown;
  readonly timer: string;
  /** Administrative requests: membership, transfer of leadership. */
  readonly admin: unknown;
  /** The non-command payload that an applied entry can carry. */
  readonly configuration: unknown;
}

/** Identifies a snapshot of the state after `index`. `id` tells two snapshots of one index apart. */
export interface SnapshotId {
  readonly id: string;
  readonly index: LogIndex;
}

/**
 * One piece of a snapshot. `cursor` is where it starts (empty at the start), `next` where the following one
 * does; `next === null` marks the last. Cursors are the host's own and opaque to the protocol.
 */
export interface SnapshotChunk {
  readonly cursor: Uint8Array;
  readonly data: Uint8Array;
  readonly next: Uint8Array | null;
}

export type Input<V extends Vocabulary> =
  | { readonly type: "start" }
  | { readonly type: "message"; readonly from: NodeId; readonly message: V["message"] }
  /**
   * A command to be ordered. The host batches many clients' commands into one proposal per turn and group.
   * `ack` is for protocols that offer the choice; the default is an option of the machine. `barrier` applies
   * where several replicas propose: proposals made without knowledge of this command are rejected unless
   * ordered before it.
   */
  | {
      readonly type: "propose";
      readonly id: RequestId;
      readonly command: Uint8Array;
      readonly ack?: Ack;
      readonly barrier?: boolean;
    }
  /**
   * The result of an applied entry that names a `frontEnd`. Opaque, and optional: the front end applies it
   * too.
   */
  | { readonly type: "executed"; readonly index: LogIndex; readonly result: Uint8Array }
  /**
   * Asks when a linearizable read may be served from this replica's state. One request covers a batch of
   * reads. `lease`: the read may rely on a lease; "needed" means that the host wants to know the lease even
   * if reads do not require one. `clean`: no unapplied entry up to this index changes the data read.
   */
  | {
      readonly type: "read";
      readonly id: RequestId;
      readonly lease: boolean | "needed";
      readonly clean?: LogIndex;
    }
  | { readonly type: "admin"; readonly id: RequestId; readonly request: V["admin"] }
  /**
   * `late`: the extra response time, in milliseconds, of overloaded nodes. Default 0. `activeGroups`, only for the
   * timers "heartbeat" and "group-limit": the number of this node's groups that recently set either. Default 1.
   */
  | {
      readonly type: "timer";
      readonly timer: V["timer"];
      readonly late?: Millis;
      readonly activeGroups?: number;
    }
  /** Everything up to this write is durable on this node. */
  | { readonly type: "persisted"; readonly upTo: WriteId }
  /** The transport lost its connection to the peer. A hint, not a proof. */
  | { readonly type: "unreachable"; readonly peer: NodeId }
  /**
   * Wakes a quiesced group. Either a request for the group passed through this node without reaching this
   * machine, which then makes sure that there is a leader; or the node `reachable` has connected, and a
   * leader makes sure that its replica catches up.
   */
  | { readonly type: "wake"; readonly reachable?: NodeId }
  /**
   * The new membership and roles. Only for protocols without elections; the first input after `start`
   * (views.ts).
   */
  | { readonly type: "view"; readonly view: View }
  /** The nodes that get the log without counting for anything (read-replicas.ts). */
  | { readonly type: "readers"; readonly readers: readonly NodeId[] }
  /**
   * The state up to this index is durable in the state store: the log before it is no longer needed for
   * recovery.
   */
  | { readonly type: "compact"; readonly upTo: LogIndex }
  /** Answers `snapshot-load`. */
  | {
      readonly type: "snapshot-chunk";
      readonly peer: NodeId;
      readonly snapshot: SnapshotId;
      readonly chunk: SnapshotChunk;
    }
  | { readonly type: "snapshot-failed"; readonly peer: NodeId }
  /**
   * Answers `snapshot-store`: the chunk is durable. `installed`: it was the last one and the state is now the
   * snapshot's. `next` null and not installed: it could not be installed, and the transfer starts over.
   */
  | {
      readonly type: "snapshot-stored";
      readonly snapshot: SnapshotId;
      readonly next: Uint8Array | null;
      readonly installed: boolean;
    };

/** The outcome of a request that does not end in an `apply` or a `read-ready`. */
export type RequestOutcome<V extends Vocabulary> =
  | { readonly ok: true; readonly configuration?: V["configuration"] }
  | { readonly ok: false; readonly error: ErrorCode; readonly leader?: NodeId | null };

/**
 * A committed entry. `request` is present when this very process proposed it: its result answers that
 * request.
 */
export type Committed<V extends Vocabulary> =
  | {
      readonly kind: "command";
      readonly index: LogIndex;
      readonly command: Uint8Array;
      readonly request: RequestId | null;
      /** Another node proposed it, and waits for the result: see the input `executed`. */
      readonly frontEnd?: NodeId;
    }
  | { readonly kind: "noop"; readonly index: LogIndex }
  | {
      readonly kind: "configuration";
      readonly index: LogIndex;
      readonly configuration: V["configuration"];
      readonly request: RequestId | null;
    };

export type Effect<V extends Vocabulary> =
  | { readonly type: "persist"; readonly id: WriteId; readonly records: readonly V["record"][] }
  | { readonly type: "send"; readonly to: NodeId; readonly message: V["message"]; readonly after?: WriteId }
  | { readonly type: "apply"; readonly entries: readonly Committed<V>[] }
  /**
   * Another replica has applied the proposal before this one, with this result. At most once; the proposal
   * still ends in an `apply` or a `reply`.
   */
  | {
      readonly type: "answered";
      readonly id: RequestId;
      readonly index: LogIndex;
      readonly result: Uint8Array;
    }
  /**
   * The reads under `ids` may be served once this replica has applied `index`. With `validUntil` they rely on
   * a lease: the host re-reads its clock **after** executing them, and retries without a lease if it has
   * expired.
   */
  | {
      readonly type: "read-ready";
      readonly ids: readonly RequestId[];
      readonly index: LogIndex;
      readonly validUntil?: Millis;
    }
  | {
      readonly type: "reply";
      readonly id: RequestId;
      readonly outcome: RequestOutcome<V>;
      readonly after?: WriteId;
    }
  /**
   * The leader as known to this replica. Emitted again when this replica, as leader, becomes ready to serve.
   */
  | { readonly type: "leader"; readonly leader: NodeId | null; readonly epoch: number }
  | { readonly type: "set-timer"; readonly timer: V["timer"]; readonly min: Millis; readonly max: Millis }
  | { readonly type: "cancel-timer"; readonly timer: V["timer"] }
  /** Subscribes to the loss of these peers' connections: see H8. */
  | { readonly type: "watch"; readonly peers: readonly NodeId[] }
  /**
   * Requests the chunk at `cursor` of `snapshot`, or the first chunk of a new snapshot if `snapshot` is null.
   */
  | {
      readonly type: "snapshot-load";
      readonly peer: NodeId;
      readonly snapshot: SnapshotId | null;
      readonly cursor: Uint8Array;
    }
  /**
   * Stages a chunk beside the state. With `chunk.next === null` the snapshot replaces the state atomically.
   */
  | { readonly type: "snapshot-store"; readonly snapshot: SnapshotId; readonly chunk: SnapshotChunk }
  /** The peer has its snapshot, or no longer needs it: the host may release it. */
  | { readonly type: "snapshot-release"; readonly peer: NodeId }
  /** All members of the present view have everything that was acknowledged before it: see V3 in views.ts. */
  | { readonly type: "synchronised"; readonly epoch: number }
  /**
   * The current view's learner has caught up, and nothing commits without it from now on: see V2 in views.ts.
   */
  | { readonly type: "caught-up"; readonly epoch: number; readonly peer: NodeId }
  /**
   * This replica discards the last `count` entries of its log, which the group does not have. `entries` are
   * those still present in its log. `applied`: its state reflects them too, and is invalid until a snapshot,
   * perhaps of an earlier index, replaces it. Emitted before the write that discards them, and again after a
   * crash in between. A replica that starts with such a state emits this again, with no entries.
   */
  | {
      readonly type: "diverged";
      readonly count: number;
      readonly entries: readonly Committed<V>[];
      readonly applied: boolean;
    }
  /**
   * The peer has lost entries that it acknowledged, including `index`: its disk was rolled back. It must no
   * longer participate.
   */
  | { readonly type: "forgotten"; readonly peer: NodeId; readonly index: LogIndex };

/** Plain, JSON-compatible data. */
export type PlainData =
  | null
  | boolean
  | number
  | string
  | readonly PlainData[]
  | { readonly [key: string]: PlainData };

export interface Machine<V extends Vocabulary> {
  /** Synchronous, total, deterministic. Throws only `InvariantError`. */
  step(now: Millis, input: Input<V>): readonly Effect<V>[];
  /** For transcripts, checkers, `kvorum status` and the console. */
  status(): PlainData;
  /** Throws `InvariantError` when an invariant is broken. Cheap enough to run after every step in tests. */
  check(): void;
  /**
   * Records that, replayed alone, rebuild this machine's durable state. The log writes them before it frees a
   * segment.
   */
  checkpoint(): readonly V["record"][];
}

/**
 * How a protocol's messages and records become bytes. The result may refer to large payloads instead of
 * copying them. Decoding throws `CodecError` on anything malformed.
 */
export interface Codec<V extends Vocabulary> {
  /** The result begins with `before`, because prepending it later would copy the message. */
  encodeMessage(message: V["message"], before?: Uint8Array): Bytes;
  decodeMessage(bytes: Uint8Array): V["message"];
  encodeRecord(record: V["record"]): Bytes;
  decodeRecord(bytes: Uint8Array): V["record"];
}
