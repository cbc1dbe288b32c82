/** Parses a time to live as users type it. */
import { durationAmbiguity, parseDuration } from "../../../../src/core/text/quantities.ts";

export const TTL_HELP = "Such as 90s or 1h 30m. Empty: it never expires.";

/** As the HTTP API takes it, or null for never. -1 is never, as in Redis. */
export function parseTtl(typed: string): string | null {
  if (["", "-1", "never"].includes(typed.trim().toLowerCase())) return null;
  const milliseconds = parseDuration(typed) ?? 0;
  if (milliseconds >= 1) return `${Math.round(milliseconds)}ms`;
  throw new Error(
    `${durationAmbiguity(typed) ?? `"${typed}" is no time to live: write the like of 90s, 1h 30m, 7 days`}.`,
  );
}
