/**
 * Replica placement below cluster version 5, from which `planner/` takes over. Nodes of released versions
 * apply the same commands, so its results must never change.
 */
import type { KeyspaceSpec } from "../../../api/keyspaces.ts";
import type { GroupId, NodeId } from "../../../core/ids.ts";
import { chooseVoters } from "../../../core/placement/voters.ts";
import { chooseReplicas } from "../../../core/placement/zones.ts";
import { plural } from "../../../core/text/plural.ts";
import { type ByHash, isByHash, preferences } from "../planner/hashing.ts";
import type { Holders } from "../planner/planner.ts";
import type { Outcome } from "../refusal.ts";
import {
  type Catalog,
  type CatalogGroup,
  type CatalogNode,
  MAX_SYSTEM_VOTERS,
  sameNodes,
  storingNodes,
  withoutProxies,
} from "../state.ts";
import { rebalance } from "./rebalance.ts";
import { type Load, placeShard, substitute } from "./spread.ts";

type Located = Pick<CatalogNode, "id" | "zone">;

export const firstVoters = (catalog: Catalog): readonly NodeId[] => systemVoters(withoutProxies(catalog), []);

export function afterJoin(catalog: Catalog, joined: CatalogNode): Pick<Catalog, "groups" | "systemVoters"> {
  const after = { ...catalog, nodes: [...catalog.nodes, joined] };
  return {
    groups: rehashed(after, withRecoveredReplicas(catalog, joined)),
    systemVoters: systemVoters(withoutProxies(after), catalog.systemVoters),
  };
}

/** `after` has the node marked as leaving. */
export function removeNode(before: Catalog, after: Catalog, { id, name }: CatalogNode): Outcome {
  const staying = storingNodes(after);
  const loads = currentLoads(before, staying);
  const groups = rehashed(after, before.groups).map((group) => {
    if (!group.replicas.includes(id)) return group;
    const next = substituteFor(staying, loads, group.replicas, id);
    const load = loads.find((candidate) => candidate.node === next);
    if (load !== undefined) load.replicas++;
    const replicas =
      next === null
        ? group.replicas.filter((node) => node !== id)
        : group.replicas.map((node) => (node === id ? next : node));
    return { ...group, replicas, departed: [...group.departed, id] };
  });
  return {
    changes: { groups, nodes: after.nodes, systemVoters: systemVoters(staying, before.systemVoters) },
    detail: `${name} is leaving: its replicas move to other nodes`,
  };
}

/** Places the shards of a new keyspace, one after another. */
export function placeNew(catalog: Catalog, spec: KeyspaceSpec, ids: readonly GroupId[]): readonly Holders[] {
  const nodes = storingNodes(catalog);
  const loads = currentLoads(catalog, nodes);
  const order = isByHash(spec.placement) ? orderOf(spec.placement, nodes) : null;
  return ids.map((id) => ({
    replicas: order === null ? spread(nodes, loads, spec.replicas) : chosen(nodes, order(id), spec.replicas),
    readers: [],
  }));
}

export function spreadKeyspace(catalog: Catalog, { name, shards }: KeyspaceSpec): Outcome {
  const groups = respread(catalog, name);
  const changed = groups.filter((group, at) => group !== catalog.groups[at]).length;
  if (changed === 0) return { changes: {}, detail: `keyspace ${name} is spread over the nodes already` };
  return {
    changes: { groups },
    detail: `keyspace ${name}: ${changed} of ${plural(shards, "shard")} ${changed === 1 ? "moves" : "move"}`,
  };
}

/** How many replicas each of these nodes holds, and for how many shards it is the preferred leader. */
function currentLoads(catalog: Catalog, nodes: readonly CatalogNode[]): Load[] {
  return nodes.map(({ id }) => ({
    node: id,
    replicas: catalog.groups.filter((group) => group.replicas.includes(id)).length,
    leaders: catalog.groups.filter((group) => group.replicas[0] === id).length,
  }));
}

/** Picks the least loaded nodes, from different zones where possible, and adds to their load. */
function spread(nodes: readonly Located[], loads: Load[], count: number): readonly NodeId[] {
  const order = [...loads]
    .sort((a, b) => a.replicas - b.replicas || a.leaders - b.leaders || a.node - b.node)
    .map(({ node }) => node);
  const holders = chosen(nodes, order, count);
  return placeShard(
    loads.filter(({ node }) => holders.includes(node)),
    count,
  ).replicas;
}

/** Picks the replacement for a leaving node: the least loaded, preferably in a zone without a replica yet. */
function substituteFor(
  nodes: readonly Located[],
  loads: readonly Load[],
  holders: readonly NodeId[],
  leaving: NodeId,
): NodeId | null {
  const zones = zonesOf(nodes);
  const taken = new Set(holders.filter((node) => node !== leaving).map((node) => zones.get(node)));
  const elsewhere = loads.filter(({ node }) => !taken.has(zones.get(node)));
  return substitute(elsewhere, holders) ?? substitute(loads, holders);
}

/**
 * Picks the system group's voters from different zones, so that it survives the loss of any one. Current
 * voters win ties.
 */
function systemVoters(nodes: readonly Located[], present: readonly NodeId[]): readonly NodeId[] {
  const voting = present.flatMap((id) => nodes.filter((node) => node.id === id));
  const others = nodes.filter(({ id }) => !present.includes(id));
  // Here a node without a zone counts as its own zone: as far as is known, it fails independently.
  const located = [...voting, ...others].map(({ id, zone = "" }) => ({
    node: id,
    zone: zone === "" ? `node ${id}` : zone,
  }));
  return chooseVoters(located, MAX_SYSTEM_VOTERS);
}

/**
 * Places the shards of hashed keyspaces anew after the nodes have changed, on those that are not
 * leaving. About 1/n of the replicas move to the nth node, none between two others.
 */
export function rehashed(
  { keyspaces, nodes }: Pick<Catalog, "keyspaces" | "nodes">,
  groups: readonly CatalogGroup[],
): readonly CatalogGroup[] {
  const staying = storingNodes({ nodes, groups });
  const wanted = new Map<GroupId, readonly NodeId[]>();
  for (const { placement, replicas, groups: ids } of keyspaces) {
    if (!isByHash(placement)) continue;
    const order = orderOf(placement, staying);
    for (const id of ids) wanted.set(id, chosen(staying, order(id), replicas));
  }
  return groups.map((group) => {
    const replicas = wanted.get(group.id);
    if (replicas === undefined || sameNodes(replicas, group.replicas)) return group;
    return movedTo(group, replicas);
  });
}

/** The groups after the shards of one keyspace have been spread anew over the nodes that stay. */
function respread(
  { nodes, groups }: Pick<Catalog, "nodes" | "groups">,
  keyspace: string,
): readonly CatalogGroup[] {
  const staying = storingNodes({ nodes, groups });
  const zones = zonesOf(staying);
  const own = groups.filter((group) => group.keyspace === keyspace);
  const others = groups.filter((group) => group.keyspace !== keyspace);
  const elsewhere = new Map(
    staying.map(({ id }) => [id, others.filter(({ replicas }) => replicas.includes(id)).length]),
  );
  const located = staying.map(({ id }) => ({ node: id, zone: zones.get(id)! }));
  const spread = rebalance(
    own.map(({ replicas }) => replicas),
    located,
    elsewhere,
  );
  const wanted = new Map(own.map(({ id }, at) => [id, spread[at]!]));
  return groups.map((group) => {
    const replicas = wanted.get(group.id);
    if (replicas === undefined || replicas.join() === group.replicas.join()) return group;
    return movedTo(group, replicas);
  });
}

/**
 * A recovered cluster begins as one node. A node that joins it takes the replicas that are missing, and those
 * that had to share a zone for want of another.
 */
function withRecoveredReplicas(catalog: Catalog, joined: CatalogNode): readonly CatalogGroup[] {
  if (catalog.predecessors === undefined || joined.mesh === "proxy") return catalog.groups;
  const zoneOf = zonesOf(catalog.nodes);
  const keyspaces = new Map(catalog.keyspaces.map((keyspace) => [keyspace.name, keyspace]));
  return catalog.groups.map((group) => {
    const { replicas: wanted, placement } = keyspaces.get(group.keyspace)!;
    const { replicas, id } = group;
    if (isByHash(placement)) return group;
    // The first is the preferred leader: the newcomer gets its share of those.
    if (replicas.length < wanted)
      return movedTo(group, replicas.toSpliced(id % (replicas.length + 1), 0, joined.id));
    const zones = replicas.map((node) => zoneOf.get(node));
    const crowded = zones.findLastIndex((zone, at) => zones.indexOf(zone) < at);
    return crowded < 0 || zones.includes(joined.zone ?? "")
      ? group
      : movedTo(group, replicas.with(crowded, joined.id));
  });
}

function movedTo(group: CatalogGroup, replicas: readonly NodeId[]): CatalogGroup {
  const gone = group.replicas.filter((node) => !replicas.includes(node) && !group.departed.includes(node));
  return { ...group, replicas, departed: [...group.departed, ...gone] };
}

/** Every node, the most preferred first, for each group. */
function orderOf(placement: ByHash, nodes: readonly Located[]): (group: GroupId) => readonly NodeId[] {
  const order = preferences(
    placement,
    nodes.map(({ id }) => ({ node: id, weight: 1 })),
  );
  return (group) => [...order(group)];
}

function chosen(nodes: readonly Located[], order: readonly NodeId[], count: number): readonly NodeId[] {
  const zones = zonesOf(nodes);
  const located = order.map((node) => ({ node, zone: zones.get(node) ?? "" }));
  return chooseReplicas(located, count);
}

/** Here all nodes without a zone count as one zone. */
const zonesOf = (nodes: readonly Located[]): ReadonlyMap<NodeId, string> =>
  new Map(nodes.map(({ id, zone = "" }) => [id, zone]));
