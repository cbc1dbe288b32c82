/** The cluster's members as reported to the clients of one endpoint. */
import type { Address } from "../../../core/world.ts";
import type { NodeInfo } from "../../../api/status.ts";
import type { KvorumNode } from "../../../node/api.ts";
import { parseAddress } from "../../options/notation.ts";
import type { EndpointInfo } from "../endpoint.ts";
import type { ClusterNode } from "./slot-map.ts";

/**
 * The address of another node's endpoint of the same kind, or null. Clients of the cluster port are sent only
 * to cluster ports, and clients that requested redirects on a plain port only to plain ports.
 */
export const addressFor = ({ resp, cluster = "" }: NodeInfo, endpoint: EndpointInfo): Address | null =>
  parseAddress(endpoint.keyspace === null ? resp : cluster);

/** The nodes that can be reported to this endpoint's clients. */
export function clusterNodes({
  node,
  endpoint,
}: {
  readonly node: KvorumNode;
  readonly endpoint: EndpointInfo;
}): readonly ClusterNode[] {
  const self = node.status().id;
  return node.nodes().flatMap((info) => {
    const { id, peer, up } = info;
    const address = addressFor(info, endpoint);
    if (address === null) return [];
    return [{ id, ...address, peerPort: parseAddress(peer)?.port ?? 0, up, self: id === self }];
  });
}
