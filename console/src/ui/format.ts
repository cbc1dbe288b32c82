/** Numbers and times, the same on every page. */

const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });
const rounded = (value: number): number => Number(value.toPrecision(3));

/** 1,234,567 */
export const formatCount = (count: number | bigint): string => whole.format(count);

/** 1.23M */
export const formatCompact = (count: number): string => compact.format(count);

/** 1 key, 2 keys */
export const plural = (count: number, one: string, many = `${one}s`): string =>
  `${formatCount(count)} ${count === 1 ? one : many}`;

const BYTE_UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

/** 1.5 KiB */
export function formatBytes(bytes: number): string {
  const power = Math.max(
    0,
    BYTE_UNITS.findLastIndex((_, index) => bytes >= 1024 ** index),
  );
  const value = bytes / 1024 ** power;
  return `${value >= 100 ? Math.round(value) : rounded(value)} ${BYTE_UNITS[power]}`;
}

/** 0.25 ms, 1.5 s, 3 min 20 s, 2 d 4 h */
export function formatDuration(ms: number): string {
  if (rounded(ms) < 1_000) return `${rounded(ms)} ms`;
  if (rounded(ms) < 60_000) return `${rounded(ms / 1_000)} s`;
  const seconds = Math.round(ms / 1_000);
  if (seconds < 3_600) return twoUnits(seconds, 60, "min", "s");
  if (seconds < 86_400) return twoUnits(Math.floor(seconds / 60), 60, "h", "min");
  return twoUnits(Math.floor(seconds / 3_600), 24, "d", "h");
}

const twoUnits = (count: number, per: number, large: string, small: string): string =>
  `${formatCount(Math.floor(count / per))} ${large}${count % per === 0 ? "" : ` ${count % per} ${small}`}`;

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
