/**
 * The scenarios that run a workload on a simulated cluster, as data. Each is made for a kind of bug: shorter
 * than those of a soak, with faults that come thick and fast.
 */
import type { FaultName } from "../../../src/sim/faults/table.ts";
import type { SimulationOptions } from "../../../src/sim/simulate.ts";
import type { WorkloadName } from "../../../src/sim/workloads/workloads.ts";
import type { SafeguardName } from "./safeguards.ts";

export interface Scenario {
  readonly meaning: string;
  readonly nodes: number;
  readonly workload: WorkloadName;
  readonly application?: NonNullable<SimulationOptions["application"]>;
  readonly clients: number;
  readonly shards: number;
  /** Milliseconds under faults. */
  readonly duration: number;
  readonly faults: readonly FaultName[];
  /** Milliseconds between two faults on average. */
  readonly interval: number;
  /** How long they last, as a part of what is usual. */
  readonly lasts: number;
  readonly cluster?: NonNullable<SimulationOptions["cluster"]>;
  /** A safeguard that would hide the bugs for which the scenario is made. */
  readonly without?: SafeguardName;
  /** Default: raft. */
  readonly replication?: SimulationOptions["replication"];
  readonly quorum?: NonNullable<SimulationOptions["quorum"]>;
  readonly ack?: NonNullable<SimulationOptions["ack"]>;
  readonly placement?: "range";
  readonly reshard?: true;
  readonly migrate?: NonNullable<SimulationOptions["migrate"]>;
  readonly readers?: NonNullable<SimulationOptions["readers"]>;
  readonly callAck?: NonNullable<SimulationOptions["callAck"]>;
}

const SHORT_LOGS = { compactAtBytes: 800, compactForcedAtBytes: 1500, snapshotChunkBytes: 200 };
const SLOW_DISKS = { syncLatency: { min: 5, max: 60 } };
const PARTITIONS = ["isolate", "halves", "one-way", "bridge", "ring"] as const satisfies FaultName[];
const CRASHES = ["crash", "power-off", "blackout", "crash-at-boundary"] as const satisfies FaultName[];
/** A leader learns late that it has lost its followers, who soon elect another: there are two for a while. */
export const OVERLAP = { electionTimeoutMin: 150, electionTimeoutMax: 1000, heartbeatInterval: 50 };
const USUAL = {
  nodes: 3,
  workload: "registers",
  clients: 6,
  shards: 2,
  duration: 5000,
  interval: 500,
  lasts: 0.4,
} as const;

/** Long enough for the promises that hold only after a grace period. */
const LASTING = { ...USUAL, workload: "idle", clients: 1, shards: 4, duration: 13_000, lasts: 1 } as const;

const MERGING = { ...USUAL, workload: "merging-counters", lasts: 0.4 } as const;
const UNEVEN_LINKS = {
  network: { delayMin: 1, delayMax: 60, dropProbability: 0.01, reorderProbability: 0.05 },
};
const READS_SEE_ALL = { replication: "quorum", quorum: { r: 2, w: 2, sloppy: false } } as const;

const RESHARDING = {
  ...USUAL,
  meaning: "a number of shards that changes all the time; crashes, partitions",
  reshard: true,
  shards: 2,
  faults: ["crash", "isolate", "pause"],
  interval: 1000,
  lasts: 0.2,
} as const;

const MOVING = {
  ...USUAL,
  meaning: "ranges that move all the time; crashes, partitions",
  placement: "range",
  shards: 3,
  faults: ["crash", "isolate", "pause"],
  interval: 1000,
  lasts: 0.2,
} as const;

const MISROUTED = {
  ...MOVING,
  meaning: "ranges that move all the time, while nodes route by an outdated catalog",
  faults: ["catalog-lag"],
  interval: 300,
} as const;

const MIGRATING = {
  ...USUAL,
  meaning: "a keyspace that migrates all the time; crashes, partitions",
  migrate: ["primary", "chain", "active"],
  faults: ["power-off", "isolate", "pause"],
  interval: 1000,
  lasts: 0.2,
} as const;

const OVER_SHARDS = {
  ...USUAL,
  shards: 4,
  clients: 8,
  faults: [...CRASHES, "isolate", "bridge", "pause"],
  lasts: 0.3,
  cluster: { limits: SHORT_LOGS, network: { delayMin: 1, delayMax: 10 } },
} as const;

export const SCENARIOS = {
  partitions: {
    ...USUAL,
    meaning: "partitions of every kind",
    clients: 8,
    faults: PARTITIONS,
    interval: 700,
    lasts: 0.6,
  },
  "late-commits": {
    ...USUAL,
    meaning: "disks that stall for longer than a request may take, so that writes commit after their timeout",
    duration: 2000,
    faults: ["stall"],
    cluster: { requestTimeout: 60, disk: SLOW_DISKS },
  },
  "retries-after-snapshots": {
    ...USUAL,
    meaning: "the typed client repeats its writes at leaders that have just installed a snapshot",
    workload: "retries",
    clients: 14,
    shards: 1,
    duration: 15_000,
    faults: ["crash", "isolate"],
    interval: 250,
    lasts: 0.25,
    cluster: { limits: { ...SHORT_LOGS, snapshotChunkBytes: 64 * 1024 } },
  },
  readers: {
    ...USUAL,
    meaning: "two distant read replicas; partitions, power failures",
    nodes: 5,
    readers: "fixed",
    faults: [...PARTITIONS, "power-off"],
  },
  "chain-readers": {
    ...USUAL,
    meaning: "a chain with two distant read replicas; partitions",
    nodes: 5,
    readers: "fixed",
    replication: "chain",
    duration: 2000,
    faults: PARTITIONS,
  },
  "real-link": {
    ...USUAL,
    meaning: "the real peer transport; partitions that outlast its connections",
    clients: 2,
    shards: 1,
    duration: 7000,
    // No crashes: a restarted node dials anew, which hides a link that has given up.
    faults: ["lasting-isolation"],
    lasts: 1,
    cluster: { realLink: true },
  },
  "paxos-retries": {
    ...USUAL,
    meaning: "the typed client and rival proposers on a few keys, over uneven links",
    replication: "paxos",
    workload: "retries",
    clients: 12,
    faults: ["crash", "bridge"],
    cluster: UNEVEN_LINKS,
  },
  "paxos-clocks": {
    ...USUAL,
    meaning: "values that expire, read through proposers whose clocks differ",
    replication: "paxos",
    workload: "expiry",
    faults: ["clock-jump"],
    cluster: { node: { maxClockSkew: Infinity } },
  },
  elections: {
    ...USUAL,
    meaning: "five nodes, slow links and disks, partitions and crashes: leaders that do not last",
    nodes: 5,
    shards: 8,
    faults: [...PARTITIONS, "power-off", "crash", "blackout"],
    interval: 250,
    lasts: 0.25,
    cluster: { network: { delayMin: 1, delayMax: 40 }, disk: { syncLatency: { min: 2, max: 60 } } },
  },
  "power-failures": {
    ...USUAL,
    meaning:
      "power failures of all machines, which then come back at different times; " +
      "slow disks that lose almost all that was not synced",
    clients: 8,
    duration: 7000,
    faults: ["blackout", "blackout", "power-off"],
    interval: 800,
    lasts: 0.5,
    cluster: { disk: { syncLatency: { min: 10, max: 100 }, survival: { whole: 0.05, torn: 0.15 } } },
  },
  "torn-writes": {
    ...USUAL,
    meaning: "power failures that tear what was not synced, slow disks",
    clients: 8,
    faults: CRASHES,
    interval: 400,
    lasts: 0.2,
    cluster: { disk: { ...SLOW_DISKS, sectorBytes: 32, survival: { whole: 0.1, torn: 0.8 } } },
  },
  restarts: {
    ...USUAL,
    meaning: "restarts, short logs in small segments that are freed soon",
    clients: 5,
    duration: 6000,
    faults: CRASHES,
    lasts: 0.2,
    cluster: { limits: { ...SHORT_LOGS, logSegmentBytes: 4096, logRetainBytes: 12_000 } },
  },
  alone: {
    ...USUAL,
    meaning: "a node alone, which has nobody to get its data from; restarts, short logs in small segments",
    nodes: 1,
    clients: 5,
    faults: CRASHES,
    lasts: 0.2,
    cluster: { limits: { ...SHORT_LOGS, logSegmentBytes: 4096, logRetainBytes: 12_000 } },
  },
  snapshots: {
    ...USUAL,
    meaning: "nodes that are away for so long that they need a snapshot, of many pieces",
    clients: 10,
    duration: 10_000,
    faults: ["power-off", "isolate", "crash"],
    interval: 800,
    lasts: 0.9,
    cluster: { limits: SHORT_LOGS },
  },
  lossy: {
    ...USUAL,
    meaning: "a network that loses, repeats and reorders, crashes, short logs",
    duration: 7000,
    faults: ["lossy", "slow", ...CRASHES],
    cluster: {
      network: { dropProbability: 0.01, duplicateProbability: 0.05, reorderProbability: 0.05 },
      limits: SHORT_LOGS,
    },
  },
  wipes: {
    ...USUAL,
    meaning: "machines without marks that lose their disks, and others that are cut off",
    duration: 6000,
    faults: ["wipe", "isolate", "power-off"],
    lasts: 0.3,
    without: "marks",
  },
  counters: {
    ...USUAL,
    meaning: "counters, with crashes and partitions",
    workload: "counters",
    faults: [...CRASHES, "isolate", "halves"],
    lasts: 0.2,
  },
  "unnumbered-counters": {
    ...USUAL,
    meaning: "counters without numbered writes, with crashes, partitions and frames that come twice",
    workload: "counters",
    faults: [...CRASHES, "isolate", "halves"],
    lasts: 0.2,
    without: "numbered-writes",
    cluster: { network: { duplicateProbability: 0.05 } },
  },
  connections: {
    ...USUAL,
    meaning: "Redis connections, while nodes crash, links break and frames are lost",
    workload: "connections",
    duration: 3000,
    faults: ["crash"],
    lasts: 0.2,
    cluster: { network: { delayMin: 1, delayMax: 5, resetProbability: 0.002, dropProbability: 0.005 } },
  },
  transactions: {
    ...USUAL,
    meaning: "transactions, with crashes and partitions",
    workload: "transactions",
    faults: [...CRASHES, "isolate"],
    lasts: 0.2,
  },
  bank: { ...OVER_SHARDS, meaning: "transfers between shards; crashes, partitions", workload: "bank" },
  lists: { ...OVER_SHARDS, meaning: "lists in several shards; crashes, partitions", workload: "lists" },
  moves: { ...OVER_SHARDS, meaning: "commands over several shards; crashes, partitions", workload: "moves" },
  migrating: MIGRATING,
  "migrating-appends": { ...MIGRATING, workload: "appends" },
  "unnumbered-migrating-appends": { ...MIGRATING, workload: "appends", without: "numbered-writes" },
  prefixes: {
    ...USUAL,
    meaning: "keyspaces are created over keys in use, and dropped; partitions, pauses",
    workload: "prefixes",
    faults: ["isolate", "bridge", "pause"],
    interval: 1000,
  },
  "moving-registers": { ...MOVING, workload: "registers" },
  "moving-scans": { ...MOVING, workload: "scans" },
  "misrouted-registers": MISROUTED,
  "misrouted-scans": { ...MISROUTED, workload: "scans" },
  "moving-retries": { ...MOVING, workload: "retries" },
  "moving-leases": { ...MOVING, workload: "leases" },
  "resharding-registers": RESHARDING,
  "moving-sets": { ...MOVING, workload: "sets" },
  "bank-with-resets": {
    ...OVER_SHARDS,
    meaning:
      "transfers between shards on slow links that break all the time: recovery races living coordinators",
    workload: "bank",
    duration: 10_000,
    faults: ["bridge", "pause"],
    interval: 2000,
    cluster: { network: { delayMin: 1, delayMax: 30, resetProbability: 0.005 } },
  },
  "bank-with-losses": {
    ...OVER_SHARDS,
    meaning: "transfers between shards on links that lose frames",
    workload: "bank",
    duration: 10_000,
    faults: ["lossy"],
    interval: 5000,
    cluster: { network: { dropProbability: 0.02 } },
  },
  "bank-on-primaries": {
    ...OVER_SHARDS,
    meaning: "a shard for each account, whose writes wait for the primary alone; crashes, partitions",
    workload: "bank",
    shards: 8,
    replication: "primary",
    ack: "primary",
  },
  retries: {
    ...USUAL,
    meaning: "the typed client over a bad network; crashes, partitions, short logs",
    workload: "retries",
    faults: [...CRASHES, "isolate", "halves", "slow"],
    lasts: 0.3,
    cluster: { limits: SHORT_LOGS, network: { delayMin: 1, delayMax: 30 } },
  },
  "stale-reads": {
    ...USUAL,
    meaning: "the typed client reads any replica; crashes, partitions, slow links",
    workload: "stale-reads",
    faults: [...CRASHES, "isolate", "halves", "slow"],
    lasts: 0.3,
    cluster: { network: { delayMin: 1, delayMax: 30 } },
  },
  "stale-reads-cut-off": {
    ...USUAL,
    meaning: "the typed client reads any replica; nodes are cut off for longer than the bound on staleness",
    workload: "stale-reads",
    faults: ["isolate"],
    lasts: 1,
  },
  watching: {
    ...USUAL,
    meaning: "watchers that wander from node to node; crashes, partitions, short logs and histories",
    workload: "watching",
    faults: [...CRASHES, "isolate", "halves"],
    lasts: 0.3,
    cluster: { limits: { ...SHORT_LOGS, watchHistoryChanges: 12 } },
  },
  queues: {
    ...USUAL,
    meaning: "producers and workers, while nodes crash",
    workload: "queues",
    faults: CRASHES,
    interval: 1500,
  },
  expiry: {
    ...USUAL,
    meaning: "values that expire, clocks that jump, restarts",
    workload: "expiry",
    faults: ["clock-jump", "crash", "isolate"],
    cluster: { node: { maxClockSkew: Infinity } },
    lasts: 0.3,
  },
  "clock-leaps": {
    ...USUAL,
    meaning: "values that expire, while one clock of three is wrong by minutes to a year",
    workload: "expiry",
    faults: ["clock-leap"],
    lasts: 0.1,
  },
  "lone-clock-leaps": {
    ...USUAL,
    meaning: "values that expire on a single node, which also starts with a wrong clock",
    nodes: 1,
    workload: "expiry",
    faults: ["clock-leap", "blackout"],
    lasts: 0.2,
  },
  "expiry-on-time": {
    ...USUAL,
    meaning: "values that expire, on disks so slow that the log is behind the clock; restarts",
    workload: "expiry",
    faults: ["crash", "isolate"],
    lasts: 0.3,
    cluster: { disk: SLOW_DISKS },
  },
  primaries: {
    ...USUAL,
    meaning: "a keyspace with a primary; partitions, crashes",
    replication: "primary",
    clients: 8,
    faults: [...PARTITIONS, ...CRASHES],
    lasts: 0.8,
    cluster: { raft: { lease: true } },
  },
  "own-acks": {
    ...USUAL,
    meaning:
      "a keyspace whose writes wait for the primary alone, unless they ask for all, " +
      "as each of these does; partitions, crashes",
    replication: "primary",
    ack: "primary",
    callAck: "all",
    clients: 8,
    faults: [...PARTITIONS, ...CRASHES],
    lasts: 0.8,
  },
  "primaries-far-away": {
    ...USUAL,
    meaning: "a keyspace with a primary; links as slow as half a lease, partitions",
    replication: "primary",
    clients: 8,
    duration: 8000,
    faults: [...PARTITIONS, "slow", "pause"],
    lasts: 0.8,
    cluster: { network: { delayMin: 1, delayMax: 70 }, raft: { lease: true } },
  },
  chains: {
    ...USUAL,
    meaning: "a keyspace whose replicas stand in a chain, on uneven links; partitions, crashes",
    replication: "chain",
    clients: 8,
    faults: [...PARTITIONS, ...CRASHES],
    lasts: 0.3,
    cluster: { network: { delayMin: 1, delayMax: 30 } },
  },
  "scripts-in-a-chain": {
    ...USUAL,
    meaning: "scripts that write undeclared keys, and reads along a chain",
    workload: "scripts",
    replication: "chain",
    clients: 8,
    faults: [...PARTITIONS, ...CRASHES],
    lasts: 0.3,
    cluster: { network: { delayMin: 1, delayMax: 30 } },
  },
  scripts: {
    ...USUAL,
    meaning: "scripts that use chance and run into limits; crashes",
    workload: "scripts",
    faults: CRASHES,
  },
  "primaries-cut-off": {
    ...USUAL,
    meaning: "a keyspace with a primary; nodes that are cut off for moments, again and again",
    replication: "primary",
    clients: 12,
    shards: 1,
    faults: ["isolate", "isolate", "one-way", "pause"],
    interval: 250,
    lasts: 0.15,
    cluster: { raft: { lease: true } },
  },
  "lost-writes": {
    ...USUAL,
    meaning: "a primary whose disk alone is enough, and that is cut off again and again",
    workload: "positions",
    replication: "primary",
    ack: "primary",
    clients: 10,
    shards: 3,
    faults: ["isolate"],
    interval: 400,
    lasts: 0.5,
  },
  "watchers-cut-off": {
    ...USUAL,
    meaning: "watchers that stay at a node that is cut off for long",
    workload: "watching",
    clients: 2,
    shards: 1,
    duration: 13_000,
    faults: ["lasting-isolation"],
    lasts: 1,
  },
  "primaries-in-outages": {
    ...USUAL,
    meaning: "five nodes, and a shard with a primary whose replicas go down one after the other",
    replication: "primary",
    nodes: 5,
    clients: 2,
    shards: 1,
    duration: 10_000,
    faults: ["outage"],
    interval: 400,
  },
  "chains-over-a-broken-link": {
    ...LASTING,
    meaning: "chains, and a link that stays broken between nodes that do not relay",
    without: "bridges",
    replication: "chain",
    nodes: 5,
    shards: 10,
    faults: ["broken-link"],
  },
  "broken-link": { ...LASTING, meaning: "raft, and a link that stays broken", faults: ["broken-link"] },
  "hung-disk": {
    ...LASTING,
    meaning: "raft, and a disk that hangs",
    duration: 16_000,
    faults: ["disk-hangs"],
  },
  "slow-node": {
    ...LASTING,
    meaning: "a chain, and one node that is slow by any degree",
    replication: "chain",
    shards: 1,
    duration: 17_000,
    faults: ["slow-disk", "slow-process"],
  },
  "lasting-isolation": {
    ...LASTING,
    meaning: "paxos on five nodes, two of which stay cut off",
    replication: "paxos",
    nodes: 5,
    faults: ["lasting-isolation"],
  },
  "gossip-counters": {
    ...MERGING,
    meaning: "counters that merge by gossip; uneven links, partitions, crashes",
    replication: "gossip",
    faults: [...PARTITIONS, ...CRASHES],
    cluster: UNEVEN_LINKS,
  },
  "list-pops": {
    ...USUAL,
    meaning: "clients wait for elements of lists while frames are lost and connections break",
    workload: "list-pops",
    faults: ["lossy"],
    shards: 1,
  },
  "unnumbered-list-pops": {
    ...USUAL,
    meaning: "list-pops without numbered writes, on links that break all the time",
    workload: "list-pops",
    faults: ["lossy"],
    shards: 1,
    without: "numbered-writes",
    cluster: { network: { delayMin: 1, delayMax: 10, resetProbability: 0.02 } },
  },
  streams: {
    ...USUAL,
    meaning: "consumers wait for entries of streams while frames are lost and connections break",
    workload: "streams",
    faults: ["lossy"],
    shards: 1,
  },
  "sorted-set-pops": {
    ...USUAL,
    meaning: "clients wait for elements of sorted sets while leaders stall or are cut off",
    workload: "sorted-set-pops",
    faults: ["pause", "isolate"],
    interval: 1500,
  },
  ledgers: {
    ...USUAL,
    meaning: "appends and proofs, while nodes crash",
    workload: "ledgers",
    duration: 2000,
    faults: CRASHES,
  },
  leases: {
    ...USUAL,
    meaning: "owners of locks that are paused and drift; leaders that stall or are cut off",
    workload: "leases",
    faults: ["pause", "isolate"],
    interval: 1500,
  },
  directory: {
    ...USUAL,
    meaning: "servers of a directory that are paused, cut off and killed; leaders that stall",
    workload: "directory",
    faults: ["pause"],
    interval: 4000,
  },
  "replicated-objects": {
    ...USUAL,
    meaning: "copies of objects that are killed, paused and cut off; lost replies, a new version",
    workload: "idle",
    application: "replicated-objects",
    clients: 3,
    faults: ["crash", "isolate"],
    interval: 2000,
  },
  "replicated-deploys": {
    ...USUAL,
    meaning: "rolling deploys of a changed replicated class, with copies that are killed, paused and cut off",
    workload: "idle",
    application: "replicated-deploys",
    clients: 3,
    faults: ["crash", "isolate"],
    interval: 2000,
  },
  "served-deploys": {
    ...USUAL,
    meaning: "deploys and rollbacks of a served class with named releases",
    workload: "idle",
    application: "served-deploys",
    clients: 3,
    faults: ["crash", "isolate"],
    interval: 2000,
  },
  "object-messages": {
    ...USUAL,
    meaning: "objects with messages and timers that sleep, move and are erased",
    workload: "idle",
    application: "object-messages",
    clients: 3,
    faults: ["crash", "isolate"],
    interval: 2000,
  },
  subscribers: {
    ...USUAL,
    meaning: "publishers and subscribers of every kind over uneven links; crashes, partitions",
    workload: "idle",
    application: "subscribers",
    clients: 4,
    faults: ["crash", "isolate", "pause"],
    interval: 800,
    cluster: { network: { delayMin: 1, delayMax: 15 } },
  },
  "subscribers-restarts": {
    ...USUAL,
    meaning: "subscribers at a node that is cut off while the others restart",
    workload: "idle",
    application: "subscribers",
    clients: 2,
    faults: ["crash", "crash", "isolate"],
    interval: 300,
    lasts: 0.3,
  },
  "object-tables": {
    ...USUAL,
    meaning: "tables whose owners die, while deploys add indexes and migrate rows",
    workload: "idle",
    application: "object-tables",
    clients: 3,
    faults: ["crash", "isolate"],
    interval: 2000,
  },
  "background-work": {
    ...USUAL,
    meaning: "generators in the background of objects whose owners are killed, paused, cut off and drained",
    workload: "idle",
    application: "background-work",
    clients: 3,
    faults: ["crash", "isolate"],
    interval: 2000,
  },
  "served-objects": {
    ...USUAL,
    meaning: "owners of objects that are killed, paused, cut off and drained; lost replies",
    workload: "idle",
    application: "served-objects",
    clients: 3,
    faults: ["crash", "isolate"],
    interval: 2000,
  },
  visitors: {
    ...USUAL,
    meaning: "pages whose lines break, and gateways and owners that are killed, paused and cut off",
    workload: "idle",
    application: "visitors",
    clients: 4,
    faults: ["crash", "isolate"],
    interval: 2000,
  },
  "named-views": {
    ...USUAL,
    meaning: "pages with named views and lists, during a deploy and while lines, gateways and owners fail",
    workload: "idle",
    application: "named-views",
    clients: 3,
    faults: ["crash", "isolate"],
    interval: 2000,
  },
  "leases-of-a-primary": {
    ...USUAL,
    meaning: "locks where a primary acknowledges alone, and is cut off or loses its power",
    workload: "leases",
    replication: "primary",
    ack: "primary",
    callAck: "all",
    faults: ["isolate", "power-off"],
    interval: 1000,
    lasts: 1,
  },
  "gossip-sets": {
    ...MERGING,
    meaning: "sets that merge by gossip; uneven links, partitions",
    workload: "merging-sets",
    replication: "gossip",
    faults: PARTITIONS,
    cluster: UNEVEN_LINKS,
  },
  "scaling-quorums": {
    ...MERGING,
    ...READS_SEE_ALL,
    meaning: "R + W > N without stand-ins, while the number of replicas changes; partitions",
    quorum: { sloppy: false },
    duration: 6000,
    interval: 400,
    lasts: 1,
    faults: ["set-replicas", "set-replicas", "isolate"],
  },
  pinning: {
    ...USUAL,
    meaning: "a keyspace is pinned to one of two regions",
    clients: 1,
    duration: 1500,
    faults: ["pin"],
  },
  "strict-quorums": {
    ...MERGING,
    ...READS_SEE_ALL,
    meaning: "R + W > N without stand-ins; slow disks, partitions, crashes",
    faults: [...PARTITIONS, ...CRASHES],
    cluster: { disk: SLOW_DISKS, network: { delayMin: 1, delayMax: 30 } },
  },
} as const satisfies Record<string, Scenario>;
