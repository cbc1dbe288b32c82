/** Whether a shard can be read and written, by what its protocol needs. */
import { SYSTEM_GROUP } from "../../core/ids.ts";
import { promisesOf } from "../../core/replication/replications.ts";
import type { ClusterView, ShardView } from "./cluster-view.ts";
import { Reachability } from "./links.ts";
import { Stoppages } from "./stoppages.ts";

export type Outage =
  | "no-replica"
  | "no-majority"
  | "no-quorum"
  | "partitioned"
  | "no-current-replica"
  | "too-few-in-sync"
  | "no-lease"
  | "late-lease"
  | "no-leader"
  | "no-room"
  | "stalled"
  | "held-write"
  | "no-etcd";

/**
 * The names of the nodes that answered. One that is connected and gave no report may be older, or just busy.
 */
export const presentNodes = ({ nodes }: ClusterView): ReadonlySet<string> =>
  new Set(
    nodes
      .filter(({ status, problem, unresolved }) => status !== null || problem === null || unresolved)
      .map(({ info }) => info.name),
  );

/** The outages by group; shards that can be served are absent. */
export function outagesOf(view: ClusterView): ReadonlyMap<number, Outage> {
  const present = presentNodes(view);
  const held = new Set<number>(view.quarantine.held.map(({ group }) => group));
  const outages = new Map<number, Outage>();
  const links = new Reachability(view, present);
  const stoppages = new Stoppages(view);
  // The system group comes first, and its leader grants the leases.
  for (const shard of view.shards) {
    if (promisesOf(shard.replication).external) {
      if (!view.nodes.some(({ status }) => status?.external?.problem === null))
        outages.set(shard.group, "no-etcd");
      continue;
    }
    const isHeld = held.has(shard.group) && promisesOf(shard.replication).ordered;
    const outage = isHeld
      ? "held-write"
      : (outageOf(shard, links, grantsLeases(outages.get(SYSTEM_GROUP))) ??
        stoppageOf(shard, links, stoppages));
    if (outage !== null) outages.set(shard.group, outage);
  }
  return outages;
}

/** Leases need no write. */
const grantsLeases = (system: Outage | undefined): boolean => system === undefined || system === "stalled";

/** Why a shard that has its replicas, links and leader does not serve. */
function stoppageOf(shard: ShardView, links: Reachability, stoppages: Stoppages): Outage | null {
  const present = links.presentFor(shard);
  const working = shard.replicas.flatMap(({ node }) => (worksAt(shard, present, node) ? node : []));
  const needsSomeOf = (nodes: ReadonlySet<string>): boolean =>
    nodes.size > 0 && shortageOf(shard, new Set([...present].filter((node) => !nodes.has(node)))) !== null;
  if (stoppages.lacksRoom(shard, working)) return "no-room";
  return needsSomeOf(stoppages.hung) || stoppages.isStalled(shard, working) ? "stalled" : null;
}

/** The node is present, and has a replica of the shard that has not stopped. */
export const worksAt = (shard: ShardView, present: ReadonlySet<string>, name: string): boolean =>
  present.has(name) && shard.replicas.some(({ node, failed }) => node === name && failed === null);

/** Whether the replicas on these nodes are enough, whoever leads. */
export function shortageOf(shard: ShardView, present: ReadonlySet<string>): Outage | null {
  const promises = promisesOf(shard.replication);
  const voters = shard.replicas.filter(({ role, votes }) => votes && role !== "stand-in");
  const works = (name: string): boolean => worksAt(shard, present, name);
  if (shard.inSync !== undefined) {
    // Learners count: a view takes them as recruits.
    const usable = shard.replicas.filter(({ node }) => works(node)).length;
    const { replicas, enough, minimum } = shard.inSync;
    if (usable === 0) return "no-replica";
    if (replicas.filter(works).length < enough) return "no-current-replica";
    return usable < minimum ? "too-few-in-sync" : null;
  }
  const working = voters.filter(({ node }) => works(node)).length;
  if (working === 0) return "no-replica";
  if (shard.quorum !== null) {
    const { r, w, sloppy } = shard.quorum;
    // Other nodes stand in for writes only.
    return working >= r && (sloppy ? present.size : working) >= w ? null : "no-quorum";
  }
  // A view that an early release has stored names no minimum, and shrinks to the replicas that are left.
  if (promises.merges || promises.views) return null;
  const hasMajority = (names: readonly string[]): boolean => 2 * names.filter(works).length > names.length;
  const incoming = shard.voters ?? voters.map(({ node }) => node);
  return hasMajority(incoming) && hasMajority(shard.outgoing ?? incoming) ? null : "no-majority";
}

function outageOf(shard: ShardView, links: Reachability, hasLeases: boolean): Outage | null {
  const promises = promisesOf(shard.replication);
  const present = links.presentFor(shard);
  const shortage = shortageOf(shard, present);
  if (shortage !== null) return shortage;
  if (promises.views && !hasLeases) return "no-lease";
  // Under views a replica takes part only with a lease, which it gets from the system group's leader.
  const usable = promises.views ? links.withLease(present) : present;
  const reachesEnough = (node: string): boolean =>
    usable.has(node) && shortageOf(shard, links.reachedBy(node, usable)) === null;
  // Requests are passed on to a replica, which has to reach the others itself.
  if (!shard.replicas.some(({ node, role }) => role !== "stand-in" && reachesEnough(node)))
    return "partitioned";
  if (shard.inSync?.takesWrites === false) return "too-few-in-sync";
  const leased = links.withTimelyLease(usable);
  if (promises.views && leased.size < usable.size && shortageOf(shard, leased) !== null) return "late-lease";
  // Without a term no replica has reported, and nothing is known about a leader.
  if (!promises.leader || shard.term === null) return null;
  // A quiesced leader does not know that it has lost its followers.
  return shard.leader !== null && reachesEnough(shard.leader) ? null : "no-leader";
}
