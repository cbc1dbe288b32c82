// Reads a group's replication settings from the catalog, for the oracle.
import { type GroupId, SYSTEM_GROUP } from "../../core/ids.ts";
import type { ShardSpec } from "../../core/replication/availability.ts";
import { type Catalog } from "../../node/catalog/state.ts";

const RAFT = { replication: "raft", quorum: null, conflicts: null } as const;

/** The settings that a group's guarantees depend on. */
export function shardSpecOf(catalog: Catalog, group: GroupId): ShardSpec {
  if (group === SYSTEM_GROUP) return { choice: RAFT, replicas: catalog.systemVoters };
  return {
    choice: catalog.keyspaces.find(({ groups }) => groups.includes(group))!,
    replicas: catalog.groups.find(({ id }) => id === group)!.replicas,
  };
}
