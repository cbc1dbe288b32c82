/** The rules for keyspaces whose number of shards is left to the cluster (src/data/shard/ranges/SPEC.md). */
import type { KeyspaceDeclaration, KeyspaceSpec } from "../../api/keyspaces.ts";
import { isUnderWay } from "../../core/replication/migration.ts";
import { isExternal, promisesOf } from "../../core/replication/replications.ts";
import { SINCE } from "../../core/versions.ts";
import { hostsOf } from "./planner/hosts.ts";
import { Rules } from "./planner/rules.ts";
import { type Catalog, clusterVersion, DEFAULT_SHARDS } from "./state.ts";

const canSplit = ({ replication, placement }: KeyspaceSpec): boolean =>
  promisesOf(replication).ordered && !isExternal(replication) && placement === "spread";

/** Whether the cluster may give the keyspace more shards now. */
export const maySplit = (keyspace: KeyspaceSpec): boolean =>
  keyspace.autoSplit === true &&
  keyspace.shards < DEFAULT_SHARDS &&
  keyspace.layout?.resharding === undefined &&
  !isUnderWay(keyspace.migration) &&
  canSplit(keyspace);

/** The fewest shards, as a power of two, with which every node that may hold the keyspace gets a replica. */
export function shardsForNodes(catalog: Catalog, keyspace: KeyspaceSpec): number {
  const nodes = new Rules(keyspace, hostsOf(catalog)).candidates.length;
  let shards = 1;
  while (shards < DEFAULT_SHARDS && shards * keyspace.replicas < nodes) shards *= 2;
  return shards;
}

/** A new keyspace, with as many shards as the cluster can use if its declaration leaves the number open. */
export function withAutoSplit(
  catalog: Catalog,
  spec: KeyspaceSpec,
  { autoSplit, shards = 1 }: KeyspaceDeclaration,
): KeyspaceSpec {
  const isAsked = autoSplit === true && DEFAULT_SHARDS % shards === 0;
  if (!isAsked || !canSplit(spec) || clusterVersion(catalog) < SINCE.autoSplit) return spec;
  return { ...spec, autoSplit, shards: Math.max(shards, shardsForNodes(catalog, spec)) };
}

/** The keyspace after an operator has named its number of shards. */
export const pinned = <Spec extends KeyspaceSpec>({ autoSplit: _auto, splitFor: _reason, ...rest }: Spec) =>
  rest as Spec;
