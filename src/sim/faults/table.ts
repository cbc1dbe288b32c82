/**
 * The table of faults that can strike a simulated cluster: one row per fault, with the ranges that a
 * simulation draws from. Constant low-level faults are in `world/network-faults.ts` and
 * `world/disk-faults.ts`.
 */

/** Uniform in [from, to]. */
export interface Range {
  readonly from: number;
  readonly to: number;
}

/**
 * `lasting-` faults outlast every timeout and lease, so guarantees must hold during them, not just
 * afterwards.
 */
export type FaultArea =
  | "process"
  | "disk"
  | "network"
  | "clock"
  | "cluster"
  | "catalog"
  | "scaling"
  | "lasting-partition"
  | "lasting-outage"
  | "lasting-disk"
  | "starvation"
  | "slow-node"
  | "region";

interface FaultRow {
  readonly area: FaultArea;
  readonly meaning: string;
  /** The duration in milliseconds; 0 for an instantaneous fault. */
  readonly lasts: Range;
  /** The fault's magnitude. */
  readonly amount: Range & { readonly unit: string };
}

const NONE = { from: 0, to: 0, unit: "" };
const SHORT: Range = { from: 0, to: 3000 };
const LASTING: Range = { from: 15_000, to: 30_000 };
const MOMENT: Range = { from: 0, to: 0 };

export const FAULTS = {
  // Processes
  crash: {
    area: "process",
    meaning: "a process is killed and started again; what it wrote survives, synced or not",
    lasts: SHORT,
    amount: NONE,
  },
  stop: {
    area: "process",
    meaning: "a process is told to end, hands over what it has, and is started again",
    lasts: SHORT,
    amount: NONE,
  },
  "crash-at-effect": {
    area: "process",
    meaning: "a process dies right before the n-th thing it asks of its disk or its network from now on",
    lasts: SHORT,
    amount: { from: 1, to: 400, unit: "effects" },
  },
  "crash-at-callback": {
    area: "process",
    meaning: "a process dies between two things that it is told, the n-th from now on",
    lasts: SHORT,
    amount: { from: 1, to: 800, unit: "callbacks" },
  },
  pause: {
    area: "process",
    meaning: "a process stands still, and does not know it afterwards",
    lasts: SHORT,
    amount: NONE,
  },
  move: {
    area: "process",
    meaning: "a process ends and is started again at another address",
    lasts: SHORT,
    amount: NONE,
  },
  "move-all": {
    area: "process",
    meaning: "all processes end and are started again, each at another address",
    lasts: SHORT,
    amount: NONE,
  },
  // Disks
  "power-off": {
    area: "disk",
    meaning: "a machine loses its power: unsynced writes survive, are torn, or are lost, each by chance",
    lasts: SHORT,
    amount: NONE,
  },
  "crash-at-boundary": {
    area: "disk",
    meaning: "a machine loses its power at the n-th beginning or end of a write or sync from now on",
    lasts: SHORT,
    amount: { from: 1, to: 300, unit: "boundaries" },
  },
  blackout: {
    area: "disk",
    meaning: "all machines lose their power at once: what was acknowledged must be on disks, not in memories",
    lasts: SHORT,
    amount: NONE,
  },
  wipe: {
    area: "disk",
    meaning: "a machine comes back with an empty disk",
    lasts: SHORT,
    amount: NONE,
  },
  rollback: {
    area: "disk",
    meaning: "a volume goes back in time, to a snapshot that was taken while its node ran",
    lasts: SHORT,
    amount: { from: 0, to: 1000, unit: "milliseconds by which the snapshot is older than 2 s" },
  },
  "disk-full": {
    area: "disk",
    meaning: "a disk has room for so many bytes more; the files of the state store fit nothing at all",
    lasts: { from: 500, to: 5000 },
    amount: { from: 0, to: 20_000, unit: "bytes" },
  },
  "sync-error": {
    area: "disk",
    meaning: "a sync fails, and what it covered may be lost; the process is started again",
    lasts: SHORT,
    amount: NONE,
  },
  "write-error": {
    area: "disk",
    meaning: "a write fails with any part of it written; the process is started again",
    lasts: SHORT,
    amount: NONE,
  },
  "store-error": {
    area: "disk",
    meaning: "a write of the state store fails, done or not; the process is started again",
    lasts: SHORT,
    amount: NONE,
  },
  "read-error": {
    area: "disk",
    meaning: "reads fail now and then, also at a start; the machine is started again until it succeeds",
    lasts: SHORT,
    amount: { from: 0.01, to: 0.3, unit: "probability" },
  },
  stall: {
    area: "disk",
    meaning: "a disk is very slow, as when it collects garbage",
    lasts: { from: 200, to: 4000 },
    amount: { from: 20, to: 800, unit: "milliseconds an operation" },
  },
  "bit-flip": {
    area: "disk",
    meaning:
      "one bit of one file flips while a machine is off; the node notices it, and gets everything back from the others",
    lasts: SHORT,
    amount: { from: 0, to: 1, unit: "where, as a part of all bytes" },
  },
  "state-damage": {
    area: "disk",
    meaning:
      "the state store is damaged while a node runs; the node finds it, and gets everything back from the others",
    lasts: SHORT,
    amount: NONE,
  },
  misdirect: {
    area: "disk",
    meaning: "a write lands elsewhere in its file, and is reported as done; then the machine loses its power",
    lasts: SHORT,
    amount: { from: 50, to: 1000, unit: "milliseconds until the power is lost" },
  },
  // Networks
  isolate: {
    area: "network",
    meaning: "one node hears nobody and nobody hears it",
    lasts: SHORT,
    amount: NONE,
  },
  halves: {
    area: "network",
    meaning: "two parts do not hear each other",
    lasts: SHORT,
    amount: { from: 0, to: 1, unit: "where the cut goes" },
  },
  "one-way": { area: "network", meaning: "one node is not heard, but hears", lasts: SHORT, amount: NONE },
  bridge: {
    area: "network",
    meaning: "two parts that hear each other only through one node",
    lasts: SHORT,
    amount: NONE,
  },
  ring: {
    area: "network",
    meaning: "every node hears a majority, and no two the same one",
    lasts: SHORT,
    amount: NONE,
  },
  flapping: {
    area: "network",
    meaning: "one node is cut off and connected again, over and over",
    lasts: { from: 1000, to: 6000 },
    amount: { from: 50, to: 1200, unit: "milliseconds between changes" },
  },
  slow: {
    area: "network",
    meaning: "every frame takes long",
    lasts: SHORT,
    amount: { from: 10, to: 200, unit: "milliseconds at most" },
  },
  lossy: {
    area: "network",
    meaning: "frames are lost, repeated and overtaken, and connections break",
    lasts: SHORT,
    amount: { from: 0.01, to: 0.2, unit: "probability" },
  },
  // Partitions that last
  "broken-link": {
    area: "lasting-partition",
    meaning: "two nodes do not hear each other, and both reach all others",
    lasts: LASTING,
    amount: { from: 0, to: 1, unit: "where the link leads" },
  },
  "one-way-link": {
    area: "lasting-partition",
    meaning: "one node is not heard by one other, but hears it",
    lasts: LASTING,
    amount: { from: 0, to: 1, unit: "where the link leads" },
  },
  "lasting-bridge": {
    area: "lasting-partition",
    meaning: "two parts hear each other only through one node, for long",
    lasts: LASTING,
    amount: NONE,
  },
  "lasting-one-way": {
    area: "lasting-partition",
    meaning: "one node is not heard, but hears, for long",
    lasts: LASTING,
    amount: NONE,
  },
  "lasting-isolation": {
    area: "lasting-partition",
    meaning: "one node hears nobody and nobody hears it, for long",
    lasts: LASTING,
    amount: NONE,
  },
  // Disks that are alive and do not work
  "disk-hangs": {
    area: "lasting-disk",
    meaning: "a disk completes no operation, for long",
    lasts: LASTING,
    amount: NONE,
  },
  "disk-crawls": {
    area: "lasting-disk",
    meaning: "every operation of a disk is slow, for long",
    lasts: LASTING,
    amount: { from: 300, to: 3000, unit: "milliseconds an operation" },
  },
  "store-hangs": {
    area: "lasting-disk",
    meaning: "a state store completes no write or scan, for long, while the log works",
    lasts: LASTING,
    amount: NONE,
  },
  "store-crawls": {
    area: "lasting-disk",
    meaning: "every write and scan of a state store is slow, for long, while the log works",
    lasts: LASTING,
    amount: { from: 600, to: 3000, unit: "milliseconds an operation" },
  },
  "all-disks-slow": {
    area: "lasting-disk",
    meaning: "all disks are slow alike, for long",
    lasts: LASTING,
    amount: { from: 20, to: 300, unit: "milliseconds an operation" },
  },
  // Processors that are shared with too much else
  starve: {
    area: "starvation",
    meaning: "all processes get a turn only now and then, for long: timers fire late, and messages wait",
    lasts: { from: 30_000, to: 60_000 },
    amount: { from: 10, to: 250, unit: "milliseconds between turns" },
  },
  // One slow node of any degree, once in a history
  "slow-disk": {
    area: "slow-node",
    meaning: "every operation of one disk is slow, by any degree",
    lasts: LASTING,
    amount: { from: 0, to: 1, unit: "on a logarithmic scale from 2 ms to 30 s" },
  },
  "slow-process": {
    area: "slow-node",
    meaning: "one process stands still for a share of each period, which is from 10 ms to 3 s long",
    lasts: LASTING,
    amount: { from: 0.01, to: 0.99, unit: "of its time" },
  },
  // More than a cluster survives
  outage: {
    area: "lasting-outage",
    meaning: "one more replica of one shard loses its power for long, until a majority of them is down",
    lasts: LASTING,
    amount: NONE,
  },
  "wipe-in-outage": {
    area: "lasting-outage",
    meaning: "a replica of that shard loses its disk while machines are down; once in a history",
    lasts: SHORT,
    amount: NONE,
  },
  // Regions. A machine without a region counts as a region of its own.
  "region-down": {
    area: "region",
    meaning: "all machines of one region lose their power",
    lasts: { from: 500, to: 15_000 },
    amount: NONE,
  },
  "region-cut": {
    area: "region",
    meaning: "one region silently loses its links to the others; its nodes still hear each other",
    lasts: { from: 500, to: 15_000 },
    amount: NONE,
  },
  // Clocks
  "clock-jump": {
    area: "clock",
    meaning: "a wall clock jumps",
    lasts: MOMENT,
    amount: { from: -10_000, to: 10_000, unit: "milliseconds" },
  },
  "clock-leap": {
    area: "clock",
    meaning: "one machine's wall clock is far ahead or behind for a while, also across restarts",
    lasts: { from: 100, to: 16_000 },
    amount: { from: -1, to: 1, unit: "on a logarithmic scale from two minutes to a year" },
  },
  "clock-drift": {
    area: "clock",
    meaning: "a machine's clock goes too fast or too slow, within what leases allow for",
    lasts: { from: 1000, to: 10_000 },
    amount: { from: -0.045, to: 0.045, unit: "of its rate" },
  },
  freeze: {
    area: "clock",
    meaning: "a machine stands still with both its clocks, and hears of the others a moment after it wakes",
    lasts: { from: 500, to: 3000 },
    amount: { from: 20, to: 250, unit: "milliseconds until it is connected and its wall clock is right" },
  },
  // Membership
  "move-leaders": {
    area: "cluster",
    meaning: "a node is told to take over every shard that another one leads",
    lasts: MOMENT,
    amount: NONE,
  },
  "add-node": {
    area: "cluster",
    meaning: "an empty machine joins; removed ones stay off",
    lasts: MOMENT,
    amount: NONE,
  },
  "remove-node": {
    area: "cluster",
    meaning: "a node is removed from the cluster for good, if more than three are there",
    lasts: { from: 2000, to: 6000 },
    amount: NONE,
  },
  "keyspace-churn": {
    area: "cluster",
    meaning: "a keyspace is created and dropped again",
    lasts: { from: 100, to: 3000 },
    amount: { from: 1, to: 4, unit: "shards" },
  },
  "catalog-lag": {
    area: "catalog",
    meaning: "one node hears of no change of the catalog, while its shards and its clients go on",
    lasts: { from: 200, to: 4000 },
    amount: NONE,
  },
  // The size of the cluster
  "set-replicas": {
    area: "scaling",
    meaning: "a keyspace, or the system group, is told to have another number of replicas",
    lasts: MOMENT,
    amount: { from: 1, to: 6, unit: "replicas, rounded down" },
  },
  "scale-out": {
    area: "scaling",
    meaning: "an empty machine joins, whatever else is going on",
    lasts: MOMENT,
    amount: NONE,
  },
  "scale-in": {
    area: "scaling",
    meaning: "a node is drained and switched off, down to a single one",
    lasts: MOMENT,
    amount: NONE,
  },
  "lose-node": {
    area: "scaling",
    meaning:
      "once all shards have three replicas, a machine dies for good; it is removed after it was replaced",
    lasts: MOMENT,
    amount: NONE,
  },
  pin: {
    area: "scaling",
    meaning: "the keyspace is pinned to one of two regions",
    lasts: MOMENT,
    amount: NONE,
  },
} as const satisfies Record<string, FaultRow>;

export type FaultName = keyof typeof FAULTS;

export const FAULT_NAMES = Object.keys(FAULTS) as readonly FaultName[];

export const isFaultName = (name: string): name is FaultName => Object.hasOwn(FAULTS, name);

export const faultsOf = (...areas: readonly FaultArea[]): readonly FaultName[] =>
  FAULT_NAMES.filter((name) => areas.includes(FAULTS[name].area));
