/** Divides a keyspace's size limit among its shards. */
import type { KeyspaceSpec } from "../../../api/keyspaces.ts";
import type { GroupId } from "../../../core/ids.ts";
import type { Bound } from "../../../data/engine/limits/bound.ts";

/** The shards that have one limit, and which of them this is. */
export interface Sharing {
  readonly maxBytes: number;
  readonly groups: readonly GroupId[];
  readonly shard: number;
  /** The present step of resharding. */
  readonly step: number;
}

export interface WantedBound extends Pick<Bound, "catalogVersion" | "limit" | "policy"> {
  readonly sharing: Sharing | null;
}

/** The shard's share in bytes; 0 without a limit. */
export function shareOf({ limits: { maxBytes = 0 }, shards, layout }: KeyspaceSpec, shard: number): number {
  if (maxBytes === 0 || layout?.bySlot !== true) return Math.ceil(maxBytes / shards);
  // Resharding changes no share, so their sum is right at every moment. New shards borrow what they need.
  return shard < layout.homes! ? Math.ceil(maxBytes / layout.homes!) : 1;
}
