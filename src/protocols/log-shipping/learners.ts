/**
 * Learners catch up, count towards commits once they are close, and are reported when they can become members
 * (V2 of core/replication/views.ts).
 */
import type { LogIndex } from "../../core/replication/machine.ts";
import { entriesUnderWay } from "../ordered/inflight.ts";
import { STALLED_LEARNER_RETRIES } from "./options.ts";
import type { ShippingReplica, Learners } from "./shipping-replica.ts";

/**
 * Commits start to wait for a learner once it is nearly caught up. It is reported once it has everything up
 * to `needed`, which may have been committed without it.
 */
export function promoteLearners(r: ShippingReplica, learners: Learners, needed: LogIndex): void {
  for (const learner of r.view!.learners) {
    const { state, match, silence, stalls } = r.peers.get(learner)!;
    if (state !== "replicate" || learners.reported.has(learner)) continue;
    if (stalls > STALLED_LEARNER_RETRIES || r.view!.barred?.includes(learner) === true) continue;
    const near = r.options.nearEntries + entriesUnderWay(r.roundTrip);
    if (silence === 0 && r.log.lastIndex - match <= near) learners.counted.add(learner);
    if (!learners.counted.has(learner) || match < needed) continue;
    learners.reported.add(learner);
    r.out.emit({ type: "caught-up", epoch: r.epoch, peer: learner });
  }
}

/** An absent learner must not block commits, unless it may already be a member of the next view. */
export function repeatReports(r: ShippingReplica, learners: Learners): void {
  for (const learner of learners.counted) {
    const { silence, stalls } = r.peers.get(learner)!;
    if (learners.reported.has(learner)) r.out.emit({ type: "caught-up", epoch: r.epoch, peer: learner });
    else if (silence > 1 || stalls > STALLED_LEARNER_RETRIES) learners.counted.delete(learner);
  }
}
