/** Compares what a restore brings with what the disks of the nodes can spare. */
import { whyNoRoom } from "../../node/catalog/planner/fit.ts";
import type { TargetDisk } from "./endpoint.ts";
import { NoRoom } from "./errors.ts";

/** A share of the space of replaced keys. The rest allows for records that no compaction reaches in time. */
const RETURNED_SHARE = 0.75;

export interface Demand {
  /** The bytes on disk of the keys from each shard of the backup. */
  readonly sizes: readonly number[];
  /** The replicas of a keyspace that the restore creates. */
  readonly replicas: number;
  readonly disks: readonly TargetDisk[];
}

/** Null: it fits. */
export function lackOfRoom(demands: readonly Demand[], replaces: boolean): NoRoom | null {
  const needs = new Map<string, { node: string; spare: number; bytes: number }>();
  for (const { sizes, replicas, disks } of demands)
    for (const { node, room, share, holds, stored = 0 } of disks) {
      const need = needs.get(node) ?? { node, spare: room, bytes: 0 };
      needs.set(node, need);
      if (replaces) need.spare += RETURNED_SHARE * stored;
      // With as many shards as in the backup, keys return to their shard. Otherwise they spread evenly.
      const even = Math.min(1, share ?? replicas / disks.length);
      for (const [shard, bytes] of sizes.entries())
        need.bytes += bytes * (holds?.length === sizes.length ? Number(holds[shard]) : even);
    }
  const reason = whyNoRoom([...needs.values()]);
  if (reason === null) return null;
  return new NoRoom(
    `${reason}; nothing was changed`,
    "Enlarge the volume, delete data, or restore less with --keyspace or --prefix.",
  );
}
