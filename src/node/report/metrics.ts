/** The metrics that are summed over a node's replicas. `METRIC_HELP` in src/server/http explains each. */
import type { NodeId } from "../../core/ids.ts";
import type { MergingCounts } from "../../core/replication/merging.ts";
import type { PaxosCounts } from "../../protocols/paxos/context.ts";
import type { NodeMetrics } from "../api.ts";
import type { Replica } from "../replicas/replica.ts";
import { shardStateOf } from "../replicas/shard-applier.ts";

type Counted = keyof MergingCounts | keyof PaxosCounts | "behind";

/** The summed counters of leaderless replicas. */
export class LeaderlessTotals {
  readonly #sums = new Map<Counted, number>();

  add(replica: Replica): void {
    if (replica.kind === "ordered") return;
    for (const [name, count] of Object.entries(replica.machine.counts) as [Counted, number][])
      this.#add(name, count);
    if (replica.kind === "merging") this.#add("behind", replica.readsBehind);
  }

  of(name: Counted): number {
    return this.#sums.get(name) ?? 0;
  }

  #add(name: Counted, count: number): void {
    this.#sums.set(name, this.of(name) + count);
  }
}

/** `gone`: the totals of deleted replicas, so that counters never decrease. */
export function replicaMetrics(
  self: NodeId,
  replicas: readonly Replica[],
  gone: LeaderlessTotals,
): NodeMetrics {
  const open = replicas.flatMap((replica) => shardStateOf(replica)?.transactions ?? []);
  const bounds = replicas.flatMap((replica) => shardStateOf(replica)?.bound ?? []);
  const merging = replicas.filter((replica) => replica.kind === "merging");
  const stores = replicas.flatMap((replica) => (replica.kind === "per-key" ? [replica.store] : []));
  const now = new LeaderlessTotals();
  for (const replica of replicas) now.add(replica);
  const total = (name: Counted): number => now.of(name) + gone.of(name);
  return {
    counters: {
      rumor_deltas_total: total("deltasByRumor"),
      exchanges_done_total: total("exchangesDone"),
      exchanges_failed_total: total("exchangesFailed"),
      exchange_leaves_total: total("leavesReceived"),
      exchange_bytes_total: total("leafBytesReceived"),
      hints_refused_total: total("hintsRefused"),
      handovers_total: total("handoversDone"),
      read_repairs_total: total("readRepairs"),
      writes_without_quorum_total: total("writesWithoutQuorum"),
      deltas_refused_total: total("deltasRefused"),
      reads_behind_total: total("behind"),
      paxos_prepares_total: total("prepares"),
      paxos_accepts_total: total("accepts"),
      paxos_reads_total: total("reads"),
      paxos_conflicts_total: total("conflicts"),
      paxos_forgotten_total: total("forgotten"),
    },
    gauges: {
      replicas: replicas.length,
      replicas_leading: replicas.filter((replica) => replica.isLeader).length,
      replicas_reading: replicas.filter((replica) => replica.isReader).length,
      replicas_failed: replicas.filter((replica) => replica.failure !== null).length,
      transactions_prepared: open.reduce((sum, { prepared }) => sum + prepared.size, 0),
      transactions_decided: open.reduce((sum, { committed }) => sum + committed.size, 0),
      bounded_bytes: bounds.reduce((sum, { bytes }) => sum + bytes, 0),
      bounded_limit_bytes: bounds.reduce((sum, { limit, capacity }) => sum + (limit > 0 ? capacity : 0), 0),
      replicas_full: bounds.filter(({ isFull }) => isFull).length,
      replicas_merging: merging.length,
      replicas_ready: merging.filter((replica) => replica.isReady).length,
      replicas_standing_in: merging.filter(({ members }) => !members.holders.includes(self)).length,
      rumors_hot: now.of("hotRumors"),
      hint_bytes: now.of("hintBytes"),
      paxos_keys: stores.reduce((sum, { keys }) => sum + keys, 0),
      paxos_slots: stores.reduce((sum, { slots }) => sum + slots, 0),
    },
  };
}
