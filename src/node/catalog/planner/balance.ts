/** Evens out replicas and preferred leaders by weight, without making any shard's placement worse. */
import { pushAt } from "../../../core/algorithms/maps.ts";
import type { Host } from "./hosts.ts";
import { hasCopy, mayReplace, replace, type Shard } from "./shard.ts";
import type { Row, Tally } from "./tally.ts";

/** Totals that differ by less than this factor are not worth moving data for. */
const TOLERANCE = 1.05;

/** Which node gives next, and which nodes are light enough to take from it. */
interface Aim {
  burdenOf(host: Host): number;
  isLighter(to: Host, from: Host): boolean;
}

/** Spreads each keyspace by itself first and the totals second, so that few replicas move twice. */
export function balanceReplicas(shards: readonly Shard[], hosts: readonly Host[], tally: Tally): void {
  const movable = shards.filter(({ order }) => order === null);
  const takers = hosts.filter(({ stores, full }) => stores && full === null);
  const byKeyspace = new Map<Row, Shard[]>();
  for (const shard of movable) pushAt(byKeyspace, shard.row, shard);
  const { totals } = tally;
  const evenTotals: Aim = {
    burdenOf: ({ index, weight }) => (totals[index]! - 0.5) / weight,
    isLighter: (to, from) => ((totals[to.index]! + 0.5) / to.weight) * TOLERANCE < evenTotals.burdenOf(from),
  };
  const evenKeyspace = (row: Row): Aim => ({
    burdenOf: (host) => tally.costOfLast(row, host),
    isLighter: (to, from) => (row[to.index]! + 1) * from.weight <= (row[from.index]! - 1) * to.weight,
  });
  for (let moves = 1; moves > 0;) {
    moves = 0;
    for (const [row, own] of byKeyspace)
      if (row.some((count) => count > 1)) moves += relieve(own, takers, tally, evenKeyspace(row));
    moves += relieve(movable, takers, tally, evenTotals);
  }
}

/** Lets the most burdened node give a replica away until none can. Returns the number of moves. */
function relieve(shards: readonly Shard[], takers: readonly Host[], tally: Tally, aim: Aim): number {
  const untried = replicasByHost(shards);
  const givers = [...untried.keys()];
  let moves = 0;
  while (givers.length > 0) {
    const from = givers.reduce((a, b) => (aim.burdenOf(b) > aim.burdenOf(a) ? b : a));
    const lighter = takers.filter((to) => aim.isLighter(to, from));
    const held = untried.get(from)!;
    let moved = false;
    while (!moved && lighter.length > 0 && held.length > 0) moved = move(held.pop()!, from, lighter, tally);
    if (moved) moves++;
    else givers.splice(givers.indexOf(from), 1);
  }
  return moves;
}

/** Replicas that exist only in the plan come last, to be tried first: moving them costs nothing. */
function replicasByHost(shards: readonly Shard[]): Map<Host, Shard[]> {
  const byHost = new Map<Host, Shard[]>();
  for (const exists of [true, false])
    for (const shard of shards)
      for (const hosts of [shard.voters, shard.readers])
        for (const host of hosts) if (hasCopy(shard, host) === exists) pushAt(byHost, host, shard);
  return byHost;
}

/** Moves the shard's replica at `from` to the best of `lighter`. False: none would be an improvement. */
function move(shard: Shard, from: Host, lighter: readonly Host[], tally: Tally): boolean {
  const { row } = shard;
  const relief = tally.costOfLast(row, from);
  let best: Host | null = null;
  let lowest = Infinity;
  for (const to of lighter) {
    const cost = tally.costOfNext(row, to);
    if (cost >= relief || row[to.index]! * from.weight >= row[from.index]! * to.weight) continue;
    const rank = hasCopy(shard, to) ? cost - relief : cost;
    if (rank >= lowest || !mayReplace(shard, from, to)) continue;
    best = to;
    lowest = rank;
  }
  if (best === null) return false;
  replace(shard, from, best, tally);
  return true;
}

/** Puts a voter first that may lead, and that leads the least. `leaders` counts the present first voters. */
export function balanceLeaders(shards: readonly Shard[], leaders: Tally): void {
  for (let changed = true; changed;) {
    changed = false;
    for (const shard of shards) {
      const [first] = shard.voters;
      const eligible = mayLead(shard);
      if (first === undefined || eligible.length === 0) continue;
      const row = leaders.rowOf(shard.rowName);
      const best = eligible.reduce((a, b) =>
        leaders.costOfNext(row, b) < leaders.costOfNext(row, a) ? b : a,
      );
      const isBetter = shard.order === null && leaders.costOfNext(row, best) < leaders.costOfLast(row, first);
      if (eligible.includes(first) && !isBetter) continue;
      leaders.add(row, first, -1);
      leaders.add(row, best, 1);
      shard.voters = [best, ...shard.voters.filter((host) => host !== best)];
      changed = true;
    }
  }
}

function mayLead({ rules, voters }: Shard): readonly Host[] {
  const working = voters.filter((host) => rules.admits(host));
  const near = working.filter(({ region }) => region === rules.wishes.leaderRegion);
  return near.length > 0 ? near : working;
}
