/** A value being edited. Unmodified text always converts back to exactly the original bytes. */
import { type Bytes, hexOf, parseHex } from "./bytes.ts";
import { compact, indented, isJsonDocument, jsonProblem } from "./json.ts";

export type Format = "text" | "json" | "hex";

export interface Draft {
  readonly source: Bytes;
  readonly format: Format;
  readonly text: string;
  readonly isTouched: boolean;
}

/** A text area turns every line ending into LF, which can be undone only if all were alike. */
const usesCrLf = (source: Bytes): source is string =>
  typeof source === "string" && source.includes("\r\n") && !/(?<!\r)\n/.test(source);

function textOf(source: Bytes): string | null {
  if (typeof source !== "string") return null;
  const text: string = usesCrLf(source) ? source.replaceAll("\r\n", "\n") : source;
  return /[^\P{Cc}\n\t]/u.test(text) ? null : text;
}

const isOneLine = (source: Bytes): boolean => typeof source === "string" && !source.includes("\n");

function bestFormat(source: Bytes): Format {
  const text = textOf(source);
  if (text === null) return "hex";
  return isJsonDocument(text) ? "json" : "text";
}

function checked(json: string): string {
  const problem = jsonProblem(json);
  if (problem !== null) throw new Error(`This is not JSON: ${problem}.`);
  return json;
}

/** Throws if the format cannot show it. */
export function draftOf(source: Bytes, format = bestFormat(source)): Draft {
  const text = format === "hex" ? hexOf(source) : textOf(source);
  if (text === null) throw new Error("These bytes are not plain text: only hex shows them without loss.");
  const isLaidOut = format === "json" && text !== "" && isOneLine(checked(text));
  return { source, format, text: isLaidOut ? indented(text) : text, isTouched: false };
}

/** Throws if the text does not fit its format. JSON that was one line becomes one again. */
export function bytesOf({ source, format, text, isTouched }: Draft): Bytes {
  if (!isTouched) return source;
  if (format === "hex") return parseHex(text);
  if (format === "json") checked(text);
  if (format === "json" && isOneLine(source)) return compact(text);
  return usesCrLf(source) ? text.replaceAll("\n", "\r\n") : text;
}

/** Converts a draft to another format. Invalid JSON can still be edited as text. */
export function reformatted(draft: Draft, format: Format): Draft {
  const isBroken = draft.format === "json" && jsonProblem(draft.text) !== null;
  return draftOf(bytesOf(isBroken ? { ...draft, format: "text" } : draft), format);
}
