/** The catalog's commands that add, change and remove nodes. */
import { type NodeId, nodeId } from "../../core/ids.ts";
import { isExternal } from "../../core/replication/replications.ts";
import { SINCE } from "../../core/versions.ts";
import * as unplanned from "./old-data/placement.ts";
import { withReaders } from "./placement-commands.ts";
import { hostsOf } from "./planner/hosts.ts";
import { allowsRegion, Rules } from "./planner/rules.ts";
import { shortfallsOf } from "./planner/shortfalls.ts";
import { planSystemVoters } from "./planner/system-voters.ts";
import { badRequest, contradiction, noNode, type Outcome } from "./refusal.ts";
import { isShadow } from "./shadow.ts";
import {
  type Catalog,
  type CatalogGroup,
  type CatalogNode,
  clusterVersion,
  committedVersion,
  isPlanned,
  type NodeAddresses,
  storingNodes,
} from "./state.ts";

const MAX_REMOVED_NODES = 256;

export function foundCluster(catalog: Catalog, nodes: readonly CatalogNode[]): Outcome {
  if (catalog.version > 0) return { changes: {}, detail: "the cluster is founded already" };
  return {
    changes: {
      nodes,
      nextNode: Math.max(0, ...nodes.map((node) => node.id)) + 1,
      systemVoters: isPlanned({ nodes })
        ? planSystemVoters({ ...catalog, nodes })
        : unplanned.firstVoters({ ...catalog, nodes }),
    },
    detail: `founded with ${nodes.map((node) => node.name).join(", ")}`,
  };
}

/**
 * A node without an identity asks for one. The same instance gets the same answer again (the first may have
 * been lost). A known name with another instance has lost its data: it gets a new id and takes the old one's
 * place everywhere.
 */
export function joinNode(
  catalog: Catalog,
  name: string,
  instance: string,
  addresses: NodeAddresses,
): Outcome {
  const same = catalog.nodes.find((node) => node.instance === instance);
  if (same !== undefined) return { changes: {}, detail: `${name} is node ${same.id} already`, node: same.id };
  if (committedVersion(addresses) < clusterVersion(catalog))
    return contradiction(`${name} runs an older version of Kvorum than the cluster: upgrade it.`);
  const id = nodeId(catalog.nextNode);
  const joined: CatalogNode = { ...addresses, id, name, instance, leaving: false };
  const old = catalog.nodes.find((node) => node.name === name);
  if (old === undefined) {
    const nodes = [...catalog.nodes, joined];
    const placed = isPlanned(catalog)
      ? { systemVoters: planSystemVoters({ ...catalog, nodes }) }
      : unplanned.afterJoin(catalog, joined);
    return {
      changes: { nextNode: id + 1, nodes, ...placed },
      detail: `${name} joins as node ${id}`,
      node: id,
    };
  }
  const pinned = catalog.keyspaces.find(
    (keyspace) =>
      !allowsRegion(keyspace, joined.region) &&
      catalog.groups.some((group) => group.keyspace === keyspace.name && group.replicas.includes(old.id)),
  );
  if (pinned !== undefined)
    return contradiction(
      `${name} would get back replicas of "${pinned.name}", which is pinned to ${pinned.regions!.join(", ")}: start it with such a --region, or under another name.`,
    );
  const swap = (nodes: readonly NodeId[]): NodeId[] => nodes.map((node) => (node === old.id ? id : node));
  return {
    changes: {
      nextNode: id + 1,
      nodes: [...catalog.nodes.filter((node) => node.id !== old.id), joined],
      groups: catalog.groups.map((group) =>
        group.replicas.includes(old.id)
          ? { ...group, replicas: swap(group.replicas), departed: [...group.departed, old.id] }
          : withoutReader(group, old.id),
      ),
      systemVoters: swap(catalog.systemVoters),
    },
    detail: `${name} comes back without its data as node ${id}, in the place of node ${old.id}`,
    node: id,
  };
}

/** The planner finds another. */
function withoutReader(group: CatalogGroup, id: NodeId): CatalogGroup {
  const { readers = [], newReaders = [] } = group;
  const isOther = (node: NodeId): boolean => node !== id;
  return readers.includes(id)
    ? withReaders(group, readers.filter(isOther), newReaders.filter(isOther))
    : group;
}

export function updateNode(catalog: Catalog, id: NodeId, addresses: Partial<NodeAddresses>): Outcome {
  if (!catalog.nodes.some((node) => node.id === id))
    return badRequest(`Node ${id} is not a member of this cluster.`);
  const nodes = catalog.nodes.map((node) => {
    if (node.id !== id) return node;
    const { zone: _zone, cluster: _cluster, ...rest } = node;
    if (!isPlanned(catalog)) return { ...rest, ...addresses };
    const { region: _region, weight: _weight, ...kept } = rest;
    return { ...kept, ...addresses };
  });
  const voters = isPlanned(catalog) && { systemVoters: planSystemVoters({ ...catalog, nodes }) };
  return { changes: { nodes, ...voters }, detail: `the addresses of node ${id} are updated`, node: id };
}

export function removeNode(catalog: Catalog, name: string): Outcome {
  const leaving = catalog.nodes.find((node) => node.name === name);
  if (leaving === undefined) return noNode(name);
  if (leaving.leaving) return { changes: {}, detail: `${name} is leaving already` };
  const staying = storingNodes(catalog).filter((node) => node.id !== leaving.id);
  if (staying.length === 0)
    return contradiction(`"${name}" is the last node: removing it would delete the data.`);
  const nodes = catalog.nodes.map((node) => (node.id === leaving.id ? { ...node, leaving: true } : node));
  return (isPlanned(catalog) ? drainNode : unplanned.removeNode)(catalog, { ...catalog, nodes }, leaving);
}

/** Only marks the node: the planner moves its replicas. Refuses if a keyspace could not do without it. */
function drainNode(before: Catalog, after: Catalog, { name, lost }: CatalogNode): Outcome {
  const [had, has] = [hostsOf(before), hostsOf(after)];
  const thinned: string[] = [];
  for (const keyspace of before.keyspaces) {
    // A lost node gives a keyspace nothing that its removal could take.
    if (lost || isExternal(keyspace.replication) || isShadow(keyspace.name)) continue;
    const room = new Rules(keyspace, has).candidates.length;
    if (room === new Rules(keyspace, had).candidates.length) continue;
    if (room === 0)
      return contradiction(
        `"${name}" is the last working node that may hold "${keyspace.name}": add another first${keyspace.regions === undefined ? "" : `, in ${keyspace.regions.join(" or ")}`}.`,
      );
    const [was, is] = [had, has].map((hosts) =>
      shortfallsOf(keyspace, hosts).find(({ problem }) => problem === "survives"),
    );
    if (is !== undefined && was === undefined)
      return contradiction(`Without ${name}, ${is.text} ${is.advice}`);
    if (room < keyspace.replicas) thinned.push(keyspace.name);
  }
  const note =
    thinned.length === 0 ? "" : `; fewer replicas than wanted will be left of ${thinned.join(", ")}`;
  return {
    changes: { nodes: after.nodes, systemVoters: planSystemVoters(after) },
    detail: `${name} is leaving: its replicas move to other nodes${note}`,
  };
}

export function forgetNode(catalog: Catalog, id: NodeId): Outcome {
  const node = catalog.nodes.find((candidate) => candidate.id === id);
  if (node === undefined) return { changes: {}, detail: `node ${id} is forgotten already` };
  if (!node.leaving || holdsAnything(catalog, id)) return contradiction(`Node ${id} still holds replicas.`);
  const removed = [...(catalog.removed ?? []), node.instance].slice(-MAX_REMOVED_NODES);
  return {
    changes: {
      nodes: catalog.nodes.filter((candidate) => candidate.id !== id),
      ...(clusterVersion(catalog) >= SINCE.removedNodes && { removed }),
    },
    detail: `${node.name} has left`,
  };
}

/** True while some shard has a replica of this node, or may still have one. */
export function holdsAnything(catalog: Catalog, id: NodeId): boolean {
  return catalog.groups.some(
    ({ replicas, settled, readers }) =>
      replicas.includes(id) || settled.includes(id) || readers?.includes(id),
  );
}
