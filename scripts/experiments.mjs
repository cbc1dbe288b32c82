/** `npm run experiments [NAME…]`: runs experiments in the simulator, records their results and writes their pages. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { ensureInstalled, ROOT } from "./ensure.mjs";
import { EXPERIMENTS, renderExperiment, resultsFile } from "./experiment-pages.mjs";

/** @type {(key: string, value: unknown) => unknown} */
function rounded(key, value) {
  if (typeof value !== "number" || Number.isInteger(value)) return value;
  // JSON would turn it into null, which computes as 0.
  if (!Number.isFinite(value)) throw new RangeError(`the result "${key}" is ${value}`);
  return Number(value.toPrecision(6));
}

/**
 * JSON with a line for each row, so that a diff shows which measurements have changed.
 *
 * @param {Record<string, unknown[]>} tables
 */
function serialize(tables) {
  const parts = Object.entries(tables).map(
    ([name, rows]) => `"${name}": [\n${rows.map((row) => JSON.stringify(row, rounded)).join(",\n")}\n]`,
  );
  return `{\n${parts.join(",\n")}\n}\n`;
}

const wanted = process.argv.slice(2);
const unknown = wanted.filter((name) => !EXPERIMENTS.includes(name));
if (unknown.length > 0) {
  console.error(`no such experiment: ${unknown.join(", ")}. There are ${EXPERIMENTS.join(", ")}.`);
  process.exit(2);
}

ensureInstalled();

for (const name of wanted.length > 0 ? wanted : EXPERIMENTS) {
  const { measure } = await import(`../experiments/${name}.ts`);
  const start = performance.now();
  writeFileSync(resultsFile(name), serialize(measure(console.log)));
  console.log(`recorded in ${Math.round((performance.now() - start) / 1000)} s: ${resultsFile(name)}`);
  for (const [path, content] of await renderExperiment(name)) {
    writeFileSync(join(ROOT, path), content);
    console.log(`written: ${join(ROOT, path)}`);
  }
}
