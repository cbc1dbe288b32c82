import { median } from "./statistics.mjs";

/** @typedef {string | number} Cell */

/** @typedef {Record<string, number>[]} Rounds The figures of each round of a measurement. */

/**
 * Tables for a terminal: the first column to the left, all others to the right.
 * @type {(header: Cell[], rows: Cell[][]) => string}
 */
export function table(header, rows) {
  const all = [header, ...rows].map((row) => row.map(String));
  const widths = header.map((_, i) => Math.max(...all.map((row) => row[i].length)));
  return all
    .map((row) =>
      row.map((cell, i) => (i === 0 ? cell.padEnd(widths[i]) : cell.padStart(widths[i]))).join("  "),
    )
    .join("\n");
}

/**
 * A table for the manual, which page.mjs takes from a benchmark's output.
 * @type {(header: Cell[], rows: Cell[][]) => string}
 */
export function markdown(header, rows) {
  const [first, ...others] = [header, ...rows].map((row) => `| ${row.join(" | ")} |`);
  return [first, `${"|---".repeat(header.length)}|`, ...others].join("\n");
}

/**
 * Three digits, or two below 100: more would be noise.
 * @param {number} number
 */
export const figure = (number) =>
  number.toLocaleString("en-US", { maximumSignificantDigits: number < 100 ? 2 : 3 });

/** @param {number} microseconds */
export const milliseconds = (microseconds) => figure(microseconds / 1000);

/**
 * A ratio to zero has no value. Short runs have them: /proc counts processor time in ticks of 10 ms.
 * @param {number} factor
 */
export const times = (factor) => (Number.isFinite(factor) ? `${factor.toFixed(2)}x` : "-");

/** @param {number} bytes */
export const mib = (bytes) => (bytes / 2 ** 20).toFixed(bytes < 10 * 2 ** 20 ? 1 : 0);

/** @param {number} number */
export const whole = (number) => Math.round(number).toLocaleString("en-US");

/**
 * The median, and the range if there are several numbers: "12 (9–14)".
 * @type {(numbers: number[], format?: (number: number) => Cell) => string}
 */
export function spread(numbers, format = whole) {
  const range = `(${format(Math.min(...numbers))}–${format(Math.max(...numbers))})`;
  return format(median(numbers)) + (numbers.length > 1 ? ` ${range}` : "");
}

/**
 * The spread of one field over all rounds.
 * @type {(rounds: Rounds, field: string, format?: (number: number) => Cell) => string}
 */
export function spreadOf(rounds, field, format = whole) {
  const numbers = rounds.map((round) => round[field]);
  return spread(numbers, format);
}

/**
 * The spread of a field's ratios to the reference in the same round.
 * @type {(rounds: Rounds, reference: Rounds, field: string) => string}
 */
export function ratioOf(rounds, reference, field) {
  const ratios = rounds.map((round, i) => round[field] / reference[i][field]);
  return spread(ratios, times);
}

/**
 * A row for each `[name, rounds]`. For each of `measures`, whose keys are titles and whose values are fields, it has
 * the
 * median and the ratio to the first row, each with its range.
 * @type {(title: string, measures: Record<string, string>, contenders: [name: string, rounds: Rounds][]) => string}
 */
export function comparisonTable(title, measures, contenders) {
  const [[, reference]] = contenders;
  const rows = contenders.map(([name, rounds], i) => [
    name,
    ...Object.values(measures).flatMap((field) => [
      spreadOf(rounds, field),
      i === 0 ? "" : ratioOf(rounds, reference, field),
    ]),
  ]);
  return table([title, ...Object.keys(measures).flatMap((measure) => [measure, ""])], rows);
}
