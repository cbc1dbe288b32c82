/** Builds the parts of a node's status that describe itself and its cluster. */
import type { InSyncInfo, KeyspaceInfo, ShardInfo } from "../../api/keyspaces.ts";
import type { MemberState, NodeInfo, NodeStatus, Obstacle, ReplicaStatus } from "../../api/status.ts";
import { type GroupId, type NodeId, SYSTEM_GROUP } from "../../core/ids.ts";
import { majorityOf } from "../../core/replication/in-sync.ts";
import { siteOf } from "../../core/replication/mesh.ts";
import { isMerging, promisesOf } from "../../core/replication/replications.ts";
import { isOrphaned } from "../catalog/quorums.ts";
import { reshardingOf } from "../catalog/resharding.ts";
import type { RoutingTable } from "../catalog/routing-table.ts";
import { isShadow } from "../catalog/shadow.ts";
import {
  type CatalogGroup,
  type CatalogKeyspace,
  type CatalogNode,
  isPlanned,
  isWorking,
} from "../catalog/state.ts";
import { type GroupView, isShort } from "../catalog/views.ts";
import type { Replica } from "../replicas/replica.ts";
import { SYSTEM_KEYSPACE } from "./phrases.ts";

type LeaderOf = (group: GroupId) => NodeId | null;

export function describeKeyspaces(table: RoutingTable, leaderOf: LeaderOf): readonly KeyspaceInfo[] {
  return visibleKeyspaces(table).map((keyspace) => {
    const { groups: _, ...spec } = keyspace;
    const resharding = reshardingOf(keyspace);
    return Object.assign(
      spec,
      { shardList: shardsOf(keyspace, table, leaderOf) },
      resharding && { resharding },
    );
  });
}

export function describeShards(table: RoutingTable, leaderOf: LeaderOf): readonly ShardInfo[] {
  const shards: ShardInfo[] = [];
  for (const keyspace of visibleKeyspaces(table)) shards.push(...shardsOf(keyspace, table, leaderOf));
  return shards;
}

const visibleKeyspaces = ({ catalog }: RoutingTable): readonly CatalogKeyspace[] =>
  catalog.keyspaces.filter(({ name }) => !isShadow(name));

function shardsOf(
  { name, groups, replication, shards }: CatalogKeyspace,
  table: RoutingTable,
  leaderOf: LeaderOf,
): readonly ShardInfo[] {
  const hasLeaders = promisesOf(replication).leader;
  const { catalog } = table;
  const canBeOrphaned = isMerging(replication) && isPlanned(catalog);
  return groups.map((group, shard) => {
    const found = table.group(group);
    const { replicas = [], readers, view } = found ?? {};
    const counted = found === undefined ? 0 : countedReplicas(found);
    const leader = hasLeaders ? leaderOf(group) : null;
    const info = { group, keyspace: name, shard, replicas, leader, ...(readers && { readers }) };
    if (shard >= shards) Object.assign(info, { retired: true });
    if (canBeOrphaned && found !== undefined && isOrphaned(found, (node) => isWorking(catalog, node)))
      Object.assign(info, { orphaned: true });
    if (counted < replicas.length) Object.assign(info, { counted });
    return view?.minimum === undefined ? info : { ...info, inSync: describeInSync(view) };
  });
}

/** The fewest replicas on which the shard's majorities and quorums may be based while it moves. */
export function countedReplicas({ replicas, settled, view, quorums }: CatalogGroup): number {
  const staying = Math.max(1, replicas.filter((node) => settled.includes(node)).length);
  return Math.min(replicas.length, view?.replicas ?? quorums?.present.members.length ?? staying);
}

const describeInSync = (view: GroupView): InSyncInfo => ({
  replicas: view.basis,
  enough: view.enough,
  minimum: view.minimum!,
  majority: majorityOf(view.replicas!),
  barred: view.barred ?? [],
  takesWrites: !isShort(view),
});

/** The gauges of shards under views, by this node's catalog: all nodes report the whole cluster. */
export function inSyncGauges(
  groups: readonly CatalogGroup[],
  standby: readonly number[] = [],
): Readonly<Record<string, number>> {
  const shards = groups.flatMap(({ view }) => (view?.minimum === undefined ? [] : describeInSync(view)));
  const served = shards.filter(({ takesWrites }) => takesWrites);
  return {
    shards_below_min_in_sync: shards.length - served.length,
    shards_below_majority: served.filter(({ replicas, majority }) => replicas.length < majority).length,
    replicas_left_out: shards.flatMap(({ barred }) => barred).filter((node) => !standby.includes(node))
      .length,
  };
}

export const describeNodes = (
  members: readonly CatalogNode[],
  isUp: (node: NodeId) => boolean,
  membershipOf: (node: NodeId) => MemberState | null,
  bridgeTo: (node: NodeId) => NodeId | undefined,
): readonly NodeInfo[] =>
  members.map(({ id, name, resp, http, peer, cluster, ...rest }) => ({
    id,
    name,
    resp,
    http,
    peer: `${peer.host}:${peer.port}`,
    ...(cluster === undefined ? {} : { cluster }),
    ...siteOf(rest),
    up: isUp(id),
    ...(bridgeTo(id) !== undefined && { via: bridgeTo(id)! }),
    membership: membershipOf(id),
    ...(rest.leaving && { leaving: true as const }),
    ...(rest.maintenance && { maintenance: rest.maintenance }),
    ...(rest.lost && { lost: rest.lost }),
  }));

export function waitingFor(obstacle: Obstacle | null): NodeStatus["waiting"] {
  if (obstacle === null || !PASSING.has(obstacle.problem)) return null;
  const { reason, milliseconds } = obstacle;
  return { reason, milliseconds };
}

/** Transient problems, which are reported as something that the node waits for. */
const PASSING: ReadonlySet<Obstacle["problem"]> = new Set([
  "starting",
  "upgrade-pending",
  "damaged",
  "no-leader",
  "no-users",
]);

export const describeReplicas = (table: RoutingTable, replicas: Iterable<Replica>): ReplicaStatus[] =>
  Array.from(replicas, (replica) => {
    const { group } = replica;
    const shard = table.group(group);
    return {
      group,
      keyspace: group === SYSTEM_GROUP ? SYSTEM_KEYSPACE : (shard?.keyspace ?? "(unknown)"),
      shard: shard?.shard ?? 0,
      failed: replica.failure?.message ?? null,
      ...replica.describe(),
    };
  }).sort((a, b) => a.group - b.group);
