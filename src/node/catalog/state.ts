/** The catalog: who the nodes are, which keyspaces there are, and which nodes should hold each shard. The state of the system group. */
import { parseStored } from "../../core/formats.ts";
import type { GroupId, NodeId } from "../../core/ids.ts";
import { MESH_SINCE, type Site } from "../../core/mesh.ts";
import type { Acceptors } from "../../core/per-key.ts";
import type { Address } from "../../core/world.ts";
import type { KeyspaceSpec } from "../api.ts";
import { type ChannelMembership, NO_CHANNEL_MEMBERS } from "./channels.ts";
import type { Handovers, TakenOver } from "./handovers.ts";
import type { DroppedNumbers, GroupNumbers } from "./numbers.ts";
import type { CatalogUser } from "./users.ts";
import type { GroupView } from "./views.ts";
import type { Docket } from "./quarantine.ts";

/** How to reach a node. The RESP and HTTP doors are told to clients (empty: that door is closed), `peer` is for nodes. */
export interface NodeAddresses extends Site {
  readonly peer: Address;
  readonly resp: string;
  readonly http: string;
  /** The door for cluster-aware Redis clients; absent: that one is closed. */
  readonly cluster?: string;
  /**
   * The version of the nodes' protocol to which it has committed (`cluster/upgrade.ts`). It stands among the addresses because older
   * versions copy these into their catalog as they are. A node that is started without one, as simulated ones are, takes all for its equals.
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
}

export interface CatalogGroup {
  readonly id: GroupId;
  readonly keyspace: string;
  readonly shard: number;
  /** The replicas it was founded with: they start with this configuration, everybody else learns one. Changes only with the era. */
  readonly founders: readonly NodeId[];
  /** Who held it once and was replaced. A founder in here has forgotten its votes: if it returns, it learns like others. */
  readonly departed: readonly NodeId[];
  /** Who should hold it. The group's leader brings its configuration there. The first is the preferred leader. */
  readonly replicas: readonly NodeId[];
  /** The configuration that the group's leader last reported as reached. A node in neither list deletes its replica. */
  readonly settled: readonly NodeId[];
  /** Only where the protocol does not elect: who is who, as far as the system group has decided. */
  readonly view?: GroupView;
  /** Only where each key is agreed on by itself: they follow `replicas`, and `settled` follows them. */
  readonly acceptors?: Acceptors;
  /** Only after a migration: its protocol began in that version of the catalog, from the state at `base`, led by the first founder. */
  readonly era?: { readonly number: number; readonly base: number };
  /** While a migration seals: who stands before the seal, the leader first. */
  readonly sealed?: { readonly base: number; readonly by: readonly NodeId[] };
  /** What the copier's replica of its shadow has: its causal context; while sealing, its Merkle root before that. */
  readonly copied?: string;
  /** The ordered group whose shadow it was. */
  readonly replaces?: GroupId;
  /** Absent until the shard has counted far, or has begun a new history. */
  readonly numbers?: GroupNumbers;
  /** Only where its keyspace was created over keys of `default`. */
  readonly takenOver?: TakenOver;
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
  /** Where its nodes were. */
  readonly peers: readonly Address[];
}

export interface Catalog {
  /** Counts applied changes. */
  readonly version: number;
  readonly nextNode: number;
  readonly nextGroup: number;
  readonly nodes: readonly CatalogNode[];
  readonly keyspaces: readonly CatalogKeyspace[];
  readonly groups: readonly CatalogGroup[];
  /** Who should vote in the system group; every other node follows it as a learner. */
  readonly systemVoters: readonly NodeId[];
  /** None: nobody has to log in. */
  readonly users: readonly CatalogUser[];
  /** Who takes part in publish/subscribe. */
  readonly channels: ChannelMembership;
  /** Absent until a keyspace is dropped. */
  readonly dropped?: DroppedNumbers;
  /** Absent until a request is accused. */
  readonly quarantine?: Docket;
  /** Absent until a prefix is handed over. */
  readonly handovers?: Handovers;
  /** Only in a cluster that `kvorum recover` has made; the oldest first. */
  readonly predecessors?: readonly Predecessor[];
}

/** Versions before 4 did not say. */
export const committedVersion = ({ peerVersion = 1 }: Pick<NodeAddresses, "peerVersion">): number =>
  peerVersion;

/** What every member understands, now and from now on. */
export const clusterVersion = ({ nodes }: Pick<Catalog, "nodes">): number =>
  nodes.length === 0 ? 1 : Math.min(...nodes.map(committedVersion));

/**
 * Without those that only pass requests on. A node that becomes a proxy while it has replicas is not one of those, so that a mistaken
 * option never costs a copy. Older versions know no proxies, and all replicas of the catalog have to place alike.
 */
export function withoutProxies({ nodes, groups }: Pick<Catalog, "nodes" | "groups">): readonly CatalogNode[] {
  if (clusterVersion({ nodes }) < MESH_SINCE) return nodes;
  const others = nodes.filter(
    ({ id, mesh }) => mesh !== "proxy" || groups.some(({ replicas }) => replicas.includes(id)),
  );
  return others.length > 0 ? others : nodes;
}

/** The nodes that replicas may be placed on. */
export const storingNodes = (catalog: Pick<Catalog, "nodes" | "groups">): readonly CatalogNode[] =>
  withoutProxies(catalog).filter(({ leaving }) => !leaving);

/** At most this many nodes vote in the system group: more would slow its commits without surviving more that matters. */
export const MAX_SYSTEM_VOTERS = 5;

export const DEFAULT_KEYSPACE = "default";
/** One: any keys of a command or a transaction are together, as in a single Redis. */
export const SHARDS_OF_DEFAULT_KEYSPACE = 1;
/** Of a keyspace that somebody creates. */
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

/** Without channels as long as nobody has used them. */
export function encodeCatalog(catalog: Catalog): Uint8Array {
  const { channels, ...rest } = catalog;
  return encoder.encode(JSON.stringify(channels.epoch === 0 ? rest : catalog));
}

/** A catalog that an earlier version wrote lacks what came later: no users, no channels, and keyspaces that knew one protocol only. */
export function decodeCatalog(bytes: Uint8Array): Catalog {
  const stored = parseStored<Partial<Catalog>>(decoder.decode(bytes), "the catalog", FORMAT);
  return {
    ...EMPTY_CATALOG,
    ...stored,
    keyspaces: (stored.keyspaces ?? []).map((keyspace) => ({ ...EARLIER_KEYSPACE, ...keyspace })),
  };
}

const EARLIER_KEYSPACE = { replication: "raft", quorum: null, conflicts: null, placement: "spread" } as const;
