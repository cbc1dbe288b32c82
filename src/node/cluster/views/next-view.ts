/** Which view follows the present one of a group, if any. The rules are those of src/core/replication/views.ts. */
import type { NodeId } from "../../../core/ids.ts";
import type { View } from "../../../core/replication/views.ts";
import { type GroupView, isSame } from "../../catalog/views.ts";

export interface ViewFacts {
  /** The group's desired replicas, from the catalog. */
  readonly wanted: readonly NodeId[];
  /** The node is unreachable and holds no lease, so it answers no requests. */
  isGone(node: NodeId): boolean;
  /** The node no longer holds a lease for this group, as it is not wanted there. */
  isReleased(node: NodeId): boolean;
  /** The node is much slower than the others. It is left out if a view can be made without it. */
  isSlow?(node: NodeId): boolean;
  /** Neither is gone, but they cannot replicate to each other. */
  isBroken(a: NodeId, b: NodeId): boolean;
  /** Neither has complained of the other for a while. */
  isSound(a: NodeId, b: NodeId): boolean;
  /** The node has rejoined without reaching the system group's leader, and would do so after every view. */
  hasRejoinedUnheard(node: NodeId): boolean;
  /**
   * The node to which the first member, which has stopped answering, transfers its place; null if it stays.
   */
  readonly transferee: NodeId | null;
  /** The member that gets the first place if its holder is left out. Default: the next in order. */
  readonly successor?: NodeId | undefined;
}

/**
 * Null: the current view stands. `halt`: the available replicas cannot form a view. The proposer must wait
 * until the members that the view leaves out have no lease.
 */
export function nextView(present: GroupView, facts: ViewFacts): View | "halt" | null {
  const { isSlow, isGone, hasRejoinedUnheard } = facts;
  if (isSlow === undefined || !(present.basis.some(isSlow) || facts.wanted.some(isSlow)))
    return viewAfter(present, facts);
  const without = viewAfter(present, {
    ...facts,
    isGone: (node) => isGone(node) || isSlow(node),
    // It is barred, or it would join again whenever it has caught up.
    hasRejoinedUnheard: (node) => hasRejoinedUnheard(node) || isSlow(node),
  });
  return without === "halt" ? viewAfter(present, facts) : without;
}

function viewAfter(present: GroupView, facts: ViewFacts): View | "halt" | null {
  const { wanted, isGone, isBroken, isSound, transferee } = facts;
  const chosen = chooseMembers(present, facts);
  if (!present.established && mayBeEstablished(present, chosen, facts)) return null;
  if (chosen === null) return "halt";
  const first = transferee ?? successorOf(present, chosen, facts);
  const members =
    first !== null && chosen.includes(first) ? [first, ...chosen.filter((node) => node !== first)] : chosen;
  const learners = wanted.filter((node) => !members.includes(node));
  const { barred: wereBarred = [] } = present;
  const barred = learners.filter((node) =>
    wereBarred.includes(node)
      ? isGone(node) || members.some((member) => !isSound(node, member))
      : facts.hasRejoinedUnheard(node) || members.some((member) => isBroken(node, member)),
  );
  const isUnchanged =
    isSame(members, present.members) && isSame(learners, present.learners) && isSame(barred, wereBarred);
  // A member that resigned answers again only in a later view, so make one even if no other can take its
  // place.
  if (transferee === null && isUnchanged) return null;
  const recruits = members.filter((node) => !present.basis.includes(node));
  return {
    epoch: present.epoch + 1,
    members,
    learners,
    established: false,
    ...(recruits.length > 0 && { recruits }),
    ...(barred.length > 0 && { barred }),
  };
}

/** A recruit is never the first member. */
function successorOf(
  { members, basis }: GroupView,
  chosen: readonly NodeId[],
  { successor }: ViewFacts,
): NodeId | null {
  return successor !== undefined && !chosen.includes(members[0]!) && basis.includes(successor)
    ? successor
    : null;
}

/** Whether its members are live and connected, and no other view would have fewer recruits to wait for. */
function mayBeEstablished(
  { members, basis, recruits = [], minimum = 1 }: GroupView,
  chosen: readonly NodeId[] | null,
  { isGone, isBroken }: ViewFacts,
): boolean {
  if (members.length < minimum || members.some(isGone)) return false;
  if (members.some((a, at) => members.slice(at + 1).some((b) => isBroken(a, b)))) return false;
  return chosen === null || chosen.filter((node) => !basis.includes(node)).length >= recruits.length;
}

/** Members of the last established view in their order, then recruits; null: too few are there. */
function chooseMembers(present: GroupView, facts: ViewFacts): readonly NodeId[] | null {
  const { wanted, isGone, isReleased } = facts;
  const { basis, members } = present;
  const living = basis.filter((node) => !isGone(node));
  // An unwanted member leaves once its replacement has joined.
  const isReplaced = wanted.every((node) => living.includes(node) || isGone(node));
  const staying = living.filter((node) => wanted.includes(node) || !isReplaced || !isReleased(node));
  // Replicas that are already catching up come first.
  const others = wanted
    .filter((node) => !basis.includes(node) && !isGone(node))
    .sort((a, b) => Number(members.includes(b)) - Number(members.includes(a)));
  return bestOf(staying, present, facts) ?? bestOf([...living, ...others], present, facts);
}

/** As many of the basis as reach each other, and as few others as the minimum needs (V4, V7, V8). */
function bestOf(
  candidates: readonly NodeId[],
  { basis, enough, minimum = 1 }: GroupView,
  { isBroken }: ViewFacts,
): readonly NodeId[] | null {
  let best: readonly NodeId[] | null = null;
  let mostCurrent = enough - 1;
  for (const clique of cliquesOf(candidates, isBroken)) {
    const current = clique.filter((node) => basis.includes(node)).length;
    if (current <= mostCurrent || clique.length < minimum) continue;
    best = clique.slice(0, Math.max(current, minimum));
    mostCurrent = current;
  }
  return best;
}

/** Subsets without a broken link, all largest ones among them. Those that keep earlier nodes come first. */
function* cliquesOf(nodes: readonly NodeId[], isBroken: ViewFacts["isBroken"]): Iterable<readonly NodeId[]> {
  const first = nodes.find((a) => nodes.some((b) => a !== b && isBroken(a, b)));
  if (first === undefined) {
    yield nodes;
    return;
  }
  yield* cliquesOf(
    nodes.filter((node) => node === first || !isBroken(first, node)),
    isBroken,
  );
  yield* cliquesOf(
    nodes.filter((node) => node !== first),
    isBroken,
  );
}
