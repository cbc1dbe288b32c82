/** Splits the way from a group's replicas to its target into changes of one replica each. */
import { MOVE_REASONS, type Move, type MoveReason } from "../../../api/plan.ts";
import type { NodeId } from "../../../core/ids.ts";
import { majorityOf } from "../../../core/replication/in-sync.ts";
import { isMerging, promisesOf, type Replication } from "../../../core/replication/replications.ts";
import { isOrphaned } from "../quorums.ts";
import type { CatalogGroup } from "../state.ts";
import { type Host, type Hosts, hostsAmong } from "./hosts.ts";
import type { Holders, Target } from "./planner.ts";

/** Adds a replica (`from` is null), drops one (`to` is null), or replaces one by another. */
export interface Swap {
  readonly from: Host | null;
  readonly to: Host | null;
}

export interface Change extends Swap, Pick<Move, "role"> {
  readonly reason: MoveReason;
}

export const urgencyOf = ({ reason }: Pick<Change, "reason">): number => MOVE_REASONS.indexOf(reason);

/** The most urgent first. A voter that becomes a reader, or the reverse, is a change of voters only. */
export function changesOf(present: Holders, target: Target, hosts: Hosts): Change[] {
  const reasonOf = ({ from, to }: Swap, ofCount: MoveReason, ofPlace: MoveReason): MoveReason =>
    from?.leaving ? "drain" : from?.lost ? "repair" : from === null || to === null ? ofCount : ofPlace;
  const voters = swapsBetween(present.replicas, target.replicas, hosts).map((swap): Change => ({
    ...swap,
    role: "voter",
    reason: reasonOf(swap, "replicas", target.reason),
  }));
  const readers = swapsBetween(
    present.readers.filter((node) => !target.replicas.includes(node)),
    target.readers.filter((node) => !present.replicas.includes(node)),
    hosts,
  ).map((swap): Change => {
    const ofPlace = swap.from?.region === swap.to?.region ? "balance" : "region";
    return { ...swap, role: "reader", reason: reasonOf(swap, "region", ofPlace) };
  });
  return [...voters, ...readers].sort((a, b) => urgencyOf(a) - urgencyOf(b));
}

/** Pairs nodes of one zone or region where it can, so that a shard stays spread between two changes. */
export function swapsBetween(before: readonly NodeId[], after: readonly NodeId[], hosts: Hosts): Swap[] {
  let going = hostsAmong(hosts, before).filter(({ id }) => !after.includes(id));
  let coming = hostsAmong(hosts, after).filter(({ id }) => !before.includes(id));
  const swaps: Swap[] = [];
  for (const fits of PAIRINGS) {
    for (const from of going) {
      const to = coming.find((host) => fits(from, host));
      if (to === undefined) continue;
      swaps.push({ from, to });
      going = going.filter((host) => host !== from);
      coming = coming.filter((host) => host !== to);
    }
  }
  return [
    ...coming.map((to) => ({ from: null, to })),
    ...swaps,
    ...going.map((from) => ({ from, to: null })),
  ];
}

const PAIRINGS: readonly ((from: Host, to: Host) => boolean)[] = [
  (from, to) => from.zone === to.zone,
  (from, to) => from.region === to.region,
  (from) => from.lost || from.leaving,
  () => true,
];

/** Whether its members change by a majority of themselves, rather than by the catalog alone. */
export const needsMajority = (replication: Replication): boolean =>
  promisesOf(replication).needs === "majority";

/**
 * Whether too many of the group's copies are missing to change its voters. Consensus cannot without a
 * majority. The other protocols could go on from one copy, which may lack writes: whether to do so is for an
 * operator to say, by removing the nodes.
 */
export function isStuck(
  group: CatalogGroup,
  replication: Replication,
  hosts: Hosts,
  isMissing: (host: Host) => boolean,
): boolean {
  const { replicas, settled } = group;
  const working = (nodes: readonly NodeId[]): number =>
    hostsAmong(hosts, nodes).filter((host) => !isMissing(host)).length;
  if (needsMajority(replication)) return working(settled) < majorityOf(settled.length);
  if (isMerging(replication) && isOrphaned(group, (node) => working([node]) > 0)) return true;
  const missing = hostsAmong(hosts, replicas).filter((host) => isMissing(host) && !host.leaving).length;
  return working(settled) === 0 || 2 * missing > replicas.length;
}
