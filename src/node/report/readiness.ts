/**
 * Readiness for load balancers and orchestrators: whether a node can serve clients now, and if not, why.
 *
 * So that a Kubernetes Service does not lose all pods at once, the probe with `caughtUp` ignores:
 *
 * - lag that arises later, unless the node has not been ready, or was cut off from all others, in between;
 * - replicas that move here from another node, and on the oldest running member all new copies;
 * - shards that have too few replicas to be served.
 */
import type { Obstacle } from "../../api/status.ts";
import { SYSTEM_GROUP } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { plural } from "../../core/text/plural.ts";
import type { Replica } from "../replicas/replica.ts";

export type Finding = Pick<Obstacle, "problem" | "reason">;

/**
 * How long a node without leaders still counts as ready. Elections take under a second, or two on a busy
 * machine; if they counted, each would take all nodes out of a load balancer at once.
 */
const ELECTION_GRACE_MS = 5000;

export class Readiness {
  #found: Finding | null = null;
  #since: Millis = 0;

  /** Call periodically, and on every readiness query. */
  look(now: Millis, found: Finding | null): Obstacle | null {
    if (found?.problem !== this.#found?.problem) this.#since = now;
    this.#found = found;
    const milliseconds = Math.round(now - this.#since);
    if (found === null || (found.problem === "no-leader" && milliseconds < ELECTION_GRACE_MS)) return null;
    return { ...found, milliseconds };
  }
}

/**
 * What is missing without a majority. One shard that has lost its replicas is no reason to send all clients
 * away, since no other node could serve it either; the system group, or most shards, are.
 */
export function missingLeaders(replicas: Iterable<Replica>): Finding | null {
  let shards = 0;
  let leaderless = 0;
  for (const replica of replicas) {
    if (replica.kind !== "ordered" || replica.failure !== null || replica.isReader) continue;
    if (replica.group === SYSTEM_GROUP) {
      if (replica.leader !== null) continue;
      return { problem: "no-leader", reason: "a majority of the nodes: the system group has no leader" };
    }
    shards++;
    if (replica.leader === null) leaderless++;
  }
  if (leaderless * 2 <= shards) return null;
  return { problem: "no-leader", reason: `${leaderless} of ${plural(shards, "shard")} to elect a leader` };
}
