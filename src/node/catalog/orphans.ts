/** An operator's way out for a merging shard that has lost every holder that counts (C8 of protocols/merging/SPEC.md). */
import type { NodeId } from "../../core/ids.ts";
import { hostsOf } from "./planner/hosts.ts";
import { staysPut } from "./planner/planner.ts";
import { Rules } from "./planner/rules.ts";
import { isOrphaned, withPromotedHolder } from "./quorums.ts";
import { changePending, contradiction, noNode, type Outcome } from "./refusal.ts";
import { type Catalog, type CatalogGroup, type CatalogKeyspace, isWorking } from "./state.ts";

export function promoteHolder(
  catalog: Catalog,
  keyspace: CatalogKeyspace,
  group: CatalogGroup,
  name: string,
): Outcome {
  const title = `${keyspace.name}/${group.shard}`;
  const works = (node: NodeId): boolean => isWorking(catalog, node);
  if (!isOrphaned(group, works))
    return contradiction(
      `${title} has a replica on a node that is not lost. If that node is gone for good, remove it first.`,
    );
  if (staysPut(keyspace)) return changePending(`"${keyspace.name}" is migrating: cancel that first.`);
  const hosts = hostsOf(catalog);
  const host = [...hosts.values()].find((each) => each.name === name);
  if (host === undefined) return noNode(name);
  if (!new Rules(keyspace, hosts).admits(host))
    return contradiction(
      `${name} may not hold ${title}: it is lost, leaving, a proxy, or outside the keyspace's regions.`,
    );
  const promoted = withPromotedHolder(group, keyspace, host.id, works);
  return {
    changes: { groups: catalog.groups.map((each) => (each === group ? promoted : each)) },
    detail: `${title} goes on from what ${name} has`,
  };
}
