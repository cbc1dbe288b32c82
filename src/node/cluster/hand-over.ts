/** Transfers a closing node's leaderships away first, so that clients see no outage. */
import { firstCallOf } from "../../core/algorithms/first-call.ts";
import type { NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Clock } from "../../core/world.ts";
import { bestTransferee } from "../replicas/log/transferee.ts";
import type { Replica } from "../replicas/replica.ts";
import { leaveViews } from "./views/stepping-down.ts";
import type { ViewManager } from "./views/views.ts";

/** After this long, and so many round trips, the node closes even if transfers are unfinished. */
const TRANSFER_TIMEOUT_MS: Millis = 1000;
const TRANSFER_ROUND_TRIPS = 6;
/** A Raft leader serves on until the leases that it has given are over, and they last up to this long. */
const LONGEST_LEASE_MS: Millis = 5500;

/**
 * Transfers each leadership to a replica that can take it, and leaves all views. Calls `done` when that has
 * finished or timed out.
 */
export function handOverEverything(
  replicas: readonly Replica[],
  views: ViewManager,
  isUp: (node: NodeId) => boolean,
  clock: Clock,
  done: () => void,
): void {
  // Views first: the system group's leader makes them, and grants no leases during its own transfer.
  leaveViews(
    replicas,
    views,
    clock,
    inTime(replicas, clock, () => handOverLeaderships(replicas, isUp, clock, done)),
  );
}

/** Wraps `done` so that it runs once: when the result is called, or on timeout. */
function inTime(replicas: readonly Replica[], clock: Clock, done: () => void, extra: Millis = 0): () => void {
  const roundTrip = replicas.reduce(
    (most, replica) => (replica.kind === "ordered" ? Math.max(most, replica.machine.roundTrip) : most),
    0,
  );
  const finish = firstCallOf((): void => {
    timer.cancel();
    done();
  });
  const timer = clock.setTimer(TRANSFER_TIMEOUT_MS + TRANSFER_ROUND_TRIPS * roundTrip + extra, finish);
  return finish;
}

function handOverLeaderships(
  replicas: readonly Replica[],
  isUp: (node: NodeId) => boolean,
  clock: Clock,
  done: () => void,
): void {
  let open = 1;
  const finish = inTime(replicas, clock, done, LONGEST_LEASE_MS);
  const settle = (): void => {
    if (--open === 0) finish();
  };
  for (const replica of replicas) {
    if (replica.kind !== "ordered" || replica.hasViews) continue;
    const transferee = replica.isReady ? bestTransferee(replica, isUp) : null;
    if (transferee === null) continue;
    open++;
    replica.administer({ type: "transfer", to: transferee }, settle);
  }
  clock.defer(settle);
}
