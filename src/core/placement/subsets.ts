/**
 * Deterministic subsetting. Servers are spaced evenly around a circle; a client has a point on it, and its
 * subset is the next few servers.
 *
 * - **Even.** Client i is at i times the golden ratio, which spreads any run of consecutive indexes almost
 *   perfectly.
 * - **Steady.** A server that joins or leaves shifts the others by less than one place, so a subset exchanges
 *   at most one server for that. Clients that come and go change nothing for others.
 */
import type { NodeId } from "../ids.ts";

/** In [0, 1). */
const pointOf = (index: number): number => (Math.imul(index, 0x9e37_79b9) >>> 0) / 2 ** 32;

/** All servers, in the order in which the client prefers them: its subset of size k is the first k. */
export function subsetOrder(servers: readonly NodeId[], client: number): readonly NodeId[] {
  // Consecutive ids tend to share a machine and be restarted together: this order keeps them apart.
  const circle = [...servers].sort((a, b) => pointOf(a) - pointOf(b));
  const start = Math.floor(pointOf(client) * circle.length);
  return [...circle.slice(start), ...circle.slice(0, start)];
}
