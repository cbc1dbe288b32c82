/** A transfer of leadership that an operator asks for, at the leader's node. */
import type { NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { CatalogResult } from "../catalog/refusal.ts";
import type { OrderedReplica } from "../replicas/log/ordered-replica.ts";
import { isCaughtUp } from "../replicas/log/transferee.ts";

/** Few attempts, since the group takes no writes during one; retries only cover a briefly slow target. */
const MAX_ATTEMPTS = 3;
/** How long a transfer waits for its target to be in the view. The node that asked waits for 5 s in all. */
const REJOIN_TIMEOUT_MS: Millis = 3000;
const REJOIN_POLL_MS: Millis = 50;

/** On `not-leader`, the caller should retry at the next leader. */
export function transferAsAsked(
  replica: OrderedReplica,
  to: NodeId,
  isUp: (node: NodeId) => boolean,
  done: (result: CatalogResult) => void,
  attempt = 1,
  deadline: Millis = replica.host.clock.now() + REJOIN_TIMEOUT_MS,
): void {
  const { clock } = replica.host;
  const { voters, learners } = replica.configuration;
  const canLead = replica.host.keepsUp(to) && voters.includes(to);
  if (!canLead && replica.host.isSlow(to) && !replica.host.isSlow(replica.host.self)) {
    done({ ok: false, code: "behind", message: "The other node's disk or process is slow." });
    return;
  }
  // A member that stalled is left out of the view, and returns by itself. An attempt would only hold up writes.
  if (replica.hasViews && replica.isLeader && !voters.includes(to)) {
    if (learners.includes(to) && isUp(to) && clock.now() < deadline)
      clock.setTimer(REJOIN_POLL_MS, () => transferAsAsked(replica, to, isUp, done, attempt, deadline));
    else done({ ok: false, code: "behind", message: "The other node has no replica that is in sync." });
    return;
  }
  const again = (): void => transferAsAsked(replica, to, isUp, done, attempt + 1, deadline);
  replica.administer({ type: "transfer", to }, (outcome) => {
    if (outcome.ok) {
      done({ ok: true, detail: "the leadership has moved" });
      return;
    }
    const { error } = outcome;
    // Nodes also move leaderships by themselves: such a hand-over is waited for.
    if (error === "config-change-pending" || (error === "timeout" && !replica.isLeader))
      done({ ok: false, code: "not-leader", message: "The leadership is moving." });
    // Another change of the view came first, and a resignation holds for one view only.
    else if (error === "behind" && attempt < MAX_ATTEMPTS) clock.setTimer(REJOIN_POLL_MS, again);
    else if (error !== "timeout") done({ ok: false, code: error, message: `The transfer failed: ${error}.` });
    else if (attempt < MAX_ATTEMPTS && isUp(to) && isCaughtUp(replica, to)) again();
    else done({ ok: false, code: error, message: "The other node did not take over in time." });
  });
}
