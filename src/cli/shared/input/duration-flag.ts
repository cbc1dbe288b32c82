/** Parses flags that take a duration. */
import { durationAmbiguity, parseDuration } from "../../../core/text/quantities.ts";
import { usage } from "../failure.ts";

const MAX_DURATION_MS = 86_400_000;

/** In milliseconds. */
export function durationOf(flag: string, text: string | undefined, least: number): number | undefined {
  if (text === undefined) return undefined;
  const value = parseDuration(text);
  if (value !== null && value >= least && value <= MAX_DURATION_MS) return value;
  throw usage(
    `${flag} must be a duration from ${least} ms to a day; ${durationAmbiguity(text) ?? `"${text}" is none`}`,
    `For example: ${flag} 30s, or 500ms, or 2m.`,
  );
}
