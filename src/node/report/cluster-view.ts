/** The state of a whole cluster, assembled from each node's own status. */
import type { InSyncInfo, ShardInfo } from "../../api/keyspaces.ts";
import type { PlacementStatus } from "../../api/plan.ts";
import type { QuarantineInfo } from "../../api/quarantine.ts";
import type { ClosedKeys, NodeInfo, NodeStatus, ReplicaStatus } from "../../api/status.ts";
import { pushAt } from "../../core/algorithms/maps.ts";
import type { NodeId } from "../../core/ids.ts";
import { quorumsOf } from "../../core/replication/quorum-sets.ts";
import type { MergingStatus } from "../../core/replication/replica-description.ts";
import { promisesOf, type QuorumSpec, type Replication } from "../../core/replication/replications.ts";
import { NO_QUARANTINE } from "../replicas/quarantine/describe.ts";
import { SYSTEM_KEYSPACE } from "./phrases.ts";

export interface NodeView {
  readonly info: NodeInfo;
  /** The node's own status; null if it does not answer. */
  readonly status: NodeStatus | null;
  /** Why it cannot be reached. */
  readonly problem: string | null;
  /** It runs, but the asking program does not accept its certificate. */
  readonly certificateRefused?: true;
  /** It is connected to the node that was asked, but the asking program cannot resolve its name. */
  readonly unresolved?: true;
}

/** How far a log is durable, and how far it is applied. */
export interface LogPosition {
  readonly stored: number;
  readonly applied: number;
}

export interface ReplicaView {
  readonly node: string;
  readonly role: string;
  /** False: it is a learner, which no majority counts. */
  readonly votes: boolean;
  /** Entries behind the leader; null when the leader does not say. */
  readonly lag: number | null;
  /** Null unless both the replica and its leader have reported. */
  readonly position: LogPosition | null;
  /** For a merging replica: the ready holders that may have writes which it has missed during an absence. */
  readonly lacks: readonly string[];
  readonly failed: string | null;
  /**
   * How long ago it last completed anti-entropy with another holder; null: never in this process, or it does
   * not merge.
   */
  readonly exchanged: number | null;
}

export interface ShardView {
  readonly group: number;
  readonly keyspace: string;
  readonly shard: number;
  /** As in `ShardInfo`. */
  readonly retired?: true;
  readonly orphaned?: true;
  readonly replication: Replication;
  readonly quorum: QuorumSpec | null;
  /** Its replicas merge: they have no leader, and need none. */
  readonly merging: boolean;
  /** A majority of them agrees on each key, without a leader as well. */
  readonly perKey: boolean;
  /** The leader of the newest term, or else the one that a majority follows; null while there is none. */
  readonly leader: string | null;
  readonly term: number | null;
  readonly commitIndex: number | null;
  /** What is committed, and the most that a replica has applied. Null unless its leader has reported. */
  readonly target: LogPosition | null;
  /**
   * For merging replicas: whether they have the same Merkle root. They are not asked at the same moment, so
   * concurrent writes make roots differ. Null if there is nothing to compare, or only those that answered agree.
   */
  readonly equal: boolean | null;
  readonly replicas: readonly ReplicaView[];
  /** Its read replicas, which count for nothing, and so are not among `replicas`. Absent if it has none. */
  readonly readers?: readonly ReplicaView[];
  /** The voters of an ordered shard, as its replicas report them. The catalog may want others. */
  readonly voters?: readonly string[];
  /** While the voters change: the former ones, of whom a majority is needed too. */
  readonly outgoing?: readonly string[];
  /** Under views, by the catalog of the node that was asked. */
  readonly inSync?: InSyncInfo<string>;
  /** Replicas that are outside the view only because they are slow. They get the log, and join when needed. */
  readonly standby?: readonly string[];
  /** Only while it refuses keys as damaged. */
  readonly closed?: ClosedKeys;
}

export interface ClusterView {
  readonly cluster: string | null;
  readonly version: string;
  readonly askedUrl: string;
  /** The name of the node that was asked, if it is no member any more. */
  readonly removed?: string;
  readonly nodes: readonly NodeView[];
  /** The system group first, then the shards in the catalog's order. */
  readonly shards: readonly ShardView[];
  readonly quarantine: QuarantineInfo;
  /** Absent until the cluster of an earlier release has completed its upgrade. */
  readonly placement?: PlacementStatus;
}

export const needsLeader = ({ replication }: ShardView): boolean => promisesOf(replication).leader;

/** `reached`: the node whose catalog is believed, unless it is cut off from one with a later catalog. */
export function assembleView(
  reached: { readonly url: string; readonly status: NodeStatus },
  nodes: readonly NodeView[],
): ClusterView {
  const { status: own, url } = reached;
  const status = nodes
    .flatMap(({ info, status }) => (!info.up && status?.cluster === own.cluster ? status : []))
    .reduce((a, b) => ((b.catalogVersion ?? 0) > (a.catalogVersion ?? Infinity) ? b : a), own);
  const closedIn = new Map(status.closedKeys?.map((closed) => [closed.group, closed]));
  return {
    cluster: own.cluster,
    version: own.version,
    askedUrl: url,
    ...(own.removed && { removed: own.name }),
    nodes,
    shards: shardViews(status, nodes).map((shard) => {
      const closed = closedIn.get(shard.group);
      return closed === undefined ? shard : { ...shard, closed };
    }),
    quarantine: status.quarantine ?? NO_QUARANTINE,
    ...(status.placement && { placement: status.placement }),
  };
}

/** What one node knows without asking the others. */
export function ownView(status: NodeStatus): ClusterView {
  const nodes = status.nodes.map((info) => ({
    info,
    status: info.id === status.id ? status : null,
    problem: info.up ? null : "unreachable",
  }));
  return assembleView({ url: "", status }, nodes.length === 0 ? [unjoined(status, "")] : nodes);
}

/** A node that has not joined yet knows no nodes, not even itself. */
export function unjoined(status: NodeStatus, http: string): NodeView {
  const info = {
    id: (status.id ?? 0) as NodeId,
    name: status.name,
    resp: "",
    http,
    peer: "",
    up: true,
    membership: null,
  };
  return { info, status, problem: null };
}

interface ReplicaReport {
  readonly node: NodeId;
  readonly replica: ReplicaStatus;
}

function shardViews(seen: NodeStatus, nodes: readonly NodeView[]): ShardView[] {
  const names = new Map(nodes.map(({ info }) => [info.id as number, info.name]));
  const nameOf = (id: number | null) => (id === null ? null : (names.get(id) ?? `#${id}`));
  const reports = new Map<number, ReplicaReport[]>();
  for (const { info, status } of nodes) {
    for (const replica of status?.replicas ?? []) {
      pushAt(reports, replica.group, { node: info.id, replica });
    }
  }

  const statuses = new Map(nodes.map(({ info, status }) => [info.id as number, status]));
  /** Without a link, waiting for an exchange would not help. */
  const canFetch = (node: number, source: number): boolean =>
    statuses.get(source)?.ready === true &&
    statuses.get(node)!.nodes.some(({ id, up }) => id === source && up);

  const view = (
    {
      group,
      keyspace,
      shard,
      retired,
      orphaned,
      inSync,
      readers = [],
    }: Pick<ShardView, "group" | "keyspace" | "shard"> &
      Pick<ShardInfo, "inSync" | "orphaned" | "readers" | "retired">,
    members: readonly number[],
    replication: Replication = "raft",
    quorum: QuorumSpec | null = null,
  ): ShardView => {
    const { ordered, merges: merging = false, perKey = false } = promisesOf(replication);
    const all = reports.get(group) ?? [];
    // A reader that has stopped, or has not seen the catalog yet, reports another role.
    const known = all.filter(({ node, replica }) =>
      readers.includes(node as NodeId) ? replica.role === "leader" : replica.role !== "reader",
    );
    const newest = newestOf(
      known.map(({ replica }) => replica),
      replication,
    );
    const leading = known.find(
      ({ node, replica }) => replica.leader === node && replica.term === newest?.term,
    );
    const leader =
      leading?.node ?? known.find(({ replica }) => replica.term === newest?.term)?.replica.leader ?? null;
    const { voters = [], outgoing = [] } = (ordered ? (leading?.replica ?? newest) : null) ?? {};
    const everyone = [
      ...new Set([...members, ...voters, ...outgoing, ...known.map(({ node }) => node)]),
    ].sort((a, b) => a - b);
    // A deposed primary may have applied writes that the group has lost.
    const followed = known.filter(({ replica }) => replica.term === newest?.term);
    const lags = { ...leading?.replica.lag, ...leading?.replica.readerLag };
    const standby = (inSync?.barred ?? []).flatMap((node) => {
      const status = statuses.get(node);
      return status?.slow !== undefined && status.storage.slow === undefined ? status.name : [];
    });
    const replicaView = (node: number, votes: boolean): ReplicaView => {
      const report = all.find((each) => each.node === node);
      const own = report?.replica;
      // The head of a chain does not know how far the learners are.
      const told =
        own && leading && standby.includes(nameOf(node)!)
          ? Math.max(0, leading.replica.lastIndex - own.lastIndex)
          : null;
      const lag = node === leading?.node ? 0 : (lags[String(node)] ?? told);
      const sources = merging && report ? all.filter((other) => mayLack(report, other)) : [];
      return {
        node: nameOf(node)!,
        role: own?.role ?? "unreachable",
        votes,
        lag,
        position:
          own && lag !== null
            ? { stored: leading!.replica.lastIndex - lag, applied: own.appliedIndex }
            : null,
        lacks: sources.flatMap((source) => (canFetch(node, source.node) ? nameOf(source.node)! : [])),
        failed: own?.failed ?? null,
        exchanged: own?.merging === undefined ? null : latest(own.merging),
      };
    };
    const learners: readonly number[] = (leading?.replica ?? newest)?.learners ?? [];
    // A voter that becomes a reader counts until it has lost its vote.
    const onlyReaders = readers.filter((node) => !everyone.includes(node)).sort((a, b) => a - b);
    const replicas = everyone.map((node) => replicaView(node, !learners.includes(node)));
    const isWhole = replicas.every(({ role, failed }) => role !== "unreachable" && failed === null);
    return {
      group,
      keyspace,
      shard,
      ...(retired && { retired }),
      ...(orphaned && { orphaned }),
      replication,
      quorum,
      merging,
      perKey,
      leader: nameOf(leader),
      equal: merging
        ? sameRoots(
            known.map(({ replica }) => replica),
            isWhole,
          )
        : null,
      term: ordered ? (newest?.term ?? null) : null,
      commitIndex:
        !ordered || known.length === 0 ? null : Math.max(...known.map(({ replica }) => replica.commitIndex)),
      target:
        leading === undefined
          ? null
          : {
              stored: leading.replica.commitIndex,
              applied: Math.max(...followed.map(({ replica }) => replica.appliedIndex)),
            },
      ...(voters.length > 0 && { voters: voters.map((node) => nameOf(node)!) }),
      ...(outgoing.length > 0 && { outgoing: outgoing.map((node) => nameOf(node)!) }),
      ...(inSync && {
        inSync: {
          ...inSync,
          replicas: inSync.replicas.map((node) => nameOf(node)!),
          barred: inSync.barred.map((node) => nameOf(node)!),
        },
      }),
      ...(standby.length > 0 && { standby }),
      replicas,
      ...(onlyReaders.length > 0 && { readers: onlyReaders.map((node) => replicaView(node, false)) }),
    };
  };

  const system = reports.get(0)?.[0]?.replica;
  const systemMembers = system === undefined ? [] : [...system.voters, ...system.learners];
  return [
    ...(system === undefined ? [] : [view({ group: 0, keyspace: SYSTEM_KEYSPACE, shard: 0 }, systemMembers)]),
    ...seen.keyspaces.flatMap((keyspace) =>
      keyspace.shardList.map((shard) => {
        const { replication, quorum } = keyspace;
        const { replicas, counted = replicas.length } = shard;
        return view(shard, replicas, replication, quorum && { ...quorum, ...quorumsOf(keyspace, counted) });
      }),
    ),
  ];
}

/**
 * A candidate that was cut off keeps its later term, which deposes nobody while a majority follows a leader.
 */
function newestOf(replicas: readonly ReplicaStatus[], replication: Replication): ReplicaStatus | null {
  const [newest = null] = replicas.toSorted((a, b) => b.term - a.term);
  if (newest?.leader !== null || promisesOf(replication).views) return newest;
  const isFollowed = ({ role, term, leader, voters }: ReplicaStatus): boolean => {
    const followers = replicas.filter((other) => other.term === term && other.leader === leader);
    return role === "leader" && leader !== null && 2 * followers.length > voters.length;
  };
  return replicas.find(isFollowed) ?? newest;
}

/** `isWhole`: every replica has answered. */
function sameRoots(replicas: readonly ReplicaStatus[], isWhole: boolean): boolean | null {
  const holders = replicas.filter(({ merging, role }) => merging !== undefined && role !== "stand-in");
  if (holders.length < 2) return null;
  if (new Set(holders.map(({ merging }) => merging!.root)).size > 1) return false;
  return isWhole ? true : null;
}

/** An exchange carries data both ways, so it counts whichever of the two has begun it. */
function mayLack(one: ReplicaReport, source: ReplicaReport): boolean {
  const [own, other] = [one.replica.merging, source.replica.merging];
  if (own === undefined || other === undefined || source.replica.role !== "holder") return false;
  return own.root !== other.root && !own.synced.includes(source.node) && !other.synced.includes(one.node);
}

const latest = ({ exchanges }: MergingStatus): number | null =>
  exchanges.length === 0 ? null : Math.min(...exchanges.map(({ milliseconds }) => milliseconds));

/** How many shards a node leads, and whether it leads the system group. */
export function leadership(
  view: ClusterView,
  node: string,
): { readonly shards: number; readonly system: boolean } {
  const led = view.shards.filter((shard) => shard.leader === node);
  const system = led.some((shard) => shard.group === 0);
  return { shards: led.length - (system ? 1 : 0), system };
}
