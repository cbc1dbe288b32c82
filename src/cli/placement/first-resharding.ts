/** What stops working when a keyspace is first resharded. Going back to the former number does not undo it. */
import type { KeyspaceInfo } from "../../api/keyspaces.ts";
import { DEFAULT_KEYSPACE } from "../../node/catalog/state.ts";
import { warningLine } from "../text/output.ts";

/** Lines for standard error; none if nothing stops working that works now. */
export function reshardingWarnings(keyspace: KeyspaceInfo | undefined, shards: number | undefined): string {
  if (keyspace === undefined || shards === undefined) return "";
  const { name, layout, placement, shardList } = keyspace;
  const homes = layout?.homes ?? keyspace.shards;
  if (shards <= homes || shardList.length > homes) return "";
  const warnings: string[] = [];
  if (placement === "range")
    warnings.push(
      `${name} is placed by range. Once it has more shards than it began with, typed clients of earlier versions cannot watch it: upgrade those that do.`,
    );
  if (name === DEFAULT_KEYSPACE && homes === 1)
    warnings.push(
      `Once ${name} is resharded, scripts can use only the keys of one shard, such as those with the same {tag}.`,
    );
  return warnings.map(warningLine).join("");
}
