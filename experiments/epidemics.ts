/**
 * Generates docs/experiments/epidemics.md and its plot. All figures are measured anew and determined by the
 * seed.
 */
import { epidemicPage, type MeasuredEpidemic } from "./epidemic-page.ts";
import { epidemicPlot } from "./epidemic-plot.ts";
import { runEpidemics } from "./epidemic-runs.ts";
import { EPIDEMIC_SETTINGS, nameOf, type EpidemicSetting } from "./epidemic-settings.ts";

const SEED = "epidemics";

export interface EpidemicFiles {
  readonly page: string;
  readonly plot: string;
}

/** `thin` reduces a setting, for tests. `say` receives progress messages. */
export function measureEpidemics(
  say: (line: string) => void,
  thin: (setting: EpidemicSetting) => EpidemicSetting = (setting) => setting,
): EpidemicFiles {
  const measured = EPIDEMIC_SETTINGS.map(thin).map((setting): MeasuredEpidemic => {
    say(nameOf(setting));
    return { setting, runs: runEpidemics(`${SEED}/${nameOf(setting)}`, setting, setting.rumors) };
  });
  return { page: epidemicPage(SEED, measured), plot: epidemicPlot(measured) };
}
