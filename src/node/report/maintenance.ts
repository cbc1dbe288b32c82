/**
 * Checks whether a node may be stopped, and whether it has caught up again. Unlike a diagnosis, these checks
 * count only replicas that are known to be up to date, and take their view from `observeProgress`.
 */
import type { NodeStatus } from "../../api/status.ts";
import { SYSTEM_GROUP } from "../../core/ids.ts";
import { promisesOf } from "../../core/replication/replications.ts";
import { outagesOf, presentNodes, shortageOf } from "./availability.ts";
import { hasCaughtUp } from "./caught-up.ts";
import type { ClusterView, ReplicaView, ShardView } from "./cluster-view.ts";
import { Reachability } from "./links.ts";

interface Need {
  readonly reason: string;
  /** Waiting does not help: a shard has too few replicas to spare one. */
  readonly isLasting: boolean;
}

const titleOf = ({ group, keyspace, shard }: ShardView): string =>
  group === SYSTEM_GROUP ? "the system group" : `${keyspace}/${shard}`;

const namesOf = (replicas: readonly ReplicaView[]): Set<string> => new Set(replicas.map(({ node }) => node));

const readyNodes = ({ nodes }: ClusterView): ReadonlySet<string> =>
  new Set(nodes.filter(({ status }) => status?.ready === true).map(({ info }) => info.name));

/** The shards that count on the node, or will once it has caught up. */
const shardsOf = ({ shards }: ClusterView, name: string): readonly ShardView[] =>
  shards.filter(({ replicas }) => replicas.some(({ node, role }) => node === name && role !== "stand-in"));

/** Whether the replica also has all that it has missed of the other holders' writes. */
const isCurrent = (shard: ShardView, replica: ReplicaView): boolean =>
  hasCaughtUp(shard, replica) && replica.lacks.length === 0;

/** Null: every shard of which the node has a replica is served without it. */
export function whyNeeded(view: ClusterView, name: string): Need | null {
  const needs = needsOf(view, name);
  return needs.find(({ isLasting }) => isLasting) ?? needs[0] ?? null;
}

/** For a stop that cannot be called off: leaves out the shards that can never spare the node. */
export const whyNeededForNow = (view: ClusterView, name: string): string | null =>
  needsOf(view, name).find(({ isLasting }) => !isLasting)?.reason ?? null;

/**
 * The ready nodes, and the others whose disks are full if that of this node is. Replicas tend to fill up together.
 * They still serve reads and deletions, and must not wait for each other to be ready.
 */
function substitutesFor(view: ClusterView, name: string): ReadonlySet<string> {
  const full = new Set(
    view.nodes.flatMap(({ info, status }) => (status?.obstacle?.problem === "disk-full" ? info.name : [])),
  );
  return new Set([...readyNodes(view), ...(full.delete(name) ? full : [])]);
}

/** As `whyNeededForNow`, for a node that is not ready. Its current replicas may still be what lets others serve. */
export function whyOthersNeed(view: ClusterView, name: string): string | null {
  if (view.shards[0]?.group !== SYSTEM_GROUP) return null;
  return whyServingNeeds(view, name) ?? whyQuorumNeeds(view, name);
}

/**
 * Counts running replicas, ready or not. When all disks are slow, no node is ready during each election, and the
 * shards recover only if enough of their replicas stay.
 */
function whyQuorumNeeds(view: ClusterView, name: string): string | null {
  const running = presentNodes(view);
  const others = new Set([...running].filter((node) => node !== name));
  for (const shard of shardsOf(view, name)) {
    if (shortageOf(shard, running) !== null || shortageOf(shard, others) === null) continue;
    const down = [...namesOf(shard.replicas)].filter((node) => !running.has(node));
    if (down.length > 0)
      return `${titleOf(shard)} needs ${name} while ${down.join(", ")} ${down.length === 1 ? "is" : "are"} down`;
  }
  return null;
}

function whyServingNeeds(view: ClusterView, name: string): string | null {
  const substitutes = substitutesFor(view, name);
  if (substitutes.size === 0) return null;
  const outages = outagesOf(view);
  const served = shardsOf(view, name).filter(
    (shard) =>
      (!outages.has(shard.group) || outages.get(shard.group) === "no-room") &&
      shard.replicas.some((replica) => replica.node === name && hasCaughtUp(shard, replica)),
  );
  return needsOf(view, name, served, substitutes).find(({ isLasting }) => !isLasting)?.reason ?? null;
}

function needsOf(
  view: ClusterView,
  name: string,
  shards = shardsOf(view, name),
  ready = readyNodes(view),
): readonly Need[] {
  if (ready.size === 0 || view.shards[0]?.group !== SYSTEM_GROUP)
    return [{ reason: "no node is ready", isLasting: false }];
  const links = new Reachability(view, ready, name);
  const canReplace = (shard: ShardView, replica: ReplicaView): boolean =>
    ready.has(replica.node) && hasCaughtUp(shard, replica) && !replica.lacks.includes(name);
  return shards.flatMap((shard): Need | [] => {
    const others = shard.replicas.filter(({ node, role }) => node !== name && role !== "stand-in");
    const fit = namesOf(others.filter((replica) => canReplace(shard, replica)));
    if (shortageOf(shard, fit) === null) {
      // A quiesced group does not notice a broken link, and its replicas stay up to date.
      if ([...fit].some((node) => shortageOf(shard, links.reachedBy(node, fit)) === null)) return [];
      const reason = `${titleOf(shard)} needs ${name} while ${[...fit].join(", ")} cannot reach each other`;
      return { reason, isLasting: false };
    }
    const unfit = [...namesOf(others.filter(({ node, votes }) => !votes || !fit.has(node)))];
    if (unfit.length === 0 && shard.outgoing === undefined)
      return { reason: `${titleOf(shard)} has too few replicas to do without ${name}`, isLasting: true };
    const cause =
      unfit.length === 0
        ? "its voters change"
        : `${unfit.join(", ")} ${unfit.length === 1 ? "is" : "are"} down or not known to be up to date`;
    return { reason: `${titleOf(shard)} needs ${name} while ${cause}`, isLasting: false };
  });
}

/** Null: the node is ready, and all its replicas have caught up. */
export function whyBehind(view: ClusterView, name: string): string | null {
  const status = view.nodes.find(({ info }) => info.name === name)?.status ?? null;
  if (status === null) return "it does not answer";
  if (!status.ready) return `it is not ready (${status.obstacle?.reason ?? "starting"})`;
  const late = shardsOf(view, name).find((shard) =>
    shard.replicas.some((replica) => replica.node === name && !isCurrent(shard, replica)),
  );
  return late === undefined ? null : `its replica of ${titleOf(late)} has not caught up`;
}

/**
 * What a ready node waits for before its shards can count on it; null if nothing. This keeps clients away, so it
 * leaves out what the node cannot catch up on, and copies that could hold up all nodes at once.
 */
export function whyCatchingUp(view: ClusterView, own: NodeStatus): string | null {
  const { id, name, nodes, keyspaces } = own;
  const wanted = new Set<number>([SYSTEM_GROUP]);
  for (const { group, replicas } of keyspaces.flatMap(({ shardList }) => shardList))
    if (replicas.includes(id!)) wanted.add(group);
  // A copy without a source replaces a lost volume, or raises a number of replicas, which may involve every node.
  // The oldest member has lost no volume, since that gives a node a new id.
  const isOldest = nodes.every((other) => !other.up || other.id >= id!);
  for (const { group, from, to } of view.placement?.moving ?? [])
    if (to === name && (from !== null || isOldest)) wanted.delete(group);
  for (const [group, outage] of outagesOf(view))
    if (outage !== "no-leader" && outage !== "no-room") wanted.delete(group);
  const late = view.shards.find((shard) => {
    if (!wanted.has(shard.group) || shard.orphaned) return false;
    const isStandby = shard.standby?.includes(name) === true;
    if (shard.inSync?.barred.includes(name) && !isStandby) return false;
    const replica = shard.replicas.find(({ node }) => node === name);
    if (replica === undefined || replica.failed !== null) return false;
    const mustVote = shard.group !== SYSTEM_GROUP || view.placement?.systemVoters.includes(name) === true;
    const votes = shard.voters?.includes(name) ?? replica.votes;
    // A new holder has its copy before its move ends, and until then requests still need a quorum of the old ones.
    const isJoining =
      promisesOf(shard.replication).needs === "quorum" &&
      view.placement?.moving.some(({ group, to }) => group === shard.group && to === name) === true;
    return !isCurrent(shard, replica) || isJoining || (mustVote && !votes && !isStandby);
  });
  return late === undefined ? null : `its replica of ${titleOf(late)} to catch up`;
}
