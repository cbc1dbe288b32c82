/**
 * Gives up a node's roles in views without an outage: it stops taking requests, answers those in flight, and
 * then announces that it no longer answers. The other members need not wait for its lease to expire.
 */
import { firstCallOf } from "../../../core/algorithms/first-call.ts";
import type { NodeId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Clock } from "../../../core/world.ts";
import type { AdminOutcome, OrderedReplica } from "../../replicas/log/ordered-replica.ts";
import type { Replica } from "../../replicas/replica.ts";
import type { ViewManager } from "./views.ts";

/**
 * The maximum wait for writes in flight. The replica then resumes or, if its node is stopping, leaves its
 * views anyway.
 */
const DRAIN_TIMEOUT_MS: Millis = 250;

/** Transfers the first place of the view to the member `to`. */
export function handOverPlace(
  replica: OrderedReplica,
  to: NodeId,
  views: ViewManager,
  clock: Clock,
  done: (outcome: AdminOutcome) => void,
): void {
  if (!replica.isReady || !replica.isLeader) {
    done({ ok: false, error: "not-leader" });
    return;
  }
  drain(replica, clock, (isDrained) => {
    if (!isDrained) {
      replica.resume();
      done({ ok: false, error: "timeout" });
      return;
    }
    views.resign(replica.group, to, (moved) => {
      replica.resume();
      done(moved ? { ok: true } : { ok: false, error: "behind" });
    });
  });
}

/** The node stops: other members go on without it. */
export function leaveViews(
  replicas: Iterable<Replica>,
  views: ViewManager,
  clock: Clock,
  done: () => void,
): void {
  const own = [...replicas].filter(
    (replica): replica is OrderedReplica =>
      replica.kind === "ordered" && replica.hasViews && replica.failure === null,
  );
  let open = own.length;
  if (open === 0) {
    done();
    return;
  }
  for (const replica of own) {
    drain(replica, clock, () => {
      if (--open > 0) return;
      // Close the replicas, so that the node looks gone: the others would wait for a learner that still
      // answers.
      for (const each of own) each.close("closing");
      views.stop(done);
    });
  }
}

function drain(replica: OrderedReplica, clock: Clock, done: (isDrained: boolean) => void): void {
  const finish = firstCallOf((isDrained: boolean): void => {
    timer.cancel();
    // Deferred, because this may be called from within the replica's step.
    clock.defer(() => done(isDrained));
  });
  // A write may have to pass all members, as in a chain.
  const travel = replica.configuration.voters.length * replica.machine.roundTrip;
  const timer = clock.setTimer(DRAIN_TIMEOUT_MS + travel, () => finish(false));
  replica.drain(() => finish(true));
}
