/** Writes the values of objects as JavaScript prints them. They come as JSON with the tags of `richJson`. */
import { type JsonLine, MAX_INDENT } from "../data/text/json.ts";

/** A collection that fits into so many characters takes one line. */
const LINE_CHARACTERS = 80;

interface Collection {
  readonly open: string;
  readonly close: string;
  /** Each value with the tokens before it, such as its name. */
  readonly members: readonly (readonly [prefix: string[], value: unknown])[];
}

const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null && !Array.isArray(value);

const listOf = (open: string, values: unknown[], close: string): Collection => ({
  open,
  close,
  members: values.map((value) => [[], value]),
});

function shapeOf(value: unknown): string | Collection {
  if (Array.isArray(value)) return listOf("[", value, "]");
  if (!isRecord(value)) return JSON.stringify(value);
  const fields = Object.entries(value);
  const [tag, contents] = fields.length === 1 ? fields[0]! : [""];
  if (tag === "$undefined") return "undefined";
  if (tag === "$date" && contents === null) return "Invalid Date";
  if (typeof contents === "string") {
    if (tag === "$date" || tag === "$number") return contents;
    if (tag === "$bigint") return `${contents}n`;
    if (tag === "$bytes") return `Bytes(base64 ${contents})`;
  } else if (Array.isArray(contents)) {
    if (tag === "$set") return listOf(`Set(${contents.length}) {`, contents, "}");
    if (tag === "$map" && contents.every((entry) => Array.isArray(entry) && entry.length === 2)) {
      const members = contents.map(([key, each]): [string[], unknown] => [[textOf(key), " => "], each]);
      return { open: `Map(${contents.length}) {`, close: "}", members };
    }
  } else if (tag === "$map" && isRecord(contents) && typeof contents["class"] === "string") {
    const instance = shapeOf(contents["fields"] ?? {});
    if (typeof instance !== "string") return { ...instance, open: `${contents["class"]} {` };
  }
  return {
    open: "{",
    close: "}",
    members: fields.map(([name, each]) => [[JSON.stringify(name), ":"], each]),
  };
}

const joined = (tokens: readonly string[]): string =>
  tokens.map((token) => (token === ":" ? ": " : token)).join("");

function linesAt(
  depth: number,
  prefix: string[],
  value: unknown,
  width: number,
  lines: JsonLine[],
): JsonLine[] {
  const shape = shapeOf(value);
  const first: JsonLine = { depth, tokens: [...prefix, typeof shape === "string" ? shape : shape.open] };
  const start = lines.push(first);
  if (typeof shape === "string") return lines;
  shape.members.forEach(([name, member], at) => {
    if (at > 0) lines.at(-1)!.tokens.push(", ");
    linesAt(Math.min(depth + 1, MAX_INDENT), name, member, width, lines);
  });
  const end = lines.push({ depth, tokens: [shape.close] }) - 1;
  const size = shape.members.length;
  const whole = end - start === size ? lines.slice(start - 1).flatMap(({ tokens }) => tokens) : null;
  if (whole !== null && joined(whole).length <= width)
    lines.splice(start - 1, Infinity, { depth, tokens: whole });
  else first.block = { end, size };
  return lines;
}

const textOf = (value: unknown, prefix: string[] = []): string =>
  joined(linesAt(0, prefix, value, Infinity, [])[0]!.tokens);

export const valueLines = (json: string): JsonLine[] => linesAt(0, [], JSON.parse(json), LINE_CHARACTERS, []);

/** One text for each field of a row, so that a long field hides no other. */
export function fieldTexts(row: unknown): string[] {
  const shape = shapeOf(row);
  if (typeof shape === "string" || shape.members[0]?.[0][1] !== ":") return [textOf(row)];
  return shape.members.map(([[name], value]) => textOf(value, [name!.slice(1, -1), ":"]));
}
