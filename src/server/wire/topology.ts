/**
 * The topology sent to a typed client: node addresses, and the shard placement of the keyspaces that it may
 * see or call.
 */
import type { WireTopology } from "../../api/wire/messages.ts";
import { clusterTag } from "../../core/ids.ts";
import { isDatabase } from "../../core/keys/databases.ts";
import { siteOf } from "../../core/replication/mesh.ts";
import type { KvorumNode } from "../../node/api.ts";
import { catalogStateOf } from "../../node/requests/client-request.ts";
import type { Access } from "../security/access.ts";

export function topologyOf(node: KvorumNode, access: Access, isCurrent = false): WireTopology {
  const { id, nodes, cluster, catalogVersion } = node.status();
  return {
    self: id,
    ...(cluster !== null && { cluster: clusterTag(cluster) }),
    catalog: catalogStateOf(catalogVersion, isCurrent),
    clusterVersion: node.clusterVersion,
    fasterNodes: node.fasterNodes,
    takesTraces: true,
    nodes: nodes.map(({ id, name, resp, ...rest }) => ({ id, name, resp, ...siteOf(rest) })),
    keyspaces: node
      .keyspaces()
      .filter(({ name }) => !isDatabase(name) && (access.sees(name) || access.in(name, "call"))),
  };
}
