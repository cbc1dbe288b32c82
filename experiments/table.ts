// Table formatting for the experiments' pages.

type Row = readonly (string | number)[];

/** A Markdown table, its columns aligned to the right. With `labelled`, the first is aligned to the left. */
export function table(head: readonly string[], rows: readonly Row[], { labelled = false } = {}): string {
  const rule = head.map((_, at) => (labelled && at === 0 ? "---" : "---:"));
  return [head, rule, ...rows].map((cells) => `| ${cells.join(" | ")} |`).join("\n");
}

export const labelledTable = (head: readonly string[], rows: readonly Row[]): string =>
  table(head, rows, { labelled: true });

export const percent = (share: number, digits = 1): string => `${(100 * share).toFixed(digits)}%`;
