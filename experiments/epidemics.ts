/** Measures how far a rumor gets, and with how much traffic. */
import { epidemicPage } from "./epidemic-page.ts";
import { epidemicPlot } from "./epidemic-plot.ts";
import { runEpidemics } from "./epidemic-runs.ts";
import { EPIDEMIC_SETTINGS, nameOf, type EpidemicSetting } from "./epidemic-settings.ts";
import type { Rendered, Say } from "./experiment.ts";

const SEED = "epidemics";

/** `thin` reduces a setting, for tests. */
export function measure(say: Say, thin = (setting: EpidemicSetting) => setting) {
  const settings = EPIDEMIC_SETTINGS.map(thin).map((setting) => {
    const name = nameOf(setting);
    say(name);
    return { name, ...runEpidemics(`${SEED}/${name}`, setting, setting.rumors) };
  });
  return { settings };
}

export function render({ settings }: ReturnType<typeof measure>): Rendered {
  const measured = EPIDEMIC_SETTINGS.map((setting) => ({
    setting,
    runs: settings.find(({ name }) => name === nameOf(setting))!,
  }));
  return { page: epidemicPage(SEED, measured), plot: epidemicPlot(measured) };
}
