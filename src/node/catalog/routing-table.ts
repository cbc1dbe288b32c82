/** Maps keys to keyspaces and groups. Derived from the catalog once per change. */
import { shortBinaryString } from "../../core/bytes.ts";
import type { GroupId, NodeId } from "../../core/ids.ts";
import { databaseOfKeyspace, isDatabase } from "../../core/keys/databases.ts";
import { shardOfKey } from "../../core/placement/layout.ts";
import type { Site } from "../../core/replication/mesh.ts";
import { type Consistency, isExternal, isMerging, promisesOf } from "../../core/replication/replications.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import type { Reached } from "./closed-listings.ts";
import { type DamagedShard, damagedShardsOf } from "./damaged-keys.ts";
import { ClosedShards } from "./restoring.ts";
import { isShadow } from "./shadow.ts";
import {
  type Catalog,
  type CatalogGroup,
  type CatalogKeyspace,
  clusterVersion,
  DEFAULT_KEYSPACE,
} from "./state.ts";

const COLON = 0x3a;
const MAX_NAME = 63;

/** What of a request decides which replicas may serve it. */
interface Routed {
  readonly group: GroupId;
  readonly write: boolean;
  readonly consistency: Consistency;
  readonly leaderOnly: boolean;
}

export class RoutingTable {
  readonly catalog: Catalog;
  readonly clusterVersion: number;
  /** Some keyspace is placed by range, or was resharded. */
  readonly hasRanges: boolean;
  /** Null unless a restore has closed keys. */
  readonly closed: ClosedShards | null;
  /** The shards that have closed keys as damaged. */
  readonly damaged: ReadonlyMap<GroupId, DamagedShard>;
  readonly #keyspaces: ReadonlyMap<string, CatalogKeyspace>;
  readonly #groups: ReadonlyMap<GroupId, CatalogGroup>;
  readonly #merging: ReadonlySet<GroupId>;
  readonly #numbering: ReadonlySet<GroupId>;
  readonly #sites: ReadonlyMap<NodeId, Site>;
  readonly #default: CatalogKeyspace | undefined;
  /** By number; without database 0. */
  readonly #databases: ReadonlyMap<number, CatalogKeyspace>;
  #homes: RoutingTable | null = null;

  /** `restoring`: a peer may have told of a newer list than the catalog has. */
  constructor(catalog: Catalog, restoring = catalog.restoring ?? []) {
    this.catalog = catalog;
    this.hasRanges = catalog.keyspaces.some(({ layout }) => layout !== undefined);
    this.closed = restoring.length > 0 ? new ClosedShards(catalog, restoring) : null;
    this.damaged = damagedShardsOf(catalog);
    this.clusterVersion = clusterVersion(catalog);
    this.#keyspaces = new Map(catalog.keyspaces.map((keyspace) => [keyspace.name, keyspace]));
    this.#groups = new Map(catalog.groups.map((group) => [group.id, group]));
    const merges = ({ keyspace }: CatalogGroup): boolean => {
      const replication = this.#keyspaces.get(keyspace)?.replication;
      return replication !== undefined && isMerging(replication);
    };
    this.#merging = new Set(catalog.groups.filter(merges).map(({ id }) => id));
    const ordered = catalog.keyspaces.filter(({ replication }) => promisesOf(replication).ordered);
    this.#numbering = new Set(ordered.flatMap(({ groups }) => groups));
    this.#sites = new Map(catalog.nodes.map((node) => [node.id, node]));
    this.#default = this.#keyspaces.get(DEFAULT_KEYSPACE);
    const databases = catalog.keyspaces.filter(({ name }) => isDatabase(name));
    this.#databases = new Map(databases.map((keyspace) => [databaseOfKeyspace(keyspace.name), keyspace]));
  }

  /** The first damaged keys that a listing may reach. Where keys move, one that is sent to a shard covers all. */
  damageReachedBy(group: GroupId, call: CommandCall): Reached | undefined {
    if (this.damaged.size === 0) return undefined;
    const keyspace = this.keyspaceOfGroup(group);
    return (keyspace?.layout === undefined ? [group] : keyspace.groups)
      .flatMap((each) => this.damaged.get(each)?.reachedBy(call) ?? [])
      .sort((a, b) => ((a.cutAt ?? "") < (b.cutAt ?? "") ? -1 : 1))[0];
  }

  /** Routes as if no keyspace that is placed by hash had been resharded. Idempotency keys stay there. */
  get homes(): RoutingTable {
    if (this.#homes !== null) return this.#homes;
    const keyspaces = this.catalog.keyspaces.map((keyspace) => {
      const { layout, ...rest } = keyspace;
      return layout?.bySlot === true ? { ...rest, shards: layout.homes! } : keyspace;
    });
    return (this.#homes = new RoutingTable({ ...this.catalog, keyspaces }));
  }

  /** The group keeps sessions of nodes, so that these can repeat writes. */
  takesNumberedWrites(id: GroupId): boolean {
    return this.#numbering.has(id);
  }

  group(id: GroupId): CatalogGroup | undefined {
    return this.#groups.get(id);
  }

  /** Ids are never reused, so this holds however stale the catalog is. */
  isDropped(id: GroupId): boolean {
    return id < this.catalog.nextGroup && !this.#groups.has(id);
  }

  /** A shard's display name, such as `users/3`. */
  titleOf(id: GroupId): string {
    const group = this.#groups.get(id);
    return group === undefined ? `group ${id}` : `${group.keyspace}/${group.shard}`;
  }

  keyspace(name: string): CatalogKeyspace | undefined {
    return this.#keyspaces.get(name);
  }

  keyspaceOfGroup(id: GroupId): CatalogKeyspace | undefined {
    const group = this.#groups.get(id);
    return group === undefined ? undefined : this.#keyspaces.get(group.keyspace);
  }

  databaseOfGroup(id: GroupId): number {
    return databaseOfKeyspace(this.#groups.get(id)?.keyspace ?? DEFAULT_KEYSPACE);
  }

  /** The group's keyspace merges: it has no leader, and every replica takes writes. */
  merges(id: GroupId): boolean {
    return this.#merging.size > 0 && this.#merging.has(id);
  }

  /** Like `merges`, but false for `default`, whose keys another keyspace may take over. */
  mergesByName(id: GroupId): boolean {
    return this.merges(id) && this.#groups.get(id)?.keyspace !== DEFAULT_KEYSPACE;
  }

  /** The other replicas in the zone of `self`, or else in its region, if the request needs no leader. */
  nearby(self: NodeId, { group, write, consistency, leaderOnly }: Routed): readonly NodeId[] {
    const { zone, region } = this.#sites.get(self) ?? {};
    const keyspace = (zone ?? region) === undefined || leaderOnly ? undefined : this.keyspaceOfGroup(group);
    if (keyspace === undefined) return [];
    const { merges = false, localReads = false } = promisesOf(keyspace.replication);
    if (!merges && (write || (consistency === "linearizable" && !localReads))) return [];
    const { replicas, settled, readers = [] } = this.group(group)!;
    const inRegion = [...replicas.filter((node) => settled.includes(node)), ...readers].filter(
      (node) => node !== self && this.#sites.get(node)?.region === region,
    );
    const inZone = inRegion.filter((node) => this.#sites.get(node)?.zone === zone);
    return inZone.length > 0 || region === undefined ? inZone : inRegion;
  }

  isExternal(id: GroupId): boolean {
    const keyspace = this.keyspaceOfGroup(id);
    return keyspace !== undefined && isExternal(keyspace.replication);
  }

  isShadow(id: GroupId): boolean {
    return isShadow(this.#groups.get(id)?.keyspace ?? "");
  }

  /** The merging group that a migration has put in its place. */
  successorOf(id: GroupId): GroupId | undefined {
    return this.#groups.has(id) ? undefined : this.catalog.groups.find(({ replaces }) => replaces === id)?.id;
  }

  isLeaderless(id: GroupId): boolean {
    const keyspace = this.keyspaceOfGroup(id);
    return keyspace !== undefined && !promisesOf(keyspace.replication).leader;
  }

  /** The group uses per-key consensus. */
  isPerKey(id: GroupId): boolean {
    return this.#groups.get(id)?.acceptors !== undefined;
  }

  /** Whether the shard has no common log, and so no log time. */
  isUnordered(id: GroupId): boolean {
    return this.merges(id) || this.isPerKey(id);
  }

  /**
   * The keyspace whose name stands before the first `:` where there is such a keyspace, else the default one.
   * For a key of a numbered database it is that database, and undefined until that exists.
   */
  keyspaceOfKey(key: Uint8Array, database: number): CatalogKeyspace | undefined {
    if (database > 0) return this.#databases.get(database);
    if (this.#keyspaces.size > 1) {
      const end = Math.min(key.length, MAX_NAME + 1);
      let colon = 0;
      while (colon < end && key[colon] !== COLON) colon++;
      if (colon > 0 && colon < end) {
        const named = this.#keyspaces.get(shortBinaryString(key, colon));
        if (named !== undefined && !isDatabase(named.name)) return named;
      }
    }
    return this.#default;
  }

  /** For a key of an operation, which does not say in which database it is. */
  mayBePinned(key: Uint8Array): boolean {
    return [this.keyspaceOfKey(key, 0), ...this.#databases.values()].some(
      (each) => each?.regions !== undefined,
    );
  }

  /** Requires that the default keyspace exists. */
  groupOf(key: Uint8Array, database: number): GroupId {
    return this.groupOfKey(this.keyspaceOfKey(key, database)!, key);
  }

  groupOfKey(keyspace: CatalogKeyspace, key: Uint8Array): GroupId {
    if (keyspace.groups.length === 1) return keyspace.groups[0]!;
    return keyspace.groups[shardOfKey(keyspace, key)]!;
  }
}
