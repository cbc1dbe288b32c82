/** Makes the chart and the README's figures from the tables that `npm run bench` writes into the page on performance. */
import { readFileSync } from "node:fs";
import { escape, round, stylesheet } from "../../src/cli/tools/bench/plot/plot-style.ts";

/** Relative to the repository's root, where npm runs scripts and tests. */
const PAGE = "docs/reference/performance.md";
/** The rows of the table that get a panel. */
const LOADS = ["writes/s", "writes/s of 1 KiB", "reads/s"];
const LABEL = "Operations per second of Kvorum and other stores";

const NAMES_WIDTH = 130;
const PANEL_WIDTH = 230;
/** Leaves room for the figure after the longest bar. */
const BAR_WIDTH = 160;
const TOP = 36;
const ROW_HEIGHT = 24;

/** Matches the text between the comments `<!-- bench: NAME -->` and `<!-- end -->`. */
function blockIn(text: string, name: string): RegExp {
  const block = new RegExp(`(?<=<!-- bench: ${name} -->\\n)[^]*?(?=<!-- end -->)`);
  if (!block.test(text)) throw new Error(`the comment <!-- bench: ${name} --> is missing`);
  return block;
}

export function withBlock(text: string, name: string, content: string): string {
  return text.replace(blockIn(text, name), () => (content === "" ? "" : `\n${content}\n`));
}

/** The cells after the first. A table that is not measured yet has none. */
function cellsOf(page: string, table: string, row: string): readonly string[] {
  const block = blockIn(page, table).exec(page)![0];
  if (block === "") return [];
  const cells = new RegExp(`^\\| ${row} \\|(.*)\\|$`, "m").exec(block)?.[1];
  if (cells === undefined) throw new Error(`${PAGE}: the table "${table}" has no row "${row}"`);
  return cells.split("|").map((cell) => cell.trim());
}

const mediansOf = (page: string, table: string, row: string): readonly string[] =>
  cellsOf(page, table, row).map((cell) => cell.replace(/ \(.*\)/, ""));

/**
 * The median of a cell such as "392 (298–931)", in multiples of `unit`. It keeps a second digit only if the results
 * differ by no more than about three in that digit, or if dropping it would change the figure by over a quarter.
 */
function rounded(cell: string | undefined, unit = 1): string | undefined {
  if (!cell) return undefined;
  const figures = cell.match(/\d[\d,.]*/g)!.map((figure) => rateOf(figure) / unit);
  const [median, range] = [figures[0]!, Math.max(...figures) - Math.min(...figures)];
  const isSteady = Math.round(Math.log10(range)) < Math.floor(Math.log10(median));
  const rough = Number(median.toPrecision(1));
  return String(isSteady || Math.abs(rough - median) > median / 4 ? Number(median.toPrecision(2)) : rough);
}

export function readmeWithFigures(
  page = readFileSync(PAGE, "utf8"),
  readme = readFileSync("README.md", "utf8"),
): string {
  const [loaded, fresh, unloaded] = ["loaded", "new", "unloaded"].map((kind) =>
    rounded(cellsOf(page, "objects", `call an? ${kind} object`)[1]),
  );
  const [bullmq, own] = ["BullMQ \\S+ on", "the queue of"].map((queue) =>
    rounded(cellsOf(page, "queues", `${queue} Kvorum, 3 nodes`)[1]),
  );
  const pause = rounded(cellsOf(page, "failover", "`raft`")[0], 1_000);
  const redis = rounded(cellsOf(page, "peers", "\\*Kvorum reaches\\*")[1]);
  const times = redis === "1" ? "" : `${redis}x `;
  const lines = [
    redis &&
      `- Small writes reach about ${times}the rate of a Redis that syncs each write and waits for a replica.\n`,
    loaded &&
      `- Calls of loaded objects reach about ${loaded}x the rate at which PostgreSQL, with a synchronous standby, reads and\n` +
        `  updates a row. Calls of new objects reach about ${fresh}x, and those of unloaded ones ${unloaded}x.\n`,
    bullmq &&
      `- Lua scripts cost more than in Redis: BullMQ runs at about ${bullmq}x its rate on one Redis. Kvorum's own queue\n` +
        `  reaches about ${own}x.\n`,
    pause &&
      `- After \`kill -9\` of a leader, writes resume in about ${pause} s, or later if the cores are saturated.\n`,
  ];
  return withBlock(readme, "summary", lines.join(""));
}

export function comparisonPlot(page = readFileSync(PAGE, "utf8")): string {
  const stores = mediansOf(page, "peers", "load");
  const width = NAMES_WIDTH + PANEL_WIDTH * LOADS.length;
  const height = TOP + ROW_HEIGHT * stores.length + 10;
  const names = stores.map(
    (name, at) =>
      `<text x="${NAMES_WIDTH - 10}" y="${TOP + ROW_HEIGHT * at + 16}" text-anchor="end">${escape(name)}</text>`,
  );
  const panels = LOADS.map(
    (load, at) =>
      `<g transform="translate(${NAMES_WIDTH + PANEL_WIDTH * at} 0)">\n${panel(load, stores, mediansOf(page, "peers", load))}\n</g>`,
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
  if (!/^[\d,.]+$/.test(cell)) throw new Error(`${PAGE}: "${cell}" is not a rate such as 16,100`);
  return Number(cell.replaceAll(",", ""));
}
