/**
 * Keeps the views in the catalog in step with how many replicas their keyspaces ask for (V7 of
 * src/core/replication/views.ts).
 */
import type { Promotion } from "../../api/admin.ts";
import type { NodeId } from "../../core/ids.ts";
import { minInSyncOf, quorumOf } from "../../core/replication/in-sync.ts";
import { isMerging } from "../../core/replication/replications.ts";
import { SINCE } from "../../core/versions.ts";
import { withReaders } from "./placement-commands.ts";
import { hostsOf } from "./planner/hosts.ts";
import { staysPut } from "./planner/planner.ts";
import { Rules } from "./planner/rules.ts";
import { isOrphaned, withPromotedHolder } from "./quorums.ts";
import { badRequest, changePending, contradiction, noKeyspace, noNode, type Outcome } from "./refusal.ts";
import {
  type Catalog,
  type CatalogGroup,
  type CatalogKeyspace,
  clusterVersion,
  isWorking,
  keyspaceNamed,
} from "./state.ts";
import { enoughOf, type GroupView, preservedAck, viewAnew } from "./views.ts";

/** Returns `after` with a new view for each group whose minimum or quorum has changed, by any command. */
export function withQuorums(before: Catalog, after: Catalog): Catalog {
  if (!after.groups.some(({ view }) => view !== undefined) || clusterVersion(after) < SINCE.minInSync)
    return after;
  const keyspaces = new Map(after.keyspaces.map((keyspace) => [keyspace.name, keyspace]));
  const epochs = new Map(before.groups.map(({ id, view }) => [id, view?.epoch]));
  const groups = after.groups.map((group) => {
    if (group.view === undefined) return group;
    const wanted = withWantedLearners(group.view, group.replicas);
    const isKnown = epochs.get(group.id) === wanted.epoch;
    const counted = withQuorum(wanted, group.replicas.length, keyspaces.get(group.keyspace)!, isKnown);
    const view = clusterVersion(after) >= SINCE.pendingPromotions ? withPendingPromotion(counted) : counted;
    return view === group.view ? group : { ...group, view };
  });
  return groups.every((group, at) => group === after.groups[at]) ? after : { ...after, groups };
}

/**
 * Until a promotion has replaced the members, their first one may log an entry in every further view, and would
 * take that for proof that it has lost nothing. So the promotion stays ahead of these views.
 */
function withPendingPromotion(view: GroupView): GroupView {
  const { promotedIn, epoch, basis, members } = view;
  const isOvertaken = promotedIn !== undefined && promotedIn <= epoch && !basis.includes(members[0]!);
  return isOvertaken ? { ...view, promotedIn: epoch + 1 } : view;
}

/** A learner that is no longer wanted deletes its replica, so a report that it has caught up must not count. */
function withWantedLearners(view: GroupView, wanted: readonly NodeId[]): GroupView {
  const learners = view.learners.filter((node) => wanted.includes(node));
  return learners.length === view.learners.length ? view : { ...viewAnew(view), learners };
}

/** `isKnown`: replicas may be in this view already, and its quorum must not change under them. */
function withQuorum(view: GroupView, wanted: number, keyspace: CatalogKeyspace, isKnown: boolean): GroupView {
  // As in Raft, a replica that is added to a shard counts once it has joined.
  const replicas = Math.min(wanted, Math.max(view.replicas ?? wanted, view.members.length));
  const minimum = minInSyncOf(keyspace, replicas);
  const quorum = quorumOf(keyspace, replicas);
  if (minimum === view.minimum && quorum === view.quorum)
    return replicas === view.replicas ? view : { ...view, replicas };
  const next = { ...(isKnown ? viewAnew(view) : view), replicas, minimum, quorum };
  return next.established ? { ...next, enough: enoughOf(next, preservedAck(keyspace)) } : next;
}

/** Lets a halted shard go on from one replica that may lack acknowledged writes. */
export function promote(catalog: Catalog, { name, shard, node }: Promotion): Outcome {
  const { groups, nodes } = catalog;
  const keyspace = keyspaceNamed(catalog, name);
  if (keyspace === undefined) return noKeyspace(name);
  const group = groups.find((each) => each.keyspace === name && each.shard === shard);
  if (group === undefined) return badRequest(`"${name}" has no shard ${shard}.`);
  if (isMerging(keyspace.replication)) return promoteHolder(catalog, keyspace, group, node);
  if (group.view === undefined)
    return contradiction("Only shards of primary, chain, active, gossip and quorum keyspaces are promoted.");
  const { halted, basis, enough } = group.view;
  if (halted === undefined || halted.filter((each) => basis.includes(each)).length >= enough)
    return contradiction(
      `${name}/${shard} has replicas with all its acknowledged writes: it needs no promotion.`,
    );
  const id = nodes.find((each) => each.name === node)?.id;
  if (id === undefined || !(halted.includes(id) || group.readers?.includes(id) === true))
    return badRequest(`"${node}" has no working replica of ${name}/${shard}.`);
  // The members stay: the system group's leader replaces them once they have no lease.
  const anew = viewAnew(group.view);
  const view = { ...anew, basis: [id], enough: 1, promotedIn: anew.epoch + 1 };
  return {
    changes: { groups: groups.map((each) => (each === group ? { ...withVoter(group, id), view } : each)) },
    detail: `${name}/${shard} goes on from the replica at ${node}`,
  };
}

/** Makes a read replica a full one. It is also settled, so that no later plan deletes the only copy. */
function withVoter(group: CatalogGroup, node: NodeId): CatalogGroup {
  const { replicas, settled, readers = [], newReaders = [] } = group;
  if (!readers.includes(node)) return group;
  const isOther = (other: NodeId): boolean => other !== node;
  return withReaders(
    { ...group, replicas: [node, ...replicas], settled: [...settled.filter(isOther), node] },
    readers.filter(isOther),
    newReaders.filter(isOther),
  );
}

/**
 * An operator's way out for a merging shard that has lost every holder that counts (C8 of protocols/merging/SPEC.md).
 */
function promoteHolder(
  catalog: Catalog,
  keyspace: CatalogKeyspace,
  group: CatalogGroup,
  name: string,
): Outcome {
  const title = `${keyspace.name}/${group.shard}`;
  const works = (node: NodeId): boolean => isWorking(catalog, node);
  if (!isOrphaned(group, works))
    return contradiction(
      `${title} has a replica on a node that is not lost. If that node is gone for good, remove it first.`,
    );
  if (staysPut(keyspace)) return changePending(`"${keyspace.name}" is migrating: cancel that first.`);
  const hosts = hostsOf(catalog);
  const host = [...hosts.values()].find((each) => each.name === name);
  if (host === undefined) return noNode(name);
  if (!new Rules(keyspace, hosts).admits(host))
    return contradiction(
      `${name} may not hold ${title}: it is lost, leaving, a proxy, or outside the keyspace's regions.`,
    );
  const promoted = withPromotedHolder(group, keyspace, host.id, works);
  return {
    changes: { groups: catalog.groups.map((each) => (each === group ? promoted : each)) },
    detail: `${title} goes on from what ${name} has`,
  };
}
