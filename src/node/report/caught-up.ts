/**
 * The rule by which a replica has caught up, so that its shard can rely on it at once.
 *
 * A number of missing entries says nothing: a few may be large, or stand for a copy of the whole shard, while under
 * load thousands are made up in a moment. So an ordered replica has to show that it keeps up, by reaching within
 * `CATCH_UP_MS` the position that its shard had before. That needs only fields that every release reports.
 */
import type { Millis } from "../../core/replication/machine.ts";
import { promisesOf } from "../../core/replication/replications.ts";
import type { ClusterView, ReplicaView, ShardView } from "./cluster-view.ts";

/** Also about the longest that a write waits for a replica which has caught up. Round trips are added. */
const CATCH_UP_MS: Millis = 500;

export type Wait = (time: Millis) => Promise<void>;

/** Under load, this holds only in a view from `observeProgress`. For merging replicas, see also `lacks`. */
export function hasCaughtUp(shard: ShardView, replica: ReplicaView): boolean {
  const { node, role, failed } = replica;
  if (failed !== null || role === "unreachable" || role === "catching up") return false;
  const { ordered, views } = promisesOf(shard.replication);
  if (views && shard.voters?.includes(node) !== true && !shard.standby?.includes(node)) return false;
  return !ordered || hasReachedTarget(shard, replica);
}

/** A replica needs entries on its disk to acknowledge later ones, and applied to answer as the next leader. */
const hasReachedTarget = ({ target }: ShardView, { position }: ReplicaView): boolean =>
  target !== null &&
  position !== null &&
  position.stored >= target.stored &&
  position.applied >= target.applied;

/** Looks at the cluster. If a replica is behind, looks again, and keeps the targets of the first look. */
export async function observeProgress(look: () => Promise<ClusterView>, wait: Wait): Promise<ClusterView> {
  const first = await look();
  const isAnyBehind = first.shards.some((shard) =>
    shard.replicas.some((replica) => replica.position !== null && !hasReachedTarget(shard, replica)),
  );
  if (!isAnyBehind) return first;
  await wait(CATCH_UP_MS + 2 * longestRoundTrip(first));
  const second = await look();
  const earlier = new Map(first.shards.map((shard) => [shard.group, shard]));
  const shards = second.shards.map((shard) => {
    const { term, replication, target = null } = earlier.get(shard.group) ?? {};
    // Another leader or protocol may have another log.
    const isSameLog = term === shard.term && replication === shard.replication;
    return isSameLog && target !== null ? { ...shard, target } : shard;
  });
  return { ...second, shards };
}

const longestRoundTrip = ({ nodes }: ClusterView): Millis =>
  Math.max(0, ...nodes.flatMap(({ status }) => status?.roundTrips ?? []).map((trip) => trip.milliseconds));
