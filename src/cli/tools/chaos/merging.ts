/** What a chaos run does differently on a `gossip` or `quorum` keyspace. */
import { promisesOf, type Replication } from "../../../core/replication/replications.ts";
import { retry } from "../../../io/world/retry.ts";
import type { Judgement } from "../../../sim/operations/judge.ts";
import { ACCEPTED, refused, undecided, type Verdict, worst } from "../../../sim/checkers/verdict.ts";
import type { HistoryKey, Operation } from "../../../sim/history/event.ts";
import { Generations, type MakeWorkload, type Workload } from "../../../sim/operations/workload.ts";
import type { ChaosCluster } from "./cluster.ts";

export const acknowledgesOneDisk = (replication: Replication): boolean =>
  promisesOf(replication).needs === "one";

/**
 * Moves a workload to new keys again and again. The checkers mostly judge a key's final state, in which later writes
 * would hide what a fault has done. Sets also stay small, however long the run is.
 */
export const inGenerations =
  (make: MakeWorkload): MakeWorkload =>
  (prefix) => {
    const generations = new Generations(prefix);
    const byPrefix = new Map<string, Workload>();
    const byKey = new Map<HistoryKey, Workload>();
    const generationOf = (unique: number): Workload => {
      const own = generations.prefixOf(unique);
      const workload = byPrefix.get(own) ?? make(own);
      byPrefix.set(own, workload);
      for (const key of workload.keys) byKey.set(key, workload);
      return workload;
    };
    return {
      ...generationOf(0),
      get keys() {
        return [...byKey.keys()];
      },
      plan: (random, unique) => generationOf(unique).plan(random, unique),
      lastRead: (key) => byKey.get(key)!.lastRead(key),
      verdicts(operations, circumstances) {
        const histories = new Map<Workload, Operation[]>([...byPrefix.values()].map((each) => [each, []]));
        for (const operation of operations) histories.get(byKey.get(operation.key)!)!.push(operation);
        return [worst([...histories].flatMap(([each, own]) => each.verdicts!(own, circumstances)))];
      },
    };
  };

/**
 * Waits until all replicas of each shard, stand-ins included, have the same Merkle root. Reads could not show that,
 * because a quorum read repairs the replicas that it asks.
 */
export async function untilConverged(
  cluster: Pick<ChaosCluster, "statuses">,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<Judgement> {
  const compare = async (): Promise<Verdict> => {
    const first = new Map<number, { readonly name: string; readonly root: string }>();
    for (const status of await cluster.statuses()) {
      if (status === null) return undecided("a node does not report its replicas");
      for (const { group, merging } of status.replicas) {
        if (merging === undefined) continue;
        const other = first.get(group);
        if (other === undefined) first.set(group, { name: status.name, root: merging.root });
        else if (other.root !== merging.root)
          return refused(
            `${other.name} and ${status.name} still differ in group ${group} after ${timeoutMs / 1000} s without writes`,
          );
      }
    }
    return ACCEPTED;
  };
  const verdict = await retry(compare, ({ ok }) => ok === true, { timeoutMs, signal });
  signal?.throwIfAborted();
  return { property: "replicas converge", verdict };
}
