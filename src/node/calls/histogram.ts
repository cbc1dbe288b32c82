/**
 * Latencies in logarithmic buckets, eight to a doubling, from 4 µs to 67 s. Unlike percentiles, histograms
 * can be added over time and over nodes. Nodes send them to each other, so the bounds must not change.
 */
import type { Millis } from "../../core/replication/machine.ts";

interface Scale {
  readonly shortest: Millis;
  readonly perDoubling: number;
  readonly buckets: number;
}

export const BUCKETS = 24 * 8;
/** The scale of nodes. Benchmarks bring a finer one. */
const SCALE: Scale = { shortest: 0.004, perDoubling: 8, buckets: BUCKETS };

/** The counts of the buckets from `first` on, without empty ones at either end. */
export interface Histogram {
  readonly first: number;
  readonly counts: readonly number[];
}

const EMPTY: Histogram = { first: 0, counts: [] };

export const bucketOf = (latency: Millis, { shortest, perDoubling, buckets } = SCALE): number =>
  Math.min(buckets - 1, Math.floor(perDoubling * Math.log2(Math.max(1, latency / shortest))));

export function histogramOf(buckets: readonly number[]): Histogram {
  const first = buckets.findIndex((count) => count > 0);
  if (first < 0) return EMPTY;
  return { first, counts: buckets.slice(first, buckets.findLastIndex((count) => count > 0) + 1) };
}

export function addHistograms(a: Histogram, b: Histogram): Histogram {
  if (a.counts.length === 0) return b;
  if (b.counts.length === 0) return a;
  if (a.first > b.first) return addHistograms(b, a);
  const offset = b.first - a.first;
  const counts = a.counts.slice();
  while (counts.length < offset + b.counts.length) counts.push(0);
  for (let i = 0; i < b.counts.length; i++) counts[offset + i]! += b.counts[i]!;
  return { first: a.first, counts };
}

/** The middle of the bucket, at nodes within 4.5% of the true value. Null: nothing was counted. */
export function quantile({ first, counts }: Histogram, share: number, scale = SCALE): Millis | null {
  let rank = Math.ceil(share * counts.reduce((sum, count) => sum + count, 0));
  const at = counts.findIndex((count) => (rank -= count) <= 0);
  return at < 0 ? null : scale.shortest * 2 ** ((first + at + 0.5) / scale.perDoubling);
}
