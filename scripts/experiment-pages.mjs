/**
 * Each experiment has two halves in experiments/NAME.ts: `measure` runs it and returns plain data, which is
 * recorded in the repository, and `render` makes a page and a plot from that data at once.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./ensure.mjs";

export const EXPERIMENTS = [
  "chain",
  "contention",
  "elections",
  "epidemics",
  "merkle",
  "mesh",
  "quarantine",
  "regions",
  "rings",
  "staleness",
  "swim",
  "tails",
];

/** @param {string} name */
export const resultsFile = (name) => join(ROOT, "experiments/results", `${name}.json`);

/**
 * Renders the recorded results.
 *
 * @param {string} name
 * @returns {Promise<[path: string, content: string][]>} The page and its plot, by their paths from the root.
 */
export async function renderExperiment(name) {
  const { render } = await import(`../experiments/${name}.ts`);
  const { page, plot } = render(JSON.parse(readFileSync(resultsFile(name), "utf8")));
  return [
    [`experiments/${name}.md`, page],
    [`experiments/${name}.svg`, plot],
  ];
}
