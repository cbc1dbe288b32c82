import { markLine } from "./json-writer.ts";

/** An export without its first and last line. Other output stays as it is. */
export const withoutMarks = (text: string): string =>
  text.replace(markLine("first"), "").replace(markLine("last"), "");
