/** Runs many election trials of one setting. Each has its own random stream, so it can be repeated alone. */
import { unreachable } from "../src/core/assert.ts";
import { SimulatedRandom } from "../src/sim/simulated-random.ts";
import type { ElectionSetting, Statistic } from "./election-settings.ts";
import { runElectionTrial, type ElectionOptions } from "./election-trial.ts";
import { quantile, sample, type Sample } from "./statistics.ts";

/** The thesis reports the worst of this many trials. */
const BATCH = 1000;

export interface ElectionRuns {
  /** Milliseconds without a leader. */
  readonly downtime: Sample;
  /** The longest of each thousand trials, in order of length. */
  readonly worst: Sample;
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
  return { downtime: sample(downtimes), worst: sample(worst) };
}

export function statisticOf({ downtime, worst }: ElectionRuns, statistic: Statistic): number {
  switch (statistic) {
    case "mean":
      return downtime.mean;
    case "median":
      return quantile(downtime, 0.5);
    case "99%":
      return quantile(downtime, 0.99);
    case "99.9%":
      return quantile(downtime, 0.999);
    case "best":
      return quantile(downtime, 0);
    case "worst":
      return quantile(worst, 0.5);
    default:
      return unreachable(statistic);
  }
}
