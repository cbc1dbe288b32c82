/** Tables for a terminal: the first column to the left, all others to the right. */
export function table(header, rows) {
  const all = [header, ...rows].map((row) => row.map(String));
  const widths = header.map((_, i) => Math.max(...all.map((row) => row[i].length)));
  return all
    .map((row) =>
      row.map((cell, i) => (i === 0 ? cell.padEnd(widths[i]) : cell.padStart(widths[i]))).join("  "),
    )
    .join("\n");
}

/** A ratio to zero has no value. Short runs have them: /proc counts processor time in ticks of 10 ms. */
export const times = (factor) => (Number.isFinite(factor) ? `${factor.toFixed(2)}x` : "-");

export const mib = (bytes) => (bytes / 2 ** 20).toFixed(bytes < 10 * 2 ** 20 ? 1 : 0);
