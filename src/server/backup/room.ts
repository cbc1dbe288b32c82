/**
 * Compares what a replacement brings with the free space of the nodes. The keys that it deletes count for nothing:
 * their space returns only with a compaction, and not at all while a snapshot holds it.
 */
import { plural } from "../../core/plural.ts";
import type { TargetDisk } from "./endpoint.ts";
import { NoRoom } from "./errors.ts";

/** The latest writes are in the log too. A node that runs low trims the earlier ones. */
const LOGGED_BYTES = 64 * 1024 * 1024;

export interface Demand {
  /** The bytes to restore from each shard of the backup. */
  readonly sizes: readonly number[];
  /** Of a keyspace that the restore creates. */
  readonly replicas: number;
  readonly disks: readonly TargetDisk[];
}

export function checkRoom(demands: readonly Demand[]): void {
  const stored = new Map<string, number>();
  for (const { sizes, replicas, disks } of demands) {
    // The keys may have moved since the backup, so any node may get its largest shards.
    const descending = sizes.toSorted((a, b) => b - a);
    for (const { node, share } of disks)
      for (const bytes of descending.slice(0, Math.ceil(sizes.length * (share ?? replicas / disks.length))))
        stored.set(node, (stored.get(node) ?? 0) + bytes);
  }
  for (const { node, room } of demands.flatMap(({ disks }) => disks)) {
    const bytes = stored.get(node) ?? 0;
    const needed = bytes + Math.min(bytes, LOGGED_BYTES);
    if (room <= needed)
      throw new NoRoom(
        `the disk of ${node} has room for ${plural(room, "byte")}, and the keys may need ${plural(needed, "byte")}; nothing was changed`,
        "Free space, or replace less at a time with --prefix. If you can do without the present keys, delete them first.",
      );
  }
}
