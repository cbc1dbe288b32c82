/** What programs will notice when a keyspace gets another number of shards. */
import type { KeyspaceInfo } from "../../../api/keyspaces.ts";
import type { NodeStatus } from "../../../api/status.ts";
import { KEY_GROUPS } from "../../../core/placement/hash-slot.ts";
import { ACROSS_SHARDS } from "../../../core/text/across-shards.ts";
import { crossingText } from "../../../node/report/shard-advice.ts";

/** `statuses`: of all nodes that answer, from before the change. */
export function reshardingWarnings(
  { name, shards: present, hasKeyGroups, splits }: KeyspaceInfo,
  shards: number | "auto",
  statuses: readonly NodeStatus[],
): string[] {
  if (shards === 1 || shards === present || (shards === "auto" && splits === "always")) return [];
  const cost =
    present === 1 ? ` ${crossingText(statuses, name, shards === "auto" ? KEY_GROUPS : shards)}` : "";
  const lines = [`Programs that use ${name} may notice.${cost}`, ACROSS_SHARDS];
  if (shards === "auto" && hasKeyGroups === false)
    lines.push(`Scripts and batches are held to one of ${KEY_GROUPS} key groups at once, before any split.`);
  else if (present === 1 && !hasKeyGroups)
    lines.push("In a script, KEYS, SCAN, DBSIZE and RANDOMKEY see only the keys of its shard.");
  return lines;
}
