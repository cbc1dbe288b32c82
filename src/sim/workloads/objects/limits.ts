/** No workload is large enough to reach a server's real limits, so half of the simulated servers get small ones. */
import { DEFAULT_LIMITS, LIMITS, type Limits } from "../../../objects/served/capacity/limits.ts";
import { SimulatedRandom } from "../../simulated-random.ts";

/** Options for `serve()`, with which a server takes every object without an entry, as a busy one does. */
export const WITHOUT_ENTRIES: { readonly [LIMITS]: Limits } = {
  [LIMITS]: { ...DEFAULT_LIMITS, entriesPerSecond: 0 },
};

/** Returns options for `serve()`. */
export function drawLimits(seed: string | number, server: string): { readonly [LIMITS]: Limits } {
  const random = new SimulatedRandom(seed).fork(`limits of ${server}`);
  if (random.chance(0.5)) return { [LIMITS]: DEFAULT_LIMITS };
  const small = (): number => random.integer(1, 3);
  const limits: Limits = {
    ...DEFAULT_LIMITS,
    startsPerSlice: small(),
    callsPerClient: small(),
    pendingObjects: small(),
    slots: small(),
    few: 1,
    many: small(),
    channels: small(),
    stalledMs: random.integer(50, DEFAULT_LIMITS.stalledMs),
    entriesPerSecond: random.integer(0, 1),
  };
  return { [LIMITS]: limits };
}
