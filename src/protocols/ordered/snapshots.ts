/** Equality checks for snapshot transfers. */

import type { SnapshotId } from "../../core/machine.ts";

export function sameSnapshot(a: SnapshotId, b: SnapshotId): boolean {
  return a.index === b.index && a.id === b.id;
}
