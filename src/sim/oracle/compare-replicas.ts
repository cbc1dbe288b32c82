/** Compares the replicas of every shard of a healed simulated cluster, as `kvorum verify` does. */
import type { AdminResult } from "../../api/admin.ts";
import type { SimulatedCluster } from "../simulated-cluster.ts";

const LIMIT_MS = 60_000;
/** Retries are needed because leadership may be moving, or a replica catching up. */
const TRIES = 10;

/** Returns the problems found. */
export function compareReplicas({ hosts, scheduler }: SimulatedCluster): readonly string[] {
  const node = hosts.find((host) => host.node?.ready === true)?.node ?? null;
  if (node === null) return ["no node is ready to compare replicas"];
  return node.shards().flatMap(({ group }) => {
    const results: AdminResult[] = [];
    for (let i = 0; i < TRIES; i++) {
      node.admin({ type: "verify", group }, (result) => (results[i] = result));
      scheduler.runUntil(() => results[i] !== undefined, scheduler.now() + LIMIT_MS);
      const result = results[i];
      const verification = result?.ok === true ? result.verification : undefined;
      if (verification?.equal === true && verification.damage === undefined) return [];
      if (verification?.replicas.some(({ state }) => state === "wrong" || state === "differs")) break;
      scheduler.run(scheduler.now() + 1000);
    }
    return [`the replicas of group ${group} are not equal and intact: ${JSON.stringify(results.at(-1))}`];
  });
}
