/** Has the catalog close the keys that an examination has found, or open those that it has repaired (SPEC.md). */
import type { Verification } from "../../../api/admin.ts";
import type { NodeId } from "../../../core/ids.ts";
import { SINCE } from "../../../core/versions.ts";
import { bounded } from "../../catalog/damaged-keys.ts";
import type { NodeContext } from "../../context.ts";
import { untilFollowed } from "../setting-notices.ts";
import type { Examination } from "./examination.ts";

/**
 * Calls back once the nodes that are up know the outcome, with why the catalog has not taken it, or null. `wrong`: the
 * nodes whose replicas disagree with an intact majority.
 */
export function recordFindings(
  node: NodeContext,
  examination: Examination,
  { group, replicas }: Verification,
  wrong: readonly NodeId[],
  done: (problem: string | null) => void,
): void {
  const { keys, isPartial, isRepaired, isConfinedToDifferences } = examination.findings;
  // A read replica that has missed the repair may still be wrong.
  const opens = isRepaired && replicas.every(({ state }) => state !== "unknown");
  if (node.table().clusterVersion < SINCE.closedDamage || (!opens && keys.length === 0)) return done(null);
  // After a repair no node heals (RP5).
  const heals = wrong.length > 0 && isConfinedToDifferences && examination.order === null;
  const found = bounded({ keys, isPartial: isPartial || undefined, wrong: heals ? wrong : undefined });
  const type = opens ? "damage-repaired" : "damage-found";
  node.change({ type, group, found, since: examination.since }, (result) => {
    if (!result.ok) return done(`the keys were not ${opens ? "opened" : "closed"}: ${result.message}`);
    if (opens) examination.noteOpened();
    untilFollowed(node, result.catalogVersion!, () => done(null));
  });
}
