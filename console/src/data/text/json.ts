/** JSON is laid out token by token: parsing and printing it would round numbers, reorder names and drop duplicates. */

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]|[^\s"{}[\],:]+/g;
/** Indenting without a bound would take quadratic space. */
const DEEPEST_INDENT = 20;

/** Null: it is JSON. */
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

export function indented(json: string): string {
  let depth = 0;
  const line = (): string => `\n${"  ".repeat(Math.min(depth, DEEPEST_INDENT))}`;
  const laidOut = json.match(TOKEN)!.map((token, at, all) => {
    const follows = all[at - 1];
    const isFirst = follows === "{" || follows === "[";
    if (isFirst) depth++;
    if (token === "}" || token === "]") {
      depth--;
      return isFirst ? token : line() + token;
    }
    if (isFirst || follows === ",") return line() + token;
    return follows === ":" ? ` ${token}` : token;
  });
  return laidOut.join("");
}
