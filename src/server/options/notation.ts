/**
 * Parses and formats addresses, numbers, durations, sizes, booleans and paths, for options, the command line
 * and messages. docs/reference/configuration.md lists the accepted spellings.
 */
import { isIP } from "node:net";
import { homedir } from "node:os";
import type { Address } from "../../core/world.ts";
import { IS_WINDOWS } from "../../io/world/platform/system.ts";

/**
 * Parses `host:port` (an IPv6 host in brackets) or a URL; null if invalid. Port 0 is rejected, since it
 * cannot be dialled.
 */
export function parseAddress(text: string): Address | null {
  const match = /^(?:[a-z][a-z0-9+.-]*:\/\/)?(?:\[([^\]]+)\]|([^:[\]\s/@]+)):(\d{1,5})\/?$/i.exec(
    text.trim(),
  );
  if (match === null) return null;
  const host = (match[1] ?? match[2]!).toLowerCase();
  const port = Number(match[3]);
  if (port < 1 || port > 65_535 || (match[1] !== undefined && isIP(host) !== 6)) return null;
  return { host, port };
}

/** The inverse of `parseAddress`. */
export function formatAddress(address: Address): string {
  return `${isIP(address.host) === 6 ? `[${address.host}]` : address.host}:${address.port}`;
}

/**
 * Whether only this machine can reach the host. Names other than localhost may resolve to anything, so they
 * count as remote.
 */
export function isLoopback(host: string): boolean {
  return host === "localhost" || host === "::1" || (isIP(host) === 4 && host.startsWith("127."));
}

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
const DURATIONS: Readonly<Record<string, number>> = {
  ms: 1, msec: 1, milli: 1, millisecond: 1, s: SECOND, sec: SECOND, second: SECOND,
  m: MINUTE, min: MINUTE, minute: MINUTE, h: HOUR, hr: HOUR, hour: HOUR, d: DAY, day: DAY,
};

/**
 * Parses `5s`, `1.5 sec`, `1min`, `1m30s` or `PT5S`, case-insensitively, into milliseconds; null if invalid.
 * `alone` is the unit of a bare number.
 */
export function parseDuration(text: string, alone: "ms" | "s" = "ms"): number | null {
  const number = parseNumber(text);
  if (number !== null) return number * DURATIONS[alone]!;
  let rest = text.trim().replace(/^pt(?=\d)/i, "");
  let total = 0;
  let smallest = Infinity;
  while (rest !== "") {
    const [part, count, unit] = /^([\d._,]+)\s*([a-z]+)\s*/i.exec(rest) ?? [];
    const value = parseNumber(count ?? "");
    const name = unit?.toLowerCase() ?? "";
    const scale = DURATIONS[name] ?? DURATIONS[name.replace(/s$/, "")];
    if (part === undefined || value === null || scale === undefined || scale >= smallest) return null;
    total += value * scale;
    smallest = scale;
    rest = rest.slice(part.length);
  }
  // Round to microseconds, so that 8.2 minutes leaves no floating-point remainder.
  return smallest === Infinity ? null : Math.round(total * 1_000) / 1_000;
}

/** `1048576`, `1MiB`, `64 MB`, `64m` (binary all of them); null when it is no whole number of bytes. */
export function parseBytes(text: string): number | null {
  const [, count = "", unit = ""] = /^(.*?\d)\s*(?:([kmgt])?(?:i?b?|bytes?))$/i.exec(text.trim()) ?? [];
  const value = (parseNumber(count) ?? Number.NaN) * 1_024 ** " kmgt".indexOf(unit.toLowerCase() || " ");
  return Number.isSafeInteger(value) && value >= 0 ? value : null;
}

/** `true`, `yes`, `on`, `1` and their opposites, in any letter case; null when it is neither. */
export function parseBoolean(text: string): boolean | null {
  const word = text.trim().toLowerCase();
  if (["true", "yes", "on", "1", "y", "t", "enabled"].includes(word)) return true;
  return ["false", "no", "off", "0", "n", "f", "disabled"].includes(word) ? false : null;
}

const HOME_PREFIX = IS_WINDOWS ? /^(?:~|\$HOME|\$\{HOME\})(?=[\\/]|$)/ : /^(?:~|\$HOME|\$\{HOME\})(?=\/|$)/;

/**
 * Expands `~` and `$HOME`, which no shell has done for a path from a file, a variable or `--flag=`. Returns a
 * `problem` for text that would become an oddly named directory.
 */
export function parsePath(text: string): { readonly path: string } | { readonly problem: string } {
  const path = text.trim().replace(HOME_PREFIX, () => homedir());
  const strange = path.startsWith("~")
    ? "only ~ alone stands for a home directory"
    : /(?:^|\/)\$(?:\w+|\{.*\})(?=\/|$)/.test(path)
      ? "variables other than $HOME are not replaced"
      : /^[a-z][a-z0-9+.-]+:\/\//i.test(path)
        ? "that is a URL"
        : !IS_WINDOWS && /^(?:[a-z]:[\\/]|\.{0,2}\\)/i.test(path)
          ? "that is a path of Windows"
          : null;
  return strange === null ? { path } : { problem: `"${text}": ${strange}` };
}
