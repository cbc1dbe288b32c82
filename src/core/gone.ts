/** Ids are never reused, so whatever a node keeps by id has to be deleted when its subject is gone. */
import type { GroupId, NodeId } from "./ids.ts";

export interface Gone {
  /** The node has been removed from the cluster, and nothing more can arrive from it. */
  readonly node: (id: NodeId) => boolean;
  readonly group: (id: GroupId) => boolean;
}

export function deleteWhere<Id>(
  isGone: (id: Id) => boolean,
  ...kept: readonly (Map<Id, unknown> | Set<Id>)[]
): void {
  for (const each of kept) for (const id of each.keys()) if (isGone(id)) each.delete(id);
}
