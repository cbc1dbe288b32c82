import { promisesOf, type ReplicationChoice } from "../core/replications.ts";

export type CheckedChoice = Pick<ReplicationChoice, "replication" | "answer" | "order">;

/** For a keyspace whose history is checked. Checkers refuse lost writes, so first answers have to be asked for. */
export function checkedChoice({ replication, answer, order }: CheckedChoice): CheckedChoice {
  const chosen = answer ?? (promisesOf(replication).frontEnds && "uniform");
  return { replication, ...(chosen && { answer: chosen }), ...(order && { order }) };
}
