/** Chooses the changes of a plan that may begin now: those that are safe, as many as the pace allows. */
import type { GroupId, NodeId } from "../../../core/ids.ts";
import { majorityOf } from "../../../core/replication/in-sync.ts";
import { type Catalog, type CatalogGroup, type CatalogKeyspace, sameNodes } from "../state.ts";
import { type Change, changesOf, isStuck, needsMajority, urgencyOf } from "./changes.ts";
import { type Host, hostsOf } from "./hosts.ts";
import { type Holders, holdersOf, sameHolders, type Target, type Targets } from "./planner.ts";
import { allowsRegion } from "./rules.ts";

/** It takes effect only if the group is still as `before` says. */
export interface Step {
  readonly group: GroupId;
  readonly before: Holders;
  readonly after: Holders;
}

export interface Pace {
  isUp(node: NodeId): boolean;
  /** How many moves a node takes part in at a time, as their source or their destination. */
  readonly movesPerNode: number;
  /** Whether the node has been getting its copy of the group for so long that it may be stalled. */
  isOverdue(group: GroupId, node: NodeId): boolean;
  /** False: the node's disk is full. */
  hasRoom(node: NodeId): boolean;
  /** False: the group's size or the node's free space is not known yet. */
  isMeasured(group: CatalogGroup, node: NodeId): boolean;
  /** A step stops at this many replicas on a node, until the node is marked as full and the plan knows it. */
  readonly maxShards: number;
}

/** Bounds one command of the catalog. */
const MAX_STEPS = 256;

export function nextSteps(catalog: Catalog, targets: Targets, pace: Pace): readonly Step[] {
  const { isUp, movesPerNode, maxShards } = pace;
  const hosts = hostsOf(catalog);
  const keyspaces = new Map(catalog.keyspaces.map((keyspace) => [keyspace.name, keyspace]));
  const held = replicaCounts(catalog);
  const moves = new Map<NodeId, number>();
  /** These count against further copies to their destination only, so that their sources go on. */
  const overdue = new Map<NodeId, number>();
  const due: { readonly group: CatalogGroup; readonly target: Target; readonly change: Change }[] = [];
  const reordered: Step[] = [];
  for (const group of catalog.groups) {
    const target = targets.get(group.id);
    const arriving = activeArrivalsOf(group, pace);
    if (target === undefined && arriving.length === 0) continue;
    const keyspace = keyspaces.get(group.keyspace)!;
    const stuck = isStuck(group, keyspace.replication, hosts, ({ id }) => !isUp(id));
    // A move that cannot go on must not hold up those that can.
    for (const node of stuck ? [] : arriving) {
      if (pace.isOverdue(group.id, node)) count(overdue, [node]);
      else count(moves, [node, ...sourceOf(group, pace)]);
    }
    const before = holdersOf(group);
    if (target === undefined || sameHolders(before, target)) continue;
    const changes = changesOf(before, target, hosts);
    const fits = ({ to }: Change): boolean =>
      to === null || (target.unfit?.includes(to.id) !== true && pace.isMeasured(group, to.id));
    // A resharding must not come to depend on further nodes, unless space is short (P11).
    const waits = ({ reason }: Change): boolean =>
      reason === "balance" && keyspace.layout?.resharding !== undefined && !catalog.sizes;
    const change = stuck
      ? undefined
      : changes.find((each) => fits(each) && !waits(each) && isSafe(each, group, keyspace, pace));
    if (change !== undefined) due.push({ group, target, change });
    else if (changes.length === 0) reordered.push({ group: group.id, before, after: holdersIn(target) });
  }
  const steps: Step[] = [];
  for (const { group, target, change } of due.sort((a, b) => urgencyOf(a.change) - urgencyOf(b.change))) {
    const { to } = change;
    const destination = to === null ? [] : [to.id];
    const parties = [...destination, ...sourceOf(group, pace)];
    // Repairs have room of their own, so that slow moves of other kinds cannot delay them.
    const limit = change.reason === "repair" ? 2 * movesPerNode : movesPerNode;
    const busy = (node: NodeId): number =>
      (moves.get(node) ?? 0) + (node === to?.id ? (overdue.get(node) ?? 0) : 0);
    if (parties.some((node) => busy(node) >= limit)) continue;
    if (to?.full === null && (held.get(to.id) ?? 0) >= maxShards) continue;
    count(moves, parties);
    count(held, destination);
    steps.push({ group: group.id, before: holdersOf(group), after: changed(group, change, target) });
  }
  return movesPerNode === 0 ? [] : [...steps, ...reordered].slice(0, MAX_STEPS);
}

function count(counts: Map<NodeId, number>, nodes: readonly NodeId[]): void {
  for (const node of nodes) counts.set(node, (counts.get(node) ?? 0) + 1);
}

/** By node: its replicas, with read replicas and those that it is still getting. */
export function replicaCounts({ groups }: Catalog): Map<NodeId, number> {
  const counts = new Map<NodeId, number>();
  for (const { replicas, readers = [] } of groups) count(counts, [...replicas, ...readers]);
  return counts;
}

/** The nodes that are still getting their copy. */
export const arrivalsOf = ({ replicas, settled, newReaders = [] }: CatalogGroup): readonly NodeId[] => [
  ...replicas.filter((node) => !settled.includes(node)),
  ...newReaders,
];

/** A barred replica stays outside the view for as long as its node is slow, so no move may wait for it. */
const canMove = ({ view }: CatalogGroup, { isUp }: Pace, node: NodeId): boolean =>
  isUp(node) && view?.barred?.includes(node) !== true;

/** Except under views, new voters join together, so none of them can while one is down. */
function activeArrivalsOf(group: CatalogGroup, pace: Pace): readonly NodeId[] {
  const { replicas, settled, view, newReaders = [] } = group;
  const isHeldUp = view === undefined && replicas.some((node) => !settled.includes(node) && !pace.isUp(node));
  return (isHeldUp ? newReaders : arrivalsOf(group)).filter((node) => canMove(group, pace, node));
}

/** The node that most likely sends the copy: the preferred leader, or else another that has one. */
const sourceOf = ({ replicas, settled }: CatalogGroup, { isUp }: Pace): readonly NodeId[] =>
  [...replicas, ...settled].filter((node) => settled.includes(node) && isUp(node)).slice(0, 1);

function isSafe(change: Change, group: CatalogGroup, keyspace: CatalogKeyspace, pace: Pace): boolean {
  const { isUp, hasRoom } = pace;
  const { role, from, to, reason } = change;
  const { replicas, settled, newReaders = [] } = group;
  if (to !== null && !(isUp(to.id) && !to.down && (hasRoom(to.id) || settled.includes(to.id)))) return false;
  if (role === "reader") {
    if (from !== null && (!isUp(from.id) || newReaders.includes(from.id))) return true;
    // A working reader stays while its replacement is down.
    return to === null ? newReaders.length === 0 : !newReaders.some(isUp);
  }
  const after = swapped(replicas, from, to);
  const canServe =
    after.filter(isUp).length >= (needsMajority(keyspace.replication) ? majorityOf(after.length) : 1);
  // Replacing a replica that is down, or one that was still to come, takes no working copy away.
  if (from !== null && (!isUp(from.id) || (!settled.includes(from.id) && reason !== "balance")))
    return canServe;
  const isMoving = [...replicas, ...settled].some(
    (node) => canMove(group, pace, node) && replicas.includes(node) !== settled.includes(node),
  );
  if (isMoving) return false;
  if (from === null) return true;
  if (reason === "drain") return canServe;
  // A replica outside a pin does not wait for a minority that is down, which may never return.
  const needed = allowsRegion(keyspace, from.region) ? after.length : majorityOf(after.length);
  return after.filter(isUp).length >= needed;
}

function changed(group: CatalogGroup, { role, from, to }: Change, target: Target): Holders {
  const { replicas, readers } = holdersOf(group);
  // The reader that is replaced goes in a later step, once the new one has caught up.
  if (role === "reader")
    return { replicas, readers: swapped(readers, to === null || from?.lost ? from : null, to) };
  const voters = swapped(replicas, from, to);
  const demoted = from !== null && target.readers.includes(from.id) ? [from.id] : [];
  return {
    replicas: sameNodes(voters, target.replicas) ? target.replicas : voters,
    readers: [...readers.filter((node) => node !== to?.id), ...demoted],
  };
}

const holdersIn = ({ replicas, readers }: Target): Holders => ({ replicas, readers });

function swapped(nodes: readonly NodeId[], from: Host | null, to: Host | null): readonly NodeId[] {
  const coming = to === null ? [] : [to.id];
  return from === null ? [...nodes, ...coming] : nodes.flatMap((node) => (node === from.id ? coming : node));
}
