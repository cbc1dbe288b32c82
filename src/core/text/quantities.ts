/**
 * Reads and writes numbers, durations and sizes, for the command line, the server and the console.
 * docs/reference/configuration.md lists the accepted spellings.
 */
import { plural } from "./plural.ts";

/** Parses `20`, `20_000`, `1.5`, `1e6` or `0x1f`; null if invalid or ambiguous (see `ambiguity`). */
export function parseNumber(text: string): number | null {
  const digits = text.trim().replace(/(?<=\d)_(?=\d)/g, "");
  if (ambiguity(digits) !== null) return null;
  return /^(?:-?\d+(?:\.\d+)?(?:e\+?\d+)?|0x[0-9a-f]+|0o[0-7]+)$/i.test(digits) ? Number(digits) : null;
}

/**
 * Explains why a number is ambiguous: `20.000` may mean 20 or 20000, and `0644` may mean 420. Null otherwise.
 * A unit may follow.
 */
export function ambiguity(text: string): string | null {
  const octal = /^\s*0+(\d+)\s*$/.exec(text)?.[1];
  if (octal !== undefined) return `"${text}" could be octal: write ${octal}`;
  const [, whole, rest] = /^\s*-?(\d+)((?:[.,'’\s]\d+)+)/.exec(text) ?? [];
  if (whole === undefined || rest === undefined) return null;
  const groups = rest.split(/[.,'’\s]/).slice(1);
  const thousands = /^[1-9]\d{0,2}$/.test(whole) && groups.every((group) => group.length === 3);
  const decimal = groups.length === 1 && /^[.,]/.test(rest);
  if (thousands)
    return decimal
      ? `"${text}" could mean ${Number(`${whole}.${groups[0]}`)} or ${whole}${groups[0]}: write one of these`
      : `"${text}" has separators: write ${whole}${groups.join("")}`;
  return decimal && rest.startsWith(",") ? `"${text}" has a comma: write ${whole}.${groups[0]}` : null;
}

const SECOND = 1_000;
const MINUTE = 60_000;
const HOUR = 3_600_000;
const DAY = 86_400_000;

/** Without the `s` of a plural. */
// prettier-ignore
const DURATIONS: ReadonlyMap<string, number> = new Map(Object.entries({
  ms: 1, msec: 1, milli: 1, millisecond: 1, s: SECOND, sec: SECOND, second: SECOND,
  m: MINUTE, min: MINUTE, minute: MINUTE, h: HOUR, hr: HOUR, hour: HOUR, d: DAY, day: DAY,
}));

/** `ambiguity` for durations. A bare number is seconds in Redis and HTTP, and milliseconds in JavaScript. */
export function durationAmbiguity(text: string): string | null {
  const given = text.trim();
  if ((parseNumber(given) ?? 0) > 0) return `${given} has no unit: write ${given}s or ${given}ms`;
  const count = /^([\d._]+)\s*M$/.exec(given)?.[1];
  return count === undefined
    ? ambiguity(text)
    : `"${given}" could mean minutes or months: write ${count}m, or days as in 30d`;
}

/** Parses `5s`, `1.5 sec`, `1min`, `1m30s`, `PT5S` or `0` into milliseconds; null if invalid or ambiguous. */
export function parseDuration(text: string): number | null {
  if (parseNumber(text) === 0) return 0;
  if (durationAmbiguity(text) !== null) return null;
  let rest = text.trim().replace(/^pt(?=\d)/i, "");
  let total = 0;
  let smallest = Infinity;
  while (rest !== "") {
    const [part, count, unit] = /^([\d._,]+)\s*([a-z]+)\s*/i.exec(rest) ?? [];
    const value = parseNumber(count ?? "");
    const name = unit?.toLowerCase() ?? "";
    const scale = DURATIONS.get(name) ?? DURATIONS.get(name.replace(/s$/, ""));
    if (part === undefined || value === null || scale === undefined || scale >= smallest) return null;
    total += value * scale;
    smallest = scale;
    rest = rest.slice(part.length);
  }
  // Round to microseconds, so that 8.2 minutes leaves no floating-point remainder.
  return smallest === Infinity ? null : Math.round(total * 1_000) / 1_000;
}

/** Only whole numbers with one short unit, as the HTTP API takes them: `1500ms`, `30s`, `5m`, `2h`, `7d`; and `0`. */
export function parseSimpleDuration(text: string): number | null {
  if (text === "0") return 0;
  const [, count, unit = ""] = /^(\d{1,12})(ms|s|m|h|d)$/.exec(text) ?? [];
  const milliseconds = Number(count) * DURATIONS.get(unit)!;
  return Number.isSafeInteger(milliseconds) ? milliseconds : null;
}

/** With the largest unit that says it exactly: `30s`, `1500ms`, `5min`. `parseSimpleDuration` needs `m` for minutes. */
export function exactDuration(milliseconds: number, minutes: "min" | "m" = "min"): string {
  const fits = (unit: string): boolean =>
    milliseconds !== 0 && Number.isInteger(milliseconds / DURATIONS.get(unit)!);
  const unit = ["d", "h", minutes, "s"].find(fits) ?? "ms";
  return `${milliseconds / DURATIONS.get(unit)!}${unit}`;
}

const threeDigits = (value: number): number => Number(value.toPrecision(3));

/** `0.25 ms`, `1.5 s`, `3 min 20 s`, `2 d 4 h`. */
export function formatDuration(milliseconds: number): string {
  const rounded = threeDigits(milliseconds);
  if (rounded < SECOND) return `${rounded} ms`;
  if (rounded < MINUTE) return `${threeDigits(milliseconds / SECOND)} s`;
  const seconds = Math.round(milliseconds / SECOND);
  if (seconds < 3_600) return twoUnits(seconds, 60, "min", "s");
  if (seconds < 86_400) return twoUnits(Math.floor(seconds / 60), 60, "h", "min");
  return twoUnits(Math.floor(seconds / 3_600), 24, "d", "h");
}

const twoUnits = (count: number, per: number, large: string, small: string): string =>
  `${Math.floor(count / per)} ${large}${count % per === 0 ? "" : ` ${count % per} ${small}`}`;

/** For sentences, rounded down: `90 seconds`, `3 hours`. */
export function formatAge(milliseconds: number): string {
  const seconds = Math.floor(milliseconds / 1000);
  if (seconds < 120) return plural(seconds, "second");
  if (seconds < 7200) return plural(Math.floor(seconds / 60), "minute");
  const hours = Math.floor(seconds / 3600);
  return hours < 48 ? plural(hours, "hour") : plural(Math.floor(hours / 24), "day");
}

/** `1048576`, `1MiB`, `64 MB`, `64m` (binary all of them); null when it is no whole number of bytes. */
export function parseBytes(text: string): number | null {
  const [, count = "", unit = ""] = /^(.*?\d)\s*(?:([kmgt])?(?:i?b?|bytes?))$/i.exec(text.trim()) ?? [];
  const value = (parseNumber(count) ?? Number.NaN) * 1_024 ** " kmgt".indexOf(unit.toLowerCase() || " ");
  return Number.isSafeInteger(value) && value >= 0 ? value : null;
}

const BYTE_UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

/** With the largest unit that says it exactly: `64MiB`, `1500`. */
export function exactBytes(count: number): string {
  const power = [3, 2, 1].find((each) => count !== 0 && count % 1_024 ** each === 0);
  return power === undefined ? String(count) : `${count / 1_024 ** power}${BYTE_UNITS[power]!}`;
}

/** `512 B`, `1.5 KiB`, `16 MiB`. */
export function formatBytes(count: number): string {
  const power = BYTE_UNITS.findLastIndex((_, each) => each === 0 || count >= 1_024 ** each);
  const value = count / 1_024 ** power;
  return `${Number.isInteger(value) || value >= 100 ? Math.round(value) : value.toFixed(1)} ${BYTE_UNITS[power]!}`;
}
