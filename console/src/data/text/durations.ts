/** Parses the durations that users type into forms. */
import { durationAmbiguity, parseDuration } from "../../../../src/core/text/quantities.ts";

export const TTL_HELP = "Such as 90s or 1h 30m. Empty: it never expires.";

/** As the HTTP API takes it. `what` names the field in the error. */
function durationOf(typed: string, what: string): string {
  const milliseconds = parseDuration(typed) ?? 0;
  if (milliseconds >= 1) return `${Math.round(milliseconds)}ms`;
  throw new Error(
    `${durationAmbiguity(typed) ?? `"${typed}" is no ${what}: write the like of 90s, 1h 30m, 7 days`}.`,
  );
}

/** Null for never. -1 is never, as in Redis. */
export const parseTtl = (typed: string): string | null =>
  ["", "-1", "never"].includes(typed.trim().toLowerCase()) ? null : durationOf(typed, "time to live");

export const parseDelay = (typed: string): string | undefined =>
  typed.trim() === "" || parseDuration(typed) === 0 ? undefined : durationOf(typed, "delay");
