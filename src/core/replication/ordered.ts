/**
 * The queries that a host and its node make of any ordered protocol's machine between steps. The steps
 * themselves are specified in machine.ts.
 */
import type { NodeId } from "../ids.ts";
import type { Ack, Codec, LogIndex, Machine, Millis, Vocabulary } from "./machine.ts";

/**
 * A group's membership. Lists are ascending and without duplicates. While `outgoing` is not empty (joint
 * consensus), every decision needs a majority of `voters` and one of `outgoing`. A learner is not a voter,
 * but may still be an outgoing one.
 */
export interface Members {
  readonly voters: readonly NodeId[];
  readonly outgoing: readonly NodeId[];
  readonly learners: readonly NodeId[];
}

/** Administrative requests to a group that manages its own membership and leadership. */
export type GroupRequest =
  /** The complete new membership. Answered once it is committed and the old one no longer counts. */
  | { readonly type: "change"; readonly voters: readonly NodeId[]; readonly learners: readonly NodeId[] }
  /** Transfers leadership to a voter. Answered once that voter leads. */
  | { readonly type: "transfer"; readonly to: NodeId };

/** Where several replicas propose: with the entry's term, the unique id of a request. */
export interface Ticket {
  readonly frontEnd: NodeId;
  readonly number: number;
  /** No replica applies the entry before a majority has it durably. */
  readonly uniform: boolean;
}

/** A log entry; its index is implied by its position. `term` is that of the leader that appended it. */
export type LogEntry =
  | {
      readonly kind: "command";
      readonly term: number;
      readonly command: Uint8Array;
      readonly ticket?: Ticket;
    }
  /** A no-op that only asserts its leader's term. */
  | { readonly kind: "noop"; readonly term: number }
  | { readonly kind: "configuration"; readonly term: number; readonly configuration: Members };

/** A view of the log. Of the compacted prefix only the last index and term are known. */
export interface LogView {
  readonly startIndex: LogIndex;
  readonly lastIndex: LogIndex;
  readonly lastTerm: number;
  /** From `startIndex + 1` on. */
  readonly entries: readonly LogEntry[];
}

export interface OrderedVocabulary extends Vocabulary {
  readonly admin: GroupRequest;
  readonly configuration: Members;
}

/** How long recent acknowledged writes were durable only on the leader, in milliseconds. */
export interface TimeAlone {
  readonly median: Millis;
  readonly longest: Millis;
}

export interface OrderedMachine<V extends OrderedVocabulary = OrderedVocabulary> extends Machine<V> {
  readonly role: string;
  readonly term: number;
  readonly leader: NodeId | null;
  /** This replica leads and can serve reads. */
  readonly isReady: boolean;
  /**
   * This replica has waited the minimum time for a leader, and will campaign when the `election` timer next
   * fires.
   */
  readonly isReadyToCampaign: boolean;
  /** The group is quiesced: no timer runs and no lease is held until a request arrives. */
  readonly isQuiesced: boolean;
  readonly commitIndex: LogIndex;
  readonly lastIndex: LogIndex;
  /** Up to here the log is compacted. */
  readonly logStart: LogIndex;
  /** The log's size in memory. */
  readonly logBytes: number;
  /** The current in-memory log, for checkers. */
  readonly log: LogView;
  /** The latest configuration in the log, committed or not. */
  readonly configuration: Members;
  /** The round trip to the group's farthest member, which lengthens timeouts. */
  roundTrip: Millis;
  /**
   * Only where a leader has a lease of its own: how long that should still last whenever it is asked for.
   * Null, the default: some node may be too old to extend a lease.
   */
  setLeaseMargin?(margin: Millis | null): void;
  /** The machine was suspended until then: a lease that counts from an earlier time is void. */
  dropLease?(resumedAt: Millis): void;
  /** At the leader: how many entries each peer is behind, durably. Empty elsewhere. Omits readers. */
  peersLag(): ReadonlyMap<NodeId, number>;
  /** Like `peersLag`, for the read replicas. */
  readersLag(): ReadonlyMap<NodeId, number>;
  /** This is a read replica, and neither a member nor a learner (read-replicas.ts). */
  readonly isReader: boolean;
  /** Only under views: members that have made no progress for a long time (V8 of views.ts). */
  stalledMembers?(): readonly NodeId[];
  /**
   * Only at a leader that acknowledges writes before replicating them. Null if there were no recent writes.
   */
  timeAlone?(): TimeAlone | null;
  /**
   * Only where every member proposes: the index of the last barrier, which the host must apply before it
   * proposes. Null while this replica takes no requests.
   */
  readonly frontEndFrom?: LogIndex | null;
}

/** A machine, and what its host has to know of its messages and records. */
export interface OrderedProtocol {
  readonly machine: OrderedMachine;
  readonly codec: Codec<OrderedVocabulary>;
  /**
   * The default for proposals without an `ack`, in protocols that offer the choice. May be changed at any
   * time.
   */
  ack?: Ack;
  /** How many entries other replicas may order ahead of the leader. Default 0. */
  readonly othersAhead?: number;
  /** Whether the message is another node's request to the leader on behalf of its clients' reads. */
  asksToRead(message: unknown): boolean;
  /** Only under views: whether the message asks for a read index, which takes a lease to answer (N4). */
  asksForIndex?(message: unknown): boolean;
  /** Also a replica that does not lead can serve linearizable reads. */
  readonly followersRead: boolean;
  /**
   * Every replica that serves reads has all acknowledged entries in its log, so the machine is told which
   * reads are unaffected by pending entries.
   */
  readonly logsAreComplete: boolean;
  /** The same holds for the leader alone. Used between far nodes, where waiting for an entry takes long. */
  readonly leaderLogIsComplete?: boolean;
  /** Views assign the roles, and replies need a lease: rule V5 of views.ts. */
  readonly hasViews: boolean;
}
