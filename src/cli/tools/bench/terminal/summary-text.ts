/** Formats a run's summary for a terminal. */
import { plural } from "../../../../core/text/plural.ts";
import { formatBytes, formatDuration } from "../../../../core/text/quantities.ts";
import type { Style } from "../../../shared/text/style.ts";
import { right, table } from "../../../shared/text/table.ts";
import { wrap } from "../../../shared/text/wrap.ts";
import type { Comparison } from "../generator/compare.ts";
import { wholeIntervals } from "../generator/recorder.ts";
import { type BenchSettings, WORKLOADS } from "../generator/settings.ts";
import { type BenchSummary, type CurvePoint, LATENCY_COLUMNS, latencyRows } from "../generator/summary.ts";
import { countText, latencyText } from "./figures.ts";

export function summaryText(summary: BenchSummary, style: Style, columns: number): string {
  const { ok, seconds, throughput, settings, intervals, curves } = summary;
  const parts: string[] = [
    `${style.bold("throughput")}  ${style.bold(`${countText(throughput)}/s`)}, ${countText(ok)} requests in ${formatDuration(seconds * 1_000)}${settings.rate === null ? "" : `, ${countText(settings.rate)}/s asked for`}\n`,
  ];
  const measured = wholeIntervals(intervals).filter(({ from }) => from >= 0);
  const rates = measured.map(({ from, to, ok: done }) => (1_000 * done) / (to - from));
  if (rates.length > 2) {
    const least = Math.min(...rates);
    const most = Math.max(...rates);
    parts.push(
      `            ${style.cyan(sparkline(rates, Math.max(20, columns - 40)))}  ${countText(least)} to ${countText(most)}/s\n`,
    );
  }
  parts.push("\n", latencyTable(summary, style));
  const plot = latencyPlot(curves[0]?.points ?? [], columns);
  if (plot.length > 0) parts.push("\n", ...plot.map((line) => `${line}\n`));
  if (summary.failures.length > 0) parts.push("\n", failureTable(summary, style));
  parts.push("\n", `${style.dim(generatorText(summary))}\n`);
  for (const warning of summary.warnings) {
    const [first, ...more] = wrap(warning, Math.max(40, Math.min(columns, 110) - 10));
    parts.push(`${style.yellow("warning:")} ${first!}\n`, ...more.map((line) => `         ${line}\n`));
  }
  return parts.join("");
}

/** Ratios to an earlier run, better ones green. */
export function comparisonText({ ratios, differences }: Comparison, file: string, style: Style): string {
  const shown = ratios.map(({ name, ratio, isRate }) => {
    const text = `${name} ×${ratio.toFixed(2)}`;
    if (Math.abs(ratio - 1) < NOTHING) return text;
    return ratio > 1 === isRate ? style.green(text) : style.red(text);
  });
  const apart =
    differences.length === 0
      ? ""
      : `${style.yellow("warning:")} that was another load: ${differences.join("; ")}\n`;
  return `\nagainst ${file}: ${shown.join("  ")}\n${apart}`;
}

/** The noise threshold: identical runs differ by up to this much. */
const NOTHING = 0.05;

/** Describes the run in one line. */
export function headline(settings: BenchSettings, where: string): string {
  const { workload, readRatio, clients, connections, pipeline, rate, keyspace, protocol } = settings;
  const reads = workload === "mixed" ? ` (${Math.round(100 * readRatio)}% reads)` : "";
  const at = settings.consistency === null ? "" : `, ${settings.consistency}`;
  const shared = connections === clients ? "" : ` over ${connections}`;
  const over =
    protocol === "typed"
      ? `${shared} typed ${connections === 1 ? "client" : "clients"}`
      : `${shared === "" ? "" : `${shared} connections`}, RESP`;
  const loop = rate === null ? "closed loop" : `open loop, ${countText(rate)}/s ${settings.arrivals}`;
  const deep = pipeline === 1 ? "" : `, ${pipeline} requests each`;
  return `${workload}${reads} on ${keyspace}${at} at ${where}: ${plural(clients, "caller")}${over}${deep}, ${loop}, ${formatBytes(settings.valueSize)} values, ${countText(settings.keys)} keys ${settings.distribution}`;
}

export const workloadList = (): string =>
  Object.entries(WORKLOADS)
    .map(([name, meaning]) => `  ${name.padEnd(6)} ${meaning}`)
    .join("\n");

function latencyTable(summary: BenchSummary, style: Style): string {
  const rows = latencyRows(summary, ["latency", "  once sent", "  failures"], countText, latencyText);
  return table(["", ...LATENCY_COLUMNS.map((title) => right(title.toUpperCase()))], rows, style);
}

function failureTable({ failures }: BenchSummary, style: Style): string {
  return table(
    ["ERROR", right("COUNT"), "EFFECT", "FIRST"],
    failures.map(({ code, count, definite, detail }) => [
      style.red(code),
      countText(count),
      definite ? "surely none" : "unknown",
      detail.length > 70 ? `${detail.slice(0, 69)}…` : detail,
    ]),
    style,
  );
}

function generatorText({ generator, settings }: BenchSummary): string {
  const { utilisation, lateness } = generator;
  const busy = `load generator busy ${Math.round(100 * utilisation)}% of the time`;
  if (lateness === null) return busy;
  const [median, , ninetyNine] = lateness.percentiles;
  const what = settings.rate === null ? "its alarms" : "requests sent";
  const most = ninetyNine!.latency === null ? "" : `, ${latencyText(ninetyNine!.latency)} at p99`;
  return `${busy}, ${what} ${latencyText(median!.latency)} late at p50${most}`;
}

// Plots of block characters.

const EIGHTHS = [" ", "▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"] as const;
const ROWS = 8;
const LABELS = [0, 50, 90, 99, 99.9, 99.99, 99.999];

/**
 * Plots latency by percentile, stretching the axis towards 100% as HdrHistogram does. No line has trailing
 * spaces.
 */
export function latencyPlot(curve: readonly CurvePoint[], columns: number): readonly string[] {
  const last = curve.at(-1);
  if (last === undefined || curve.length < 2) return [];
  const margin = 10;
  const width = Math.max(20, Math.min(72, columns - margin - 4));
  // In halvings of the distance to 100%.
  const length = depth(last.percent);
  const levels = Array.from({ length: width }, (_, column) => {
    const at = (length * column) / (width - 1);
    const point = curve.find(({ percent }) => depth(percent) >= at - 1e-9) ?? last;
    return Math.max(1, Math.round((ROWS * 8 * point.latency) / last.latency));
  });
  const rows = Array.from({ length: ROWS }, (_, index) => {
    const bottom = (ROWS - 1 - index) * 8;
    const label = index % 4 === 0 ? latencyText((last.latency * (ROWS - index)) / ROWS) : "";
    const bar = levels.map((level) => EIGHTHS[Math.min(8, Math.max(0, level - bottom))]!).join("");
    return `${label.padStart(margin)} ${index % 4 === 0 ? "┤" : "│"}${bar}`.trimEnd();
  });
  return [...rows, `${" ".repeat(margin + 1)}└${"─".repeat(width)}`, axis(length, width, margin)];
}

const depth = (percent: number): number => -Math.log2(1 - percent / 100);

function axis(length: number, width: number, margin: number): string {
  let line = " ".repeat(margin + 2);
  for (const percent of LABELS) {
    const column = Math.round(((width - 1) * depth(percent)) / length);
    const text = percent === 0 ? "0%" : `${percent}%`;
    const start = Math.max(margin + 2, margin + 2 + column - Math.floor(text.length / 2));
    if (column > width - 1 || start <= line.length - (percent === 0 ? 1 : 0)) continue;
    line = line.padEnd(start) + text;
  }
  return percentZero(line, margin);
}

/** The origin always has its label. */
function percentZero(line: string, margin: number): string {
  const at = margin + 2;
  return line.slice(at, at + 3).trim() === "" ? `${line.slice(0, at)}0%${line.slice(at + 2)}` : line;
}

/**
 * One character per value, scaled from 0 to the largest; a dot for an empty one. Longer series are thinned
 * out.
 */
export function sparkline(values: readonly number[], columns: number): string {
  const most = Math.max(...values);
  const step = Math.max(1, Math.ceil(values.length / columns));
  let line = "";
  for (let at = 0; at < values.length; at += step) {
    const some = values.slice(at, at + step);
    const mean = some.reduce((sum, value) => sum + value, 0) / some.length;
    line += mean === 0 ? "·" : EIGHTHS[Math.max(1, Math.round((8 * mean) / most))]!;
  }
  return line;
}
