/** A cluster that yields to a larger one takes no writes of clients (lifecycle/claims.ts). */
import type { Failure } from "../../core/reply.ts";
import { failureReply } from "../../data/engine/failures.ts";
import { callsOf, type Operation } from "../../data/engine/log/batch.ts";
import type { Catalog } from "../catalog/state.ts";

/** Reads go on, also in transactions, so that the data can be exported. */
export function refuseAsSecondCluster({ yieldsTo = null }: Catalog, operation: Operation): Failure | null {
  if (yieldsTo === null || callsOf(operation).every(({ spec }) => spec.access !== "write")) return null;
  // The code after which clients try another node.
  return failureReply(
    "no-leader",
    `This is a second cluster beside the one at ${yieldsTo.address}, and takes no writes (kvorum doctor).`,
  );
}
