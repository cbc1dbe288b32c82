/**
 * Parses the times that `--at` takes. Ambiguous times are rejected: the wrong reading may be after the
 * accident.
 */
import { parseDuration } from "../../../core/text/quantities.ts";
import { zoneAmbiguity } from "../../../core/text/times.ts";
import { timeText } from "../../../server/backup/repository/manifest.ts";
import { usage } from "../../shared/failure.ts";

const DAY_MS = 86_400_000;
const DAY = /^(?:\d{4}-\d\d-\d\d|today|yesterday)/;
const CLOCK = /^[t ]?(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d+))?)? ?(?:([ap])m\b)? ?(.*)$/;
const OFFSET = /^(?:z|utc|gmt)?(?:([+-])(0?\d|1[0-4])(?::?([0-5]\d))?)?$/;

/** By how many milliseconds a zone is ahead of UTC at an instant. */
type Zone = (time: number) => number;

function offsetOf(text: string): number | null {
  const [all, sign, hours = 0, minutes = 0] = OFFSET.exec(text) ?? [];
  return all === undefined
    ? null
    : (sign === "-" ? -60_000 : 60_000) * (Number(hours) * 60 + Number(minutes));
}

function zoneOf(name: string): Zone | null {
  if (name === "local") return (time) => -60_000 * new Date(time).getTimezoneOffset();
  const offset = offsetOf(name);
  if (offset !== null) return () => offset;
  if (zoneAmbiguity(name) !== null) return null;
  try {
    const format = new Intl.DateTimeFormat("en-US", { timeZone: name, timeZoneName: "longOffset" });
    return (time) => offsetOf(format.formatToParts(time).at(-1)!.value.toLowerCase()) ?? 0;
  } catch (error) {
    if (error instanceof RangeError) return null;
    throw error;
  }
}

/** The day's midnight as if it were in UTC; NaN if there is no such day. */
function midnightOf(day: string, zone: Zone, now: number): number {
  if (!day.includes("-"))
    return (Math.floor((now + zone(now)) / DAY_MS) - Number(day === "yesterday")) * DAY_MS;
  const midnight = Date.parse(day);
  // `Date` takes the 30th of February for a day in March.
  return midnight >= 0 && timeText(midnight).startsWith(day) ? midnight : Number.NaN;
}

/** Milliseconds since 1970. Without a date it is today. */
export function timeOf(given: string, now: number): number {
  const refusal = (
    why = "is neither a time nor the id of a backup here",
    advice = 'Write "14:03:19 UTC", "2026-03-05 15:00 Europe/Berlin", 2026-03-05T14:00Z or "2h ago".',
  ) => usage(`--at: "${given}" ${why}`, advice);
  const text = given.trim().toLowerCase().replace(/\s+/g, " ");
  if (/^@?\d{10}(\.\d+)?$/.test(text)) return Math.floor(1000 * Number(text.replace("@", "")));
  if (/^\d{13}$/.test(text)) return Number(text);
  const ago = /[a-z] ago$/.test(text) ? parseDuration(text.slice(0, -4)) : null;
  if (ago !== null && ago <= now) return Math.floor(now - ago);

  const day = DAY.exec(text)?.[0] ?? "";
  if (day !== "" && day === text)
    throw refusal(
      "lacks the time of day",
      `Write "${day} 00:00 UTC" for its start, or "${day} 23:59:59 UTC" for its end.`,
    );
  const [, hours, minutes, seconds = "00", fraction = "", half, zoneName] =
    CLOCK.exec(text.slice(day.length)) ?? [];
  if (zoneName === undefined || (half !== undefined && Number(hours) > 12)) throw refusal();
  const zone = zoneOf(zoneName);
  if (zone === null)
    throw refusal(
      "has an unknown or ambiguous time zone",
      "Write UTC, an offset such as +01:00, or a name such as Europe/Berlin.",
    );
  const hour = half === undefined ? Number(hours) : (Number(hours) % 12) + (half === "p" ? 12 : 0);
  const clock = `${String(hour).padStart(2, "0")}:${minutes}:${seconds}.${fraction.padEnd(3, "0").slice(0, 3)}`;
  const shown = midnightOf(day, zone, now) + Date.parse(`1970-01-01T${clock}Z`);
  if (Number.isNaN(shown)) throw refusal();
  const offsets = [...new Set([zone(shown - DAY_MS), zone(shown + DAY_MS)])].filter(
    (offset) => zone(shown - offset) === offset,
  );
  // A container or a server is seldom in the zone of the person who types.
  if (zoneName === "")
    throw refusal(
      "lacks a time zone",
      `Write "${given} UTC", or "${given} local" for the zone of this machine.`,
    );
  if (offsets.length === 1) return shown - offsets[0]!;
  throw refusal(
    `${offsets.length === 0 ? "was skipped" : "came twice"} when the clocks changed`,
    "Write it with an offset, such as +01:00.",
  );
}
