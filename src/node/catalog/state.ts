/**
 * The catalog, which is the state of the system group: the nodes, the keyspaces, and the placement of each
 * shard.
 */
import type { DatedFailure } from "../../api/backups.ts";
import type { KeyspaceDeclaration, KeyspaceSpec } from "../../api/keyspaces.ts";
import type { Settings } from "../../api/settings.ts";
import type { OtherCluster } from "../../api/status.ts";
import type { ChannelGrant, Grant, UserLimits } from "../../api/users.ts";
import { parseStored } from "../../core/encoding/formats.ts";
import type { ErrorCode } from "../../core/errors.ts";
import type { GroupId, NodeId } from "../../core/ids.ts";
import type { LogIndex, Millis } from "../../core/replication/machine.ts";
import type { Site } from "../../core/replication/mesh.ts";
import type { Acceptors } from "../../core/replication/per-key.ts";
import type { QuorumSets } from "../../core/replication/quorum-sets.ts";
import { SINCE } from "../../core/versions.ts";
import type { Address } from "../../core/world.ts";
import type { QuarantineState } from "./quarantine/state.ts";
import { type ChannelMembership, NO_CHANNEL_MEMBERS } from "./channels.ts";
import type { GroupView } from "./views.ts";

/** Versions that say whether an upgrade is held (upgrade/SPEC.md). */
export interface UpgradeFields {
  readonly heldAt?: number;
  readonly committing?: number;
  readonly finishTo?: number;
}

/**
 * A node's addresses. The RESP and HTTP endpoints are advertised to clients (empty: disabled); `peer` is for
 * nodes.
 */
export interface NodeAddresses extends Site, UpgradeFields {
  readonly peer: Address;
  readonly resp: string;
  readonly http: string;
  /** The endpoint for cluster-aware Redis clients; absent if disabled. */
  readonly cluster?: string;
  /**
   * The peer protocol version to which the node has committed (`catalog/upgrade.ts`). Kept among the
   * addresses because older versions copy these into their catalog verbatim.
   */
  readonly peerVersion?: number;
}

export interface CatalogNode extends NodeAddresses {
  readonly id: NodeId;
  readonly name: string;
  /** Identifies the data directory, to notice that a node came back without its data. */
  readonly instance: string;
  /** Its replicas are moving elsewhere; it is forgotten once none is left. */
  readonly leaving: boolean;
  /** It did not answer the system group's leader. It keeps its replicas, and new ones go elsewhere if they can. */
  readonly down?: true;
  /** It has been down for so long that the planner replaces its replicas. Unset when it returns. */
  readonly lost?: true;
  /** The planner sends further replicas elsewhere if it can. Unset when there is room again. */
  readonly full?: Fullness;
  /** It leads only where no other can, gets only copies that are needed, and is not marked as lost. */
  readonly maintenance?: true;
}

/** `disk`: the node's free space is down to its reserve. `shards`: it holds `limits.maxShards` replicas. */
export type Fullness = "disk" | "shards";

/** Estimates in bytes, as the system group's leader last recorded them. */
export interface Sizes {
  /** One copy of each shard. A shard that is missing counts as empty. */
  readonly shards: Readonly<Record<GroupId, number>>;
  /** What a node's replicas take, plus its free space above the reserve. A node that is missing has no limit. */
  readonly capacities: Readonly<Record<NodeId, number>>;
}

export interface GroupNumbers {
  /** Where the latest history began; 0 for the first. */
  readonly floor: number;
  /** The highest command number that is known, in any history. */
  readonly reached: number;
}

/** The floors for keyspaces that take the name of a dropped one. */
export interface DroppedNumbers {
  /** The oldest first. */
  readonly names: readonly (readonly [name: string, floor: number])[];
  /** The highest floor among the names that no longer fit into the list. It applies to every new keyspace. */
  readonly others: number;
}

export interface GroupQuorums extends QuorumSets {
  /** The nodes that have reported in this epoch: before a move, new holders that have a copy; during it, see C4. */
  readonly ready: readonly NodeId[];
  /** In the epoch of a promotion: the holder that is ready with whatever it has. */
  readonly promoted?: NodeId;
}

export interface CatalogGroup {
  readonly id: GroupId;
  readonly keyspace: string;
  readonly shard: number;
  /**
   * The initial replicas: they bootstrap with this configuration, and all others learn theirs. Changes only
   * with the protocol generation.
   */
  readonly founders: readonly NodeId[];
  /**
   * Former replicas that were replaced. A founder listed here has lost its votes, so it can only return as a
   * learner.
   */
  readonly departed: readonly NodeId[];
  /**
   * The desired replicas, towards which the leader changes the configuration. The first is the preferred
   * leader.
   */
  readonly replicas: readonly NodeId[];
  /**
   * The configuration that the group's leader last reported as reached. A node in neither list deletes its
   * replica.
   */
  readonly settled: readonly NodeId[];
  /** The desired read replicas, which have no vote and are never among `replicas`. Absent if none. */
  readonly readers?: readonly NodeId[];
  /** Those of `readers` that are still catching up. Absent if none. */
  readonly newReaders?: readonly NodeId[];
  /** Only for protocols without elections: the roles of the replicas, as decided by the system group. */
  readonly view?: GroupView;
  /** Only under per-key consensus. The acceptors move towards `replicas`, and `settled` lists them. */
  readonly acceptors?: Acceptors;
  /** Only where replicas merge, once they have changed. The sets move towards `replicas`. */
  readonly quorums?: GroupQuorums;
  /**
   * The protocol generation, set by a migration: it began in this catalog version, from the state at `base`,
   * led by the first founder.
   */
  readonly era?: { readonly number: number; readonly base: number };
  /** While a migration seals: the replicas that have stopped before the seal, the leader first. */
  readonly sealed?: { readonly base: number; readonly by: readonly NodeId[] };
  /**
   * The progress of the copier's shadow replica: its causal context, preceded while sealing by its Merkle
   * root.
   */
  readonly copied?: string;
  /** The ordered group whose shadow it was. */
  readonly replaces?: GroupId;
  /** Absent until the shard's command number is first reported, or it begins a new history. */
  readonly numbers?: GroupNumbers;
  /** Only where its keyspace was created over keys of `default`. */
  readonly takenOver?: TakenOver;
  /** Absent unless keys are closed as damaged. */
  readonly damaged?: DamagedKeys;
  /** The version of the catalog that has recorded the last repair. */
  readonly repairedIn?: number;
}

export interface DamagedKeys {
  /** Binary strings. */
  readonly keys: readonly string[];
  /** There are more. */
  readonly isPartial?: true | undefined;
  /** Only the replicas of these nodes disagree with an intact majority. */
  readonly wrong?: readonly NodeId[] | undefined;
}

export interface CatalogKeyspace extends KeyspaceSpec {
  /** By shard number. */
  readonly groups: readonly GroupId[];
}

/** A cluster that has lost its majority, and that this one replaces. */
export interface Predecessor {
  readonly cluster: string;
  /** When it was replaced, by the wall clock. */
  readonly at: number;
  /** The addresses of its nodes. */
  readonly peers: readonly Address[];
  /** The operator has ordered its nodes to stop, even if they are a majority. */
  readonly fence?: boolean;
}

/** `prefix`: of whole keys, as a binary string; empty for the whole keyspace, which need not exist yet. */
export interface ClosedKeys {
  readonly keyspace: string;
  readonly prefix: string;
  /** Only the keys and objects that match one of these patterns. */
  readonly match?: readonly string[];
  /** The keys are being restored, but are in use and stay open. */
  readonly inUse?: true;
  /** The keys are being replaced with those of this time. */
  readonly replacedWith?: number;
  /** The restore may remove them. */
  readonly isClearing?: true;
  /** There were none before, so they are those of the owner's moment alone. */
  readonly wasEmpty?: true;
  /** The run that has closed them last. Absent if the command or the cluster was older than release 1.2. */
  readonly owner?: RestoreRun;
  /** The owner has lost some of its keys, to another run or to the operator, and may change nothing more. */
  readonly isStopped?: true;
}

/** One run of `kvorum restore`. */
export interface RestoreRun {
  readonly id: string;
  /** Equal for the repetitions of a command, which continue with the same backup and moment. */
  readonly command: string;
  /** Empty for `kvorum object delete --match`. */
  readonly backup: string;
  readonly time: number;
  readonly startedAt: number;
}

export interface LargerCluster extends OtherCluster {
  /** The node of this cluster that the other one counts as its member. */
  readonly node: NodeId;
}

export interface BackupRecord {
  /** `*`: the whole cluster. */
  readonly keyspace: string;
  readonly time: number;
  readonly tested: boolean;
  /** The last backup of a command that repeats. */
  readonly schedule?: { readonly time: number; readonly interval: number; readonly follows: boolean };
}

export type HandoverPhase =
  | "closing"
  | "copying"
  | "switching"
  | "purging"
  | "taking"
  | "dropping"
  | "settling";

export interface Handover {
  readonly name: string;
  /** The versions of the catalog that began it, and its present phase or attempt. */
  readonly id: number;
  readonly step: number;
  readonly phase: HandoverPhase;
  /** How often copying has begun. */
  readonly attempts: number;
  /** For a creation: the declaration, and the specification derived from it. */
  readonly declared?: KeyspaceDeclaration;
  readonly spec?: KeyspaceSpec;
  /** While purging: how many keys were copied. */
  readonly keys?: number;
  /** For a take-over: hidden keys that the keyspace has too are deleted. */
  readonly discard?: boolean;
  /** For a drop: it does not wait for the participants of its transactions. */
  readonly force?: true;
}

/** `note` is appended to the answer of the request that began the hand-over. */
export type HandoverOutcome =
  | { readonly ok: true; readonly note: string }
  | { readonly ok: false; readonly code: ErrorCode; readonly message: string };

export interface Handovers {
  /** At most one for each name. */
  readonly open: readonly Handover[];
  /** The latest outcomes that carry a result, for the node that waits for them. */
  readonly outcomes: readonly (HandoverOutcome & { readonly id: number })[];
}

/** Recorded for a group that began with keys of `default`. */
export interface TakenOver {
  /** A replica has all of them from this entry on. */
  readonly index: LogIndex;
  /** Until then, by the wall clock, `default` may remember requests for them under idempotency keys. */
  readonly rememberedUntil: Millis;
}

export interface CatalogUser {
  readonly name: string;
  /** `scrypt$N$r$p$salt$key`, salt and key in base64url. */
  readonly verifier: string;
  readonly grants: readonly Grant[];
  /** Like `limits`, absent if empty, so that older nodes compute the same catalog. */
  readonly channels?: readonly ChannelGrant[];
  readonly limits?: UserLimits;
  /** The catalog version at which the verifier was set. Logins made with another one become invalid. */
  readonly credential: number;
}

export interface Catalog {
  /** Counts applied changes. */
  readonly version: number;
  readonly nextNode: number;
  readonly nextGroup: number;
  readonly nodes: readonly CatalogNode[];
  readonly keyspaces: readonly CatalogKeyspace[];
  readonly groups: readonly CatalogGroup[];
  /** The desired voters of the system group; every other node follows it as a learner. */
  readonly systemVoters: readonly NodeId[];
  /** How many voters the system group wants. Absent: `MAX_SYSTEM_VOTERS`. */
  readonly systemReplicas?: number;
  /** If empty, no login is required. */
  readonly users: readonly CatalogUser[];
  /** Whether no user has ever been deleted. Absent without users, or if the first is older than `SINCE.deletedUsers`. */
  readonly hasEveryUser?: boolean;
  /** The digest of the users of the first backup that was restored while `hasEveryUser` held. */
  readonly usersFrom?: string;
  /** The members of publish/subscribe. */
  readonly channels: ChannelMembership;
  /** Absent until one is set. Read them with `settingAt`. */
  readonly settings?: Partial<Settings>;
  /** Only while the space on some node limits the planner. */
  readonly sizes?: Sizes | null;
  /** The instances of the nodes that have left most recently, the latest last. */
  readonly removed?: readonly string[];
  /** Absent until a keyspace is dropped. */
  readonly dropped?: DroppedNumbers;
  /** The command numbers of `default` are to be at least this, as it holds the keys of dropped keyspaces. */
  readonly defaultFloor?: number;
  /** Absent until a backup is finished. */
  readonly backups?: readonly BackupRecord[];
  /** The last failure of each keyspace or of `*`, until its next backup. Absent until one fails. */
  readonly failedBackups?: readonly (readonly [scope: string, DatedFailure])[];
  /** Absent until a request is reported. */
  readonly quarantine?: QuarantineState;
  /** Absent until a restore closes keys. */
  readonly restoring?: readonly ClosedKeys[];
  /** The version of the catalog in which each keyspace's last restore ended, and the run that ended it. */
  readonly restored?: readonly {
    readonly keyspace: string;
    readonly version: number;
    readonly run?: string;
  }[];
  /** While set, this cluster is taken for an accidental second one, and refuses writes (lifecycle/claims.ts). */
  readonly yieldsTo?: LargerCluster | null;
  /** An operator has ended that with `clusterId`, so the cluster never yields again. */
  readonly isChosen?: boolean;
  /** Absent until a prefix is handed over. */
  readonly handovers?: Handovers;
  /** Only in a cluster that `kvorum recover` has made; the oldest first. */
  readonly predecessors?: readonly Predecessor[];
}

/** A linearizable read. True: the local catalog now has every change from before the call. */
export type ReadCatalog = (done: (isCurrent: boolean) => void) => void;

export const keyspaceNamed = (
  { keyspaces }: Pick<Catalog, "keyspaces">,
  name: string,
): CatalogKeyspace | undefined => keyspaces.find((keyspace) => keyspace.name === name);

/** Whether the node is a member that is not lost. */
export const isWorking = ({ nodes }: Pick<Catalog, "nodes">, id: NodeId): boolean =>
  nodes.some((node) => node.id === id && node.lost !== true);

/** Equal as sets. */
export const sameNodes = (a: readonly NodeId[], b: readonly NodeId[]): boolean =>
  a.length === b.length && a.every((node) => b.includes(node));

/** Versions before 4 did not record this. */
export const committedVersion = ({ peerVersion = 1 }: Pick<NodeAddresses, "peerVersion">): number =>
  peerVersion;

/** The peer protocol version that every member understands, now and in future. */
export const clusterVersion = ({ nodes }: Pick<Catalog, "nodes">): number =>
  nodes.length === 0 ? 1 : Math.min(...nodes.map(committedVersion));

export const isPlanned = (catalog: Pick<Catalog, "nodes">): boolean =>
  clusterVersion(catalog) >= SINCE.planner;

/**
 * Filters out nodes that only forward requests. A node that becomes a proxy while it has replicas is kept, so
 * that a mistaken option never costs a copy. Older versions know no proxies, and all replicas of the catalog
 * must compute the same placement.
 */
export function withoutProxies({ nodes, groups }: Pick<Catalog, "nodes" | "groups">): readonly CatalogNode[] {
  if (clusterVersion({ nodes }) < SINCE.mesh) return nodes;
  const others = nodes.filter(
    ({ id, mesh }) => mesh !== "proxy" || groups.some(({ replicas }) => replicas.includes(id)),
  );
  return others.length > 0 ? others : nodes;
}

/** The nodes that replicas may be placed on. */
export const storingNodes = (catalog: Pick<Catalog, "nodes" | "groups">): readonly CatalogNode[] =>
  withoutProxies(catalog).filter(({ leaving }) => !leaving);

/**
 * The maximum number of voters in the system group: more would slow commits for little extra fault tolerance.
 */
export const MAX_SYSTEM_VOTERS = 5;

/** The name under which the system group is shown and altered. */
export const SYSTEM_KEYSPACE = "(system)";
export const DEFAULT_KEYSPACE = "default";
/** One shard, so that all keys of a command or transaction are together, as in a single Redis. */
export const SHARDS_OF_DEFAULT_KEYSPACE = 1;
/** The default for keyspaces that users create. */
export const DEFAULT_SHARDS = 8;
export const DEFAULT_REPLICAS = 3;
export const DEFAULT_LIMITS = { maxKeyBytes: 64 * 1024, maxValueBytes: 16 * 1024 * 1024 } as const;

/** What the system group's log starts from, on founders and on nodes that join later alike. */
export const EMPTY_CATALOG: Catalog = {
  version: 0,
  nextNode: 1,
  nextGroup: 1,
  nodes: [],
  keyspaces: [],
  groups: [],
  systemVoters: [],
  users: [],
  channels: NO_CHANNEL_MEMBERS,
};

const FORMAT = 1;
const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Omits the channel membership until channels are first used. */
export function encodeCatalog(catalog: Catalog): Uint8Array {
  const { channels, ...rest } = catalog;
  return encoder.encode(JSON.stringify(channels.epoch === 0 ? rest : catalog));
}

/**
 * A catalog that an earlier version wrote lacks what came later: no users, no channels, and keyspaces that
 * knew one protocol only.
 */
export function decodeCatalog(bytes: Uint8Array): Catalog {
  const stored = parseStored<Partial<Catalog>>(decoder.decode(bytes), "the catalog", FORMAT);
  return {
    ...EMPTY_CATALOG,
    ...stored,
    keyspaces: (stored.keyspaces ?? []).map((keyspace) => ({ ...EARLIER_KEYSPACE, ...keyspace })),
  };
}

const EARLIER_KEYSPACE = { replication: "raft", quorum: null, conflicts: null, placement: "spread" } as const;

/** Removes channel members that are no longer nodes of the cluster. */
export function withMembersOnly(catalog: Catalog): Catalog {
  const { epoch, members } = catalog.channels;
  const staying = members.filter((member) => catalog.nodes.some(({ id }) => id === member.node));
  if (staying.length === members.length) return catalog;
  return { ...catalog, channels: { epoch: epoch + 1, members: staying } };
}
