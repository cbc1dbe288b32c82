/** `kvorum verify` for one group: finds a node that can compare its replicas, and asks it. */
import { type GroupId, SYSTEM_GROUP } from "../../core/ids.ts";
import type { AdminResult, RepairOrder } from "../../api/admin.ts";
import type { NodeContext } from "../context.ts";
import type { Router } from "../requests/router.ts";
import { whyStopped } from "../requests/unanswered.ts";
import type { Comparisons } from "./comparison.ts";
import { noGroup } from "../catalog/refusal.ts";

export function verifyGroup(
  context: NodeContext,
  comparisons: Comparisons,
  router: Router,
  group: GroupId,
  repair: RepairOrder | null,
  done: (result: AdminResult) => void,
): void {
  const { replicas, isUp } = context;
  const table = context.table();
  const shard = table.group(group);
  if (group !== SYSTEM_GROUP && shard === undefined) {
    done({ ok: false, ...noGroup(group) });
    return;
  }
  const through =
    shard !== undefined && (table.isLeaderless(group) || replicas.get(group)?.isWithdrawn !== false)
      ? shard.replicas.find(isUp)
      : router.leaderOf(group);
  if (through === undefined || through === null) {
    const cause = through === null ? "it has no leader" : "none of its replicas can be reached";
    done({
      ok: false,
      code: "no-leader",
      message: whyStopped(context, group) ?? `Nobody can compare group ${group} now: ${cause}.`,
    });
    return;
  }
  comparisons.verify(group, through, { repair }, (verification) => {
    const detail = verification.equal ? "all replicas are equal" : "not all replicas are known to be equal";
    done({ ok: true, detail, verification });
  });
}
