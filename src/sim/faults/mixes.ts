/** Named fault mixes: which faults strike, how often, and in what environment. */
import { type FaultName, faultsOf } from "./table.ts";
import { threeRegions } from "../world/regions.ts";
import type { ClusterOptions } from "../simulated-cluster.ts";

interface Mix {
  readonly meaning: string;
  readonly faults: readonly FaultName[];
  /** Milliseconds between two strikes, on average. */
  readonly interval: number;
  /** Whether knobs are turned (knobs.ts). */
  readonly knobs: boolean;
  /** For a mix whose faults last: the milliseconds that a history needs to show their effects. */
  readonly duration?: number;
  /** Clients pause so many times longer than usual, so that a long history costs no more than a short one. */
  readonly slowdown?: number;
  /** For a mix that takes nothing away: the milliseconds for which a key may go unserved. */
  readonly maxStall?: number;
  /** The environment's settings for the whole run. */
  readonly world?: Pick<
    ClusterOptions,
    "network" | "disk" | "limits" | "siteOf" | "regionDelay" | "requestTimeout"
  >;
}

const CRASHES: readonly FaultName[] = [
  "crash",
  "stop",
  "crash-at-effect",
  "crash-at-callback",
  "crash-at-boundary",
  "power-off",
  "blackout",
  "pause",
];

/** Numbers of replicas change more often than machines come and go. */
export const SCALING: readonly FaultName[] = [
  ...faultsOf("scaling"),
  ...Array.from({ length: 5 }, () => "set-replicas" as const),
  "scale-out",
  "scale-out",
  "scale-in",
];

export const MIXES = {
  calm: { meaning: "no faults at all", faults: [], interval: 1000, knobs: false },
  crashes: {
    meaning: "processes and machines die at any moment and come back",
    faults: CRASHES,
    interval: 900,
    knobs: false,
  },
  blackouts: {
    meaning: "power failures on slow disks: what was acknowledged before it was synced is lost",
    faults: ["blackout", "power-off", "crash-at-boundary"],
    interval: 1500,
    knobs: false,
    world: { disk: { syncLatency: { min: 5, max: 60 } } },
  },
  partitions: {
    meaning: "every kind of partition, slow and lossy times",
    faults: faultsOf("network"),
    interval: 1200,
    knobs: false,
  },
  lossy: {
    meaning: "a network that loses, repeats and reorders, with logs so short that snapshots are the rule",
    faults: [...CRASHES, ...faultsOf("network"), "wipe"],
    interval: 1500,
    knobs: false,
    world: {
      network: {
        dropProbability: 0.01,
        duplicateProbability: 0.01,
        reorderProbability: 0.03,
        resetProbability: 0.0005,
      },
      limits: { compactAtBytes: 2000, compactForcedAtBytes: 6000, snapshotChunkBytes: 300 },
    },
  },
  disks: {
    meaning: "disks that fill up, fail, stall, lie and are lost",
    faults: faultsOf("disk"),
    interval: 1500,
    knobs: false,
  },
  clocks: {
    meaning: "clocks that jump, leap, drift and freeze, processes that stand still",
    faults: [...faultsOf("clock"), "pause", "isolate"],
    interval: 800,
    knobs: false,
  },
  leaps: {
    meaning: "clocks that are wrong by minutes to a year, also while machines start",
    faults: ["clock-leap", "clock-leap", "blackout", "crash", "move-leaders"],
    interval: 1500,
    knobs: false,
  },
  membership: {
    meaning:
      "nodes join and leave, disks are lost, leaders move, keyspaces come and go, and machines crash meanwhile",
    faults: [
      ...faultsOf("cluster"),
      ...faultsOf("cluster"),
      "wipe",
      "crash",
      "power-off",
      "isolate",
      "pause",
    ],
    interval: 1000,
    knobs: false,
  },
  everything: {
    meaning: "every fault that is over within seconds, and knobs turned",
    faults: faultsOf("process", "disk", "network", "clock", "cluster"),
    interval: 1000,
    knobs: true,
  },
  "lasting-partitions": {
    meaning: "broken links, one-way links, bridges and isolation that last for tens of seconds",
    faults: faultsOf("lasting-partition"),
    interval: 2000,
    knobs: false,
    duration: 40_000,
    slowdown: 4,
  },
  "lasting-outages": {
    meaning:
      "more than a shard survives: its replicas go down one after the other, a link breaks, a disk is lost",
    faults: ["outage", "outage", "outage", "wipe-in-outage", "broken-link"],
    interval: 5000,
    knobs: false,
    duration: 50_000,
    slowdown: 4,
  },
  "slow-disks": {
    meaning: "logs and stores that hang or crawl for tens of seconds, on one machine or on all",
    faults: faultsOf("lasting-disk"),
    interval: 2000,
    knobs: false,
    duration: 40_000,
    slowdown: 4,
  },
  regions: {
    meaning:
      "three regions 40 ms apart: one at a time is lost, while machines crash and join and leaders move",
    faults: [...faultsOf("region"), ...faultsOf("region"), "crash", "pause", "move-leaders", "add-node"],
    interval: 2000,
    knobs: false,
    duration: 30_000,
    world: threeRegions(40),
  },
  continents: {
    meaning: "three regions 150 ms apart, of which one at a time is lost",
    faults: faultsOf("region"),
    interval: 4000,
    knobs: false,
    duration: 40_000,
    world: threeRegions(150),
  },
  scaling: {
    meaning: "replicas and nodes come and go, while machines crash and the network is partitioned",
    faults: [...SCALING, ...SCALING, ...CRASHES, ...faultsOf("network")],
    interval: 500,
    knobs: false,
    duration: 12_000,
    slowdown: 3,
  },
  "scaling-everything": {
    meaning:
      "replicas and nodes come and go under every fault that is over within seconds, with knobs turned",
    faults: [
      ...SCALING,
      ...SCALING,
      ...SCALING,
      ...faultsOf("process", "disk", "network", "clock"),
      "move-leaders",
    ],
    interval: 500,
    knobs: true,
    duration: 12_000,
    slowdown: 3,
  },
  starved: {
    meaning: "all processors are starved for tens of seconds, and no key may go unserved for long",
    faults: faultsOf("starvation"),
    interval: 1000,
    knobs: false,
    duration: 25_000,
    slowdown: 4,
    maxStall: 15_000,
    world: { requestTimeout: 5000 },
  },
  "slow-node": {
    meaning:
      "one disk or process is slow by any degree, and after 6 s writers at other nodes keep their pace",
    faults: faultsOf("slow-node"),
    interval: 500,
    knobs: false,
    duration: 18_000,
    slowdown: 8,
  },
} as const satisfies Record<string, Mix>;

export type MixName = keyof typeof MIXES;

export const MIX_NAMES = Object.keys(MIXES) as readonly MixName[];

export const isMixName = (name: string): name is MixName => Object.hasOwn(MIXES, name);

export const mixOf = (name: MixName): Mix => MIXES[name];
