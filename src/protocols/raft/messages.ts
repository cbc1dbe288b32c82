/**
 * Raft's entries, messages, records and administrative requests. Section numbers refer to Ongaro's thesis.
 */
import type { NodeId } from "../../core/ids.ts";
import type {
  Effect,
  Input,
  LogIndex,
  Millis,
  RequestOutcome,
  SnapshotChunk,
  SnapshotId,
} from "../../core/replication/machine.ts";
import type { LogEntry, OrderedVocabulary } from "../../core/replication/ordered.ts";
import type { Configuration } from "./configuration.ts";

export type Entry = LogEntry;

interface VoteRequest {
  readonly type: "vote-request";
  /** The term to be elected in; for a pre-vote the term it *would* be. */
  readonly term: number;
  /** A pre-vote (9.6): changes nothing at the receiver. */
  readonly pre: boolean;
  /** The leader requested this election (3.10), so voters take part even if they heard it recently. */
  readonly transfer: boolean;
  readonly lastIndex: LogIndex;
  readonly lastTerm: number;
}

interface VoteResponse {
  readonly type: "vote-response";
  /** A granted pre-vote repeats the term asked for; everything else states the receiver's own. */
  readonly term: number;
  readonly pre: boolean;
  readonly granted: boolean;
  /** Only with a granted vote: for so long an earlier leader may still hold a lease (promises.ts). */
  readonly promised?: Millis;
}

/**
 * The leader asks that no later leader commit for `length`. `until` is the end of the lease that it gains,
 * counted from its election.
 */
interface PromiseRequest {
  readonly type: "promise-request";
  readonly term: number;
  readonly length: Millis;
  readonly until: Millis;
}

/** `until` repeats that of the request. */
interface PromiseResponse {
  readonly type: "promise";
  readonly term: number;
  readonly until: Millis;
}

interface Append {
  readonly type: "append";
  readonly term: number;
  /** Grows within a term; echoed in the answer. An answer proves contact at or after the round was opened. */
  readonly round: number;
  readonly prevIndex: LogIndex;
  readonly prevTerm: number;
  readonly commit: LogIndex;
  readonly entries: readonly Entry[];
}

/** Everything up to `match` equals the leader's log of this term and is durable at the sender. */
interface AppendAccepted {
  readonly type: "append-accepted";
  readonly term: number;
  readonly round: number;
  readonly match: LogIndex;
}

/**
 * The entry at `prevIndex` is missing or differs. `hintIndex` is where the leader may go on from if it knows
 * nothing of `hintTerm`: the first index of the conflicting term; `hintTerm` 0: the log is simply shorter
 * (5.3 of the paper).
 */
interface AppendRejected {
  readonly type: "append-rejected";
  readonly term: number;
  readonly round: number;
  readonly prevIndex: LogIndex;
  readonly hintIndex: LogIndex;
  readonly hintTerm: number;
}

interface Heartbeat {
  readonly type: "heartbeat";
  readonly term: number;
  readonly round: number;
  readonly commit: LogIndex;
}

/**
 * `matched` equals the leader's log, in memory; up to `durable` it is durable too. Tells the leader what got
 * lost.
 */
interface HeartbeatResponse {
  readonly type: "heartbeat-response";
  readonly term: number;
  readonly round: number;
  readonly matched: LogIndex;
  readonly durable: LogIndex;
}

/** The commit index has moved and there are no entries to carry the news. Not answered. */
interface Commit {
  readonly type: "commit";
  readonly term: number;
  readonly commit: LogIndex;
}

/** An offer to quiesce, which a follower whose log ends at `commit` may accept (quiescence.ts). */
interface Sleep {
  readonly type: "sleep";
  readonly term: number;
  readonly round: number;
  readonly commit: LogIndex;
}

/** The sender has quiesced, accepting the offer of this round. */
interface Asleep {
  readonly type: "asleep";
  readonly term: number;
  readonly round: number;
}

/** The sender of a message of an older term learns that it is behind. */
interface StaleTerm {
  readonly type: "stale-term";
  readonly term: number;
}

/** Start an election at once (3.10). */
interface TimeoutNow {
  readonly type: "timeout-now";
  readonly term: number;
}

/**
 * Identifies a follower's read-index request. Incarnations are counted durably, so that a response to a
 * request from before a restart is never taken for the response to a later one.
 */
export interface ReadId {
  readonly incarnation: number;
  readonly read: number;
}

/** A follower asks from which index it may serve linearizable reads (6.4). */
interface ReadIndex extends ReadId {
  readonly type: "read-index";
  readonly term: number;
  /** The leader may answer by its lease. */
  readonly lease: boolean;
}

/** `index` null: the asked replica cannot tell (it does not lead). */
interface ReadIndexResponse extends ReadId {
  readonly type: "read-index-response";
  readonly term: number;
  readonly index: LogIndex | null;
}

/** A piece of a snapshot (5). Without a chunk it only asks which piece is expected next. */
interface InstallSnapshot {
  readonly type: "snapshot";
  readonly term: number;
  readonly snapshot: SnapshotId;
  readonly snapshotTerm: number;
  readonly configuration: Configuration;
  readonly chunk: SnapshotChunk | null;
}

/** The sender expects the piece of `snapshot` that starts at `cursor` next. */
interface SnapshotResponse {
  readonly type: "snapshot-response";
  readonly term: number;
  readonly snapshot: SnapshotId;
  readonly cursor: Uint8Array;
}

export type RaftMessage =
  | VoteRequest
  | VoteResponse
  | PromiseRequest
  | PromiseResponse
  | Append
  | AppendAccepted
  | AppendRejected
  | Heartbeat
  | HeartbeatResponse
  | Commit
  | Sleep
  | Asleep
  | StaleTerm
  | TimeoutNow
  | ReadIndex
  | ReadIndexResponse
  | InstallSnapshot
  | SnapshotResponse;

/** A message of one type. */
export type MessageOf<T extends RaftMessage["type"]> = Extract<RaftMessage, { readonly type: T }>;

/**
 * What is durable (5.1 and 5.3 of the paper). Replayed in order, records rebuild a replica: see `recover`.
 */
export type RaftRecord =
  /** `incarnation` counts the incarnations of the process that have asked a leader for a read index. */
  | {
      readonly type: "hard-state";
      readonly term: number;
      readonly vote: NodeId | null;
      readonly incarnation: number;
    }
  /** No promise of this replica has more than `length` left, now or until the next such record. */
  | { readonly type: "promise"; readonly length: Millis }
  /** Replaces everything from `start` on: truncation and append in one record. */
  | { readonly type: "entries"; readonly start: LogIndex; readonly entries: readonly Entry[] }
  /**
   * The log starts after `index`. Entries after it stay if the log has an entry of that term at `index`;
   * otherwise a snapshot has replaced the whole log.
   */
  | {
      readonly type: "log-start";
      readonly index: LogIndex;
      readonly term: number;
      readonly configuration: Configuration;
    };

export type RaftTimer =
  | "election"
  | "heartbeat"
  | "transfer"
  | "commit"
  | "deferral"
  | "group-limit"
  | "readers";

export interface RaftVocabulary extends OrderedVocabulary {
  readonly message: RaftMessage;
  readonly record: RaftRecord;
  readonly timer: RaftTimer;
}

export type RaftInput = Input<RaftVocabulary>;
export type RaftEffect = Effect<RaftVocabulary>;
export type RaftOutcome = RequestOutcome<RaftVocabulary>;
