/** Where a keyspace's migration stands, in a line. */
import type { KeyspaceInfo } from "../../../api/keyspaces.ts";
import type { NodeInfo } from "../../../api/status.ts";
import { plural } from "../../../core/text/plural.ts";
import { protocolText } from "../../../node/catalog/keyspace.ts";
import { printable } from "./printable.ts";

export function migrationText(
  { name, migration, shardList }: KeyspaceInfo,
  nodes: readonly NodeInfo[],
): string {
  const { from, to, phase, attempt, reported, reason, pause, keys } = migration!;
  // The former options are not recorded, so a change of options alone would read "from active to active".
  const way = `${from === to.replication ? "" : `from ${from} `}to ${protocolText(to)}`;
  const why = printable(reason ?? "");
  if (phase === "cancelled") return `the migration of ${name} ${way} was called off`;
  if (phase === "failed") return `${name} could not migrate ${way}: ${why}`;
  if (phase === "done") {
    if (pause === undefined) return `${name} has migrated ${way}; the pause was not measured`;
    const partly =
      pause.shards < shardList.length ? ` (measured at ${pause.shards} of ${shardList.length} shards)` : "";
    return `${name} has migrated ${way}; writes paused for ${pause.ms} ms${partly}`;
  }
  const holders = nodes.filter(({ id }) => shardList.some(({ replicas }) => replicas.includes(id)));
  const down = holders.filter(({ up }) => !up).map((node) => `${node.name} (down)`);
  const awaited =
    down.length > 0 ? down : holders.filter(({ id }) => !reported.includes(id)).map((node) => node.name);
  const copied = keys
    ? `, ${plural(
        Object.values(keys).reduce((sum, each) => sum + each),
        "key",
      )} copied`
    : "";
  const again = attempt > 1 ? `; attempt ${attempt}, as ${why}` : "";
  return `${name} is migrating ${way}: ${phase.replace("-", " ")}${copied}, waiting for ${awaited.join(", ")}${again}`;
}
