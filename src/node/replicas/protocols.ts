/**
 * The table of replication protocols that a node can run. Their guarantees to users are in
 * core/replication/replications.ts.
 */
import { InvariantError } from "../../core/assert.ts";
import { CodecError } from "../../core/bytes.ts";
import { orNull } from "../../core/caught.ts";
import type { Replication } from "../../core/replication/replications.ts";
import { quorumCodec } from "../../protocols/quorum/index.ts";
import type { Opening } from "./host.ts";
import { openActive, openChain, openPrimary, openRaft } from "./log/open-ordered.ts";
import type { OrderedHost } from "./log/ordered-replica.ts";
import type { MergingHost } from "./merging/merging-replica.ts";
import { openMerging } from "./merging/open-merging.ts";
import { PaxosReplica } from "./per-key/paxos-replica.ts";
import {
  ACTIVE_RECORDS,
  CHAIN_RECORDS,
  MERGING_RECORDS,
  NO_RECORDS,
  PAXOS_RECORDS,
  PRIMARY_RECORDS,
  RAFT_RECORDS,
  type RecordFormat,
} from "./record-formats.ts";
import type { Replica } from "./replica.ts";

export interface Protocol {
  readonly format: RecordFormat;
  /** Returns a replica that is not started yet. */
  open(host: OrderedHost & MergingHost, opening: Opening): Replica;
}

export const PROTOCOLS: Readonly<Record<Replication, Protocol>> = {
  raft: { format: RAFT_RECORDS, open: openRaft },
  primary: { format: PRIMARY_RECORDS, open: openPrimary },
  chain: { format: CHAIN_RECORDS, open: openChain },
  active: { format: ACTIVE_RECORDS, open: openActive },
  gossip: { format: MERGING_RECORDS, open: openMerging },
  quorum: { format: MERGING_RECORDS, open: openMerging },
  paxos: { format: PAXOS_RECORDS, open: (host, opening) => new PaxosReplica(host, opening) },
  // The router hands its requests to the engine: src/node/replicas/external.ts.
  etcd: {
    format: NO_RECORDS,
    open: () => {
      throw new InvariantError("a keyspace in etcd has no replicas");
    },
  },
};

/** The message asks a node that has no replica of the group to stand in for one that has. */
export function invitesStandIn(message: Uint8Array): boolean {
  return orNull(CodecError, () => quorumCodec.decodeMessage(message))?.type === "hint";
}
