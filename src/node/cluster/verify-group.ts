/** `kvorum verify` for one group: finds a node that can compare its replicas, and asks it. */
import type { GroupId } from "../../core/ids.ts";
import type { AdminResult } from "../../api/admin.ts";
import type { Running } from "../running/running.ts";

export function verifyGroup(running: Running, group: GroupId, done: (result: AdminResult) => void): void {
  const { comparisons, replicas, router } = running;
  const table = running.host.table();
  const shard = table.group(group);
  if (shard === undefined) {
    done({
      ok: false,
      code: "bad-request",
      message: `There is no group ${group} (kvorum status --shards lists them).`,
    });
    return;
  }
  const through =
    table.isLeaderless(group) || !replicas.get(group)
      ? shard.replicas.find((node) => running.isUp(node))
      : router.leaderOf(group);
  if (through === undefined || through === null) {
    done({
      ok: false,
      code: "no-leader",
      message: `Nobody can compare group ${group} now: it has no leader.`,
    });
    return;
  }
  comparisons.verify(group, through, 1, (verification) => {
    const detail = verification.equal ? "all replicas are equal" : "not all replicas are known to be equal";
    done({ ok: true, detail, verification });
  });
}
