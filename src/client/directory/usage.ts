/** Counts a server's requests by key, for its load, its hot keys, and how many owners they need. */
import type { HotKey } from "../../api/types/directory/calls.ts";
import { MAX_HOT_KEYS, MAX_OWNERS } from "../../api/types/directory/limits.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Holding } from "./holdings.ts";

export interface Period {
  readonly began: Millis;
  /** Requests per second: of all keys, and of one. */
  readonly rate: number;
  readonly rateOf: (holding: Holding) => number;
  /** The keys whose requests began or ran in it. */
  readonly used: Iterable<Holding>;
  readonly hot: readonly HotKey[];
}

export class KeyTraffic {
  #counts = new Map<Holding, number>();
  #began: Millis;

  constructor(now: Millis) {
    this.#began = now;
  }

  count(holding: Holding): void {
    this.#counts.set(holding, (this.#counts.get(holding) ?? 0) + 1);
  }

  /** Ends a period and begins the next. Keys that have left no longer count. */
  turn(now: Millis): Period {
    const [counts, began] = [this.#counts, this.#began];
    this.#counts = new Map();
    for (const holding of counts.keys())
      if (holding.running > 0 && holding.phase === "held") this.#counts.set(holding, 0);
    this.#began = now;
    const seconds = Math.max(1, now - began) / 1000;
    const busiest = [...counts]
      .filter(([{ phase }, count]) => phase === "held" && count > 0)
      .sort((a, b) => b[1] - a[1]);
    const total = busiest.reduce((sum, [, count]) => sum + count, 0);
    return {
      began,
      rate: total / seconds,
      rateOf: (holding) => (counts.get(holding) ?? 0) / seconds,
      used: counts.keys(),
      hot: busiest
        .slice(0, MAX_HOT_KEYS)
        .flatMap(([{ entry }, count]): HotKey[] => (entry < 0 ? [] : [[entry, count / total]])),
    };
  }
}

/**
 * Returns enough owners for each to get at most `limit` requests a second. To avoid flapping, the number
 * shrinks only when each would get half of that.
 */
export function ownersNeeded(owners: number, rateOfOne: number, limit: number): number {
  const needed = (owners * rateOfOne) / limit;
  if (needed > owners) return Math.min(MAX_OWNERS, Math.ceil(needed));
  return Math.max(1, Math.min(owners, Math.ceil(2 * needed)));
}
