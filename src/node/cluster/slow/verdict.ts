/** Decides from measurements how slow a node is, and to which others it gives way. Pure; the rules are in SPEC.md. */
import type { SlowDisk, SlowNode } from "../../../api/status.ts";
import type { NodeId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { LATE_MS } from "../../network/peers/loads.ts";

/** Slowness is a latency as a multiple of its limit. From 1 on, a disk is slow whatever the others do. */
export const LOG_LIMIT_MS: Millis = 150;
/** A node below this slowness costs clients too little to give way. */
const NOTICEABLE = 0.1;
/** The age of the oldest sample that counts. */
const WINDOW_MS: Millis = 5000;
const LASTING_MS: Millis = 1500;
/** Stalls that add up to this within the window are a slowness of 1. */
const STALLED_LIMIT_MS: Millis = 3000;
/** `Sample.syncs` of a log that is noticeably slow for a quarter of a second. */
const LATE_SYNCS_MS: Millis = NOTICEABLE * 250;
/** Another node counts as faster from the first ratio on, and until the ratio falls below the second. */
const FASTER_FROM = 4;
const FASTER_UNTIL = 2;
/** A process that works less than this share of its time is not held up by its own work. */
const LIGHT_WORK = 0.25;
/** The latency of a log that has been idle for this long raises no suspicion. */
const IDLE_MS: Millis = 1000;
/** The limit of the event loop's lag, which is the worst of a second rather than a usual wait. */
const LAG_LIMIT_MS: Millis = 1000;
/** Every write waits for the log, some commands wait for scans, and none waits for a flush. */
const LIMITS_MS = { log: LOG_LIMIT_MS, scans: 500, writes: 1000 };
/** Event-loop turns that an operation may have to wait for. A flush yields in each layer of the store. */
const TURNS = { log: 2, scans: 8, writes: 8 };

export const GAUGES = ["log", "scans", "writes"] as const;
export type Gauge = (typeof GAUGES)[number];

/** As `stalledTime` and `blockedTime` of the node's options, and as `Latency.totals` of its log. */
export type Totals = Readonly<Record<"stalled" | "blocked" | "sum" | "squares", number>>;

/** What a node measures at one moment. The gauges are as in `Latency`. */
export interface Reading extends Record<Gauge, { readonly current: Millis; readonly idleFor: Millis }> {
  readonly lag: Millis;
  readonly busy: number;
  /** At the previous reading, and at this one. */
  readonly before: Totals;
  readonly totals: Totals;
  /** False: only the limits for disks apply. */
  readonly compares: boolean;
  readonly isBackedUp: boolean;
  /** The node waits to join a view, and leads nothing. */
  readonly isReturning: () => boolean;
  readonly roundTripTo: (node: NodeId) => Millis;
}

export interface Sample {
  readonly at: Millis;
  /** The slowness of the log, without its waits for the node's own work. */
  readonly log: number;
  /** For how long the process has stood still since the sample before. */
  readonly stalled: Millis;
  /** The part of that which it spent in writes to its disk. */
  readonly blocked: Millis;
  /** Over the syncs since then: the slowness of each, without its waits for the event loop, times its duration. */
  readonly syncs: Millis;
  /** The worst slowness of the disk and the event loop, whatever its cause. */
  readonly worst: number;
}

export interface Speed {
  readonly slowness: number;
  /** The share of its time in which the node works. Absent before 1.3.0. */
  readonly busy?: number;
}

/** `isOver`: only earlier samples show it. */
export type Trouble = Speed & Pick<SlowNode, "cause"> & { readonly isOver?: boolean };

export interface Peer extends Speed {
  readonly roundTrip: Millis;
}

export const slownessOf = (reading: Reading, gauge: Gauge, lag: Millis = 0): number =>
  (reading[gauge].current - TURNS[gauge] * lag) / LIMITS_MS[gauge];

export function overLimit(reading: Reading): SlowDisk | null {
  const gauge = GAUGES.find((each) => slownessOf(reading, each, reading.lag) >= 1);
  if (gauge === undefined) return null;
  return { part: gauge === "log" ? "log" : "store", milliseconds: Math.round(reading[gauge].current) };
}

/** A returning node that lags alone has no work to excuse its lag (SN5). */
export const isUnsteady = ({ lag, isReturning }: Reading, peers: readonly Speed[]): boolean =>
  lag >= LATE_MS && peers.every((peer) => isStillFaster(peer, lag / LAG_LIMIT_MS)) && isReturning();

export function withSample(
  samples: readonly Sample[],
  at: Millis,
  reading: Reading,
  standsStill: boolean,
): Sample[] {
  const { lag, busy } = reading;
  const grown = (total: keyof Totals): number => reading.totals[total] - reading.before[total];
  const log = reading.log.idleFor >= IDLE_MS ? 0 : slownessOf(reading, "log", lag * busy);
  const stalled = standsStill ? at - (samples.at(-1)?.at ?? at) : grown("stalled");
  const excused = Math.max(TURNS.log * lag, stalled);
  const syncs = Math.max(0, grown("squares") - excused * grown("sum")) / LOG_LIMIT_MS;
  const worst = Math.max(lag / LAG_LIMIT_MS, ...GAUGES.map((gauge) => slownessOf(reading, gauge)));
  return [
    ...samples.filter((each) => at - each.at <= WINDOW_MS),
    { at, log, stalled, blocked: grown("blocked"), syncs, worst },
  ];
}

const quantile = (values: readonly number[], share: number): number =>
  values.toSorted((a, b) => a - b)[Math.floor(share * values.length)] ?? 0;

const spanOf = (samples: readonly Sample[]): Millis => (samples.at(-1)?.at ?? 0) - (samples[0]?.at ?? 0);

/** The fewest of the latest samples that span `LASTING_MS`, or all. */
function latest(samples: readonly Sample[]): readonly Sample[] {
  const first = samples.findLastIndex(({ at }) => samples.at(-1)!.at - at >= LASTING_MS);
  return samples.slice(Math.max(0, first));
}

type Wait = "stalled" | "blocked" | "syncs";

const sumOf = (samples: readonly Sample[], wait: Wait): Millis =>
  samples.reduce((sum, sample) => sum + sample[wait], 0);

/** Leaves out the worst sample, since any process or disk may stall once. */
const slownessBy = (samples: readonly Sample[], wait: Wait): number =>
  (sumOf(samples, wait) - Math.max(0, ...samples.map((sample) => sample[wait]))) /
  (wait === "syncs" ? WINDOW_MS : STALLED_LIMIT_MS);

/** Whether the node should ask the others how fast they are. */
export const isSuspect = (samples: readonly Sample[]): boolean =>
  Math.max(samples.at(-1)!.log, sumOf(samples, "stalled") / STALLED_LIMIT_MS, slownessBy(samples, "syncs")) >=
  NOTICEABLE;

/** What has lastingly slowed the node, if anything (SN1). A process that stalls makes its disk look slow too. */
export function troubleOf(samples: readonly Sample[], busy: number): Trouble | null {
  const recent = latest(samples);
  const stalled = samples.filter((sample) => sample.stalled > 0);
  const stalls =
    spanOf(stalled) + (stalled[0]?.stalled ?? 0) >= LASTING_MS ? slownessBy(samples, "stalled") : 0;
  const late = samples.filter((sample) => sample.syncs >= LATE_SYNCS_MS);
  const syncs = spanOf(late) >= LASTING_MS ? slownessBy(samples, "syncs") : 0;
  const logs = recent.map((sample) => sample.log);
  const log = spanOf(recent) >= LASTING_MS ? quantile(logs, 0.2) : 0;
  const slowness = Math.max(stalls, syncs, log);
  if (slowness < NOTICEABLE) return null;
  const isProcess =
    stalls >= Math.max(NOTICEABLE, syncs) && 2 * sumOf(samples, "blocked") < sumOf(samples, "stalled");
  const last = samples.at(-1)!;
  const goesOn = last.stalled > 0 || (!isProcess && (log >= NOTICEABLE || late.includes(last)));
  return { cause: isProcess ? "process" : "disk", slowness, busy, isOver: !goesOn };
}

/** What a node tells the others. It errs on the slow side, so that no node looks fast by chance (SN2). */
export function reportedSlowness(samples: readonly Sample[]): number {
  const recent = latest(samples).map(({ worst }) => worst);
  const overLimit = recent.filter((slowness) => slowness >= 1);
  return Math.max(
    quantile(recent, 0.5),
    recent.at(-1) ?? 0,
    ...overLimit,
    slownessBy(samples, "stalled"),
    slownessBy(samples, "syncs"),
  );
}

/** Whether the peer would do the node's work much faster (SN3). */
export function isMuchFaster(peer: Peer, { cause, slowness, busy = 0 }: Trouble): boolean {
  if (cause === "process" && busy > Math.max(LIGHT_WORK, peer.busy ?? 0)) return false;
  return FASTER_FROM * peer.slowness + peer.roundTrip / LOG_LIMIT_MS <= slowness;
}

/** Whether a node goes on giving way to a peer that has become slow too. */
export const isStillFaster = (peer: Speed, slowness: number): boolean =>
  FASTER_UNTIL * peer.slowness <= slowness;
