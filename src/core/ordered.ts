/**
 * What a host, and the node around it, ask the machine of an ordered protocol between its steps, whichever protocol it is. The steps themselves
 * are the contract in machine.ts.
 */
import type { NodeId } from "./ids.ts";
import type { Ack, Codec, LogIndex, Machine, Millis, Vocabulary } from "./machine.ts";

/**
 * Who belongs to a group. Lists are in ascending order and without duplicates. While `outgoing` is not empty, every decision needs a majority
 * of `voters` and one of `outgoing`. A learner is no voter; it may still be an outgoing one.
 */
export interface Members {
  readonly voters: readonly NodeId[];
  readonly outgoing: readonly NodeId[];
  readonly learners: readonly NodeId[];
}

/** What a node asks of a group whose members decide for themselves who they are and who leads. */
export type GroupRequest =
  /** The complete new membership. Answered when it is committed and the old one has no say any more. */
  | { readonly type: "change"; readonly voters: readonly NodeId[]; readonly learners: readonly NodeId[] }
  /** Hands leadership to a voter. Answered when it leads. */
  | { readonly type: "transfer"; readonly to: NodeId };

/** Where several replicas propose: with the entry's term, the unique id of a request. */
export interface Ticket {
  readonly frontEnd: NodeId;
  readonly number: number;
  /** Nobody applies it before a majority has it durably. */
  readonly uniform: boolean;
}

/** One place in the log. Its index is implied by where it stands. `term`: of the leader that put it there. */
export type LogEntry =
  | {
      readonly kind: "command";
      readonly term: number;
      readonly command: Uint8Array;
      readonly ticket?: Ticket;
    }
  /** Says only that its leader leads. */
  | { readonly kind: "noop"; readonly term: number }
  | { readonly kind: "configuration"; readonly term: number; readonly configuration: Members };

/** What lies at or before the start is known by its last index and term only. */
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

/** How long writes were on the leader's disk alone after they were acknowledged, in milliseconds: of the latest ones, half of them no longer than `median`. */
export interface TimeAlone {
  readonly median: Millis;
  readonly longest: Millis;
}

export interface OrderedMachine<V extends OrderedVocabulary = OrderedVocabulary> extends Machine<V> {
  readonly role: string;
  readonly term: number;
  readonly leader: NodeId | null;
  /** Leads, and can serve reads. */
  readonly isReady: boolean;
  /** Has waited for a leader as long as others must be given: when the timer `election` fires next, it wants to lead. */
  readonly isImpatient: boolean;
  /** No timer runs and no lease is held until somebody asks. */
  readonly isAsleep: boolean;
  readonly commitIndex: LogIndex;
  readonly lastIndex: LogIndex;
  /** Up to here the log is compacted. */
  readonly logStart: LogIndex;
  /** What the log weighs in memory. */
  readonly logBytes: number;
  /** The log in memory, as it is now; for those who check it. */
  readonly log: LogView;
  /** The latest in the log, committed or not. */
  readonly configuration: Members;
  /** At the leader: how many entries each peer is behind, durably. Empty elsewhere. */
  peersLag(): ReadonlyMap<NodeId, number>;
  /** Only under views: members for which it has long waited in vain (V8 of views.ts). */
  stalledMembers?(): readonly NodeId[];
  /** At a leader whose writes need not be anywhere else. Null: nothing was written lately. */
  timeAlone?(): TimeAlone | null;
  /** Only where every member proposes: the index of the last barrier, which its host has to apply first. Null: it takes no requests now. */
  readonly frontEndFrom?: LogIndex | null;
}

/** A machine, and what its host has to know of its messages and records. */
export interface OrderedProtocol {
  readonly machine: OrderedMachine;
  readonly codec: Codec<OrderedVocabulary>;
  /** Only where there is a choice: what proposals wait for that do not say. May be changed at any time. */
  ack?: Ack;
  /** So many entries others may well have ordered before the leader has. Default 0. */
  readonly othersAhead?: number;
  /** By this message another node asks the leader for what its own clients want to read. */
  asksToRead(message: unknown): boolean;
  /** Also a replica that does not lead can serve linearizable reads. */
  readonly followersRead: boolean;
  /** Each replica that serves them has everything in its log that was acknowledged: the machine is told of reads that nothing unfinished concerns. */
  readonly logsAreComplete: boolean;
  /** Views say who is who, and answers need a lease: rule V5 of views.ts. */
  readonly hasViews: boolean;
  /** Nodes that speak an older version of the protocol between nodes do not know this message, and are not sent it. */
  sinceVersion(message: unknown): number;
}
