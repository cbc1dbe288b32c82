/**
 * The messages that a shipping replica exchanges with its source and its receivers, and its durable records. terms.ts
 * defines terms.
 */
import type { LogIndex, SnapshotChunk, SnapshotId } from "../../core/replication/machine.ts";
import type { LogEntry, OrderedVocabulary } from "../../core/replication/ordered.ts";
import type { Run } from "./history.ts";

/** The sender's term history. The receiver truncates what diverges from it, and answers with `have`. */
interface Follow {
  readonly type: "follow";
  readonly term: number;
  /** From 1 on, for each receiver; the answer repeats it. */
  readonly round: number;
  readonly runs: readonly Run[];
}

/** Entries behind `prevIndex`; without any it only tells the commit index. */
interface Append {
  readonly type: "append";
  readonly term: number;
  readonly prevIndex: LogIndex;
  readonly prevTerm: number;
  readonly commit: LogIndex;
  readonly entries: readonly LogEntry[];
}

/** The sender's log equals the receiver's up to `last`, and is durable up to `match`. */
interface Have {
  readonly type: "have";
  readonly term: number;
  /** The round of the `follow` that it answers; 0: it answers an `append`, or a snapshot. */
  readonly round: number;
  readonly match: LogIndex;
  readonly last: LogIndex;
  readonly commit: LogIndex;
  /** The sender has no state: it needs a snapshot, whatever the log has. */
  readonly needsSnapshot: boolean;
}

/** Asks for a `follow`: the sender has seen a gap, or has received none in this term. */
interface Lost {
  readonly type: "lost";
  readonly term: number;
}

/** A piece of a snapshot. Without a chunk it only asks which piece is expected next. */
interface SnapshotPiece {
  readonly type: "snapshot";
  readonly term: number;
  readonly snapshot: SnapshotId;
  /** The term history up to the snapshot's index. */
  readonly runs: readonly Run[];
  readonly chunk: SnapshotChunk | null;
}

/** The sender expects the piece of `snapshot` that starts at `cursor` next. */
interface SnapshotResponse {
  readonly type: "snapshot-response";
  readonly term: number;
  readonly snapshot: SnapshotId;
  readonly cursor: Uint8Array;
}

/** Tells the sender of a message that its view is outdated. */
interface Stale {
  readonly type: "stale";
  readonly term: number;
}

/** Asks for the commit index. The answer echoes `incarnation` and `question`. */
interface Question {
  readonly type: "question";
  readonly term: number;
  readonly incarnation: number;
  readonly question: number;
}

interface Answer {
  readonly type: "answer";
  readonly term: number;
  readonly incarnation: number;
  readonly question: number;
  readonly commit: LogIndex;
}

export type ShippingMessage =
  | Question
  | Answer
  | Follow
  | Append
  | Have
  | Lost
  | SnapshotPiece
  | SnapshotResponse
  | Stale;

/** A message of one type. */
export type MessageOf<T extends ShippingMessage["type"]> = Extract<ShippingMessage, { readonly type: T }>;

/** What is durable. Replayed in order, records rebuild a shipping replica: see `recover`. */
export type ShippingRecord =
  | { readonly type: "term"; readonly term: number }
  /** Replaces everything from `start` on: truncation and append in one record. */
  | { readonly type: "entries"; readonly start: LogIndex; readonly entries: readonly LogEntry[] }
  /**
   * The log starts after `index`, and consists of `runs` up to there. Entries after it stay if the log has
   * that entry; otherwise a snapshot has replaced the whole. `needsSnapshot`: there is no state.
   */
  | {
      readonly type: "log-start";
      readonly index: LogIndex;
      readonly runs: readonly Run[];
      readonly needsSnapshot: boolean;
    }
  /**
   * A snapshot of `index` is about to replace the state. On recovery, the state's index shows whether it did.
   */
  | { readonly type: "installing"; readonly index: LogIndex; readonly runs: readonly Run[] }
  /** See questions.ts. */
  | { readonly type: "incarnation"; readonly incarnation: number };

export type ShippingTimer = "retry" | "commit";

/** `Own`: the messages that a protocol adds. */
export interface ShippingVocabulary<Own = never> extends OrderedVocabulary {
  readonly message: ShippingMessage | Own;
  readonly record: ShippingRecord;
  readonly timer: ShippingTimer;
}
