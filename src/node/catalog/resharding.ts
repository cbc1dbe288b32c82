/** The catalog's part in changing a keyspace's number of shards (src/data/shard/ranges/SPEC.md). */
import type { AlterRequest } from "../../api/admin.ts";
import type { KeyspaceSpec, Resharding } from "../../api/keyspaces.ts";
import { firstSlotLayout, leftToMove, sourcesOfNewShards } from "../../core/placement/resharding.ts";
import { promisesOf } from "../../core/replication/replications.ts";
import { plural } from "../../core/text/plural.ts";
import { SINCE } from "../../core/versions.ts";
import type { CatalogCommand } from "./command-types.ts";
import { blockingHandover, openHandovers, withPrefixesToAssign } from "./handovers.ts";
import { newGroups } from "./keyspace-commands.ts";
import { checkShards } from "./keyspace.ts";
import { blockingMigration } from "./migration.ts";
import { badRequest, changePending, contradiction, type Outcome } from "./refusal.ts";
import { holding, maySplit, pinned, shardsForNodes, unpinned } from "./splitting.ts";
import {
  type Catalog,
  type CatalogKeyspace,
  clusterVersion,
  DEFAULT_KEYSPACE,
  keyspaceNamed,
} from "./state.ts";

/** The outcome of a `keyspace-alter`, given that of all else that it asks for. */
export function withResharding(catalog: Catalog, request: AlterRequest, altered: Outcome): Outcome {
  const { name, shards, splitFor, blockerSlot, holds } = request;
  // Earlier releases ignored the number.
  if (
    "code" in altered ||
    (shards === undefined && holds === undefined) ||
    clusterVersion(catalog) < SINCE.resharding
  )
    return altered;
  const { keyspaces: all } = { ...catalog, ...altered.changes };
  const found = keyspaceNamed({ keyspaces: all }, name)!;
  if (shards === undefined || shards === "auto") {
    const chosen = shards === "auto" ? unpinned(found) : holding(found, holds!);
    if ("code" in chosen) return chosen;
    const keyspaces = all.map((other) => (other === found ? chosen : other));
    return { ...altered, changes: { ...altered.changes, keyspaces } };
  }
  const isSplit = splitFor !== undefined && clusterVersion(catalog) >= SINCE.autoSplit;
  // The leader that asks may not have heard of an operator's number, or of another leader's split.
  if (isSplit && !(maySplit(found) && shards > found.shards))
    return contradiction(`"${name}" is not to be split now.`);
  if (
    splitFor === "nodes" &&
    catalog.nodes.some(({ down }) => down) &&
    shardsForNodes(catalog, found) <= found.shards
  )
    return contradiction(`"${name}" is not split for nodes that are down.`);
  const isHeldBack = isSplit && blockerSlot !== undefined;
  const { blockerSlot: _earlier, ...rest } = found;
  const keyspace = isHeldBack
    ? { ...rest, blockerSlot }
    : isSplit
      ? { ...rest, splitFor, ...(found.splits === "objects" && { hasKeyGroups: true }) }
      : pinned(rest, shards);
  const keyspaces = all.map((other) => (other === found ? keyspace : other));
  if (isHeldBack || shards === keyspace.shards)
    return { ...altered, changes: { ...altered.changes, keyspaces } };
  const changed = { ...catalog, ...altered.changes, keyspaces };
  const resharded = reshard(changed, keyspace, shards);
  return "code" in resharded
    ? resharded
    : { ...resharded, changes: { ...altered.changes, ...resharded.changes } };
}

/** Adds the groups that are lacking, and sets the number towards which the mover then works. */
function reshard(catalog: Catalog, keyspace: CatalogKeyspace, shards: number): Outcome {
  const { name, replication } = keyspace;
  const problem = checkShards(shards);
  if (problem !== null) return badRequest(problem);
  if (!promisesOf(replication).ordered)
    return contradiction(
      `The number of shards of "${name}" cannot change: moving keys needs one log for each shard, and ${replication} has none. Create another keyspace and copy the keys.`,
    );
  const conflict = blockingMigration([keyspace]) ?? handoverInTheWay(catalog, name);
  if (conflict !== null) return changePending(conflict);

  const before = keyspace.layout ?? firstSlotLayout(keyspace.shards);
  // Where space is short, the present nodes may have none for keys in transit (planner/SPEC.md, P11).
  const isInPlace = clusterVersion(catalog) >= SINCE.splitsInPlace && !catalog.sizes;
  const beside = sourcesOfNewShards(before, shards).map(
    (shard) => catalog.groups.find(({ id }) => id === keyspace.groups[shard])!.replicas,
  );
  const added = newGroups(
    catalog,
    { ...keyspace, shards },
    keyspace.groups.length,
    isInPlace ? beside : undefined,
  );
  // A group without founders could never begin, and keys would wait for it for ever.
  if (added.some(({ replicas }) => replicas.length === 0))
    return contradiction(`No working node may hold new shards of "${name}": start or add one first.`);
  const grown = {
    ...before,
    arrivals: [...before.arrivals, ...added.map(() => 0)],
    homes: before.homes ?? keyspace.shards,
  };
  const resharding = { from: keyspace.shards, total: leftToMove(grown, shards) };
  const groups = [...keyspace.groups, ...added.map(({ id }) => id)];
  const changed = { ...keyspace, shards, groups, layout: { ...grown, resharding } };
  const moving = plural(resharding.total, grown.bySlot === true ? "slot" : "range");
  return {
    changes: {
      nextGroup: catalog.nextGroup + added.length,
      groups: [...catalog.groups, ...added],
      keyspaces: catalog.keyspaces.map((other) => (other.name === name ? changed : other)),
      // New shards of `default` must refuse the prefixes of other keyspaces before they get any key.
      ...(name === DEFAULT_KEYSPACE && added.length > 0 && { handovers: withPrefixesToAssign(catalog) }),
    },
    detail: `${name} goes from ${keyspace.shards} to ${plural(shards, "shard")}: ${moving} to move`,
  };
}

/** Every hand-over walks the shards of `default`, and would miss keys that move between them. */
function handoverInTheWay(catalog: Catalog, name: string): string | null {
  const names = name === DEFAULT_KEYSPACE ? openHandovers(catalog).map((each) => each.name) : [name];
  return names.map((each) => blockingHandover(catalog, each)).find((conflict) => conflict !== null) ?? null;
}

/** The keyspaces in which the command needs all keys to stay where they are. */
function heldStillBy(command: CatalogCommand): readonly string[] {
  if (command.type === "migration-start") return [command.name];
  if (command.type === "keyspace-take-over") return [command.name, DEFAULT_KEYSPACE];
  return command.type === "keyspace-create" ? [DEFAULT_KEYSPACE] : [];
}

/** Why the command has to wait for a keyspace to be resharded; null: it need not. */
export function blockingResharding({ keyspaces }: Catalog, command: CatalogCommand): string | null {
  const names = heldStillBy(command);
  const found = keyspaces.find(
    ({ name, layout }) => names.includes(name) && layout?.resharding !== undefined,
  );
  if (found === undefined) return null;
  return `"${found.name}" is changing to ${plural(found.shards, "shard")}: wait for that (kvorum status).`;
}

/** Undefined unless the number of shards is changing. */
export function reshardingOf({ shards, layout }: KeyspaceSpec): Resharding | undefined {
  if (layout?.resharding === undefined) return undefined;
  const { from, total } = layout.resharding;
  const moved = Math.max(0, total - leftToMove(layout, shards));
  return { from, to: shards, unit: layout.bySlot === true ? "slot" : "range", moved, total };
}
