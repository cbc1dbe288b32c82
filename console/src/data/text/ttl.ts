/** Parses a time to live as users type it. */

const UNITS: readonly (readonly [RegExp, number])[] = [
  [/^(ms|milliseconds?)$/, 1],
  [/^(s|secs?|seconds?)$/, 1000],
  [/^(m|mins?|minutes?)$/, 60_000],
  [/^(h|hrs?|hours?)$/, 3_600_000],
  [/^(d|days?)$/, 86_400_000],
  [/^(w|weeks?)$/, 604_800_000],
];

export const TTL_HELP = "Seconds, or with units: 1h 30m. Empty: it never expires.";

const PART = /(\d+(?:\.\d+)?)\s*([a-z]+)\s*/g;

/** Milliseconds, or null for never. A bare number is seconds, and -1 is never, as in Redis. */
export function parseTtl(typed: string): number | null {
  const text = typed
    .trim()
    .toLowerCase()
    .replace(/^[\d.]+$/, "$&s");
  if (["", "-1", "never"].includes(text)) return null;
  let total = 0;
  for (const [, amount, unit] of text.matchAll(PART))
    total += Number(amount) * (UNITS.find(([name]) => name.test(unit!))?.[1] ?? Number.NaN);
  if (text.replace(PART, "") === "" && total >= 1) return Math.round(total);
  throw new Error(`"${typed}" is no time to live: write seconds, or the like of 90s, 1h 30m, 7 days.`);
}
