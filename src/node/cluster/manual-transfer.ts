/** A transfer of leadership that an operator asks for, at the leader's node. */
import type { NodeId } from "../../core/ids.ts";
import { isCaughtUp } from "../replication/log/transferee.ts";
import type { OrderedReplica } from "../replication/log/ordered-replica.ts";
import type { CatalogResult } from "../catalog/commands.ts";

/** Few attempts, since the group takes no writes during one; retries only cover a briefly slow target. */
const MAX_ATTEMPTS = 3;

/** On `not-leader`, the caller should retry at the next leader. */
export function transferAsAsked(
  replica: OrderedReplica,
  to: NodeId,
  isUp: (node: NodeId) => boolean,
  done: (result: CatalogResult) => void,
  attempt = 1,
): void {
  replica.administer({ type: "transfer", to }, (outcome) => {
    if (outcome.ok) {
      done({ ok: true, detail: "the leadership has moved" });
      return;
    }
    const { error } = outcome;
    // Nodes also move leaderships by themselves: such a hand-over is waited for.
    if (error === "config-change-pending" || (error === "timeout" && !replica.isLeader))
      done({ ok: false, code: "not-leader", message: "The leadership is moving." });
    else if (error !== "timeout") done({ ok: false, code: error, message: `The transfer failed: ${error}.` });
    else if (attempt < MAX_ATTEMPTS && isUp(to) && isCaughtUp(replica, to))
      transferAsAsked(replica, to, isUp, done, attempt + 1);
    else done({ ok: false, code: error, message: "The other node did not take over in time." });
  });
}
