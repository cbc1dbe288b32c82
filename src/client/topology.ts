/** The cluster's topology in the form that the client uses. */
import type { WireTopology } from "../api/wire/messages.ts";
import type { Topology } from "../api/transport.ts";

/** Converts a node's description of the cluster to the state machine's topology. */
export function topologyFrom({ self, nodes, keyspaces, clusterVersion, cluster }: WireTopology): Topology {
  return {
    nodes: nodes.map(({ id }) => id),
    keyspaces,
    clusterVersion,
    sites: new Map(nodes.map((node) => [node.id, node])),
    ...(cluster !== undefined && { cluster }),
    ...(self !== null && { toldBy: self }),
  };
}
