import { ambiguity, parseNumber } from "../../../core/text/quantities.ts";
import { usage } from "../failure.ts";

/** Parses a flag that takes a positive whole number. */
export function count(flag: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const value = parseNumber(text);
  if (value !== null && Number.isInteger(value) && value > 0 && value < 1_000_000) return value;
  throw usage(
    `${flag}: ${ambiguity(text) ?? `"${text}" is not a whole number above zero`}`,
    `Try ${flag} 3.`,
  );
}
