/** Latencies in microseconds, in the histogram of the nodes with a scale that is exact to 1.1%. */
import { addHistograms, bucketOf, histogramOf, quantile } from "../../dist/node/calls/histogram.js";

const SCALE = { shortest: 1, perDoubling: 64, buckets: 40 * 64 };

export class Histogram {
  #counts = new Uint32Array(SCALE.buckets);
  #max = 0;

  /** @param {number} microseconds */
  record(microseconds) {
    this.#counts[bucketOf(microseconds, SCALE)]++;
    if (microseconds > this.#max) this.#max = microseconds;
  }

  /** Plain data for `summaryOf`, which may be sent to another process. */
  export() {
    return { ...histogramOf([...this.#counts]), max: this.#max };
  }
}

/**
 * The percentiles of exported histograms together.
 * @param {ReturnType<Histogram["export"]>[]} exported
 */
export function summaryOf(exported) {
  const sum = exported.reduce(addHistograms, histogramOf([]));
  const max = Math.max(...exported.map((each) => each.max));
  /** @param {number} share */
  const at = (share) => Math.min(quantile(sum, share, SCALE) ?? max, max);
  return { p50: at(0.5), p90: at(0.9), p99: at(0.99), p999: at(0.999), max };
}
