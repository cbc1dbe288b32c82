/**
 * How a node gives up what it is in a view, so that clients see no gap: it takes no new requests, answers those that it has, and says then that it answers
 * nobody any more. Nobody has to wait for its lease.
 */
import type { NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/machine.ts";
import type { Clock } from "../../core/world.ts";
import type { AdminOutcome, OrderedReplica } from "../replication/log/ordered-replica.ts";
import type { Replica } from "../replication/replica.ts";
import type { Views } from "./views.ts";

/** So long writes may be under way; then the replica goes on as it was, or, if its node stops, the views are left all the same. */
const PATIENCE_MS: Millis = 250;

/** Another member becomes the first one. */
export function handOverPlace(
  replica: OrderedReplica,
  to: NodeId,
  views: Views,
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
export function leaveViews(replicas: Iterable<Replica>, views: Views, clock: Clock, done: () => void): void {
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
      // From now on it is to the others as if it were gone: who is still heard as a learner would be waited for.
      for (const each of own) each.close("closing");
      views.stop(done);
    });
  }
}

function drain(replica: OrderedReplica, clock: Clock, done: (isDrained: boolean) => void): void {
  let over = false;
  const finish = (isDrained: boolean): void => {
    if (over) return;
    over = true;
    timer.cancel();
    // Not from within its own step.
    clock.defer(() => done(isDrained));
  };
  const timer = clock.setTimer(PATIENCE_MS, () => finish(false));
  replica.drain(() => finish(true));
}
