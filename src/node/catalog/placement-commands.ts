/** The catalog's commands by which the system group's leader carries out a plan (planner/SPEC.md). */
import type { GroupId, NodeId } from "../../core/ids.ts";
import { isMerging } from "../../core/replication/replications.ts";
import { plural } from "../../core/text/plural.ts";
import { EMPTY_QUARANTINE, unfedIn } from "./quarantine/state.ts";
import { withoutStalledMigrations } from "./migration.ts";
import { hostsOf } from "./planner/hosts.ts";
import { holdersOf, sameHolders, staysPut } from "./planner/planner.ts";
import { allowsRegion } from "./planner/rules.ts";
import type { Step } from "./planner/steps.ts";
import { planSystemVoters } from "./planner/system-voters.ts";
import { badRequest, type Outcome } from "./refusal.ts";
import type { Catalog, CatalogGroup, CatalogKeyspace, Fullness, Sizes } from "./state.ts";

export type PlacementCommand =
  | { readonly type: "groups-place"; readonly steps: readonly Step[] }
  /** These nodes do not answer, and all others do. */
  | { readonly type: "nodes-down"; readonly nodes: readonly NodeId[] }
  /** A node has been down for too long, or is back. */
  | { readonly type: "node-lost"; readonly node: NodeId; readonly lost: boolean }
  /** A node has no room for further replicas, or (null) has again. */
  | { readonly type: "node-full"; readonly node: NodeId; readonly full: Fullness | null }
  /** Null: every node has plenty of room again. */
  | { readonly type: "sizes-record"; readonly sizes: Sizes | null }
  /** Proposed by a new read replica once it has caught up. */
  | { readonly type: "reader-ready"; readonly group: GroupId; readonly node: NodeId };

/** Skips the steps that another command has overtaken since they were planned. */
export function placeGroups(catalog: Catalog, steps: readonly Step[]): Outcome {
  const hosts = hostsOf(catalog);
  const keyspaces = new Map(catalog.keyspaces.map((keyspace) => [keyspace.name, keyspace]));
  const byGroup = new Map(steps.map((step) => [step.group, step]));
  const groups = catalog.groups.map((group) => {
    const step = byGroup.get(group.id);
    if (step === undefined || !sameHolders(step.before, holdersOf(group))) return group;
    const keyspace = keyspaces.get(group.keyspace)!;
    const { before, after } = step;
    const isAdmitted = (node: NodeId): boolean => {
      const host = hosts.get(node);
      return host !== undefined && host.stores && allowsRegion(keyspace, host.region);
    };
    const mayHold = (node: NodeId): boolean =>
      before.replicas.includes(node) || before.readers.includes(node) || isAdmitted(node);
    // The operator may have raised the number again since a drop was planned.
    const dropsWanted = before.replicas.some((node) => !after.replicas.includes(node) && isAdmitted(node));
    const isShort =
      dropsWanted && after.replicas.length < Math.min(before.replicas.length, keyspace.replicas);
    // As a learner it would be sent a skipped write of which it may not know (Q4 of quarantine/state.ts).
    const promotesUnfed = unfedIn(catalog.quarantine ?? EMPTY_QUARANTINE, group.id).some(
      (node) => after.replicas.includes(node) && before.readers.includes(node),
    );
    const isValid =
      !staysPut(keyspace) &&
      !isShort &&
      !promotesUnfed &&
      [...after.replicas, ...after.readers].every(mayHold);
    return isValid ? stepped(group, keyspace, step) : group;
  });
  const taken = groups.filter((group, at) => group !== catalog.groups[at]).length;
  return { changes: { groups }, detail: `${plural(taken, "shard")} placed` };
}

function stepped(
  group: CatalogGroup,
  { replication }: CatalogKeyspace,
  { before, after }: Step,
): CatalogGroup {
  const { replicas, readers } = after;
  const { departed, settled, view, acceptors, newReaders = [] } = group;
  const gone = before.replicas.filter((node) => !replicas.includes(node));
  // A Raft group may have made a voter of a node without having reported it yet. That node must keep its log
  // and its vote until the leader reports a configuration without it.
  const mayVote = view === undefined && acceptors === undefined && !isMerging(replication) ? gone : [];
  const isNew = (node: NodeId): boolean =>
    newReaders.includes(node) || !(before.readers.includes(node) || settled.includes(node));
  return withReaders(
    {
      ...group,
      replicas,
      departed: [...new Set([...departed, ...gone])],
      settled: [...new Set([...settled, ...mayVote])],
    },
    readers,
    readers.filter(isNew),
  );
}

/** Empty lists are left out of the catalog. */
export function withReaders(
  { readers: _readers, newReaders: _new, ...group }: CatalogGroup,
  readers: readonly NodeId[],
  newReaders: readonly NodeId[] = [],
): CatalogGroup {
  return { ...group, ...(readers.length > 0 && { readers }), ...(newReaders.length > 0 && { newReaders }) };
}

export function settleReader(catalog: Catalog, id: GroupId, node: NodeId): Outcome {
  const groups = catalog.groups.map((group) => {
    if (group.id !== id) return group;
    const others = group.newReaders?.filter((other) => other !== node);
    return withReaders(group, group.readers ?? [], others);
  });
  return { changes: { groups }, detail: `node ${node} reads group ${id}` };
}

export function markDown(catalog: Catalog, ids: readonly NodeId[]): Outcome {
  const nodes = catalog.nodes.map(({ down: _before, ...node }) =>
    ids.includes(node.id) ? { ...node, down: true as const } : node,
  );
  return { changes: { nodes }, detail: `${plural(ids.length, "node")} down` };
}

export function markLost(catalog: Catalog, id: NodeId, lost: boolean): Outcome {
  const found = catalog.nodes.find((node) => node.id === id);
  if (found === undefined) return badRequest(`Node ${id} is not a member of this cluster.`);
  // The mark may have been set since this was proposed.
  if (lost && found.maintenance && !found.leaving) return badRequest(`${found.name} is under maintenance.`);
  const { lost: _before, ...rest } = found;
  const nodes = catalog.nodes.map((node) => (node === found ? { ...rest, ...(lost && { lost }) } : node));
  return {
    changes: {
      nodes,
      systemVoters: planSystemVoters({ ...catalog, nodes }),
      ...withoutStalledMigrations({ ...catalog, nodes }),
    },
    detail: lost ? `${found.name} is lost: its replicas are replaced` : `${found.name} is back`,
  };
}

export function markFull(catalog: Catalog, id: NodeId, full: Fullness | null): Outcome {
  const found = catalog.nodes.find((node) => node.id === id);
  if (found === undefined) return badRequest(`Node ${id} is not a member of this cluster.`);
  const { full: _before, ...rest } = found;
  const nodes = catalog.nodes.map((node) => (node === found ? { ...rest, ...(full && { full }) } : node));
  return { changes: { nodes }, detail: `${found.name} ${full === null ? "has room" : "is full"}` };
}

/**
 * A former holder of a merging shard stays listed until it has handed everything over, which a lost one does
 * not. It is released once its successors have caught up. If it returns, it still hands over what it has.
 */
export function withoutLostHolders(catalog: Catalog): Catalog {
  const lost = new Set(catalog.nodes.flatMap((node) => (node.lost ? node.id : [])));
  if (lost.size === 0) return catalog;
  const merging = new Set(
    catalog.keyspaces.flatMap(({ name, replication }) => (isMerging(replication) ? name : [])),
  );
  const groups = catalog.groups.map((group) => {
    const { keyspace, replicas, settled } = group;
    if (!merging.has(keyspace) || !replicas.every((node) => settled.includes(node))) return group;
    const kept = settled.filter((node) => replicas.includes(node) || !lost.has(node));
    return kept.length === settled.length ? group : { ...group, settled: kept };
  });
  return groups.every((group, at) => group === catalog.groups[at]) ? catalog : { ...catalog, groups };
}
