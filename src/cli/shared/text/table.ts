/** Aligned tables for terminals: a dim header, two spaces between columns, nothing at the ends of lines. */
import type { Style } from "./style.ts";
import { width } from "./width.ts";

/** A title alone is a column that is aligned to the left. */
export type Column = string | { readonly title: string; readonly align?: "left" | "right" };

export const right = (title: string): Column => ({ title, align: "right" });

export const titleOf = (column: Column): string => (typeof column === "string" ? column : column.title);

/** One line per row, each ending in a newline. Cells may hold colours. */
export function table(
  columns: readonly Column[],
  rows: readonly (readonly string[])[],
  style: Style,
): string {
  const widths = columns.map((column, index) =>
    rows.reduce((most, row) => Math.max(most, width(row[index] ?? "")), width(titleOf(column))),
  );
  const line = (cells: readonly string[]) =>
    columns
      .map((column, index) => {
        const cell = cells[index] ?? "";
        const padding = " ".repeat(widths[index]! - width(cell));
        return typeof column !== "string" && column.align === "right" ? padding + cell : cell + padding;
      })
      .join("  ")
      .trimEnd();
  const header = line(columns.map(titleOf));
  return [style.dim(header), ...rows.map(line)].map((text) => `${text}\n`).join("");
}
