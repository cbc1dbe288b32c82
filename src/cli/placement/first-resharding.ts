/** What stops working when a keyspace is first resharded. Going back to the former number does not undo it. */
import type { KeyspaceInfo } from "../../api/keyspaces.ts";
import { DEFAULT_KEYSPACE } from "../../node/catalog/state.ts";
import { warningLine } from "../text/output.ts";

/** Lines for standard error; none if the number stays, or if the keyspace was resharded before. */
export function reshardingWarnings(keyspace: KeyspaceInfo | undefined, shards: number | undefined): string {
  if (keyspace === undefined || shards === undefined) return "";
  const { name, layout } = keyspace;
  if (shards === keyspace.shards || layout?.homes !== undefined) return "";
  const warnings = [
    `Once ${name} is resharded, typed clients of earlier versions cannot watch it: upgrade those that do.`,
  ];
  if (name === DEFAULT_KEYSPACE && keyspace.shards === 1)
    warnings.push("Scripts can then use only the keys of one shard, such as those with the same {tag}.");
  return warnings.map(warningLine).join("");
}
