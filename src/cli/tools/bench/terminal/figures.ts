/** Formats the figures of a run for display. */
import type { Interval } from "../generator/recorder.ts";

/** Three figures or so: `0.482 ms`, `4.82 ms`, `48.2 ms`, `482 ms`, `4.82 s`. */
export function latencyText(milliseconds: number | null): string {
  if (milliseconds === null) return "-";
  return milliseconds >= 1_000 ? `${figures(milliseconds / 1_000)} s` : `${figures(milliseconds)} ms`;
}

function figures(value: number): string {
  if (value >= 100) return Math.round(value).toLocaleString("en");
  return value.toFixed(value >= 10 ? 1 : value >= 1 ? 2 : 3);
}

/** `8,912`, `0.5`. */
export const countText = (count: number): string =>
  (count >= 10 || Number.isInteger(count) ? Math.round(count) : Math.round(count * 10) / 10).toLocaleString(
    "en",
  );

/** For the progress line. `interval`: the latest that is complete. */
export function progressText(interval: Interval | null, errors: number, warming: boolean): string {
  const rates =
    interval === null
      ? []
      : [
          `${countText((1_000 * interval.ok) / (interval.to - interval.from)).padStart(8)}/s`,
          `p50 ${latencyText(interval.p50)}`,
          `p99 ${latencyText(interval.p99)}`,
        ];
  return [...rates, `${countText(errors)} errors`, ...(warming ? ["(warming up)"] : [])].join("  ");
}
