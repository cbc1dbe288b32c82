/**
 * A node with an identity and open storage: the parts that serve. Whatever outlives them (the identity, the
 * transport, waiting requests) belongs to the node and is passed in.
 *
 * The parts are built from the bottom up, and each gets only finished ones. Where a part has to reach one
 * that is built later, it gets a callback, which nothing calls before the constructor has returned.
 */
import type { AdminResult, RepairOrder } from "../../api/admin.ts";
import type { HandoverStatus } from "../../api/status.ts";
import { type GroupId, type NodeId, SYSTEM_GROUP } from "../../core/ids.ts";
import type { LogIndex, Millis } from "../../core/replication/machine.ts";
import type { Failure } from "../../core/reply.ts";
import { SINCE } from "../../core/versions.ts";
import { OLDEST_PEER_VERSION } from "../../core/world.ts";
import type { Operation } from "../../data/engine/log/batch.ts";
import type { Gone } from "../../core/gone.ts";
import { floorOf } from "../catalog/floor.ts";
import type { CatalogApplier } from "../replicas/catalog-applier.ts";
import { type Catalog, committedVersion, DEFAULT_KEYSPACE } from "../catalog/state.ts";
import { refuseUnsupported, requiredVersionOf } from "../catalog/upgrade.ts";
import { Administration } from "../cluster/administration.ts";
import { BackupProgress } from "../cluster/backup/progress.ts";
import type { ClockMessage } from "../cluster/cluster-clock.ts";
import { Comparisons } from "../cluster/comparison.ts";
import { Controller } from "../cluster/controller.ts";
import { handOverEverything } from "../cluster/hand-over.ts";
import type { EstablishedIdentity } from "../cluster/identity.ts";
import { Leaderships } from "../cluster/leaderships.ts";
import { Members } from "../cluster/members.ts";
import { PeerBook } from "../cluster/peer-book.ts";
import { Rebalancer } from "../cluster/rebalancer.ts";
import { verifyGroup } from "../cluster/verify-group.ts";
import type { LeaseMessage } from "../cluster/views/leases.ts";
import { openViews } from "../cluster/views/open-views.ts";
import { handOverPlace } from "../cluster/views/stepping-down.ts";
import type { ViewManager } from "../cluster/views/views.ts";
import { Withdrawal } from "../cluster/slow/withdrawal.ts";
import type { NodeContext } from "../context.ts";
import { TurnLoop } from "../loop.ts";
import { Migrations } from "../moving/migration/migrations.ts";
import { HandoverKeeper } from "../moving/prefixes/keeper.ts";
import { serveArrivals } from "../moving/ranges/arrival.ts";
import { RangeKeeper } from "../moving/ranges/keeper.ts";
import type { LocationMessage } from "../network/call-relay/locations.ts";
import {
  decodePeerFrame,
  encodeLoadFrame,
  SATURATED_FRAME,
  type PeerFrame,
  encodeJsonFrame,
} from "../network/peers/frames.ts";
import { askEach } from "../network/peers/questions.ts";
import { type EchoMessage, PeerRoundTrips } from "../network/peers/round-trips.ts";
import { type ExternalEngine, NO_ENGINE } from "../replicas/external.ts";
import { fits } from "../catalog/planner/fit.ts";
import { Persister } from "../replicas/hosting/persister.ts";
import { Elections } from "../replicas/log/elections.ts";
import type { QuarantineMessage } from "../replicas/quarantine/messages.ts";
import { Quarantine } from "../replicas/quarantine/quarantine.ts";
import type { ReplicaSet } from "../replicas/replica-set.ts";
import { type Mark, type Marks, MARKS_GROUP } from "../replicas/rollback/marks.ts";
import { shardStateOf } from "../replicas/shard-applier.ts";
import { Copies } from "../replicas/storage/copies.ts";
import { LogCompaction } from "../replicas/storage/log-compaction.ts";
import { LogSweep } from "../replicas/storage/log-sweep.ts";
import type { OpenStorage } from "../replicas/storage/open-storage.ts";
import { SizeReporter } from "../replicas/storage/size-reporter.ts";
import { type SpeedReport, SlowNodes } from "../cluster/slow/slow-nodes.ts";
import { Space } from "../replicas/storage/space.ts";
import { Splitter } from "../moving/splitting/splitter.ts";
import { RecentLifetimes } from "../requests/recent-lifetimes.ts";
import { Router } from "../requests/router.ts";
import { Coordinator } from "../requests/transactions/coordinator.ts";
import { Recovery } from "../requests/transactions/recovery.ts";
import { settingAt } from "../settings.ts";
import type { RunningHost } from "./host.ts";
import { MarkExchange } from "./mark-exchange.ts";
import { openReplicas, type ReplicaCallbacks } from "./replica-host.ts";

/** How often removed nodes and dropped groups are forgotten. It visits every group, so not in each sweep. */
const SWEEPS_PER_FORGETTING = 10;

export class Running {
  readonly identity: EstablishedIdentity;
  readonly storage: OpenStorage;
  readonly persister: Persister;
  readonly replicas: ReplicaSet;
  readonly context: NodeContext;
  readonly space: Space;
  readonly copies: Copies;
  readonly slow: SlowNodes;
  readonly withdrawal: Withdrawal;
  readonly quarantine: Quarantine;
  readonly backups: BackupProgress;
  readonly external: ExternalEngine;
  readonly router: Router;
  /** As `NodeStatus.isolations`. */
  isolations = 0;
  readonly lifetimes: RecentLifetimes;
  readonly coordinator: Coordinator;
  readonly administration: Administration;
  /** Null: switched off. */
  readonly members: Members | null;
  readonly #host: RunningHost;
  readonly #loop: TurnLoop;
  readonly #views: ViewManager;
  readonly #recovery: Recovery;
  readonly #ranges: RangeKeeper;
  readonly #handovers: HandoverKeeper;
  readonly #migrations: Migrations;
  readonly #leaderships: Leaderships;
  readonly #sizes: SizeReporter;
  readonly #controller: Controller;
  readonly splitter: Splitter;
  readonly #peers: PeerBook;
  readonly #compaction: LogCompaction;
  readonly #logSweep: LogSweep;
  readonly #marks: MarkExchange;
  readonly #comparisons: Comparisons;
  #hasSymbolTables = false;
  /** The peer protocol version of this build. */
  readonly #ownVersion: number;
  /** The node goes on from an old copy of its directory, because the cluster needs it. */
  readonly #isOldCopy: boolean;
  #stopped = false;
  #sweeps = 0;

  constructor(host: RunningHost, identity: EstablishedIdentity, storage: OpenStorage, marks: Marks) {
    const { world, options, transport, formation, requests, watches, inquiries, loads, table } = host;
    const { clock, random, log: logger } = world;
    const { log, state } = storage;
    const self = identity.node;
    this.#host = host;
    this.identity = identity;
    this.storage = storage;
    this.#ownVersion = committedVersion(options.addresses);
    this.lifetimes = new RecentLifetimes(host.clusterClock, logger, (key, call, done) =>
      requests.askShard(table().groupOf(key, 0), call, {}, done),
    );

    const loop = new TurnLoop(clock, transport, () => this.#endTurn());
    const persister = new Persister(log, {
      clock,
      logger,
      turn: (work) => loop.turn(work),
      stateLag: () => state.lag,
      onFailed: (error) => host.storageFailed(error),
    });
    const elections = new Elections(clock, random, () => loads.lateness(clock.now()));
    const roundTrips = new PeerRoundTrips({
      clock,
      isEnabled: options.fixedTimes !== true,
      loopLag: options.loopLag,
      send: (to, message) => void loop.send(to, encodeJsonFrame("echo", message)),
      onChange: () => this.#followRoundTrips(),
    });
    const floor = floorOf(options);
    const isBelowFloor = (): boolean => table().clusterVersion < floor;
    const above = this.#replicaCallbacks();
    const replicas = openReplicas({
      ...host,
      identity,
      storage,
      loop,
      persister,
      elections,
      roundTrips,
      isBelowFloor,
      above,
    });
    const node: NodeContext = {
      clock,
      random,
      logger,
      options,
      self,
      epoch: Math.floor(random.next() * 2 ** 32),
      transport,
      replicas,
      inquiries,
      roundTrips,
      table,
      isBelowFloor,
      room: () => this.copies,
      isUp: (id) => id === self || transport.isUp(id),
      versionOf: (id) => (id === self ? Infinity : transport.versionOf(id)),
      send: (to, frame) => loop.send(to, frame),
      askShard: (...asked) => requests.askShard(...asked),
      leadsSystemGroup: () => replicas.ordered(SYSTEM_GROUP)?.isReady ?? false,
      change: above.change,
      isStopped: above.isStopped,
    };
    this.#loop = loop;
    this.persister = persister;
    this.replicas = replicas;
    this.context = node;

    // The path of a request.
    const space = new Space(node, world.disk, storage, persister, (request) => this.router.submit(request));
    const quarantine = new Quarantine({
      ...node,
      box: options.box,
      options: options.quarantine,
      name: options.name,
      instance: identity.instance,
      committedVersion: committedVersion(identity),
      clusterVersion: () => table().clusterVersion,
      catalog: () => table().catalog,
      isPinned: (key) => table().mayBePinned(key),
      replica: (group) => replicas.get(group),
      schedule: (replica) => loop.scheduleReplica(replica),
    });
    this.space = space;
    this.copies = new Copies(node, space, state);
    this.quarantine = quarantine;
    this.external =
      options.openExternal?.({
        wall: () => Math.floor(clock.wall()),
        table,
        quarantineGuard: (group) => quarantine.quarantineGuard(group),
        onChanges: (group) => watches.onChanges(group),
      }) ?? NO_ENGINE;
    this.slow = new SlowNodes(node, storage, {
      isHealing: () => host.isHealing(),
      isBackedUp: () => persister.isStalled || state.overloaded,
      onTick: () => loop.turn(() => this.withdrawal.reconcile()),
    });
    this.withdrawal = new Withdrawal(node, this.slow, () => this.#views.renewNow());
    this.#views = openViews(node, {
      isSlow: () => this.slow.disk !== null,
      ownDelay: () => this.slow.delay,
      givesWay: (id, group) => this.withdrawal.givesWay(id, group),
    });
    this.#compaction = new LogCompaction(node, this.storage);
    this.#logSweep = new LogSweep(node, world.disk, this.storage);
    this.router = new Router(node, {
      loop,
      quarantine,
      space,
      short: this.#views.short,
      external: this.external,
      deadlines: requests.deadlines,
      givesWay: (peer) => this.slow.of(peer).faster.length > 0,
      trace: (request, traceparent) => requests.trace(request, traceparent),
    });
    this.coordinator = new Coordinator(
      requests.shards,
      self,
      node.epoch,
      () => roundTrips.farthest,
      table,
      node.options.limits.maxUnsyncedBytes,
    );

    // Background work on the data.
    this.#recovery = new Recovery(node, requests.shards);
    this.#ranges = new RangeKeeper(node, () => {
      for (const report of requests.ranges.traffic.take()) this.administration.reportTraffic(report);
    });
    serveArrivals(node);
    this.#handovers = new HandoverKeeper(node);
    this.#migrations = new Migrations({ ...node, space, state });
    this.#isOldCopy = marks.outdated !== undefined;
    this.#comparisons = new Comparisons(node, state, host, this.#isOldCopy);

    // The cluster.
    this.backups = new BackupProgress(
      inquiries,
      () => table().catalog,
      () => clock.wall(),
    );
    this.#marks = new MarkExchange(node, marks, persister, {
      schedule: () => loop.schedule(),
      onRolledBack: () => host.onRolledBack(),
    });
    this.#leaderships = new Leaderships(node, loads, elections);
    this.administration = new Administration(node, {
      deadlines: requests.deadlines,
      external: this.external,
      leaderships: this.#leaderships,
      ranges: this.#ranges,
    });
    const founders = identity.founding ? identity.members : null;
    this.#sizes = new SizeReporter(node, state, space);
    const rebalancer = new Rebalancer(node, {
      isAlive: (id) => this.members?.stateOf(id) === "alive",
      hasRoom: (id) => fits(0, space.spareAt(id)),
    });
    this.splitter = new Splitter(node, requests.ownKeys, this.slow);
    this.#controller = new Controller(node, this.#leaderships, rebalancer, this.splitter, space, founders);
    const { name, addresses, membership } = options;
    this.members = membership.enabled
      ? new Members({ ...node, name, address: addresses.peer, options: membership })
      : null;
    this.#peers = new PeerBook(node, identity, formation, (known) => this.members?.follow(known));
  }

  #endTurn(): void {
    this.router.flush();
    // Messages leave before the disk is asked: a leader replicates while its own disk writes.
    this.#host.transport.flush();
    this.#marks.endTurn();
    this.persister.flush();
  }

  #replicaCallbacks(): ReplicaCallbacks {
    return {
      change: (command, done) => this.administration.change(command, done),
      isStopped: () => this.#stopped,
      quarantineGuard: (group) => this.quarantine.quarantineGuard(group),
      hasRoomFor: (group, nodes) => this.copies.hasRoomFor(group, nodes),
      isSlow: (node) => this.slow.isSlow(node),
      givesWay: (node, group) => this.withdrawal.givesWay(node, group),
      keepsUp: (node) => this.slow.of(node).keepsUp === true,
      isAbsent: (node, group) => this.withdrawal.isAbsent(node, group),
      leaseUntil: (group) => this.#views.leaseUntil(group, this.#host.clusterClock.suspensions.resumedAt()),
      readViews: (done) =>
        // Replicas get the views of a new catalog in a deferred task, which this one follows.
        this.administration.readCatalog((isCurrent) => this.context.clock.defer(() => done(isCurrent))),
      handOver: (replica, to, done) => handOverPlace(replica, to, this.#views, this.context.clock, done),
      onLeaderChange: (group) => {
        this.router.onLeaderChange(group);
        if (group === SYSTEM_GROUP) {
          this.#views.onSystemLeader();
          this.#host.channels.onSystemLeader();
          this.#moveKeys();
        }
        this.#migrations.wake();
      },
      onReady: () => this.router.retryParked(),
      onSeal: () => this.#migrations.wake(),
      onOpenTransactions: (group) => this.#recovery.watch(group),
      onMoved: (group, epoch) => this.#controller.reportMoved(group, epoch),
      onRetired: (group) => this.#controller.reportLeft(group),
      onForgotten: ({ group }, peer, index) => this.#comparisons.tellForgotten(peer, group, index),
      onFailed: () => this.#views.wake(),
      onDeleted: (group) => this.quarantine.onDeleted(group),
    };
  }

  // Starting ------------------------------------------------------------------------------------------------

  /** Throws if stored data cannot be read, or the records of the log are inconsistent. */
  start(): void {
    this.#startChannels();
    this.#peers.open();
    this.#host.formation.tellMembers = () => ({
      ...this.#peers.tell(),
      report: this.#marks.report(this.#nodes(), this.#systemVoters()),
    });
    this.quarantine.start();
    this.replicas.startRecovered();
    this.#host.onCatalog((this.replicas.ordered(SYSTEM_GROUP)!.applier as CatalogApplier).catalog);
    this.#joinClocks();
    if (!this.#isOldCopy) this.replicas.openKnown(this.context.table().catalog);
    this.#controller.start();
  }

  #startChannels(): void {
    const { self, epoch, transport, table, send, change, leadsSystemGroup } = this.context;
    this.#host.channels.start({
      self,
      incarnation: epoch,
      others: () => table().catalog.nodes.flatMap(({ id }) => (id === self ? [] : id)),
      send,
      change,
      voters: () => this.#systemVoters(),
      leadership: () => this.replicas.ordered(SYSTEM_GROUP)?.machine ?? { term: 0, leader: null },
      wake: () => this.replicas.ordered(SYSTEM_GROUP)?.wake(),
      clusterVersion: () => table().clusterVersion,
      maxValueBytes: () =>
        this.#host.isCatalogCurrent()
          ? (table().keyspace(DEFAULT_KEYSPACE)?.limits.maxValueBytes ?? null)
          : null,
      isCutOff: () => this.isCutOff(),
      decides: leadsSystemGroup,
      isUp: (node) => transport.isUp(node),
      givesWay: (node) => this.withdrawal.givesWay(node, SYSTEM_GROUP),
      roundTrip: () => this.context.roundTrips.farthest,
      isDead: (node) => {
        const state = this.members?.stateOf(node) ?? null;
        return state === null ? null : state === "dead" || state === "left";
      },
    });
  }

  #joinClocks(): void {
    const { self, isUp, send, roundTrips } = this.context;
    const hasUnordered = (): boolean => {
      const table = this.context.table();
      return table.catalog.keyspaces.some(({ groups }) => table.isUnordered(groups[0]!));
    };
    this.#host.clusterClock.join({
      stepsWith: () => (hasUnordered() ? this.#nodes().filter((node) => node !== self && isUp(node)) : []),
      beforeStep: (since, length, done) => {
        if (this.#stopped || this.context.isBelowFloor()) return done();
        const shards = [...this.replicas.all()].flatMap((replica) => shardStateOf(replica) ?? []);
        const parts = hasUnordered() ? [...shards, this.lifetimes] : shards;
        askEach(parts, (part, ended) => part.advance(since, length, () => ended(null)), done);
      },
      self,
      members: () => this.#nodes(),
      voters: () => this.#systemVoters(),
      isUp,
      roundTrips,
      send: (to, message) => void send(to, encodeJsonFrame("clock", message)),
      logTime: () => this.#latestLogTime(),
    });
  }

  #nodes(): readonly NodeId[] {
    const { nodes } = this.context.table().catalog;
    return (nodes.length > 0 ? nodes : this.identity.members).map(({ id }) => id);
  }

  #systemVoters(): readonly NodeId[] {
    const { systemVoters } = this.context.table().catalog;
    return systemVoters.length > 0 ? systemVoters : this.#nodes();
  }

  // Events --------------------------------------------------------------------------------------------------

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
        this.#host.channels.onMessage(from, frame.guarantee, frame.message);
        break;
      case "relay":
        this.#host.relay.deliver(from, frame);
        break;
      case "locations":
        this.#host.relay.locations.onMessage(from, frame.message as LocationMessage);
        break;
      case "lease":
        this.#views.onMessage(from, frame.message as LeaseMessage);
        break;
      case "quarantine":
        this.quarantine.onMessage(from, frame.message as QuarantineMessage);
        break;
      case "comparison":
        this.#comparisons.onMessage(from, frame.message);
        break;
      case "clock":
        this.#host.clusterClock.onMessage(from, frame.message as ClockMessage);
        break;
      case "marks":
        this.#marks.onMessage(frame.message as readonly Mark[]);
        break;
      case "echo":
        this.context.roundTrips.onMessage(from, frame.message as EchoMessage);
        break;
      case "disk":
        this.slow.onReport(from, frame.message as SpeedReport);
        break;
      case "room":
        this.space.onReport(from, frame.report);
        break;
      case "load":
        this.#host.loads.onReport(this.#host.world.clock.now(), from, frame.lag);
        break;
      case "saturated":
        this.#host.loads.onSaturated(this.#host.world.clock.now(), from);
        break;
    }
  }

  onPeerUp(peer: NodeId): void {
    this.slow.onPeerUp();
    this.#marks.onPeerUp(peer);
    this.#host.clusterClock.onPeerUp(peer);
    this.quarantine.onPeerUp(peer);
    this.space.onPeerUp(peer);
    this.#host.relay.locations.onPeerUp();
    for (const replica of this.replicas.all()) replica.onReachable(peer);
    this.router.retryParked();
    this.#loop.schedule();
  }

  onPeerDown(peer: NodeId): void {
    const { self, table, isUp } = this.context;
    if (table().catalog.nodes.every(({ id }) => id === self || !isUp(id))) this.isolations++;
    this.#marks.onPeerDown(peer);
    this.quarantine.onPeerDown(peer, this.router.unansweredBy(peer));
    this.router.onPeerDown(peer);
    this.administration.onPeerDown(peer);
    this.#comparisons.onPeerDown(peer);
    this.#host.channels.onPeerDown(peer);
    this.#host.relay.locations.onPeerDown(peer);
    this.#views.wake();
    for (const replica of this.replicas.all()) replica.onUnreachable(peer);
    this.#loop.schedule();
  }

  /** Called for every state of the catalog, from within the step that applied it. */
  onCatalog(catalog: Catalog): void {
    this.#peers.update();
    this.#marks.onCatalog();
    // Before a new node gets snapshots, or it would read and write all their records again.
    this.#upgradeStore();
    this.quarantine.follow(catalog);
    this.#controller.wake();
  }

  /** Opens and deletes replicas, and retries what waited. Only once the catalog is known to be current. */
  follow(catalog: Catalog): void {
    this.replicas.follow(catalog);
    // After the replicas: a new lease lets them answer, so they must know their view first.
    this.#views.follow(catalog);
    this.router.retryParked();
    this.#host.requests.ranges.retry();
    this.#host.prefixes.retry();
    // This catalog may have changed a size limit.
    this.#maintainShards();
    this.#moveKeys();
    if (!this.context.isBelowFloor()) this.#migrations.follow();
  }

  #moveKeys(): void {
    if (this.context.isBelowFloor()) return;
    this.#ranges.reconcile();
    this.#handovers.reconcile();
  }

  /** Rewrites the state of the groups that keep the log's oldest segments from being freed. */
  checkpoint(groups: readonly GroupId[]): void {
    this.#compaction.onPressure(() => {
      if (this.context.isStopped()) return;
      // A full or hung log keeps asking, and each further copy would take memory, and later room on the disk.
      const pending = this.persister.pendingCheckpoints();
      const due = groups.filter((group) => !pending.has(group));
      for (const group of due) this.replicas.get(group)?.writeCheckpoint();
      if (due.includes(MARKS_GROUP)) this.#marks.writeCheckpoint();
      this.#loop.schedule();
    });
  }

  /** The group's state is durable up to `appliedIndex`. */
  compact(group: GroupId, appliedIndex: LogIndex): void {
    if (this.#compaction.onFlushed(group, appliedIndex)) this.#loop.schedule();
  }

  /** Refuses an operation unless all members understand it. */
  refuseUnsupported(operation: Operation): Failure | null {
    const { catalog, clusterVersion } = this.context.table();
    const requirement =
      clusterVersion >= this.#ownVersion ? null : requiredVersionOf(operation, clusterVersion);
    return requirement === null ? null : refuseUnsupported(catalog, requirement, this.context.versionOf);
  }

  verify(group: GroupId, repair: RepairOrder | null, done: (result: AdminResult) => void): void {
    verifyGroup(this.context, this.#comparisons, this.router, group, repair, done);
  }

  // Once a second -------------------------------------------------------------------------------------------

  /** Drops what has expired, compares the clocks, and has the shards' log times follow them. */
  sweep(): void {
    for (const replica of this.replicas.all()) replica.sweep();
    this.router.sweep();
    this.#host.outbox.advance();
    this.#host.clusterClock.tick();
    this.lifetimes.sweep();
    // So that an earlier step back of the wall clock hides no suspension.
    this.#host.clusterClock.suspensions.resumedAt();
    this.#measureRoundTrips();
    this.#maintainShards();
    this.space.sweep();
    this.slow.sweep();
    this.#sizes.sweep();
    this.#logSweep.tick(this.space.room);
    if (this.#compaction.fitToMemory()) this.#loop.schedule();
    this.#upgradeStore();
    this.#host.requests.deadlines.findStalls();
    this.quarantine.sweep();
    if (++this.#sweeps % SWEEPS_PER_FORGETTING === 0) this.#forgetGone();
  }

  #forgetGone(): void {
    const { context } = this;
    const table = context.table();
    const members = new Set(table.catalog.nodes.map(({ id }) => id));
    const gone: Gone = {
      node: (id) => id < table.catalog.nextNode && !members.has(id) && !context.isUp(id),
      group: (id) => id !== SYSTEM_GROUP && table.isDropped(id),
    };
    for (const part of [
      this.router,
      this.administration,
      this.#views,
      this.#peers,
      this.#host.requests,
      this.#host.loads,
    ])
      part.forget(gone);
  }

  #upgradeStore(): void {
    // A member's version is in the catalog only after older versions refuse its directory.
    // Not the floor: a simulated node that plays an earlier release must leave that release's store too.
    if (this.context.table().clusterVersion < OLDEST_PEER_VERSION) return;
    const { state } = this.storage;
    state.addChecksums(() => !this.space.isFull);
    if (this.context.table().clusterVersion >= SINCE.valueSlots) state.useSlots();
    state.fitValuesTo(() => this.space.room);
    const hasTables = !state.removeSymbolTables(() => this.space.spareAt(this.context.self) > 0);
    if (hasTables !== this.#hasSymbolTables)
      this.context.logger.info(
        {},
        hasTables ? "removing the tables for compression" : "the tables for compression are removed",
      );
    this.#hasSymbolTables = hasTables;
  }

  #measureRoundTrips(): void {
    const { roundTrips, transport } = this.context;
    const nodes = this.#nodes();
    const reachable = nodes.filter((node) => transport.isUp(node));
    // The comparison of clocks measures the round trips to the voters.
    roundTrips.tick(nodes, reachable, this.#systemVoters());
    // The members of groups change too.
    if (roundTrips.farthest > 0) this.#followRoundTrips();
    // Leases also follow the lag of event loops.
    else this.replicas.ordered(SYSTEM_GROUP)?.followRoundTrips();
  }

  #followRoundTrips(): void {
    for (const replica of this.replicas.all()) replica.followRoundTrips();
    this.members?.setRoundTrip(this.context.roundTrips.farthest);
  }

  onRepaired(): void {
    this.#comparisons.tellRepaired();
  }

  compareReplicas(): void {
    if (this.context.isBelowFloor()) return;
    const compareEvery = settingAt(this.context, "integrity.compareEvery");
    const compareLoad = settingAt(this.context, "integrity.compareLoad");
    this.#comparisons.tick(this.replicas.all(), compareEvery, compareLoad / 100);
  }

  /** The system group has no leader, perhaps because members have moved to other addresses. */
  seekMembers(): void {
    this.#peers.askWhoIsThere();
  }

  newestMembers(): Catalog["nodes"] {
    return this.#peers.newest();
  }

  /** Reports this node's event-loop lag and saturation to its peers. */
  tellLoad(inTrouble: boolean): void {
    const { self, table, isUp, send, options } = this.context;
    const { loads } = this.#host;
    const tell = (frame: Uint8Array): void => {
      for (const { id } of table().catalog.nodes) if (id !== self && isUp(id)) send(id, frame);
    };
    const lag = loads.report(inTrouble);
    if (lag !== null) tell(encodeLoadFrame(lag));
    const replicas = table().catalog.keyspaces.reduce(
      (most, keyspace) => (table().merges(keyspace.groups[0]!) ? most : Math.max(most, keyspace.replicas)),
      1,
    );
    if (loads.reportSaturation(options.busyShare(), replicas)) tell(SATURATED_FRAME);
  }

  #maintainShards(): void {
    for (const replica of this.replicas.all()) {
      const shard = shardStateOf(replica);
      shard?.followClock();
      shard?.evictor.advance();
    }
  }

  // Reporting -----------------------------------------------------------------------------------------------

  /** Counted since the storage was opened. */
  totals(): { turns: number; recoveredTransactions: number; leaderMoves: Leaderships["moves"] } {
    return {
      turns: this.#loop.turns,
      recoveredTransactions: this.#recovery.recovered,
      leaderMoves: this.#leaderships.moves,
    };
  }

  /** The catalog goes on without this node, whose disk hangs. */
  get isCatalogStuck(): boolean {
    return this.replicas.get(SYSTEM_GROUP)?.isMuted === true;
  }

  isCutOff(): boolean {
    const voters = this.#systemVoters();
    return 2 * voters.filter(this.context.isUp).length <= voters.length;
  }

  lastingHandovers(): readonly HandoverStatus[] {
    return this.#handovers.lasting();
  }

  /** For how long this node has asked in vain for the lease that views need; null: it has not for long. */
  leaseMissingFor(): Millis | null {
    return this.#views.leaseMissingFor();
  }

  describeClock(): { skewMilliseconds: number; logAheadMilliseconds: number } {
    const { clusterClock } = this.#host;
    return {
      skewMilliseconds: Math.round(clusterClock.skew) || 0,
      logAheadMilliseconds: Math.max(0, Math.round(this.#latestLogTime() - clusterClock.wall())),
    };
  }

  /** The latest log time of the shards here; 0: there is none. */
  #latestLogTime(): number {
    let latest = 0;
    for (const replica of this.replicas.all()) latest = Math.max(latest, shardStateOf(replica)?.logTime ?? 0);
    return latest;
  }

  // Ending --------------------------------------------------------------------------------------------------

  /** Gives leaderships and places in views away, before an orderly `stop`. */
  handOver(done: () => void): void {
    const { transport, clock } = this.context;
    this.#controller.stop();
    this.#loop.schedule();
    handOverEverything([...this.replicas.all()], this.#views, (node) => transport.isUp(node), clock, done);
  }

  stop(): void {
    this.#stopped = true;
    this.space.stop();
    this.quarantine.stop();
    this.#controller.stop();
    this.#comparisons.close();
    this.replicas.closeAll();
    this.external.close();
    this.members?.close();
    this.#views.close();
    this.administration.close();
    this.#host.requests.deadlines.expireAll();
    this.#loop.stop();
  }

  /** After `stop`. */
  closeStorage(done: () => void): void {
    this.storage.state.close(() => {
      this.persister.close();
      this.storage.log.close(() => done());
    });
  }
}
