/** The protocol-independent status that each replica reports to operators and tools. */
import type { NodeId } from "../ids.ts";
import type { Millis, PlainData } from "./machine.ts";

export interface ReplicaDescription {
  readonly role: string;
  readonly term: number;
  readonly leader: NodeId | null;
  readonly lastIndex: number;
  /** Only under views: the term of the log's last entry. */
  readonly lastTerm?: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly voters: readonly NodeId[];
  /** While the voters change: the former ones, of whom a majority is still needed too. */
  readonly outgoing?: readonly NodeId[];
  readonly learners: readonly NodeId[];
  /** At the leader: how many entries each other voter or learner is behind. */
  readonly lag: Readonly<Record<string, number>>;
  /** At the leader: the same for each read replica that is connected. Absent if there is none. */
  readonly readerLag?: Readonly<Record<string, number>>;
  /** Protocol-specific details. */
  readonly detail: PlainData;
  /** Only where the keyspace merges: there is no leader then, and no term. */
  readonly merging?: MergingStatus;
}

export interface MergingStatus {
  /**
   * The root of its Merkle tree, in hexadecimal: replicas with the same root have the same, unless more was
   * written in between.
   */
  readonly root: string;
  /** When this replica last completed an anti-entropy exchange that it started, by holder. */
  readonly exchanges: readonly { readonly node: NodeId; readonly milliseconds: Millis }[];
  /** The holders with which it has begun and completed one since they were last connected. */
  readonly synced: readonly NodeId[];
}
