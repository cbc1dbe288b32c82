/**
 * Balances load by weight. The whole plan uses one snapshot of the loads, because reports lag behind moves
 * and replanning would overshoot.
 */
import { BATCH, MAX_BACKLOG } from "../../../api/types/directory/limits.ts";
import type { DirectoryState } from "./directory.ts";
import { recall } from "./ownership.ts";
import type { Server, Ownership, Transfer } from "./records.ts";

const MAX_HOT_MOVES = 128;
/** Absorbs rounding where a quotient should be whole. */
const EPSILON = 1e-9;

interface ServerLoad {
  readonly server: Server;
  readonly share: number;
  /** Its load beyond its share, after the moves that are planned so far. */
  surplus: number;
  readonly hot: readonly { readonly ownership: Ownership; readonly load: number }[];
  /** The other keys, and the mean load of one. */
  readonly coldKeys: number;
  readonly coldLoad: number;
}

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

const isMovable = ({ owners, recall }: Ownership): boolean => owners === 1 && recall === undefined;

/** Keys that are on their way, or planned to be. */
export const moving = ({ root, recalls }: DirectoryState): number =>
  recalls.size + sum(root.transfers.map(({ count }) => count));

/** If no server reports a load, each key counts 1. */
function serverLoads(directory: DirectoryState): ServerLoad[] {
  const up = directory.up();
  const reported = up.some(({ load }) => load > 0);
  const loadOf = ({ load, keys }: Server): number => (reported ? load : keys);
  const perWeight = sum(up.map(loadOf)) / sum(up.map(({ weight }) => weight));
  return up.map((server) => {
    const hot = (reported ? server.hot : []).flatMap(([token, fraction]) => {
      const ownership = directory.ownerships.find(token);
      return ownership?.lease === server.lease ? [{ ownership, load: fraction * server.load }] : [];
    });
    const share = perWeight * server.weight;
    const coldKeys = server.keys - hot.length;
    const coldLoad = coldKeys > 0 ? (loadOf(server) - sum(hot.map(({ load }) => load))) / coldKeys : 0;
    hot.sort((a, b) => b.load - a.load);
    return { server, share, surplus: loadOf(server) - share, hot, coldKeys, coldLoad };
  });
}

const fullestFirst = (all: readonly ServerLoad[]): ServerLoad[] =>
  all.toSorted((a, b) => b.surplus - a.surplus);

/** Hot keys shift the most load for the least churn. */
function moveHotKeys(directory: DirectoryState, all: readonly ServerLoad[], budget: number): number {
  let moved = 0;
  let to = fullestFirst(all).at(-1)!;
  for (const from of fullestFirst(all)) {
    for (const { ownership, load } of from.hot) {
      if (moved === budget) return moved;
      const helps = load > 0 && (to.surplus + load) / to.share < from.surplus / from.share - EPSILON;
      if (!helps || from.surplus < load / 2 || !isMovable(ownership)) continue;
      recall(directory, ownership, to.server.lease);
      from.surplus -= load;
      to.surplus += load;
      to = fullestFirst(all).at(-1)!;
      moved++;
    }
  }
  return moved;
}

/** No server is given more than its share. */
function coldTransfers(all: readonly ServerLoad[]): Transfer[] {
  const transfers: Transfer[] = [];
  const takers = fullestFirst(all.filter(({ surplus }) => surplus < 0)).reverse();
  for (const from of fullestFirst(all.filter(({ coldLoad }) => coldLoad > EPSILON))) {
    let left = Math.min(from.coldKeys, Math.ceil(from.surplus / from.coldLoad - EPSILON));
    for (const to of takers) {
      if (left <= 0) break;
      const count = Math.min(left, Math.floor(-to.surplus / from.coldLoad + EPSILON));
      if (count <= 0) continue;
      transfers.push({ from: from.server.lease, to: to.server.lease, count, after: 0 });
      to.surplus += count * from.coldLoad;
      left -= count;
    }
  }
  return transfers;
}

/**
 * Plans moves and returns their number. Plans none while keys are moving, since the loads do not reflect
 * those yet.
 */
export function rebalance(directory: DirectoryState, most?: number): number {
  const { root } = directory;
  if (moving(directory) > 0) return 0;
  root.rebalancedAt = directory.now;
  const { churn, tolerance } = root.settings;
  const all = serverLoads(directory);
  if (all.every(({ surplus, share }) => Math.abs(surplus) <= tolerance * share)) return 0;
  const budget = most ?? Math.ceil(churn * root.keys - EPSILON);
  let left = budget - moveHotKeys(directory, all, Math.min(budget, MAX_HOT_MOVES));
  const wanted = coldTransfers(all);
  const scale = Math.min(1, left / sum(wanted.map(({ count }) => count)));
  for (const transfer of wanted) {
    transfer.count = Math.min(left, Math.ceil(transfer.count * scale));
    left -= transfer.count;
  }
  root.transfers = wanted.filter(({ count }) => count > 0);
  return budget - left;
}

/** Recalls the next keys of the plan, so that a batch of them is under way. */
export function advanceTransfers(directory: DirectoryState): void {
  const { transfers } = directory.root;
  for (let steps = BATCH - directory.recalls.size; steps > 0 && transfers.length > 0; steps--) {
    const transfer = transfers[0]!;
    const from = directory.leased(transfer.from);
    const [next] = directory.owned.list(transfer.from, transfer.after, 1);
    if (next === undefined || from?.status !== "up" || directory.leased(transfer.to)?.status !== "up") {
      transfers.shift();
      continue;
    }
    if (directory.orders.count(transfer.to) > MAX_BACKLOG) return;
    transfer.after = next.token;
    const ownership = directory.ownerships.get(next.token);
    if (!isMovable(ownership) || (from.load > 0 && from.hot.some(([token]) => token === next.token)))
      continue;
    recall(directory, ownership, transfer.to);
    if (--transfer.count === 0) transfers.shift();
  }
}
