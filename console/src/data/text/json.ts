/**
 * Formats JSON token by token: parsing and printing would round numbers, reorder names and drop duplicates.
 */

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]|[^\s"{}[\],:]+/g;
/** Indenting without a bound would take quadratic space. */
export const MAX_INDENT = 20;

/** Returns why the text is not JSON, or null if it is. */
export function jsonProblem(text: string): string | null {
  try {
    JSON.parse(text);
    return null;
  } catch (error) {
    if (error instanceof SyntaxError) return error.message;
    throw error;
  }
}

export const compact = (json: string): string => json.match(TOKEN)!.join("");

export const isJsonDocument = (text: string): boolean => /^\s*[[{]/.test(text) && jsonProblem(text) === null;

export interface JsonLine {
  readonly depth: number;
  readonly tokens: string[];
  /** For a line that opens an object or array: the index of its closing line, and its number of members. */
  block?: { end: number; size: number };
}

export function linesOf(json: string): JsonLine[] {
  const lines: JsonLine[] = [];
  const open: NonNullable<JsonLine["block"]>[] = [];
  let follows: string | undefined;
  for (const token of json.match(TOKEN)!) {
    const isFirst = follows === "{" || follows === "[";
    const closes = token === "}" || token === "]";
    if (isFirst && !closes) open.push((lines.at(-1)!.block = { end: 0, size: 1 }));
    if (closes && !isFirst) open.pop()!.end = lines.length;
    if (follows === ",") open.at(-1)!.size++;
    if (follows === undefined || follows === "," || isFirst !== closes)
      lines.push({ depth: Math.min(open.length, MAX_INDENT), tokens: [] });
    lines.at(-1)!.tokens.push(token);
    follows = token;
  }
  return lines;
}

export const indented = (json: string): string =>
  linesOf(json)
    .map(
      ({ depth, tokens }) =>
        "  ".repeat(depth) + tokens.map((token) => (token === ":" ? ": " : token)).join(""),
    )
    .join("\n");
