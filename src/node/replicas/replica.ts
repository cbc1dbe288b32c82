/** The kinds of replica on a node. */
import type { OrderedReplica } from "./log/ordered-replica.ts";
import type { MergingReplica } from "./merging/merging-replica.ts";
import type { PaxosReplica } from "./per-key/paxos-replica.ts";

export type Replica = OrderedReplica | MergingReplica | PaxosReplica;
