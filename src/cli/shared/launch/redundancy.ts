/** Checks that every shard has all its replicas, and that each has caught up. */
import type { NodeStatus, ReplicaStatus } from "../../../api/status.ts";
import { promisesOf } from "../../../core/replication/replications.ts";

/** Under load followers are always a few entries behind. Whether a node may stop has a stricter rule. */
const MAX_LAG_ENTRIES = 2000;

/** What is missing, in words; null: nothing. `statuses`: of all nodes, which are all ready. */
export function redundancyMissing(statuses: readonly NodeStatus[]): string | null {
  const present = new Set(statuses.map(({ id }) => id));
  const leaders = new Map<number, ReplicaStatus>();
  for (const replica of statuses.flatMap(({ replicas }) => replicas)) {
    if (replica.outgoing !== undefined) return `group ${replica.group} still needs its former voters`;
    if (replica.role !== "leader") continue;
    const known = leaders.get(replica.group);
    if (known === undefined || known.term < replica.term) leaders.set(replica.group, replica);
  }
  const system = leaders.get(0);
  if (system === undefined) return "the system group has no leader";
  // A node that was down may have an old catalog; the leader of the system group has the newest.
  const catalog = statuses.find(({ id }) => id === system.leader) ?? statuses[0]!;
  // Nodes that are not meant to vote in the system group follow it as learners for good.
  const planned = catalog.placement?.systemVoters;
  const learners = system.learners.filter((learner) =>
    statuses.every(({ id, name }) => id !== learner || planned?.includes(name) !== false),
  );
  const fault = faultOf({ ...system, learners }, 1, present);
  if (fault !== null) return `the system group ${fault}`;
  for (const { name, replication, replicas, shardList } of catalog.keyspaces) {
    // A node that does not know the keyspace would route its keys to the default one.
    const unaware = statuses.find(({ keyspaces }) => !keyspaces.some((known) => known.name === name));
    if (unaware !== undefined) return `${unaware.name} does not know the keyspace ${name} yet`;
    for (const { group, shard } of shardList) {
      // Without a leader every replica knows the members.
      const leader = !promisesOf(replication).leader
        ? statuses.flatMap((status) => status.replicas).find((replica) => replica.group === group)
        : leaders.get(group);
      const problem =
        leader === undefined
          ? "has no leader"
          : faultOf(leader, Math.min(replicas, statuses.length), present);
      if (problem !== null) return `shard ${shard} of ${name} ${problem}`;
    }
  }
  return catalog.keyspaces.length === 0 ? "there is no keyspace" : null;
}

function faultOf(leader: ReplicaStatus, wanted: number, present: ReadonlySet<number | null>): string | null {
  const { voters, learners, lag } = leader;
  const living = voters.filter((id) => present.has(id));
  if (living.length < voters.length) return "has a voter that is gone";
  if (living.length < wanted) return `has ${living.length} of ${wanted} voters`;
  if (learners.length > 0) return "has a replica that still learns";
  const behind = Math.max(0, ...Object.values(lag));
  return behind > MAX_LAG_ENTRIES ? `has a replica that is ${behind} entries behind` : null;
}
