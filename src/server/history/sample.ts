/** A node's measurements for one step, and their aggregation over time and across nodes. */
import type { Millis } from "../../core/replication/machine.ts";
import type { Vitals } from "../../node/report/report.ts";
import { addHistograms, quantile } from "../../node/calls/histogram.ts";
import { byMetric, type Metric, type Series } from "./series.ts";

export interface Sample extends Vitals {
  /** The time actually measured: less than a step after a start, more after a stall. */
  readonly covered: Millis;
  readonly nodes: number;
  readonly cpu: Millis;
  readonly loopDelay: Millis;
  readonly memory: number;
  readonly heap: number;
}

/** Null: the node did not run then. */
export type Samples = readonly (Sample | null)[];

const COUNTS = ["reads", "writes", "refused", "unknown", "invalid", "cpu"] as const;

function add(a: Sample, b: Sample, weightOfB: number, rest: Partial<Sample>): Sample {
  const sum = { ...b };
  for (const name of COUNTS) sum[name] = a[name] + b[name] * weightOfB;
  sum.readLatency = addHistograms(a.readLatency, b.readLatency);
  sum.writeLatency = addHistograms(a.writeLatency, b.writeLatency);
  sum.lag = Math.max(a.lag, b.lag);
  sum.loopDelay = Math.max(a.loopDelay, b.loopDelay);
  return Object.assign(sum, rest);
}

/** Merges consecutive samples: keeps the peaks, and the later sample's gauges. */
export const overTime = (earlier: Sample, later: Sample): Sample =>
  add(earlier, later, 1, { covered: earlier.covered + later.covered });

/** Rates add up, whatever time each has covered. */
export const overNodes = (a: Sample, b: Sample): Sample =>
  add(a, b, a.covered / b.covered, {
    covered: a.covered,
    nodes: a.nodes + b.nodes,
    leading: a.leading + b.leading,
    memory: a.memory + b.memory,
    heap: a.heap + b.heap,
    diskUsed: either(a.diskUsed, b.diskUsed, (x, y) => x + y),
    // Not the sum: nodes may share a volume, and the first that is full matters.
    diskFree: either(a.diskFree, b.diskFree, Math.min),
  });

export const either = <T>(a: T | null, b: T | null, both: (a: T, b: T) => T): T | null =>
  a === null || b === null ? (a ?? b) : both(a, b);

function valueOf(sample: Sample, metric: Metric): number | null {
  switch (metric) {
    case "reads":
    case "writes":
    case "refused":
    case "unknown":
    case "invalid":
      return (1000 * sample[metric]) / sample.covered;
    case "cpu":
      return (100 * sample.cpu) / sample.covered;
    case "readP50":
      return quantile(sample.readLatency, 0.5);
    case "readP99":
      return quantile(sample.readLatency, 0.99);
    case "readP999":
      return quantile(sample.readLatency, 0.999);
    case "writeP50":
      return quantile(sample.writeLatency, 0.5);
    case "writeP99":
      return quantile(sample.writeLatency, 0.99);
    case "writeP999":
      return quantile(sample.writeLatency, 0.999);
    default:
      return sample[metric];
  }
}

export const seriesOf = (samples: Samples): Series =>
  byMetric((metric) =>
    samples.map((sample) => {
      const value = sample && valueOf(sample, metric);
      return value && Math.round(value * 1000) / 1000;
    }),
  );
