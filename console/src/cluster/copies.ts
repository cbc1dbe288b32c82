/** Tells the replicas of a shard from its stand-ins, which keep only the writes that a replica has missed. */
import { plural } from "../ui/format.ts";

interface Copy {
  readonly node: string;
  readonly role: string;
  readonly lag: number | null;
}

interface Copies<C extends Copy> {
  /** Whether the replicas that answered hold the same. It says nothing of the others, or of stand-ins. */
  readonly equal: boolean | null;
  readonly replicas: readonly C[];
}

const isStandIn = ({ role }: Copy): boolean => role === "stand-in";

export const holdersOf = <C extends Copy>({ replicas }: Copies<C>): C[] =>
  replicas.filter((copy) => !isStandIn(copy));

export const standInsOf = ({ replicas }: Copies<Copy>): string[] =>
  replicas.filter(isStandIn).map(({ node }) => node);

/** Says "replicas are equal" only if all of them were compared, and no stand-in has writes for them. */
export function lagOf(shard: Copies<Copy>): string | null {
  const standIns = standInsOf(shard);
  if (standIns.length > 0) return `hints wait at ${standIns.join(", ")}`;
  if (shard.equal === false) return "replicas differ";
  if (shard.equal === true) return "replicas are equal";
  const lags = shard.replicas.flatMap(({ lag }) => lag ?? []);
  if (lags.length > 0) return plural(Math.max(...lags), "entry", "entries");
  const silent = shard.replicas.filter(({ role }) => role === "unreachable" || role === "failed");
  return silent.length === 0 ? null : `unknown for ${silent.map(({ node }) => node).join(", ")}`;
}
