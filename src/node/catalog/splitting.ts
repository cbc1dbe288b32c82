/** The rules for keyspaces whose number of shards is left to the cluster (src/data/shard/ranges/SPEC.md). */
import type { KeyspaceDeclaration, KeyspaceSpec } from "../../api/keyspaces.ts";
import { isDatabase } from "../../core/keys/databases.ts";
import { KEY_GROUPS, SLOTS } from "../../core/placement/hash-slot.ts";
import type { KeyRange, Layout } from "../../core/placement/layout.ts";
import { slotNamed } from "../../core/placement/slots.ts";
import { isUnderWay } from "../../core/replication/migration.ts";
import { isExternal, promisesOf } from "../../core/replication/replications.ts";
import { SINCE } from "../../core/versions.ts";
import { hostsOf } from "./planner/hosts.ts";
import { Rules } from "./planner/rules.ts";
import { type Catalog, clusterVersion } from "./state.ts";

const canSplit = ({ name, replication, placement }: KeyspaceSpec): boolean =>
  promisesOf(replication).ordered && !isExternal(replication) && placement === "spread" && !isDatabase(name);

/** Whether the cluster may give the keyspace more shards now. */
export const maySplit = (keyspace: KeyspaceSpec): boolean =>
  keyspace.autoSplit === true &&
  keyspace.shards < KEY_GROUPS &&
  keyspace.layout?.resharding === undefined &&
  !isUnderWay(keyspace.migration) &&
  canSplit(keyspace);

/** The fewest shards, as a power of two, with which every node that may hold the keyspace gets a replica. */
export function shardsForNodes(catalog: Catalog, keyspace: KeyspaceSpec): number {
  const nodes = new Rules(keyspace, hostsOf(catalog)).candidates.length;
  let shards = 1;
  while (shards < KEY_GROUPS && shards * keyspace.replicas < nodes) shards *= 2;
  return shards;
}

/**
 * A new keyspace, with as many shards as the cluster can use if its declaration leaves the number open. One that was
 * pinned later has its key groups again when it is restored.
 */
export function withAutoSplit(
  catalog: Catalog,
  spec: KeyspaceSpec,
  { autoSplit, hasKeyGroups, shards: named }: KeyspaceDeclaration,
): KeyspaceSpec {
  const shards = named ?? 1;
  if (KEY_GROUPS % shards !== 0 || !canSplit(spec) || clusterVersion(catalog) < SINCE.autoSplit) return spec;
  if (named !== undefined && autoSplit !== true)
    return hasKeyGroups === true ? { ...spec, hasKeyGroups } : spec;
  return {
    ...spec,
    autoSplit: true,
    hasKeyGroups: true,
    shards: Math.max(shards, shardsForNodes(catalog, spec)),
  };
}

/** The keyspace once its number of shards is named. It keeps its key groups if each will lie in one shard. */
export function pinned<Spec extends KeyspaceSpec>(keyspace: Spec, shards: number): Spec {
  const { autoSplit: _auto, splitFor: _reason, hasKeyGroups, ...rest } = keyspace;
  // A resharding that turns to a third number ends with other boundaries.
  const { from = shards } = keyspace.layout?.resharding ?? {};
  const areWhole = KEY_GROUPS % shards === 0 && (shards === from || shards === keyspace.shards);
  return { ...rest, ...(hasKeyGroups !== undefined && { hasKeyGroups: hasKeyGroups && areWhole }) } as Spec;
}

/** The keyspace with a new layout. A resharding that was turned back may end with a key group cut in two. */
export function withLayout<Spec extends KeyspaceSpec>(keyspace: Spec, layout: Layout): Spec {
  const isCut = ({ from }: KeyRange): boolean => slotNamed(from) % (SLOTS / KEY_GROUPS) !== 0;
  const losesGroups = keyspace.hasKeyGroups && layout.resharding === undefined && layout.ranges.some(isCut);
  return { ...keyspace, layout, ...(losesGroups && { hasKeyGroups: false }) };
}
