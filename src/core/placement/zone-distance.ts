/** The distance between nodes, derived from their declared zones. */
import type { Distance } from "./leader-choice.ts";
import type { NodeId } from "../ids.ts";

/** Relative to two nodes in one zone. An estimate: zones may be racks, buildings or data centres. */
const BETWEEN_ZONES = 4;

/** Nodes without a zone count as being in the same one. */
export function zoneDistance(zoneOf: (node: NodeId) => string | undefined): Distance {
  return (from, to) => {
    if (from === to) return 0;
    return zoneOf(from) === zoneOf(to) ? 1 : BETWEEN_ZONES;
  };
}
