/**
 * The rule by which a replica has caught up, so that its shard can rely on it at once.
 *
 * A number of missing entries says nothing: a few may be large, or stand for a copy of the whole shard, while under
 * load thousands are made up in a moment. So an ordered replica has to show that it keeps up, by reaching within
 * `CATCH_UP_MS` the position that its shard had before. That needs only fields that every release reports.
 */
import { pushAt } from "../../core/algorithms/maps.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { promisesOf } from "../../core/replication/replications.ts";
import type { ClusterView, ReplicaView, ShardView } from "./cluster-view.ts";

/** Also about the longest that a write waits for a replica which has caught up. Round trips are added. */
const CATCH_UP_MS: Millis = 500;

/** A slow node gets this many times as long, so that its stalls alone do not change the cluster's health. */
const SLOW_LOOKS = 4;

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

/** By group, the nodes whose replicas are too far behind to step in. */
export type Behind = ReadonlyMap<number, readonly string[]>;

/** Nobody waits for a node that gives way, so nothing bounds its lag. Looks again until it has reached `first`. */
export async function findBehind(
  first: ClusterView,
  look: () => Promise<ClusterView>,
  wait: Wait,
): Promise<Behind> {
  const slow = first.nodes.flatMap(({ status }) => (status?.slow && !status.storage.slow ? status.name : []));
  let behind = first.shards.flatMap((shard) =>
    shard.replicas
      .filter(
        (replica) => slow.includes(replica.node) && replica.position && !hasReachedTarget(shard, replica),
      )
      .map(({ node }) => ({ shard, node })),
  );
  for (let looks = 0; looks < SLOW_LOOKS && behind.length > 0; looks++) {
    await wait(CATCH_UP_MS + 2 * longestRoundTrip(first));
    const later = new Map((await look()).shards.map((shard) => [shard.group, shard]));
    behind = behind.filter(({ shard, node }) => {
      const replica = later.get(shard.group)?.replicas.find((each) => each.node === node);
      return replica !== undefined && !hasReachedTarget(shard, replica);
    });
  }
  const byGroup = new Map<number, string[]>();
  for (const { shard, node } of behind) pushAt(byGroup, shard.group, node);
  return byGroup;
}

export const withBehind = (view: ClusterView, behind: Behind | undefined): ClusterView => ({
  ...view,
  shards: view.shards.map((shard) => ({
    ...shard,
    replicas: shard.replicas.map((replica) =>
      behind?.get(shard.group)?.includes(replica.node) ? { ...replica, role: "catching up" } : replica,
    ),
  })),
});

const longestRoundTrip = ({ nodes }: ClusterView): Millis =>
  Math.max(0, ...nodes.flatMap(({ status }) => status?.roundTrips ?? []).map((trip) => trip.milliseconds));
