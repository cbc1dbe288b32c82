/** Draws `docs/reference/performance.svg` from the page's table of stores, for `npm run generate`. */
import { readFileSync } from "node:fs";
import { escape, round, stylesheet } from "../../src/cli/tools/bench/plot/plot-style.ts";

/** Relative to the repository's root, where npm runs scripts and tests. */
const PAGE = "docs/reference/performance.md";
/** The rows of the table that get a panel. */
const LOADS = ["writes, 64 connections", "writes of 1 KiB, 64 connections", "reads, 64 connections"];
const LABEL = "Operations per second of Kvorum and other stores";

const NAMES_WIDTH = 130;
const PANEL_WIDTH = 230;
/** Leaves room for the figure after the longest bar. */
const BAR_WIDTH = 160;
const TOP = 36;
const ROW_HEIGHT = 24;

export function comparisonPlot(page = readFileSync(PAGE, "utf8")): string {
  const stores = cellsOf(page, "load").map((name) => name.replaceAll("`", ""));
  const width = NAMES_WIDTH + PANEL_WIDTH * LOADS.length;
  const height = TOP + ROW_HEIGHT * stores.length + 10;
  const names = stores.map(
    (name, at) =>
      `<text x="${NAMES_WIDTH - 10}" y="${TOP + ROW_HEIGHT * at + 16}" text-anchor="end">${escape(name)}</text>`,
  );
  const panels = LOADS.map(
    (load, at) =>
      `<g transform="translate(${NAMES_WIDTH + PANEL_WIDTH * at} 0)">\n${panel(load, stores, cellsOf(page, load))}\n</g>`,
  );
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" role="img" aria-label="${LABEL}">
<title>${LABEL}</title>
<style>
${stylesheet()}
</style>
<rect class="paper" width="${width}" height="${height}"/>
${[...names, ...panels].join("\n")}
</svg>
`;
}

/** The cells after the first in the first table row that begins with `name`. */
function cellsOf(page: string, name: string): readonly string[] {
  const row = page.split("\n").find((line) => line.startsWith(`| ${name} |`));
  if (row === undefined) throw new Error(`${PAGE} has no row "${name}"`);
  return row
    .split("|")
    .slice(2, -1)
    .map((cell) => cell.trim());
}

/** Each panel has its own scale, which starts at zero. */
function panel(load: string, stores: readonly string[], cells: readonly string[]): string {
  const rates = cells.map(rateOf);
  const bars = rates.map((rate, at) => {
    const y = TOP + ROW_HEIGHT * at;
    const length = round((BAR_WIDTH * rate) / Math.max(...rates));
    const colour = stores[at]!.startsWith("Kvorum") ? "c3" : "c5";
    return `<rect class="point ${colour}" y="${y + 4}" width="${length}" height="16"/>
<text class="small" x="${round(length + 5)}" y="${y + 16}">${cells[at]}</text>`;
  });
  const axis = `<path class="axis" d="M0 ${TOP}v${ROW_HEIGHT * stores.length}"/>`;
  return [`<text class="title" y="24">${escape(load)}</text>`, ...bars, axis].join("\n");
}

function rateOf(cell: string): number {
  if (!/^[\d,]+\/s$/.test(cell)) throw new Error(`${PAGE}: "${cell}" is not a rate such as 16,100/s`);
  return Number(cell.replaceAll(/\D/g, ""));
}
