/** Which shard a call goes to, and which node should be asked. */
import type { KeyspaceInfo, ShardInfo } from "../../api/keyspaces.ts";
import type { Topology } from "../../api/transport.ts";
import { binaryStringOfPart } from "../../core/bytes.ts";
import { KvorumError } from "../../core/errors.ts";
import { type GroupId, groupId, type NodeId } from "../../core/ids.ts";
import { homeOfKey, shardOfKey } from "../../core/placement/layout.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { isMerging, promisesOf } from "../../core/replication/replications.ts";
import type { PlacedKey, Target } from "./call.ts";
import type { Lane, Call } from "./lane.ts";
import type { Reach } from "./reach.ts";

const COLON = 0x3a;
const DEFAULT_KEYSPACE = "default";

export class Routes {
  readonly #keyspaces: ReadonlyMap<string, KeyspaceInfo>;
  readonly #shards: ReadonlyMap<GroupId, ShardInfo>;
  readonly #merging: ReadonlySet<GroupId>;
  readonly #leaderless: ReadonlySet<GroupId>;
  readonly #readingLocally: ReadonlySet<GroupId>;
  readonly nodes: readonly NodeId[];
  readonly #newestGroup: number;
  readonly #declared: ReadonlySet<string>;

  constructor(topology: Topology, declared: ReadonlySet<string>) {
    this.#declared = declared;
    this.nodes = topology.nodes;
    this.#keyspaces = new Map(topology.keyspaces.map((keyspace) => [keyspace.name, keyspace]));
    this.#shards = new Map(
      topology.keyspaces.flatMap(({ shardList }) => shardList).map((shard) => [shard.group, shard]),
    );
    this.#newestGroup = [...this.#shards.keys()].reduce<number>((a, b) => Math.max(a, b), 0);
    const groupsOf = (which: (keyspace: KeyspaceInfo) => boolean): ReadonlySet<GroupId> =>
      new Set(
        topology.keyspaces.filter(which).flatMap(({ shardList }) => shardList.map(({ group }) => group)),
      );
    this.#merging = groupsOf(({ replication }) => isMerging(replication));
    this.#leaderless = groupsOf(({ replication }) => !promisesOf(replication).leader);
    this.#readingLocally = groupsOf(({ replication }) => promisesOf(replication).localReads === true);
  }

  shard(group: GroupId): ShardInfo | undefined {
    return this.#shards.get(group);
  }

  /** Groups are numbered in the order of their creation, so a missing one above all others may only be too new. */
  hasEnded(group: GroupId): boolean {
    return group < this.#newestGroup && !this.#shards.has(group);
  }

  /** Whether the shard's replicas merge: it has no leader, and any replica takes writes. */
  merges(group: GroupId): boolean {
    return this.#merging.has(group);
  }

  isLeaderless(group: GroupId): boolean {
    return this.#leaderless.has(group);
  }

  /** Whether any replica of the shard serves linearizable reads locally. */
  readsLocally(group: GroupId): boolean {
    return this.#readingLocally.has(group);
  }

  /** Whether the shard's keys may move to another shard. */
  isRanged(group: GroupId): boolean {
    return this.#keyspaces.get(this.#shards.get(group)?.keyspace ?? "")?.layout !== undefined;
  }

  hasMovingSlots(keyspace: string): boolean {
    return this.#keyspaces.get(keyspace)?.layout?.bySlot === true;
  }

  /** The shards of the keyspaces whose slots are placed otherwise than in these routes. */
  reshardedSince(before: Routes): readonly GroupId[] {
    const layoutOf = (routes: Routes, name: string): string =>
      JSON.stringify(routes.#keyspaces.get(name)?.layout);
    return [...this.#keyspaces.values()]
      .filter(({ name }) => this.hasMovingSlots(name) && layoutOf(this, name) !== layoutOf(before, name))
      .flatMap(({ shardList }) => shardList.map(({ group }) => group));
  }

  /** Whether the shard's keyspace can be resharded, which the topology may not show yet. */
  isOrdered(group: GroupId): boolean {
    const keyspace = this.#keyspaces.get(this.#shards.get(group)?.keyspace ?? "");
    return keyspace !== undefined && promisesOf(keyspace.replication).ordered;
  }

  /**
   * Mirrors `RoutingTable`: the name before the first `:` if that keyspace exists, else the default keyspace.
   */
  #keyspaceOf(key: Uint8Array): string {
    const colon = key.indexOf(COLON);
    if (colon > 0) {
      const name = binaryStringOfPart(key, 0, colon);
      if (this.#keyspaces.has(name)) return name;
    }
    return DEFAULT_KEYSPACE;
  }

  groupOfKey(key: Uint8Array): GroupId | null {
    const group = this.#groupOfKey({ keyspace: null, key });
    return group instanceof KvorumError ? null : group;
  }

  /** The shards of a transaction. */
  groupsOf(keys: readonly PlacedKey[], atHome = false): ReadonlySet<GroupId> | KvorumError {
    const groups = new Set<GroupId>();
    for (const placed of keys) {
      const group = this.#groupOfKey(this.#asDeclared(placed), atHome);
      if (group instanceof KvorumError) return group;
      if (this.merges(group)) {
        const name = this.#keyspaceOf(placed.key);
        return new KvorumError(
          "contradiction",
          `The replicas of "${name}" merge: it has no transactions or fences.`,
        );
      }
      groups.add(group);
    }
    return groups;
  }

  /** The shards of a transaction besides its decider. */
  otherGroups(target: Target, decider: GroupId): readonly GroupId[] | undefined {
    if (target.kind === "group") return undefined;
    // Nodes up to 1.4.0 suspect a request without them of having missed a drop.
    if (target.kind === "keys") return target.meansKeyspace === true ? [] : undefined;
    const groups = this.groupsOf(target.keys);
    return groups instanceof KvorumError ? undefined : [...groups].filter((group) => group !== decider);
  }

  /** A key with the prefix of a declared keyspace belongs there, also while that is dropped. */
  #asDeclared(placed: PlacedKey): PlacedKey {
    if (placed.keyspace !== null) return placed;
    const { key } = placed;
    const keyspace = binaryStringOfPart(key, 0, Math.max(0, key.indexOf(COLON)));
    return this.#declared.has(keyspace) ? { keyspace, key } : placed;
  }

  #groupOfKey({ keyspace, key }: PlacedKey, atHome = false): GroupId | KvorumError {
    return this.groupOf(
      { kind: "keys", keyspace: keyspace ?? this.#keyspaceOf(key), keys: [key] },
      atHome,
      true,
    );
  }

  /**
   * `atHome`: for a call with an idempotency key, which is remembered where its keys were before resharding, unless
   * their keyspace has had key groups. A transaction (`isPart`) names a home there too, so that every repetition
   * chooses the same keyspace.
   */
  groupOf(target: Target, atHome = false, isPart?: true): GroupId | KvorumError {
    if (target.kind === "group") return target.group;
    if (target.kind === "shards") {
      const groups = this.groupsOf(target.keys, atHome);
      if (groups instanceof KvorumError) return groups;
      const { decider } = target;
      return decider === null
        ? groupId(Math.max(...groups))
        : this.#groupOfKey({ keyspace: null, key: decider }, atHome);
    }
    const keyspace = this.#keyspaces.get(target.keyspace);
    if (keyspace === undefined) {
      return new KvorumError("unknown-keyspace", `There is no keyspace "${target.keyspace}".`);
    }
    let group: GroupId | null = null;
    for (const key of target.keys) {
      const actual = this.#keyspaceOf(key);
      if (actual !== target.keyspace) {
        return new KvorumError("bad-request", `This key of "${target.keyspace}" would lie in "${actual}".`);
      }
      const hasHomes = keyspace.layout?.homes && (isPart ?? keyspace.hasKeyGroups === undefined);
      const index = atHome && hasHomes ? homeOfKey(keyspace, key) : shardOfKey(keyspace, key);
      const shard = keyspace.shardList.find((shard) => shard.shard === index);
      if (shard === undefined) {
        return new KvorumError("no-leader", `Shard ${index} of "${target.keyspace}" does not exist yet.`);
      }
      if (group !== null && group !== shard.group && keyspace.layout === undefined)
        return new KvorumError("cross-shard");
      group = shard.group;
    }
    return group ?? new KvorumError("bad-request", "An operation without a key.");
  }
}

/** Nodes that recently failed to answer. They are avoided for `pause`, unless no other node is left. */
export class Outages {
  readonly #until = new Map<NodeId, Millis>();
  readonly #pause: Millis;

  constructor(pause: Millis) {
    this.#pause = pause;
  }

  note(node: NodeId, now: Millis): void {
    // A node that was replaced never answers again, so `end` does not remove it.
    for (const [other, until] of this.#until) if (until <= now) this.#until.delete(other);
    this.#until.set(node, now + this.#pause);
  }

  end(node: NodeId): void {
    this.#until.delete(node);
  }

  isUp(node: NodeId, now: Millis): boolean {
    return now >= (this.#until.get(node) ?? 0);
  }
}

/**
 * Chooses a node of the client's subset or zone, if it has one. Otherwise: the leader, if known and
 * responsive, for writes and linearizable reads; the lane's reader for other reads and for leaderless shards;
 * else another replica, else any node, since all can forward. Null if there are no nodes.
 */
export function chooseNode(
  call: Call,
  lane: Lane,
  routes: Routes,
  outages: Outages,
  reach: Reach,
  now: Millis,
  random: number,
): NodeId | null {
  const isUsable = (node: NodeId | null): node is NodeId =>
    node !== null && node !== call.avoid && outages.isUp(node, now);
  const anyReplica =
    routes.isLeaderless(lane.group) || (!call.spec.write && call.spec.consistency !== "linearizable");
  const close = reach.choose(call, lane, anyReplica || (!call.spec.write && routes.readsLocally(lane.group)));
  // Any other node would forward the call to a slow leader.
  const orFaster = (node: NodeId | null): NodeId | null =>
    node === null || (!anyReplica && node === lane.leader) ? node : reach.bypass(node, call, lane);
  if (close !== undefined) return orFaster(close);
  const preferred = anyReplica ? lane.reader : lane.leader;
  if (isUsable(preferred)) return orFaster(preferred);
  const replicas = lane.replicas.filter(isUsable);
  const others = replicas.length > 0 ? replicas : routes.nodes.filter(isUsable);
  const candidates = others.length > 0 ? others : routes.nodes;
  const chosen = candidates[Math.floor(random * candidates.length)] ?? null;
  if (anyReplica && !call.hedged) lane.reader = chosen;
  return orFaster(chosen);
}
