/** Decides which replicas are caught up enough to vote or to take over leadership. */
import type { NodeId } from "../../../core/ids.ts";
import { entriesUnderWay } from "../../../protocols/ordered/inflight.ts";
import type { OrderedReplica } from "./ordered-replica.ts";

/**
 * Picks the leadership transferee: the connected voter that is least behind, and on a slow node only if all
 * are. Returns null if there is none.
 */
export function bestTransferee(replica: OrderedReplica, isUp: (node: NodeId) => boolean): NodeId | null {
  let best: NodeId | null = null;
  let bestLag = Number.POSITIVE_INFINITY;
  for (const [node, behind] of replica.machine.peersLag()) {
    const lag = replica.host.isSlow(node) ? behind + replica.machine.lastIndex + 1 : behind;
    if (lag >= bestLag || !isUp(node) || !replica.configuration.voters.includes(node)) continue;
    best = node;
    bestLag = lag;
  }
  return best;
}

/**
 * Within this many entries of the end of the log, a learner may become a voter and a voter may take over
 * leadership.
 */
export const CAUGHT_UP_ENTRIES = 64;

export const isCaughtUp = (replica: OrderedReplica, node: NodeId): boolean =>
  isSmallLag(replica, node, replica.machine.peersLag().get(node));

export const isReaderCaughtUp = (replica: OrderedReplica, node: NodeId): boolean =>
  isSmallLag(replica, node, replica.machine.readersLag().get(node));

function isSmallLag({ machine, host }: OrderedReplica, node: NodeId, lag: number | undefined): boolean {
  if (lag === undefined || lag > CAUGHT_UP_ENTRIES + entriesUnderWay(host.roundTrip([node]))) return false;
  // A peer that has never answered lags by the whole log, which may be short.
  return lag === 0 || lag < machine.lastIndex;
}
