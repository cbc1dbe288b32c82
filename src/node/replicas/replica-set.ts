/**
 * Manages this node's replicas: opens those that the catalog assigns to it, from the log and the store.
 *
 * A restarted node first sees an old catalog. Until it knows that it has caught up, it only runs replicas for
 * which it has records, and neither bootstraps nor deletes any: either could lose votes or writes. Merging
 * replicas serve at once, since they are meant to be available while no majority can confirm the catalog.
 */
import { type GroupId, type NodeId, SYSTEM_GROUP, writeId } from "../../core/ids.ts";
import type { GroupMembers } from "../../core/replication/merging.ts";
import { isMerging } from "../../core/replication/replications.ts";
import { DiskError } from "../../core/world.ts";
import type { WriteAheadLog } from "../../io/storage/log/write-ahead-log.ts";
import type { ShardRecords } from "../../io/storage/state/records.ts";
import type { StateStore } from "../../io/storage/state/state-store.ts";
import { allowsRegion } from "../catalog/planner/rules.ts";
import { everyHolder, quorumSetsOf } from "../catalog/quorums.ts";
import type { Catalog, CatalogGroup, CatalogKeyspace } from "../catalog/state.ts";
import type { Opening } from "./host.ts";
import type { OrderedReplica, OrderedHost } from "./log/ordered-replica.ts";
import type { MergingReplica, MergingHost } from "./merging/merging-replica.ts";
import { invitesStandIn, type Protocol, PROTOCOLS } from "./protocols.ts";
import type { RecoveredLog } from "./recovered-log.ts";
import type { Replica } from "./replica.ts";

/** A checkpoint without content: the group was deleted here. */
const DELETED = new Uint8Array(0);
const RETRY_FULL_MS = 500;
/**
 * Replicas that are opened in one turn: the node goes on serving while a keyspace of a thousand shards comes.
 */
const OPENED_AT_ONCE = 50;

/** Per group: enough for the first messages of its founders. */
const MAX_EARLY_MESSAGES = 32;

export interface ReplicaSetHost extends OrderedHost, MergingHost {
  /** Called before the replica starts. */
  onOpened(replica: Replica): void;
  /** The replica was deleted here; its counters remain part of the totals. */
  onDeleted(replica: Replica): void;
  onDamaged(problem: DiskError): void;
  /** The founding members, on a node that is one of them. */
  readonly founders: readonly NodeId[] | null;
}

export class ReplicaSet {
  readonly #host: ReplicaSetHost;
  readonly #log: WriteAheadLog;
  readonly #state: StateStore;
  readonly #recovered: RecoveredLog;
  readonly #replicas = new Map<GroupId, Replica>();
  #catalog: Catalog | null = null;
  /** Replicas that are being deleted. Until that is durable, their groups cannot be opened again. */
  readonly #deleting = new Set<GroupId>();
  /** Merging replicas that have handed over all that they had. */
  readonly #retired = new Set<GroupId>();
  /** To be opened in the next turns. */
  readonly #unopened = new Set<GroupId>();
  /**
   * Messages of a protocol generation that is about to begin here; waiting for a resend would lengthen the
   * pause.
   */
  readonly #early = new Map<GroupId, (() => void)[]>();
  #closed = false;

  constructor(host: ReplicaSetHost, log: WriteAheadLog, state: StateStore, recovered: RecoveredLog) {
    this.#host = host;
    this.#log = log;
    this.#state = state;
    this.#recovered = recovered;
  }

  get(group: GroupId): Replica | undefined {
    return this.#replicas.get(group);
  }

  /** The replica of an ordered group; undefined also for merging ones. */
  ordered(group: GroupId): OrderedReplica | undefined {
    const replica = this.#replicas.get(group);
    return replica?.kind === "ordered" ? replica : undefined;
  }

  /** A replica only receives messages of its own protocol generation. */
  deliver(from: NodeId, group: GroupId, era: number, message: Uint8Array): void {
    const replica = this.#forMessage(group, message);
    // Without a log, peers keep sending whether or not they are answered.
    if (replica?.isMuted === true && replica.kind !== "ordered") return;
    if (replica?.kind !== "ordered" || replica.era === era) replica?.onMessage(from, message);
    else if (era > replica.era && replica.sealedBy !== null) {
      const early = this.#early.get(group) ?? [];
      const copy = message.slice();
      if (early.length < MAX_EARLY_MESSAGES) early.push(() => this.deliver(from, group, era, copy));
      this.#early.set(group, early);
    }
  }

  /**
   * The replica that a message of its group's protocol is for. A hint for another node makes this one stand
   * in for it.
   */
  #forMessage(group: GroupId, message: Uint8Array): Replica | null {
    const replica = this.#replicas.get(group);
    if (replica !== undefined) return replica;
    return invitesStandIn(message) ? this.standIn(group) : null;
  }

  /** Whether this node holds a replica of the group that cannot serve requests yet. */
  isWaiting(group: GroupId): boolean {
    return this.#unopened.has(group) || this.#replicas.get(group)?.isWaiting === true;
  }

  get size(): number {
    return this.#replicas.size;
  }

  all(): Iterable<Replica> {
    return this.#replicas.values();
  }

  /** Opens the system group, and the recovered groups that can run without the catalog. */
  startRecovered(): void {
    for (const group of new Set([SYSTEM_GROUP, ...this.#recovered.groupsAlone()])) {
      const founders = group === SYSTEM_GROUP ? (this.#host.founders ?? []) : [];
      this.#open(PROTOCOLS.raft, group, founders, null, this.#recovered.eraOf(group) ?? 0);
    }
    // Nobody will ever write a checkpoint of these: the log must not keep its oldest segments for them.
    for (const group of this.#recovered.deleted()) this.#log.drop(group);
  }

  /**
   * Opens the other groups with log records, if the recovered (possibly old) catalog also lists this node as
   * their holder. A holder never retires, so an old catalog cannot cause a deletion.
   */
  openKnown(catalog: Catalog): void {
    const { self } = this.#host;
    const keyspaces = new Map(catalog.keyspaces.map((keyspace) => [keyspace.name, keyspace]));
    for (const group of catalog.groups)
      if (this.#recovered.eraOf(group.id) === eraOf(group) && isPlacedAt(group, self))
        this.#follow(catalog, group, keyspaces.get(group.keyspace)!);
  }

  /** Opens and deletes replicas to match the catalog, which must be known to be current. */
  follow(catalog: Catalog): void {
    this.#catalog = catalog;
    const { self } = this.#host;
    const wanted = new Set<GroupId>([SYSTEM_GROUP]);
    const keyspaces = new Map(catalog.keyspaces.map((keyspace) => [keyspace.name, keyspace]));
    const wasOpening = this.#unopened.size > 0;
    this.#unopened.clear();
    let opened = 0;
    for (const group of catalog.groups) {
      const { id } = group;
      const keyspace = keyspaces.get(group.keyspace)!;
      const isMember = isPlacedAt(group, self) || group.settled.includes(self);
      if (!isMember && !this.#lingers(group, keyspace)) continue;
      wanted.add(id);
      const isOpen = this.#replicas.has(id) || this.#deleting.has(id);
      if (isOpen || ++opened <= OPENED_AT_ONCE) this.#follow(catalog, group, keyspace);
      else this.#unopened.add(id);
    }
    if (this.#unopened.size > 0 && !wasOpening) this.#goOnOpening();
    const isDropped = (group: GroupId): boolean => !catalog.groups.some(({ id }) => id === group);
    for (const group of this.#replicas.keys()) if (!wanted.has(group)) this.#delete(group, isDropped(group));
    // Log records of groups that were dropped or moved while this node was away.
    for (const group of this.#recovered.groups())
      if (!wanted.has(group)) this.#forget(group, isDropped(group));
  }

  /**
   * Whether a replica that is no longer wanted here must stay: a view may still count on it, it has proposed
   * writes that only it can answer, or it merges and runs until the holders have all its data.
   */
  #lingers({ id, view }: CatalogGroup, { replication }: CatalogKeyspace): boolean {
    if (!this.#replicas.has(id) && !this.#recovered.has(id)) return false;
    const replica = this.#replicas.get(id);
    if (replica?.kind === "per-key")
      return replica.finishWrites(() => {
        if (!this.#closed) this.follow(this.#catalog!);
      });
    if (view === undefined) return isMerging(replication) && !this.#retired.has(id);
    return [view.basis, view.members, view.learners].some((nodes) => nodes.includes(this.#host.self));
  }

  #goOnOpening(): void {
    this.#host.clock.setTimer(0, () => {
      if (this.#closed || this.#unopened.size === 0) return;
      this.follow(this.#catalog!);
      if (this.#unopened.size > 0) this.#goOnOpening();
    });
  }

  /**
   * A replica that takes writes for the holders of a quorum keyspace, none of which can be reached; null
   * where that is not wanted.
   */
  standIn(id: GroupId): MergingReplica | null {
    const catalog = this.#catalog;
    const group = catalog?.groups.find((candidate) => candidate.id === id);
    const keyspace = catalog?.keyspaces.find((candidate) => candidate.name === group?.keyspace);
    if (catalog === null || group === undefined || keyspace?.quorum?.sloppy !== true) return null;
    const self = catalog.nodes.find((node) => node.id === this.#host.self);
    if (!allowsRegion(keyspace, self?.region)) return null;
    if (this.#retired.has(id)) return null;
    const replica = this.#follow(catalog, group, keyspace);
    return replica?.kind === "merging" && replica.failure === null ? replica : null;
  }

  /** Discards the replica's state and starts over from the other replicas. */
  renew(group: GroupId): void {
    if (!this.#closed && this.#replicas.has(group)) this.#delete(group, false);
  }

  /** The replica has handed off all its data and is no longer needed. */
  onRetired(replica: MergingReplica): void {
    const group = this.#catalog?.groups.find((candidate) => candidate.id === replica.group);
    this.#retired.add(replica.group);
    if (group === undefined) return;
    if (!group.settled.includes(this.#host.self)) this.#delete(replica.group, false);
  }

  /** Opens the replica, or tells it who its members are. */
  #follow(catalog: Catalog, group: CatalogGroup, keyspace: CatalogKeyspace): Replica | null {
    const present = this.#replicas.get(group.id);
    const members = membersOf(catalog, group, keyspace);
    const era = eraOf(group);
    if ((this.ordered(group.id)?.era ?? this.#recovered.eraOf(group.id) ?? era) < era)
      return this.#enterEra(group, { keyspace, members });
    // A replica that has retired does nothing any more. If it is wanted again, a new one begins.
    if (present !== undefined && this.#retired.has(group.id) && isPlacedAt(group, this.#host.self)) {
      this.#delete(group.id, false);
      return null;
    }
    if (present !== undefined) {
      present.onMembers(members);
      return present;
    }
    if (this.#deleting.has(group.id)) return null;
    const founders = isFounder(group, this.#host.self) ? group.founders : [];
    return this.#open(PROTOCOLS[keyspace.replication], group.id, founders, { keyspace, members }, era);
  }

  /**
   * The local replica is of an earlier protocol generation. A founder keeps its state and starts a new log
   * after it; any other replica starts from scratch.
   */
  #enterEra(
    { id: group, founders, era }: CatalogGroup,
    shard: NonNullable<Opening["shard"]>,
  ): Replica | null {
    const { self } = this.#host;
    const { number, base } = era!;
    const old = this.ordered(group);
    if (!founders.includes(self)) {
      if (old === undefined) this.#forget(group, false);
      else this.#delete(group, false);
      return null;
    }
    if (old?.failure) return old;
    const stored = this.#state.storedIndex(group);
    if (stored !== base) {
      const problem = `group ${group} was sealed after entry ${base}, and the store has its entries up to ${stored}`;
      this.#host.onDamaged(new DiskError("corrupt", "state", problem));
      return null;
    }
    this.#recovered.take(group);
    const writes = old?.abdicate() ?? [];
    // The applier has the changes that watchers may still ask for.
    old?.applier.reopen?.();
    const host = { ...this.#host, era: number, ...(old && { createApplier: () => old.applier }) };
    const records = this.#state.openGroup(group);
    const opening = { group, state: this.#state, records, recovered: undefined, founders, base, shard };
    const replica = this.#start(PROTOCOLS[shard.keyspace.replication].open(host, opening), opening);
    if (founders[0] === self) this.ordered(group)!.inherit(writes);
    else for (const request of writes) request.fail("not-leader");
    const early = this.#early.get(group) ?? [];
    this.#early.delete(group);
    for (const deliver of early) deliver();
    return replica;
  }

  #open(
    protocol: Protocol,
    group: GroupId,
    founders: readonly NodeId[],
    shard: Opening["shard"],
    era: number,
  ): Replica | null {
    const recovered = this.#recovered.take(group);
    const records = this.#openRecords(group, recovered === undefined);
    if (records === null) return null;
    const opening = { group, state: this.#state, records, recovered, founders, shard };
    return this.#start(protocol.open(era === 0 ? this.#host : { ...this.#host, era }, opening), opening);
  }

  #start(replica: Replica, { group, recovered, shard }: Opening): Replica {
    this.#replicas.set(group, replica);
    this.#host.onOpened(replica);
    if (recovered === undefined) replica.writeCheckpoint();
    replica.followRoundTrips();
    replica.start();
    if (shard !== null) replica.onMembers(shard.members);
    return replica;
  }

  /** Null: a crash interrupted a deletion, which left state without a log. That state is freed first. */
  #openRecords(group: GroupId, fresh: boolean): ShardRecords | null {
    const records = this.#state.openGroup(group);
    if (!fresh || records.appliedIndex === 0) return records;
    this.#free(group, false);
    return null;
  }

  /**
   * The log says first, durably, that the replica is gone; then its state is freed. A dropped group's number
   * is never used again; a group that only moved elsewhere may come back, and then starts from nothing.
   */
  #delete(group: GroupId, dropped: boolean): void {
    const replica = this.#replicas.get(group)!;
    this.#replicas.delete(group);
    this.#early.delete(group);
    this.#host.onDeleted(replica);
    const successor = this.#catalog?.groups.find(({ replaces }) => replaces === group);
    if (replica.kind === "ordered" && successor?.founders.includes(this.#host.self) === true)
      for (const request of replica.abdicate()) request.fail("not-leader");
    // Where the group only moved, others can answer what was waiting here.
    replica.close(dropped ? "unknown-keyspace" : "not-leader");
    this.#host.logger.info({ group, dropped }, "this node no longer holds the group: deleting its replica");
    this.#forget(group, dropped);
    this.#host.schedule(replica);
  }

  #forget(group: GroupId, dropped: boolean): void {
    this.#recovered.take(group);
    this.#deleting.add(group);
    const sink = {
      group,
      onPersisted: () => {
        this.#log.drop(group);
        this.#free(group, dropped);
      },
    };
    this.#host.persister.add(sink, writeId(0), [DELETED], true);
  }

  #free(group: GroupId, dropped: boolean): void {
    this.#deleting.add(group);
    const done = (error: DiskError | null): void => {
      if (error?.kind === "full") {
        this.#host.clock.setTimer(RETRY_FULL_MS, () => {
          if (!this.#closed) this.#free(group, dropped);
        });
        return;
      }
      this.#deleting.delete(group);
      this.#retired.delete(group);
      if (error === null && this.#catalog !== null) this.follow(this.#catalog);
    };
    if (dropped) this.#state.destroyGroup(group, done);
    else this.#state.resetGroup(group, done);
  }

  closeAll(): void {
    this.#closed = true;
    for (const replica of this.#replicas.values()) replica.close("closing");
  }
}

const eraOf = ({ era }: CatalogGroup): number => era?.number ?? 0;

const isPlacedAt = (group: CatalogGroup, node: NodeId): boolean =>
  everyHolder(group).includes(node) || group.readers?.includes(node) === true;

/** Whether this node founded the group and has kept its replica since. */
const isFounder = (group: CatalogGroup, self: NodeId): boolean =>
  group.era === undefined && group.founders.includes(self) && !group.departed.includes(self);

/**
 * Every other node in the keyspace's regions may stand in; each shard starts at a different one, to spread the
 * load.
 */
function membersOf({ nodes }: Catalog, group: CatalogGroup, keyspace: CatalogKeyspace): GroupMembers {
  const { id, readers, view, acceptors, numbers } = group;
  const { ack, gossip } = keyspace;
  const holders = everyHolder(group);
  const { epoch, present, next, promoted } = quorumSetsOf(group, keyspace);
  const others = nodes.flatMap((node) =>
    holders.includes(node.id) || !allowsRegion(keyspace, node.region) ? [] : node.id,
  );
  const first = others.length === 0 ? 0 : id % others.length;
  const fallbacks = [...others.slice(first), ...others.slice(0, first)];
  return {
    holders,
    fallbacks,
    ...(keyspace.quorum !== null && { quorums: { epoch, present, next } }),
    ...(promoted === undefined ? {} : { promoted }),
    ...(readers === undefined ? {} : { readers }),
    ...(view === undefined ? {} : { view }),
    ...(numbers === undefined ? {} : { floor: numbers.floor }),
    ...(acceptors === undefined ? {} : { acceptors }),
    ...(ack === undefined ? {} : { ack }),
    ...(gossip === undefined ? {} : { gossip }),
  };
}
