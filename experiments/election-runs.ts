/** Runs many election trials of one setting. Each has its own random stream, so it can be repeated alone. */
import { SimulatedRandom } from "../src/sim/simulated-random.ts";
import type { ElectionSetting, Statistic } from "./election-settings.ts";
import { runElectionTrial, type ElectionOptions } from "./election-trial.ts";
import { quantile, sample } from "./statistics.ts";

/** The thesis reports the worst of this many trials. */
const BATCH = 1000;

/** Enough points for a smooth curve, few enough for a small record. */
const POINTS = 200;

/** Milliseconds without a leader. */
export interface ElectionRuns extends Readonly<Record<Statistic, number>> {
  readonly trials: number;
  /** The least and the greatest among the batches' longest times. */
  readonly worstRange: readonly [number, number];
  /** Evenly spaced quantiles, which stand in for the whole sample. */
  readonly quantiles: readonly number[];
}

export function runElections(
  seed: string,
  options: ElectionOptions,
  trials: number,
  figure: ElectionSetting["figure"],
): ElectionRuns {
  const random = new SimulatedRandom(seed);
  const downtimes: number[] = [];
  const worst: number[] = [];
  for (let trial = 0; trial < trials; trial++) {
    const { elected, followed } = runElectionTrial(options, random.fork(trial));
    // The thesis' servers stopped the clock when they heard the new leader, its simulator when there was one.
    const downtime = figure === "wide-area" ? elected : followed;
    downtimes.push(downtime);
    if (trial % BATCH === 0) worst.push(downtime);
    else worst.push(Math.max(worst.pop()!, downtime));
  }
  const [all, longest] = [sample(downtimes), sample(worst)];
  return {
    trials,
    best: quantile(all, 0),
    mean: all.mean,
    median: quantile(all, 0.5),
    "99%": quantile(all, 0.99),
    "99.9%": quantile(all, 0.999),
    worst: quantile(longest, 0.5),
    worstRange: [quantile(longest, 0), quantile(longest, 1)],
    quantiles: Array.from({ length: POINTS }, (_, at) =>
      Number(quantile(all, (at + 1) / POINTS).toPrecision(3)),
    ),
  };
}
