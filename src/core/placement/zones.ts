/**
 * Zone-aware choice of replicas from a preference list: either spread over zones, so that losing a zone costs
 * one replica, or partly in the writing zone, so that a quorum can stay local.
 */
import type { NodeId } from "../ids.ts";

export interface Located {
  readonly node: NodeId;
  readonly zone: string;
}

export type ZonePolicy =
  | { readonly kind: "spread" }
  /** `local` replicas in this zone, as far as it has nodes, the others spread over the other zones. */
  | { readonly kind: "near"; readonly zone: string; readonly local: number };

/**
 * `count` different nodes, fewer if there are fewer. Within what the policy asks for, the list decides. With
 * `spread` no zone holds two replicas more than another that has nodes left.
 */
export function chooseReplicas(
  preference: readonly Located[],
  count: number,
  policy: ZonePolicy,
): readonly NodeId[] {
  if (policy.kind === "spread") return spread(preference, count);
  const inside = preference.filter(({ zone }) => zone === policy.zone);
  const outside = preference.filter(({ zone }) => zone !== policy.zone);
  const local = inside.slice(0, Math.min(policy.local, count)).map(({ node }) => node);
  const remote = spread(outside, count - local.length);
  // If other zones have too few nodes, fill up from the local one.
  const rest = inside.slice(local.length, count - remote.length).map(({ node }) => node);
  return [...local, ...remote, ...rest];
}

/** Round by round, each zone gives its first node that is left, in the order of the list. */
function spread(preference: readonly Located[], count: number): readonly NodeId[] {
  const chosen: NodeId[] = [];
  let left = preference;
  while (chosen.length < count && left.length > 0) {
    const zones = new Set<string>();
    const passed: Located[] = [];
    for (const located of left) {
      if (chosen.length < count && !zones.has(located.zone)) {
        zones.add(located.zone);
        chosen.push(located.node);
      } else {
        passed.push(located);
      }
    }
    left = passed;
  }
  return chosen;
}
