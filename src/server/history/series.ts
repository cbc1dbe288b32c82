/** The history of metrics as `/v1/history` gives it. The console shares this file, so it imports nothing. */

/** The resolutions that each node keeps, finest first, in milliseconds. */
export const RESOLUTIONS = [
  { name: "1s", step: 1000, kept: 15 * 60_000 },
  { name: "10s", step: 10_000, kept: 3 * 3_600_000 },
  { name: "1m", step: 60_000, kept: 24 * 3_600_000 },
] as const;

export type Resolution = (typeof RESOLUTIONS)[number];

/** The finest resolution that reaches `age` milliseconds back. */
export const resolutionFor = (age: number): Resolution =>
  RESOLUTIONS.find(({ kept }) => age <= kept) ?? RESOLUTIONS[2];

/** For larger clusters, only the total or a single node is returned. */
export const MAX_COMPARED_NODES = 16;

export const METRICS = {
  nodes: "How many nodes the point is made of.",
  reads: "Reads a second.",
  writes: "Writes and transactions a second.",
  refused: "Definite errors of the cluster, a second.",
  unknown: "Errors with an unknown outcome, a second.",
  invalid: "Errors of commands, such as a wrong type, a second.",
  readP50: "Median latency of reads, in milliseconds.",
  readP99: "Their 99th percentile.",
  readP999: "Their 99.9th percentile.",
  writeP50: "Median latency of writes, in milliseconds.",
  writeP99: "Their 99th percentile.",
  writeP999: "Their 99.9th percentile.",
  lag: "The most log entries that a replica was behind its leader, counted at the leader.",
  leading: "Groups led, at the end of the step.",
  loopDelay: "The longest delay of an event loop, in milliseconds.",
  cpu: "Processor time, in percent of one core.",
  memory: "Resident memory, in bytes.",
  heap: "JavaScript heap in use, in bytes.",
  diskUsed: "Bytes in data directories.",
  diskFree: "Free bytes on the fullest volume.",
} as const;

export type Metric = keyof typeof METRICS;

/** One value a step; null: unknown. */
export type Series = Readonly<Record<Metric, readonly (number | null)[]>>;

const NAMES = Object.keys(METRICS) as Metric[];

export function byMetric<T>(make: (metric: Metric) => T): Record<Metric, T> {
  const made = {} as Record<Metric, T>;
  for (const metric of NAMES) made[metric] = make(metric);
  return made;
}

export interface MetricsHistory {
  /** When the first step begins, in milliseconds since 1970. */
  readonly from: number;
  readonly step: number;
  readonly total: Series;
  readonly nodes: readonly {
    readonly name: string;
    readonly answered: boolean;
    readonly series: Series | null;
  }[];
}
