/** The columns that text takes on a terminal: two for a wide character, none for a colour or an accent. */
import measure from "fast-string-truncated-width";

export const width = (text: string): number => measure(text).width;

/** Ends with `…` if it had to be cut. The library's own cut can be too wide, and can split a character. */
export function cut(text: string, columns: number): string {
  if (width(text) <= columns) return text;
  const kept = [...text].slice(0, Math.max(columns - 1, 0));
  while (kept.length > 0 && width(kept.join("")) >= columns) kept.pop();
  return `${kept.join("")}…`;
}
