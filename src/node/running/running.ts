/**
 * A node with an identity and open storage: the parts that serve, connected in `wiring/`. Whatever outlives
 * them (the identity, the transport, waiting requests) belongs to the node and is passed in.
 */
import type { ErrorCode } from "../../core/errors.ts";
import { type GroupId, type NodeId, SYSTEM_GROUP } from "../../core/ids.ts";
import type { LogIndex } from "../../core/machine.ts";
import type { Bytes } from "../../core/pieces.ts";
import type { DiskError, World } from "../../core/world.ts";
import type { Operation } from "../../data/engine/batch.ts";
import { freesSpace } from "../../data/shard/frees-space.ts";
import { Persister } from "../replication/hosting/persister.ts";
import { Elections } from "../replication/log/elections.ts";
import type { Replica } from "../replication/replica.ts";
import { Request } from "../replication/request.ts";
import type { WriteAheadLog } from "../../io/storage/log/write-ahead-log.ts";
import type { StateStore } from "../../io/storage/state/state-store.ts";
import type { CatalogApplier } from "../catalog/applier.ts";
import type { Catalog } from "../catalog/state.ts";
import type { Channels } from "../channels/channels.ts";
import type { Administration } from "../cluster/administration.ts";
import { decideJoin } from "../lifecycle/admission.ts";
import type { ClockMessage, ClusterClock } from "../cluster/cluster-clock.ts";
import type { Comparisons } from "../cluster/comparison.ts";
import type { Controller } from "../cluster/controller.ts";
import type { EstablishedIdentity, Formation } from "../cluster/formation.ts";
import type { Leaderships } from "../cluster/leaderships.ts";
import type { Loads } from "../cluster/loads.ts";
import type { Members } from "../cluster/members.ts";
import { PeerBook } from "../cluster/peer-book.ts";
import { type ExternalEngine, NO_ENGINE } from "../external.ts";
import { TurnLoop } from "../loop.ts";
import type { MeshTransport } from "../mesh/mesh-transport.ts";
import type { Migrations } from "../migration/migrations.ts";
import type { NodeOptions } from "../options.ts";
import type { HandoverKeeper } from "../prefixes/keeper.ts";
import type { QuarantineMessage } from "../quarantine/messages.ts";
import type { Quarantine } from "../quarantine/quarantine.ts";
import type { RangeKeeper } from "../ranges/keeper.ts";
import { ReplicaSet } from "../replica-set.ts";
import type { Inquiries } from "../peers/inquiries.ts";
import { decodePeerFrame, encodeLoadFrame, type PeerFrame } from "../peers/frames.ts";
import type { Requests } from "../requests/requests.ts";
import type { Router } from "../requests/router.ts";
import type { RoutingTable } from "../catalog/routing-table.ts";
import type { Watches } from "../requests/watches.ts";
import { ShardApplier } from "../shard-applier.ts";
import type { DiskSpace } from "../storage/disk-space.ts";
import type { LostFiles } from "../replication/log/lost-files.ts";
import type { OpenStorage } from "../storage/open-storage.ts";
import type { PeerRoom } from "../storage/peer-room.ts";
import type { StorageSizes } from "../storage/volume.ts";
import { Coordinator } from "../transactions/coordinator.ts";
import type { Recovery } from "../transactions/recovery.ts";
import type { LeaseMessage } from "../views/leases.ts";
import type { Views } from "../views/views.ts";
import {
  clockPeers,
  createAdministration,
  createLeaderships,
  createController,
  createMembers,
  createComparisons,
  createViews,
} from "../wiring/cluster.ts";
import {
  createQuarantine,
  createRouter,
  createRecovery,
  createRangeKeeper,
  createHandoverKeeper,
  createMigrations,
  startChannels,
} from "../wiring/data.ts";
import { replicaSetHost } from "./replica-host.ts";
import { createDiskSpace, createPeerRoom } from "../wiring/space.ts";

export interface RunningHost {
  readonly world: World;
  readonly options: NodeOptions;
  readonly transport: MeshTransport;
  readonly formation: Formation;
  readonly requests: Requests;
  readonly watches: Watches;
  readonly channels: Channels;
  readonly lost: LostFiles;
  readonly inquiries: Inquiries;
  readonly loads: Loads;
  /** The same as `world.clock`. */
  readonly clusterClock: ClusterClock;
  readonly counters: { leaderChanges: number; framesDropped: number; writesLost: number };
  /** The routing table of the newest locally known catalog. */
  table(): RoutingTable;
  onCatalog(catalog: Catalog): void;
  storageFailed(error: DiskError): void;
  /** One replica here is wrong, and has stopped. */
  foundWrong(problem: DiskError): void;
  /** The group's replicas differ and there is no telling which is right; null: resolved. */
  onDoubt(group: GroupId, problem: string | null): void;
  /** A replica was deleted here; its counters remain part of the totals. */
  onDeleted(replica: Replica): void;
}

const NO_OPERATION: Operation = { kind: "transaction", calls: [], watched: [] };

export class Running {
  readonly identity: EstablishedIdentity;
  readonly log: WriteAheadLog;
  readonly state: StateStore;
  readonly sizes: StorageSizes;
  readonly persister: Persister;
  readonly space: DiskSpace;
  readonly peerRoom: PeerRoom;
  readonly loop: TurnLoop;
  readonly router: Router;
  readonly replicas: ReplicaSet;
  readonly controller: Controller;
  readonly leaderships: Leaderships;
  readonly administration: Administration;
  readonly comparisons: Comparisons;
  /** Null: switched off. */
  readonly members: Members | null;
  readonly peers: PeerBook;
  readonly views: Views;
  readonly coordinator: Coordinator;
  readonly recovery: Recovery;
  readonly quarantine: Quarantine;
  readonly ranges: RangeKeeper;
  readonly handovers: HandoverKeeper;
  readonly migrations: Migrations;
  readonly external: ExternalEngine;
  readonly host: RunningHost;
  readonly elections: Elections;
  /** Distinguishes this incarnation of the node from others. */
  readonly epoch: number;
  #stopped = false;

  constructor(host: RunningHost, identity: EstablishedIdentity, storage: OpenStorage) {
    const { clock, random, log: logger } = host.world;
    const { log, state, recovered, sizes } = storage;
    this.host = host;
    this.identity = identity;
    this.log = log;
    this.state = state;
    this.sizes = sizes;
    this.persister = new Persister(log, {
      clock,
      logger,
      turn: (work) => this.loop.turn(work),
      stateLag: () => state.lag,
      onFailed: (error) => host.storageFailed(error),
    });
    this.peerRoom = createPeerRoom(this);
    this.space = createDiskSpace(this);
    this.loop = new TurnLoop(clock, this.persister, host.transport, () => this.router);
    this.epoch = Math.floor(random.next() * 2 ** 32);
    this.quarantine = createQuarantine(this);
    this.external =
      host.options.openExternal?.({
        wall: () => Math.floor(clock.wall()),
        table: host.table,
        quarantineGuard: (group) => this.quarantine.quarantineGuard(group),
        onChanges: (group) => host.watches.onChanges(group),
      }) ?? NO_ENGINE;
    this.router = createRouter(this);
    this.coordinator = new Coordinator(host.requests.shards, identity.node, this.epoch);
    this.recovery = createRecovery(this);
    this.ranges = createRangeKeeper(this);
    this.handovers = createHandoverKeeper(this);
    this.migrations = createMigrations(this);
    this.elections = new Elections(clock, random, () => this.lateness());
    this.replicas = new ReplicaSet(replicaSetHost(this), log, state, recovered);
    this.administration = createAdministration(this);
    this.leaderships = createLeaderships(this);
    this.controller = createController(this);
    this.members = createMembers(this);
    this.peers = new PeerBook({
      identity,
      options: host.options,
      transport: host.transport,
      formation: host.formation,
      catalog: () => host.table().catalog,
      onMembers: (known) => this.members?.follow(known),
    });
    this.comparisons = createComparisons(this);
    this.views = createViews(this);
  }

  /** Throws when whole records of the log do not fit together: the node must not go on from them. */
  start(): void {
    const { formation, table } = this.host;
    startChannels(this);
    this.peers.open();
    formation.decideJoin = (...question) => decideJoin(this, ...question);
    formation.tellMembers = () => this.peers.tell();
    this.quarantine.start();
    this.replicas.startRecovered();
    this.host.onCatalog((this.replicas.ordered(SYSTEM_GROUP)!.applier as CatalogApplier).catalog);
    this.host.clusterClock.join(clockPeers(this));
    this.replicas.openKnown(table().catalog);
    this.controller.start();
  }

  // What the parts share ------------------------------------------------------------------------------------

  get isStopped(): boolean {
    return this.#stopped;
  }

  send(to: NodeId, frame: Bytes): boolean {
    this.loop.schedule();
    return this.host.transport.send(to, frame);
  }

  /** A member's current peer protocol version; 0 if it is unreachable. */
  versionOf(node: NodeId): number {
    return node === this.identity.node ? Infinity : this.host.transport.versionOf(node);
  }

  isUp(node: NodeId): boolean {
    return node === this.identity.node || this.host.transport.isUp(node);
  }

  /** The event-loop lag of this node and its peers. */
  lateness(): number {
    return this.host.loads.lateness(this.host.world.clock.now());
  }

  titleOf(id: GroupId): string {
    const group = this.host.table().group(id);
    return group === undefined ? `group ${id}` : `${group.keyspace}/${group.shard}`;
  }

  // What happens --------------------------------------------------------------------------------------------

  /** Throws `CodecError` on a malformed frame. */
  onFrame(from: NodeId, bytes: Uint8Array): void {
    const frame: PeerFrame = decodePeerFrame(bytes);
    switch (frame.kind) {
      case "protocol":
        this.replicas.deliver(from, frame.group, frame.era ?? 0, frame.message);
        break;
      case "requests":
        this.router.onRequests(from, frame.epoch, frame.requests);
        break;
      case "responses":
        this.router.onResponses(frame.epoch, frame.responses);
        break;
      case "admin":
        this.administration.onRequest(from, frame.epoch, frame.id, frame.request);
        break;
      case "admin-result":
        this.administration.onResult(frame.epoch, frame.id, frame.result);
        break;
      case "membership":
        this.members?.onMessage(from, frame.message);
        break;
      case "channel":
        this.host.channels.onMessage(from, frame.guarantee, frame.message);
        break;
      case "lease":
        this.views.onMessage(from, frame.message as LeaseMessage);
        break;
      case "quarantine":
        this.quarantine.onMessage(from, frame.message as QuarantineMessage);
        break;
      case "comparison":
        this.comparisons.onMessage(from, frame.message);
        break;
      case "clock":
        this.host.clusterClock.onMessage(from, frame.message as ClockMessage);
        break;
      case "room":
        this.peerRoom.onReport(from, frame.report);
        break;
      case "load":
        this.host.loads.onReport(this.host.world.clock.now(), from, frame.lag);
        break;
    }
  }

  onPeerUp(peer: NodeId): void {
    this.host.clusterClock.onPeerUp(peer);
    this.quarantine.onPeerUp(peer);
    for (const replica of this.replicas.all()) replica.onReachable(peer);
    this.router.retryParked();
    this.loop.schedule();
  }

  onPeerDown(peer: NodeId): void {
    this.quarantine.onPeerDown(peer, this.router.unansweredBy(peer));
    this.router.onPeerDown(peer);
    this.administration.onPeerDown(peer);
    this.comparisons.onPeerDown(peer);
    this.host.channels.onPeerDown(peer);
    this.views.wake();
    for (const replica of this.replicas.all()) replica.onUnreachable(peer);
    this.loop.schedule();
  }

  /**
   * A linearizable read of the system group: once it is served, this node's catalog holds everything from
   * before it.
   */
  readCatalog(done: (isCurrent: boolean) => void): void {
    const { world, options, requests } = this.host;
    const deadline = world.clock.now() + options.requestTimeout;
    const request = new Request(
      { group: SYSTEM_GROUP, operation: NO_OPERATION, write: false, deadline },
      null,
      (_reply, failure) => done(failure === null),
    );
    requests.deadlines.watch(request, options.requestTimeout);
    const system = this.replicas.ordered(SYSTEM_GROUP)!;
    if (system.leader === null) request.fail("no-leader");
    else system.read(request);
  }

  get takesWrites(): boolean {
    return !this.space.isLow && this.refusesWrite(NO_OPERATION) === null;
  }

  refusesWrite(operation: Operation): { error: ErrorCode; detail: string } | null {
    const { persister, space, state } = this;
    if (persister.full || (space.isLow && !freesSpace(operation))) return { error: "disk-full", detail: "" };
    // What does not fit on the disk stays in memory, and only deletions make it less.
    if (state.overloaded && !space.isLow) {
      return { error: "overloaded", detail: "Applied state waits to be stored (maxOverlayBytes)." };
    }
    if (persister.pendingBytes > this.host.options.limits.maxUnsyncedBytes) {
      return { error: "overloaded", detail: "The log waits for the disk (maxUnsyncedBytes)." };
    }
    return null;
  }

  /**
   * The state is durable up to `appliedIndex`. The log keeps entries that a lagging replica may need, up to a
   * limit.
   */
  compact(group: GroupId, appliedIndex: LogIndex): void {
    const replica = this.replicas.get(group);
    if (replica === undefined || replica.machine.logBytes < this.sizes.compactAtBytes) return;
    const isForced = replica.machine.logBytes >= this.sizes.compactForcedAtBytes;
    replica.compact(isForced ? appliedIndex : Math.min(appliedIndex, replica.neededFrom));
    this.loop.schedule();
  }

  /** Once a second: compares the clocks, and has the shards' log times follow them. */
  tendTime(): void {
    this.host.clusterClock.tend();
    this.tendLogTimes();
  }

  tendLogTimes(): void {
    for (const replica of this.replicas.all())
      if (replica.kind === "ordered" && replica.applier instanceof ShardApplier)
        replica.applier.followClock();
  }

  /** The latest log time of the shards here; 0: there is none. */
  latestLogTime(): number {
    let latest = 0;
    for (const replica of this.replicas.all())
      if (replica.kind === "ordered" && replica.applier instanceof ShardApplier)
        latest = Math.max(latest, replica.applier.logTime);
    return latest;
  }

  /** Reports this node's event-loop lag to its peers. */
  tellLoad(inTrouble: boolean): void {
    const { loads, table } = this.host;
    const lag = loads.report(inTrouble);
    if (lag === null) return;
    for (const { id } of table().catalog.nodes)
      if (id !== this.identity.node && this.isUp(id)) this.send(id, encodeLoadFrame(lag));
  }

  /** After `stop`. */
  closeStorage(done: () => void): void {
    this.state.close(() => {
      this.persister.close();
      this.log.close(() => done());
    });
  }

  stop(): void {
    this.#stopped = true;
    this.space.stop();
    this.quarantine.stop();
    this.controller.stop();
    this.comparisons.close();
    this.replicas.closeAll();
    this.external.close();
    this.members?.close();
    this.views.close();
    this.administration.close();
    this.host.requests.deadlines.expireAll();
    this.loop.schedule();
  }
}
