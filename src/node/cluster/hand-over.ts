/** A node that closes gives its leaderships away first, so that clients see no gap. */
import type { NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/machine.ts";
import type { Clock } from "../../core/world.ts";
import { fittestHeir } from "../replication/log/heir.ts";
import type { Replica } from "../replication/replica.ts";
import { leaveViews } from "../views/stepping-down.ts";
import type { Views } from "../views/views.ts";

/** It closes without them being taken then. */
const PATIENCE: Millis = 1000;

/** Leaderships go to whoever can take them; where there are views, the others go on without this node. `done` comes when all that has happened, or is given up. */
export function handOverEverything(
  replicas: readonly Replica[],
  views: Views,
  isUp: (node: NodeId) => boolean,
  clock: Clock,
  done: () => void,
): void {
  // Views first: the leader of the system group makes them, and gives no leases any more while it hands over.
  leaveViews(
    replicas,
    views,
    clock,
    inTime(clock, () => handOverLeaderships(replicas, isUp, clock, done)),
  );
}

/** Calls back once: when it is called itself, or after a while. */
function inTime(clock: Clock, done: () => void): () => void {
  let over = false;
  const finish = (): void => {
    if (over) return;
    over = true;
    timer.cancel();
    done();
  };
  const timer = clock.setTimer(PATIENCE, finish);
  return finish;
}

function handOverLeaderships(
  replicas: readonly Replica[],
  isUp: (node: NodeId) => boolean,
  clock: Clock,
  done: () => void,
): void {
  let open = 1;
  const finish = inTime(clock, done);
  const settle = (): void => {
    if (--open === 0) finish();
  };
  for (const replica of replicas) {
    if (replica.kind !== "ordered" || replica.hasViews) continue;
    const heir = replica.isReady ? fittestHeir(replica, isUp) : null;
    if (heir === null) continue;
    open++;
    replica.administer({ type: "transfer", to: heir }, settle);
  }
  clock.defer(settle);
}
