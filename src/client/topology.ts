/** The cluster's topology in the form that the client uses. */
import type { WireTopology } from "../api/wire/messages.ts";
import type { Topology } from "../api/transport.ts";

/** Converts a node's description of the cluster to the state machine's topology. */
export function topologyFrom({
  self,
  nodes,
  keyspaces,
  clusterVersion,
  cluster,
  catalog,
  fasterNodes,
}: WireTopology): Topology {
  return {
    nodes: nodes.map(({ id }) => id),
    keyspaces,
    clusterVersion,
    catalog,
    fasterNodes,
    sites: new Map(nodes.map((node) => [node.id, node])),
    ...(cluster !== undefined && { cluster }),
    ...(self !== null && { toldBy: self }),
  };
}

/** Whether `told` comes from a node that has yet to learn of shards which the client knows. */
export function isOutdated(told: Topology, known: Topology): boolean {
  const { catalog, cluster } = told;
  if (catalog?.isCurrent !== false || cluster !== known.cluster) return false;
  return catalog.version < (known.catalog?.version ?? 0) && newestGroup(told) < newestGroup(known);
}

const newestGroup = ({ keyspaces }: Topology): number =>
  keyspaces.reduce((newest, { shardList }) => Math.max(newest, shardList.at(-1)?.group ?? 0), 0);
