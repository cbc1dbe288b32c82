/** Estimates how fast a volume is filling up, so that `status` can warn weeks before it is full. */
import type { Millis } from "../../../core/replication/machine.ts";

const DAY_MS = 86_400_000;
/** Eight whole days give a week of changes, and the ninth is under way. */
const MAX_DAYS = 9;
const MIN_CHANGES = 2;

export class SpaceTrend {
  /** A day counts with its most free space, because compactions and snapshots take some only for a while. */
  readonly #days: { readonly start: Millis; free: number }[] = [];

  note(now: Millis, free: number): void {
    const today = this.#days.at(-1);
    if (today !== undefined && now - today.start < DAY_MS) today.free = Math.max(today.free, free);
    else if (this.#days.push({ start: now, free }) > MAX_DAYS) this.#days.shift();
  }

  /**
   * The free bytes that are lost in a day; 0 in the first three days. It is a median, so that neither one import
   * nor an enlarged volume counts as a trend.
   */
  get lossPerDay(): number {
    const losses = this.#days.slice(1, -1).map(({ start, free }, at) => {
      const before = this.#days[at]!;
      return ((before.free - free) * DAY_MS) / (start - before.start);
    });
    if (losses.length < MIN_CHANGES) return 0;
    return Math.max(0, Math.round(losses.sort((a, b) => a - b)[Math.floor((losses.length - 1) / 2)]!));
  }
}
