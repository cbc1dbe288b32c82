/** The size limit of a shard, by the catalog. */
import type { GroupId } from "../../../core/ids.ts";
import { shareOf, type WantedBound } from "./share.ts";
import type { RoutingTable } from "../../catalog/routing-table.ts";

/** What the catalog says of a shard; null if it does not know it. */
export function wantedBoundOf(table: RoutingTable, group: GroupId): WantedBound | null {
  const keyspace = table.keyspaceOfGroup(group);
  const shard = table.group(group)?.shard;
  if (keyspace === undefined || shard === undefined) return null;
  const { groups, layout, limits } = keyspace;
  const { maxBytes = 0, eviction = "noeviction" } = limits;
  const lends = maxBytes > 0 && groups.length > 1 && groups[shard] === group;
  return {
    catalogVersion: table.catalog.version,
    limit: shareOf(keyspace, shard),
    policy: eviction,
    sharing: lends ? { maxBytes, groups, shard, step: layout?.step ?? 0 } : null,
  };
}
