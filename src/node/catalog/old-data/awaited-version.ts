/** Release 0.1.0 logged the creation of a keyspace unchecked, and refused unknown options when it applied the entry. */
import type { KeyspaceDeclaration } from "../../../api/keyspaces.ts";
import { CONFLICTS } from "../../../core/replication/replications.ts";
import { SINCE } from "../../../core/versions.ts";
import { type Catalog, clusterVersion } from "../state.ts";

/** The option for which every replica must refuse the entry, because it came with a later version; null: none. */
export function optionAwaitingVersion(
  catalog: Catalog,
  { conflicts, placement, replication }: KeyspaceDeclaration,
): string | null {
  if (clusterVersion(catalog) >= SINCE.keyspaceChoices) return null;
  if (replication === "active" || replication === "paxos" || replication === "etcd")
    return `replication ${replication}`;
  if (placement === "range") return "placement range";
  const isNew =
    conflicts !== "latest" && conflicts !== "siblings" && CONFLICTS.some((known) => known === conflicts);
  return isNew ? `conflicts ${conflicts}` : null;
}
