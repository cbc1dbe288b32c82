/** No workload is large enough to reach a server's real limits, so half of the simulated servers get small ones. */
import { DEFAULT_LIMITS, LIMITS, type Limits } from "../../../objects/served/capacity/limits.ts";
import { SimulatedRandom } from "../../simulated-random.ts";

/** Options for `serve()`, with which a server takes every object without an entry, as a busy one does. */
export const WITHOUT_ENTRIES: { readonly [LIMITS]: Limits } = {
  [LIMITS]: { ...DEFAULT_LIMITS, entriesPerSecond: 0 },
};

/** By the seed's remainder: no entries, the default, no entries, and a threshold around which the load hovers. */
const ENTRIES_PER_SECOND = [0, DEFAULT_LIMITS.entriesPerSecond, 0, 1];

/** Returns options for `serve()`, with which the servers of three seeds in four hold buckets. */
export const drawBuckets = (seed: number): { readonly [LIMITS]: Limits } => ({
  [LIMITS]: { ...DEFAULT_LIMITS, entriesPerSecond: ENTRIES_PER_SECOND[seed % ENTRIES_PER_SECOND.length]! },
});

const NAMES_LAST_MS = 900;
const NAMES_RETURN_AFTER = 4;

/**
 * For workloads whose few objects would always be in use, and so have entries. Where servers hold buckets, names that
 * end with this change as time passes, so that calls also meet new and sleeping objects.
 */
export const nameSuffix = (seed: number): string =>
  drawBuckets(seed)[LIMITS].entriesPerSecond === DEFAULT_LIMITS.entriesPerSecond
    ? ""
    : `${Math.floor(Date.now() / NAMES_LAST_MS) % NAMES_RETURN_AFTER}`;

/** Returns options for `serve()`. */
export function drawLimits(seed: number, server: string): { readonly [LIMITS]: Limits } {
  const random = new SimulatedRandom(seed).fork(`limits of ${server}`);
  if (random.chance(0.5)) return drawBuckets(seed);
  const small = (): number => random.integer(1, 3);
  const limits: Limits = {
    ...drawBuckets(seed)[LIMITS],
    startsPerSlice: small(),
    callsPerClient: small(),
    pendingObjects: small(),
    slots: small(),
    few: 1,
    many: small(),
    channels: small(),
    stalledMs: random.integer(50, DEFAULT_LIMITS.stalledMs),
  };
  return { [LIMITS]: limits };
}
