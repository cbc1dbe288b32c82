/** Options for placement, and for detecting failed nodes, damaged data and harmful requests. */
import { z } from "zod";
import {
  DEFAULT_INTEGRITY,
  DEFAULT_MEMBERSHIP,
  DEFAULT_PLACEMENT,
  DEFAULT_TIMINGS,
} from "../../node/options.ts";
import { DEFAULT_QUARANTINE } from "../../node/replicas/quarantine/black-box.ts";
import { byteCount, duration, count, KIB, toggle } from "./kinds.ts";

export const raft = z.strictObject({
  electionTimeoutMin: duration(
    DEFAULT_TIMINGS.electionTimeoutMin,
    20,
    60_000,
    "Shortest time without a heartbeat after which a follower starts an election.",
  ),
  electionTimeoutMax: duration(
    DEFAULT_TIMINGS.electionTimeoutMax,
    20,
    120_000,
    "Longest such time; each election timeout is drawn at random between the two.",
  ),
  heartbeatInterval: duration(
    DEFAULT_TIMINGS.heartbeatInterval,
    5,
    30_000,
    "Interval between heartbeats of an idle leader.",
  ),
  lease: toggle(
    DEFAULT_TIMINGS.lease,
    "Serve linearizable reads under a lease, which saves a round trip to a majority, also in primary, " +
      "chain and active keyspaces. Reads can then be stale if a clock runs slow or stops unnoticed.",
  ),
});

export const placement = z.strictObject({
  leadersFollowWrites: toggle(
    DEFAULT_PLACEMENT.leadersFollowWrites,
    "Moves the leadership of a shard to the node that receives most of its requests; `kvorum explain` " +
      "gives the reason for each. Off: it stays with the preferred node. `kvorum settings` overrides it.",
  ),
  movesPerNode: count(
    DEFAULT_PLACEMENT.movesPerNode,
    0,
    256,
    "moves",
    "Moves of replicas that a node takes part in at a time; repairs get as many again. 0: none begins, " +
      "not even for a repair or a removal. `kvorum settings` overrides it.",
  ),
  snapshotRateBytes: byteCount(
    DEFAULT_PLACEMENT.snapshotRateBytes,
    64 * KIB,
    "Bytes a second that a node sends as snapshots to new and lagging replicas, all together. Each copy " +
      "of a `gossip`, `quorum` or `paxos` shard gets this divided by `placement.movesPerNode`. " +
      "`kvorum settings` overrides it.",
  ),
  replaceAfter: duration(
    DEFAULT_PLACEMENT.replaceAfter,
    0,
    2_592_000_000,
    "How long a node is down before its replicas are replaced on other nodes, if there are any; 0: never. " +
      "`kvorum settings` overrides it.",
  ),
});

export const integrity = z.strictObject({
  heal: toggle(
    DEFAULT_INTEGRITY.heal,
    "A node with damaged data discards them once the other nodes have a complete copy, and fetches them " +
      "again. Off: it refuses to serve and leaves the directory untouched.",
  ),
  trustCopy: toggle(
    DEFAULT_INTEGRITY.trustCopy,
    "Start from a copied data directory although the nodes that could confirm that it is the latest are " +
      "down. If it is not, acknowledged writes can be lost.",
  ),
  compareEvery: duration(
    DEFAULT_INTEGRITY.compareEvery,
    0,
    2_592_000_000,
    "How often the replicas of a shard are compared in the background (without writes, every 24th time); " +
      "0: only by `kvorum verify`. `kvorum settings` overrides it.",
  ),
  compareLoad: count(
    DEFAULT_INTEGRITY.compareLoad,
    1,
    100,
    "percent",
    "Share of each node's event loop that background comparison may take. `kvorum settings` overrides it.",
  ),
});

export const quarantine = z.strictObject({
  enabled: toggle(
    DEFAULT_QUARANTINE.enabled,
    "A request that ends or stalls this process is refused by all nodes from then on. Off: this node " +
      "reports no request, and still refuses those that others have.",
  ),
  stallAfter: duration(
    DEFAULT_QUARANTINE.stallAfter,
    500,
    3_600_000,
    "Processor time after which a request that holds the event loop is quarantined.",
  ),
  endAfter: duration(
    DEFAULT_QUARANTINE.endAfter,
    0,
    3_600_000,
    "Processor time after which such a request counts as endless, and the process kills itself to be " +
      "restarted; never before stallAfter. 0: it does not.",
  ),
  releaseAfter: duration(
    DEFAULT_QUARANTINE.releaseAfter,
    1000,
    2_592_000_000,
    "How long a request that has harmed this node stays quarantined.",
  ),
});

export const membership = z.strictObject({
  enabled: toggle(
    DEFAULT_MEMBERSHIP.enabled,
    "Nodes probe each other (SWIM); `kvorum members` shows the result. Use the same value on all nodes: a " +
      "node that answers no probes is reported as dead.",
  ),
  period: duration(
    DEFAULT_MEMBERSHIP.period,
    50,
    600_000,
    "Interval at which each node probes one other node.",
  ),
  directTimeout: duration(
    DEFAULT_MEMBERSHIP.directTimeout,
    10,
    299_000,
    "Time without an answer after which other nodes are asked to probe as well. Less than half of the period.",
  ),
  helpers: count(
    DEFAULT_MEMBERSHIP.helpers,
    0,
    16,
    "nodes",
    "Number of nodes that are asked to probe a node that did not answer.",
  ),
  suspicionFactor: count(
    DEFAULT_MEMBERSHIP.suspicionFactor,
    1,
    1_000,
    "periods",
    "Shortest time, in periods, that a suspected node has to refute before it is declared dead.",
  ),
});
