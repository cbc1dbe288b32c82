/** Decides whether an ordered replica's own state can serve a read or a watcher, or the group must be asked. */
import { SYSTEM_GROUP } from "../../../core/ids.ts";
import { indexOf } from "../../../core/replication/seen.ts";
import type { Place } from "../hosted.ts";
import type { Request } from "../request.ts";
import type { OrderedBase } from "./ordered-base.ts";

export function placeOfRead(replica: OrderedBase, request: Request, canLog: boolean): Place {
  if (replica.failure !== null || (request.leaderOnly && !replica.isLeader)) return "leader";
  // A reader's first copy may take minutes, and each read would wait for it before it is forwarded.
  if (replica.appliedIndex === 0 && replica.isReader) return "leader";
  if (!asksGroup(replica, request))
    return replica.appliedIndex > 0 || awaitsFirstEntry(replica, request) ? "here" : "leader";
  if (isJoiningOrLeaving(replica)) return "leader";
  // A follower asks its leader for the read index and then serves the read from its own state.
  if (!replica.servesReads || (!replica.isLeader && !canLog)) return "leader";
  if (replica.leader !== null) return "here";
  // The voters may have a leader that has not reached this reader.
  return replica.isReader ? "leader" : "nowhere";
}

/** Such a replica of a shard may get no entries, and hear of no leader: requests must not wait for it. */
export function isJoiningOrLeaving(replica: OrderedBase): boolean {
  if (replica.isLeader || replica.isReader || replica.hasViews || replica.group === SYSTEM_GROUP)
    return false;
  return !replica.configuration.voters.includes(replica.host.self);
}

/**
 * A voter of a new shard gets the first entry in a moment. If the read went to the leader, the connection's
 * next read would overtake it.
 */
function awaitsFirstEntry(replica: OrderedBase, { keepsOrder }: Request): boolean {
  return keepsOrder && replica.configuration.voters.includes(replica.host.self);
}

/**
 * Whether the read has to consult the group, as the local state may not suffice. Even a leader has to
 * confirm its leadership; its state is then current.
 */
export function asksGroup(
  replica: OrderedBase,
  { consistency, maxStaleness, atLeast, keepsOrder }: Request,
): boolean {
  // A position beyond the log may belong to another history and never arrive. A linearizable read satisfies
  // every session.
  const isBeyondLog = indexOf(atLeast) > replica.machine.lastIndex + (replica.applier.floor ?? 0);
  // A follower usually just lags. Once it has caught up, the connection's next read would overtake a read
  // that consults the group.
  if (isBeyondLog && (!keepsOrder || replica.isLeader)) return true;
  if (consistency !== "stale" || maxStaleness === null) return consistency === "linearizable";
  return replica.host.clock.now() - replica.freshAt > maxStaleness;
}

export function whyCutOff(replica: OrderedBase): string | null {
  const { leader, host } = replica;
  if (leader === null) return "it knows no leader of the shard";
  if (leader !== host.self && !host.isUp(leader)) return "it cannot reach the shard's leader";
  if (replica.hasViews)
    return host.followsCatalog() ? null : "it cannot reach the leader of the system group";
  return hasLostMajority(replica) ? "it cannot reach a majority of the shard's replicas" : null;
}

export function hasLostMajority(replica: OrderedBase): boolean {
  if (replica.hasViews || !replica.isLeader) return false;
  const { voters } = replica.configuration;
  const { host } = replica;
  const reached = voters.filter((node) => node === host.self || host.isUp(node));
  return 2 * reached.length <= voters.length;
}
