/**
 * Resolves transactions whose shards were recovered from different points in time
 * (src/data/shard/transactions/SPEC.md). Presumed abort is not enough: a decider may have forgotten a commit
 * that an older copy of a participant still waits for. So the logs are consulted too, as far back as they go.
 */
import type { GroupId } from "../../../core/ids.ts";
import { fewestDisks } from "../../../core/replication/availability.ts";
import { textOfKey } from "../../../data/engine/failures.ts";
import { type AttemptId, stampOf } from "../../../data/engine/log/transaction-steps.ts";
import { MAX_CLOCK_GAP_MS } from "../../options.ts";
import type { OrderedShard } from "./ordered.ts";
import { membersLeft } from "./salvaged.ts";

export interface TransactionReport {
  readonly id: AttemptId;
  /**
   * `completed`: it had committed. `aborted`: there is no evidence of a commit. `torn`: it had committed, but
   * `missing` lack their parts.
   */
  readonly outcome: "completed" | "aborted" | "torn";
  readonly missing: readonly string[];
  /** The keys that the transaction writes, as far as they are known. */
  readonly keys: readonly string[];
}

interface Evidence {
  isCommitted: boolean;
  /**
   * Start time: the transaction's stamp, or a shard's clock if that is earlier. Its first steps may no longer
   * be in any log.
   */
  time: number;
  readonly keys: Set<string>;
  readonly involved: Set<GroupId>;
  /** Shards that are known to have their part. */
  readonly present: Set<GroupId>;
  /** Shards where the transaction is still prepared. */
  readonly open: OrderedShard[];
}

/** Ends all prepared transactions. Reports these, and the torn ones. */
export async function settleTransactions(
  shards: ReadonlyMap<GroupId, OrderedShard>,
): Promise<TransactionReport[]> {
  const reports: TransactionReport[] = [];
  for (const [id, { isCommitted: commit, time, keys, involved, present, open }] of gather(shards)) {
    for (const shard of open)
      await shard.perform({
        kind: "transaction",
        calls: [],
        watched: [],
        step: { type: "finish", id, commit },
      });
    const missing = [...involved].flatMap((group) => {
      const shard = shards.get(group);
      if (!commit || shard === undefined || present.has(group) || mayPrecedeLog(shard, time)) return [];
      return `${shard.remains.keyspace.name}/${shard.remains.group.shard}`;
    });
    if (missing.length + open.length === 0) continue;
    const outcome = missing.length > 0 ? "torn" : commit ? "completed" : "aborted";
    reports.push({ id, outcome, missing, keys: [...keys].map((key) => textOfKey(key)) });
  }
  return reports;
}

/**
 * Whether the shard may have done its part before its log begins. `time` is from the clocks of other nodes, so
 * it cannot decide that near the log's start. There, a shard counts as whole if so few of its replicas are lost
 * that one of the others has every acknowledged step.
 */
function mayPrecedeLog({ horizon, remains }: OrderedShard, time: number): boolean {
  const replicas = remains.group.settled;
  const disks = fewestDisks({ choice: remains.keyspace, replicas });
  const hasAllSteps = replicas.length - membersLeft(remains) < disks;
  return time <= horizon + (hasAllSteps ? MAX_CLOCK_GAP_MS : 0);
}

function gather(shards: ReadonlyMap<GroupId, OrderedShard>): ReadonlyMap<AttemptId, Evidence> {
  const all = new Map<AttemptId, Evidence>();
  for (const [group, shard] of shards) {
    const note = (
      id: AttemptId,
      time: number,
      others: readonly GroupId[],
      keys: readonly string[] = [],
    ): Evidence => {
      const evidence: Evidence = all.get(id) ?? {
        isCommitted: false,
        time: Math.floor(stampOf(id) / 1000),
        keys: new Set(),
        involved: new Set(),
        present: new Set(),
        open: [],
      };
      all.set(id, evidence);
      evidence.time = Math.min(evidence.time, time);
      evidence.present.add(group);
      for (const other of others) evidence.involved.add(other);
      for (const key of keys) evidence.keys.add(key);
      return evidence;
    };
    for (const { step, time, writes } of shard.steps) {
      if (step.type === "prepare") note(step.id, time, [step.decider], writes);
      else if (step.type === "decide") note(step.id, time, step.participants, writes);
      else if (step.type === "finish" && step.commit) note(step.id, time, []).isCommitted = true;
      else if (step.type === "forget") for (const id of step.ids) note(id, time, []).isCommitted = true;
    }
    const { transactions, logTime } = shard.state();
    for (const [id, { participants }] of transactions.committed)
      note(id, logTime, participants).isCommitted = true;
    for (const [id, { decider, claim }] of transactions.prepared)
      note(id, logTime, [decider], claim.writes).open.push(shard);
  }
  return all;
}
