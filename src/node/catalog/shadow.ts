/**
 * Replicas that merge have another state format, so a migration to them fills a hidden keyspace, whose groups
 * then replace the old ones.
 */
import { groupId } from "../../core/ids.ts";
import { isUnderWay } from "../../core/replication/migration.ts";
import { isMerging } from "../../core/replication/replications.ts";
import { MAX_VALUE_BYTES } from "../../core/sizes.ts";
import { type Catalog, type CatalogGroup, type CatalogKeyspace, DEFAULT_LIMITS } from "./state.ts";

/** No key can name a keyspace with a colon. */
const SUFFIX = ":next";

export const shadowOf = (name: string): string => name + SUFFIX;
export const isShadow = (name: string): boolean => name.endsWith(SUFFIX);

type Shards = Pick<Catalog, "keyspaces" | "groups" | "nextGroup">;

/** With the shadow created, removed or promoted, as the keyspace's migration asks. */
export function withShadow(shards: Shards, keyspace: CatalogKeyspace): Shards {
  const { name, migration } = keyspace;
  const shadow = shards.keyspaces.find((each) => each.name === shadowOf(name));
  if (isUnderWay(migration))
    return shadow === undefined && isMerging(migration!.to.replication) ? created(shards, keyspace) : shards;
  if (shadow === undefined) return shards;
  const keyspaces = shards.keyspaces.filter((each) => each !== shadow);
  if (migration!.phase !== "done")
    return { ...shards, keyspaces, groups: shards.groups.filter((group) => group.keyspace !== shadow.name) };
  // The shards of a keyspace that was split are numbered anew, in the order of their slots.
  const {
    layout,
    splits: _splits,
    autoSplit: _auto,
    splitFor: _reason,
    hasKeyGroups: _groups,
    ...rest
  } = keyspace;
  const isSplit = layout?.bySlot === true;
  const groups = isSplit ? layout.ranges.map(({ shard }) => shadow.groups[shard]!) : shadow.groups;
  const promoted = { ...rest, ...(layout && !isSplit && { layout }), groups };
  return {
    ...shards,
    keyspaces: keyspaces.map((each) => (each === keyspace ? promoted : each)),
    groups: shards.groups
      .filter((group) => group.keyspace !== name)
      .map((group) =>
        group.keyspace === shadow.name
          ? {
              ...group,
              keyspace: name,
              shard: groups.indexOf(group.id),
              replaces: keyspace.groups[group.shard]!,
            }
          : group,
      ),
  };
}

function created({ keyspaces, groups, nextGroup }: Shards, keyspace: CatalogKeyspace): Shards {
  const name = shadowOf(keyspace.name);
  const added = groups
    .filter((group) => group.keyspace === keyspace.name)
    .map(({ shard, replicas }): CatalogGroup => ({
      id: groupId(nextGroup + shard),
      keyspace: name,
      shard,
      founders: replicas,
      departed: [],
      replicas,
      settled: replicas,
    }));
  const shadow: CatalogKeyspace = {
    ...keyspace.migration!.to,
    name,
    replicas: keyspace.replicas,
    shards: keyspace.shards,
    placement: "spread",
    ...(keyspace.regions && { regions: keyspace.regions }),
    // Values may be older than the keyspace's limits.
    limits: { ...DEFAULT_LIMITS, maxValueBytes: MAX_VALUE_BYTES },
    groups: added.map(({ id }) => id),
  };
  return {
    keyspaces: [...keyspaces, shadow],
    groups: [...groups, ...added],
    nextGroup: nextGroup + added.length,
  };
}
