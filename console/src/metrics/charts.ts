/** The chart definitions, and the lines that each takes from a history. */
import type { Metric, MetricsHistory, Series } from "../../../src/server/history/series.ts";
import { formatBytes, formatCompact, formatCount, formatDuration } from "../ui/format.ts";

export interface Unit {
  readonly format: (value: number) => string;
  /** The possible distances between ticks. Default: decimal ones. */
  readonly ticks?: number[];
  readonly isLogarithmic?: boolean;
}

const RATE: Unit = { format: (value) => `${formatCompact(value)}/s` };
const DURATION: Unit = { format: formatDuration };
/** On a linear axis one failover would flatten all else. */
const LATENCY: Unit = { ...DURATION, isLogarithmic: true };
const PERCENT: Unit = { format: (value) => `${formatCompact(value)}%` };
const BYTES: Unit = { format: formatBytes, ticks: Array.from({ length: 52 }, (_, i) => 2 ** i) };
const COUNT: Unit = {
  format: formatCount,
  ticks: Array.from({ length: 12 }, (_, i) => [1, 2, 5].map((digit) => digit * 10 ** i)).flat(),
};

export interface Chart {
  readonly title: string;
  readonly about: string;
  readonly unit: Unit;
  readonly metrics: Readonly<Record<string, Metric>>;
  /** The metrics are parts of a whole. */
  readonly adds?: boolean;
}

export const CHARTS: readonly Chart[] = [
  {
    title: "Throughput",
    about: "Requests, at the node where they came in",
    unit: RATE,
    metrics: { Reads: "reads", Writes: "writes" },
    adds: true,
  },
  {
    title: "Errors",
    about: "After an unknown outcome, a write may be done",
    unit: RATE,
    metrics: { Refused: "refused", Unknown: "unknown", Invalid: "invalid" },
    adds: true,
  },
  {
    title: "Read latency",
    about: "From arrival at a node to the reply",
    unit: LATENCY,
    metrics: { p50: "readP50", p99: "readP99", "p99.9": "readP999" },
  },
  {
    title: "Write latency",
    about: "Including replication and disks",
    unit: LATENCY,
    metrics: { p50: "writeP50", p99: "writeP99", "p99.9": "writeP999" },
  },
  {
    title: "Replication lag",
    about: "The slowest replica, as its leader sees it",
    unit: COUNT,
    metrics: { "Entries behind": "lag" },
  },
  {
    title: "Event loop",
    about: "While it is delayed, every request waits",
    unit: DURATION,
    metrics: { "Longest delay": "loopDelay" },
  },
  { title: "Processor", about: "100% is one core", unit: PERCENT, metrics: { Used: "cpu" } },
  {
    title: "Memory",
    about: "Of the nodes' processes",
    unit: BYTES,
    metrics: { Resident: "memory", Heap: "heap" },
  },
  {
    title: "Disk used",
    about: "Log and state in the data directories",
    unit: BYTES,
    metrics: { Used: "diskUsed" },
  },
  { title: "Disk free", about: "On the fullest volume", unit: BYTES, metrics: { Free: "diskFree" } },
  {
    title: "Leaders",
    about: "Of shards and of the system group",
    unit: COUNT,
    metrics: { "Groups led": "leading" },
  },
  {
    title: "Nodes",
    about: "Whose samples are in these charts",
    unit: COUNT,
    metrics: { Reporting: "nodes" },
  },
];

export interface Line {
  readonly label: string;
  readonly values: Series[Metric];
}

export const timesOf = ({ from, step, total }: MetricsHistory): number[] =>
  total.nodes.map((_, i) => from + i * step);

export const totalLines = ({ metrics }: Chart, { total }: MetricsHistory): Line[] =>
  Object.entries(metrics).map(([label, metric]) => ({ label, values: total[metric] }));

const ALL = "All";

/** The values by which nodes can be compared in a chart. */
export const choicesOf = ({ metrics, adds }: Chart): string[] => [
  ...(adds ? [ALL] : []),
  ...Object.keys(metrics),
];

export function nodeLines({ metrics }: Chart, { nodes, total }: MetricsHistory, choice: string): Line[] {
  const parts = choice === ALL ? Object.values(metrics) : [metrics[choice]!];
  return nodes.map(({ name, series }) => ({
    label: name,
    values: total.nodes.map((_, i) => {
      const known = parts.flatMap((metric) => series?.[metric][i] ?? []);
      return known.length === 0 ? null : known.reduce((sum, value) => sum + value);
    }),
  }));
}

/** A node has the same colour on every page. */
export type Palette = "series" | "node";

const COLORS = 6;
const DASHES = [[], [6, 2], [2, 2], [9, 2, 2, 2], [4, 5]];

/** Lines differ in their dashes too, so that none is told by colour alone. */
export const penOf = (
  index: number,
  palette: Palette,
): { readonly color: string; readonly dash: number[] } => ({
  color: `--${palette}-${(index % COLORS) + 1}`,
  dash: DASHES[index % DASHES.length]!,
});

export const show = ({ format }: Unit, value: number | null = null): string =>
  value === null ? "–" : format(value);
