/** Numbers and times, the same on every page. */
import { formatBytes, formatDuration } from "../../../src/core/text/quantities.ts";

export { formatBytes, formatDuration };

const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

/** 1,234,567 */
export const formatCount = (count: number | bigint): string => whole.format(count);

/** 1.23M */
export const formatCompact = (count: number): string => compact.format(count);

/** 1 key, 2 keys */
export const plural = (count: number, one: string, many = `${one}s`): string =>
  `${formatCount(count)} ${count === 1 ? one : many}`;

/** In the visitor's time zone: 14:03:09 today, otherwise 2026-03-01 14:03:09. */
export function formatTime(epochMs: number, nowMs = Date.now()): string {
  const date = new Date(epochMs);
  if (Number.isNaN(date.getTime())) return String(epochMs);
  // Swedish writes dates as ISO 8601 does.
  return date.toDateString() === new Date(nowMs).toDateString()
    ? date.toLocaleTimeString("sv")
    : date.toLocaleString("sv");
}

/** 5 s ago, in 3 min */
export function formatRelative(epochMs: number, nowMs = Date.now()): string {
  const seconds = Math.round((epochMs - nowMs) / 1_000);
  const span = formatDuration(Math.abs(seconds) * 1_000);
  return seconds === 0 ? "just now" : seconds < 0 ? `${span} ago` : `in ${span}`;
}
