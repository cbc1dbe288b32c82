/** Measures how long a Raft group is without a leader. */
import { runElections, type ElectionRuns } from "./election-runs.ts";
import { electionPage, VARIANT_LIMIT_MS, type MeasuredVariant } from "./election-page.ts";
import { electionPlot } from "./election-plot.ts";
import {
  ELECTION_SETTINGS,
  ELECTION_VARIANTS,
  type ElectionSetting,
  type Statistic,
} from "./election-settings.ts";
import type { ElectionOptions } from "./election-trial.ts";
import type { Rendered, Say } from "./experiment.ts";

const SEED = "elections";
/**
 * Trials per variant: enough to tell an effect from noise. Trials that elect no leader are abandoned early.
 */
const VARIANT_TRIALS = 1000;

/** `scale` reduces the number of trials, for tests. */
export function measure(say: Say, scale = 1) {
  const trials = (full: number) => Math.max(10, Math.round(full * scale));
  const settings = ELECTION_SETTINGS.map((setting) => {
    say(nameOf(setting));
    return { name: nameOf(setting), ...run(setting, setting.options, trials(setting.trials)) };
  });
  const variants = ELECTION_VARIANTS.map((variant): MeasuredVariant => {
    say(variant.name);
    const cell = (name: string, statistic: Statistic) => {
      const setting = ELECTION_SETTINGS.find((one) => one.name === name)!;
      const isWide = setting.figure === "wide-area";
      const change = isWide ? variant.wideArea : variant.lan;
      if (change === undefined) return null;
      const limit = isWide ? setting.options.limit : VARIANT_LIMIT_MS;
      return run(setting, { ...setting.options, ...change, limit }, trials(VARIANT_TRIALS))[statistic];
    };
    return {
      name: variant.name,
      lan: [
        cell("150-151 ms", "median"),
        cell("150-155 ms", "median"),
        cell("150-200 ms", "99%"),
        cell("12-24 ms", "mean"),
      ],
      wideArea: [cell("1 of 5 failed", "mean"), cell("2 of 5 failed", "mean")],
    };
  });
  return { settings, variants };
}

export function render({ settings, variants }: ReturnType<typeof measure>): Rendered {
  const measured = ELECTION_SETTINGS.map((setting) => ({
    setting,
    runs: settings.find(({ name }) => name === nameOf(setting))!,
  }));
  return { page: electionPage(SEED, measured, variants), plot: electionPlot(measured) };
}

const nameOf = ({ figure, name }: ElectionSetting): string => `${figure}/${name}`;

function run(setting: ElectionSetting, options: ElectionOptions, trials: number): ElectionRuns {
  return runElections(`${SEED}/${nameOf(setting)}`, options, trials, setting.figure);
}
