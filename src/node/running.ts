/**
 * A node that has its identity and its storage: the parts that serve, and how they are connected. What outlives them (the identity, the
 * transport, requests that wait) is the node's own, and handed in.
 */
import { CodecError } from "../core/bytes.ts";
import type { ErrorCode } from "../core/errors.ts";
import { type GroupId, type NodeId, SYSTEM_GROUP } from "../core/ids.ts";
import type { Committed, LogIndex } from "../core/machine.ts";
import type { OrderedVocabulary } from "../core/ordered.ts";
import type { ShardRecords } from "../storage/state/records.ts";
import { DiskError, type World } from "../core/world.ts";
import type { MeshTransport } from "./mesh/mesh-transport.ts";
import type { Operation } from "../data/batch.ts";
import { freesSpace } from "../data/frees-space.ts";
import type { HistoryLimits } from "../data/history.ts";
import { internalCall } from "../data/internal-call.ts";
import { zoneDistance } from "../placement/zone-distance.ts";
import type { Applier } from "../replication/hosting/applier.ts";
import { Persister } from "../replication/hosting/persister.ts";
import { sharedPulses } from "../replication/hosting/pulse.ts";
import { describeLost } from "../replication/log/lost-writes.ts";
import { Elections } from "../replication/log/elections.ts";
import type { OrderedReplica } from "../replication/log/ordered-replica.ts";
import type { MergingReplica } from "../replication/merging/merging-replica.ts";
import type { Replica, ViewReport } from "../replication/replica.ts";
import { Request } from "../replication/request.ts";
import type { WriteAheadLog } from "../storage/log/write-ahead-log.ts";
import type { StateStore } from "../storage/state/state-store.ts";
import { formatAddress } from "../transport/address.ts";
import { CatalogApplier } from "./catalog/applier.ts";
import type { CatalogCommand } from "./catalog/commands.ts";
import { type Catalog, committedVersion, SHARDS_OF_DEFAULT_KEYSPACE } from "./catalog/state.ts";
import type { Channels } from "./channels/channels.ts";
import type { LostFiles } from "./storage/lost-files.ts";
import { Administration } from "./cluster/administration.ts";
import { Comparisons } from "./cluster/comparison.ts";
import { Controller } from "./cluster/controller.ts";
import type { EstablishedIdentity, Formation, JoinDecision } from "./cluster/formation.ts";
import { Leaderships } from "./cluster/leaderships.ts";
import type { Loads } from "./cluster/loads.ts";
import { Members } from "./cluster/members.ts";
import { PeerBook } from "./cluster/peer-book.ts";
import { type ExternalEngine, NO_ENGINE } from "./external.ts";
import { TurnLoop } from "./loop.ts";
import type { NodeOptions } from "./options.ts";
import { ReplicaSet, type ReplicaSetHost } from "./replica-set.ts";
import {
  decodePeerFrame,
  encodeLoadFrame,
  encodeJsonFrame,
  encodeProtocolFrame,
  type PeerFrame,
} from "./requests/frames.ts";
import type { Requests } from "./requests/requests.ts";
import { Router } from "./requests/router.ts";
import type { RoutingTable } from "./requests/routing-table.ts";
import type { Watches } from "./requests/watches.ts";
import type { LeaseMessage } from "./views/leases.ts";
import { handOverPlace } from "./views/stepping-down.ts";
import { Views } from "./views/views.ts";
import { ShardApplier } from "./shard-applier.ts";
import { DiskSpace } from "./storage/disk-space.ts";
import type { OpenStorage } from "./storage/open-storage.ts";
import { reserveOf, type StorageSizes } from "./storage/volume.ts";
import { Coordinator } from "./transactions/coordinator.ts";
import { Recovery } from "./transactions/recovery.ts";
import type { QuarantineMessage } from "./quarantine/messages.ts";
import { Quarantine } from "./quarantine/quarantine.ts";
import { RangeKeeper } from "./ranges/keeper.ts";
import type { Inquiries } from "./report/inquiries.ts";
import { isSealLifted, Migrations } from "./migration/migrations.ts";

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
  readonly counters: { leaderChanges: number; framesDropped: number; writesLost: number };
  /** Of the newest catalog that is known here. */
  table(): RoutingTable;
  onCatalog(catalog: Catalog): void;
  storageFailed(error: DiskError): void;
  /** One replica here is wrong, and has stopped. */
  foundWrong(problem: DiskError): void;
  /** Replicas of the group differ, and nobody can tell which is right; null: not any more. */
  onDoubt(group: GroupId, problem: string | null): void;
  /** A replica is gone from here; what it has counted still counts. */
  onDeleted(replica: Replica): void;
}

const REPORT_RETRY_MS = 100;
const SHADOW_EXPIRY_MS = 1000;

/** How soon lost writes are kept again when the disk was full. */
const KEEP_RETRY_MS = 5000;

export class Running {
  readonly identity: EstablishedIdentity;
  readonly log: WriteAheadLog;
  readonly state: StateStore;
  readonly sizes: StorageSizes;
  readonly persister: Persister;
  readonly space: DiskSpace;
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
  readonly migrations: Migrations;
  readonly external: ExternalEngine;
  readonly #host: RunningHost;
  readonly #elections: Elections;
  /** Tells this life of the node from others. */
  readonly #epoch: number;
  #lastProposalTime = 0;
  #stopped = false;

  constructor(host: RunningHost, identity: EstablishedIdentity, storage: OpenStorage) {
    const { clock, random, log: logger, disk } = host.world;
    const { log, state, recovered, sizes } = storage;
    this.#host = host;
    this.identity = identity;
    this.log = log;
    this.state = state;
    this.sizes = sizes;
    this.persister = new Persister(
      log,
      clock,
      logger,
      (work) => this.loop.turn(work),
      (error) => host.storageFailed(error),
    );
    this.space = new DiskSpace(clock, disk, logger, {
      reserve: () => reserveOf(sizes, state.overlayBytes()),
      relieve: () => {
        log.relieve();
        state.reclaim();
      },
    });
    this.loop = new TurnLoop(clock, this.persister, host.transport, () => this.router);
    this.#epoch = Math.floor(random.next() * 2 ** 32);
    this.quarantine = this.#createQuarantine();
    this.external =
      host.options.openExternal?.({
        table: host.table,
        sentry: (group) => this.quarantine.sentry(group),
        onChanges: (group) => host.watches.onChanges(group),
      }) ?? NO_ENGINE;
    this.router = this.#createRouter();
    this.coordinator = new Coordinator(host.requests.shards, identity.node, this.#epoch);
    this.recovery = this.#createRecovery();
    this.ranges = this.#createRangeKeeper();
    this.migrations = this.#createMigrations();
    this.#elections = new Elections(clock, random, () => this.#lateness());
    this.replicas = new ReplicaSet(this.#replicaSetHost(), log, state, recovered);
    this.administration = this.#createAdministration();
    this.leaderships = this.#createLeaderships();
    this.controller = this.#createController();
    this.members = this.#createMembers();
    this.peers = new PeerBook({
      identity,
      options: host.options,
      transport: host.transport,
      formation: host.formation,
      catalog: () => host.table().catalog,
      onMembers: (known) => this.members?.follow(known),
    });
    this.comparisons = this.#createComparisons();
    this.views = this.#createViews();
  }

  /** Throws when whole records of the log do not fit together: the node must not go on from them. */
  start(): void {
    const { channels, formation, transport, table } = this.#host;
    const self = this.identity.node;
    channels.start({
      self,
      life: this.#epoch,
      others: () => table().catalog.nodes.flatMap(({ id }) => (id === self ? [] : id)),
      send: (to, frame) => this.#send(to, frame),
      change: (command, done) => this.administration.change(command, done),
      decides: () => this.replicas.ordered(SYSTEM_GROUP)?.isReady ?? false,
      isUp: (node) => transport.isUp(node),
      versionOf: (node) => transport.versionOf(node),
      isDead: (node) => {
        const state = this.members?.stateOf(node) ?? null;
        return state === null ? null : state === "dead" || state === "left";
      },
    });
    this.peers.open();
    formation.decideJoin = (...question) => this.#decideJoin(...question);
    formation.tellMembers = () => this.peers.tell();
    this.quarantine.start();
    this.replicas.startRecovered();
    this.#host.onCatalog((this.replicas.ordered(SYSTEM_GROUP)!.applier as CatalogApplier).catalog);
    this.replicas.openKnown(table().catalog);
    this.controller.start();
  }

  // How the parts are connected ----------------------------------------------------------------------------------

  #createQuarantine(): Quarantine {
    const { world, options, transport, table } = this.#host;
    return new Quarantine({
      clock: world.clock,
      logger: world.log,
      transport,
      box: options.box,
      options: options.quarantine,
      self: this.identity.node,
      name: options.name,
      instance: this.identity.instance,
      life: this.#epoch,
      committedVersion: committedVersion(this.identity),
      catalog: () => table().catalog,
      file: (testimony, done) => this.administration.change(testimony, ({ ok }) => done(ok)),
      replica: (group) => this.replicas.get(group),
      schedule: (replica) => this.loop.scheduleReplica(replica),
    });
  }

  #createRouter(): Router {
    const { world, transport, requests, table } = this.#host;
    return new Router({
      quarantine: this.quarantine,
      clock: world.clock,
      self: this.identity.node,
      epoch: this.#epoch,
      replica: (group) => this.replicas.get(group),
      merges: (group) => table().merges(group),
      engine: (group) => (table().isExternal(group) ? this.external : null),
      successorOf: (group) => table().successorOf(group),
      predecessorOf: (group) => table().group(group)?.replaces,
      standIn: (group) =>
        this.#host.options.addresses.mesh === "proxy" ? null : this.replicas.standIn(group),
      nearby: (request) => table().nearby(this.identity.node, request),
      holders: (group) => table().group(group)?.replicas ?? [],
      isUp: (node) => transport.isUp(node),
      canLog: () => !this.persister.full,
      send: (to, frame) => transport.send(to, frame),
      refusesWrite: (operation) => this.#refusesWrite(operation),
      scheduleFlush: () => this.loop.schedule(),
      trace: (request, traceparent) => requests.trace(request, traceparent),
      takesTraces: () => table().takesTraces,
      watch: (request, timeout) => requests.deadlines.watch(request, timeout),
    });
  }

  #createRecovery(): Recovery {
    return new Recovery(this.#host.requests.shards, {
      isUp: (node) => this.#isUp(node),
      led: (group) => {
        const replica = this.replicas.ordered(group);
        return replica?.isReady === true && replica.applier instanceof ShardApplier
          ? replica.applier.transactions
          : null;
      },
    });
  }

  #createRangeKeeper(): RangeKeeper {
    const { world, requests, table } = this.#host;
    return new RangeKeeper({
      clock: world.clock,
      logger: world.log,
      table,
      decides: () => this.replicas.ordered(SYSTEM_GROUP)?.isReady ?? false,
      isStopped: () => this.#stopped,
      ask: (group, call, done) => requests.askShard(group, call, {}, done),
      change: (command, done) => this.administration.change(command, done),
      reportTraffic: () => {
        for (const report of requests.ranges.traffic.take()) this.administration.reportTraffic(report);
      },
    });
  }

  #createMigrations(): Migrations {
    const { world, table } = this.#host;
    return new Migrations({
      clock: world.clock,
      self: this.identity.node,
      table,
      replica: (group) => this.replicas.get(group),
      takesWrites: () => !this.space.isLow && this.#refusesWrite(NO_OPERATION) === null,
      isUp: (node) => this.#isUp(node),
      isStopped: () => this.#stopped,
      flush: (groups, done) => this.state.flush(done, groups),
      change: (command, done) => this.administration.change(command, ({ ok }) => done(ok)),
    });
  }

  #replicaSetHost(): ReplicaSetHost {
    const { world, options, transport, requests, table, onDeleted } = this.#host;
    const { clock, random, log: logger } = world;
    const { identity, loop, persister } = this;
    return {
      clock,
      random,
      logger,
      persister,
      pulses: sharedPulses(clock),
      elections: this.#elections,
      lateness: () => this.#lateness(),
      self: identity.node,
      timings: options.raft,
      merging: options.merging ?? {},
      snapshotChunkBytes: options.limits.snapshotChunkBytes,
      isUp: (node) => transport.isUp(node),
      versionOf: (node) => transport.versionOf(node),
      founders: identity.founding ? identity.members.map((member) => member.id) : null,
      frameOf: encodeProtocolFrame,
      send: (to, frame) => {
        if (!this.#send(to, frame)) this.#host.counters.framesDropped++;
      },
      schedule: (replica) => loop.scheduleReplica(replica),
      onLeaderChange: (replica) => this.#onLeaderChange(replica),
      mayPassSeal: ({ group, era }, step) => {
        this.migrations.hurry();
        return isSealLifted(table(), group, era, step);
      },
      onDamaged: (problem) => this.#host.storageFailed(problem),
      leaseUntil: (group) => this.views.leaseUntil(group),
      onViewReport: (replica, report) => this.#onViewReport(replica, report),
      handOver: (replica, to, done) => handOverPlace(replica, to, this.views, clock, done),
      sentry: (group) => this.quarantine.sentry(group),
      onOpened: (replica) => this.quarantine.sentry(replica.group).onOpened(replica),
      onDeleted: (replica) => {
        this.quarantine.onDeleted(replica.group);
        onDeleted(replica);
      },
      onReady: () => this.router.retryParked(),
      onMoved: (group, epoch) => this.controller.reportMoved(group, epoch),
      onRetired: (replica) => {
        this.controller.reportLeft(replica.group);
        this.replicas.onRetired(replica);
      },
      expire: (replica: MergingReplica, done) => {
        const operation = { kind: "command", ...internalCall(".expire") } as const;
        // The replicas of a shadow have to become equal, whatever their clocks show.
        if (table().isShadow(replica.group)) clock.setTimer(SHADOW_EXPIRY_MS, done);
        else requests.internalWrite(replica, { group: replica.group, operation, quorum: 1 }, done);
      },
      ...this.#observation(),
      onFailed: (replica, error) => {
        logger.error({ group: replica.group, problem: error.message }, "a replica stopped itself");
        this.views.wake();
        // It cannot read what it has stored. Should that be no damage but a defect, the others stop as well, and nothing is given up.
        if (!(error instanceof CodecError)) return;
        const problem = `${this.#titleOf(replica.group)}: ${error.message}`;
        this.#host.foundWrong(new DiskError("corrupt", "state", problem));
      },
      onDiverged: (replica, entries, applied) => this.#onDiverged(replica, entries, applied),
      onForgotten: ({ group }, peer, index) => this.comparisons.tellForgotten(peer, group, index),
      proposalTime: () => this.#proposalTime(),
      isUpgraded: () => table().clusterVersion >= 4,
      maxValueBytes: (group) =>
        table().keyspaceOfGroup(group)?.limits.maxValueBytes ?? Number.MAX_SAFE_INTEGER,
      createApplier: (group, records) => this.#createApplier(group, records),
    };
  }

  #observation(): Pick<ReplicaSetHost, "onApply" | "onStep"> {
    const { observe } = this.#host.options;
    const { node } = this.identity;
    if (observe === undefined) return {};
    return {
      onApply: ({ group, era }, index, command) =>
        observe({ type: "applied", node, group, era, index, command }),
      onStep: ({ group, era, machine }) => {
        const { term, commitIndex, log } = machine;
        observe({ type: "stepped", node, group, era, term, commitIndex, log });
      },
    };
  }

  #createApplier(group: GroupId, records: ShardRecords): Applier {
    const { world, options, watches, requests, onCatalog } = this.#host;
    if (group === SYSTEM_GROUP) return new CatalogApplier(records, onCatalog);
    const { limits } = options;
    const replicas = (): ReplicaSet => this.replicas;
    const history: HistoryLimits = {
      get bytes() {
        return Math.min(limits.watchHistoryBytes, limits.watchTotalBytes / replicas().size);
      },
      changes: limits.watchHistoryChanges,
    };
    return new ShardApplier(records, {
      clock: world.clock,
      isLeader: () => replicas().ordered(group)?.isReady ?? false,
      history,
      sentry: this.quarantine.sentry(group),
      onChanges: () => watches.onChanges(group),
      onOpenTransactions: () => this.recovery.watch(group),
      propose: (call, done) => {
        const replica = replicas().ordered(group);
        if (replica?.isLeader === true)
          requests.internalWrite(replica, { group, operation: { kind: "command", ...call } }, done);
        else done(null);
      },
    });
  }

  #createAdministration(): Administration {
    const { world, options, transport, table } = this.#host;
    return new Administration({
      clock: world.clock,
      self: this.identity.node,
      epoch: this.#epoch,
      table,
      replica: (group) => this.replicas.ordered(group),
      isUp: (node) => transport.isUp(node),
      versionOf: (node) => this.versionOf(node),
      maxShards: options.limits.maxShards,
      hasEngine: this.external !== NO_ENGINE,
      leadership: (group) => this.leaderships.describe(group),
      answer: (inquiry) => this.#host.inquiries.answer(inquiry),
      onTraffic: (report) => this.ranges.onTraffic(report),
      send: (to, frame) => this.#send(to, frame),
    });
  }

  #createLeaderships(): Leaderships {
    const { world, options, transport, loads, table } = this.#host;
    const { clock, log: logger } = world;
    const { leadersFollowWrites: follow, rules } = options.placement;
    return new Leaderships({
      clock,
      logger,
      self: this.identity.node,
      follow,
      rules,
      isUp: (node) => transport.isUp(node),
      isBusy: (node) => loads.isBusy(clock.now(), node),
      distance: zoneDistance((id) => table().catalog.nodes.find((node) => node.id === id)?.zone),
      holds: (group) => this.replicas.get(group) !== undefined,
      isCalm: () => !this.#elections.isCrowded && this.#lateness() === 0,
    });
  }

  #createController(): Controller {
    const { world, options, table } = this.#host;
    const { node: self, founding, members } = this.identity;
    return new Controller(
      {
        clock: world.clock,
        logger: world.log,
        self,
        founders: founding ? members : null,
        catalog: () => table().catalog,
        group: (id) => table().group(id),
        replicas: () => this.replicas.all(),
        isUp: (node) => this.#isUp(node),
        change: (command, done) => this.administration.change(command, (result) => done(result.ok)),
        diskFull: () => this.persister.full || this.space.isLow,
        defaultKeyspace: {
          shards: options.defaultShards ?? SHARDS_OF_DEFAULT_KEYSPACE,
          ...options.defaultKeyspace,
        },
      },
      this.leaderships,
    );
  }

  #createMembers(): Members | null {
    const { world, options } = this.#host;
    const { membership, name, addresses } = options;
    if (!membership.enabled) return null;
    const { clock, random, log: logger } = world;
    return new Members({
      clock,
      random,
      logger,
      self: this.identity.node,
      name,
      address: addresses.peer,
      options: membership,
      send: (to, frame) => void this.#send(to, frame),
    });
  }

  #createComparisons(): Comparisons {
    const { world, options, table, foundWrong, onDoubt } = this.#host;
    return new Comparisons({
      clock: world.clock,
      self: this.identity.node,
      epoch: this.#epoch,
      version: options.version,
      replica: (group) => this.replicas.get(group),
      exportSnapshot: (group, done) => this.state.exportSnapshot(group, done),
      send: (to, frame) => this.#send(to, frame),
      nameOf: (id) => table().catalog.nodes.find((node) => node.id === id)?.name ?? `node ${id}`,
      titleOf: (group) => this.#titleOf(group),
      onWrong: (replica, problem) => {
        replica.fail(problem);
        foundWrong(problem);
      },
      onDoubt,
    });
  }

  #createViews(): Views {
    const { world, table } = this.#host;
    const system = (): OrderedReplica | undefined => this.replicas.ordered(SYSTEM_GROUP);
    return new Views({
      clock: world.clock,
      logger: world.log,
      self: this.identity.node,
      catalog: () => table().catalog,
      systemLeader: () => system()?.leader ?? null,
      askLeadership: (done) => {
        const replica = system();
        if (replica?.isReady !== true) {
          done(null);
          return;
        }
        // A leader without a lease gets one by finding out that it still leads.
        replica.askLeadership((until) => (until === null ? replica.askLeadership(done) : done(until)));
      },
      failed: () =>
        [...this.replicas.all()].filter(({ failure }) => failure !== null).map(({ group }) => group),
      isUp: (node) => this.#isUp(node),
      send: (to, message) => {
        // If the leader is not there any more, the system group has to find out.
        if (message.type === "renew") system()?.wake();
        this.#send(to, encodeJsonFrame("lease", message));
      },
      change: (command, done) => this.administration.change(command, (result) => done(result.ok)),
      onLease: () => {
        for (const replica of this.replicas.all()) replica.onLease();
      },
    });
  }

  /** A primary has acknowledged what others did not have yet. People may want to do it again. */
  #onDiverged(
    { group }: OrderedReplica,
    entries: readonly Committed<OrderedVocabulary>[],
    applied: boolean,
  ): void {
    const { clock, log: logger } = this.#host.world;
    const renew = (): void => {
      if (applied) clock.defer(() => this.replicas.renew(group));
    };
    const [first] = entries;
    const { writes, text } = describeLost(entries);
    if (first === undefined || writes === 0) {
      // They were told before this process started, or there are none.
      renew();
      return;
    }
    this.#host.counters.writesLost += writes;
    const title = this.#titleOf(group);
    const keep = (): void =>
      this.#host.lost.keep(group, first.index, text, (error, file) => {
        if (error?.kind === "full" && !this.#stopped) {
          // A state that is to be replaced stays as it is until then.
          clock.setTimer(KEEP_RETRY_MS, keep);
          return;
        }
        if (error === null)
          logger.error(
            { group, title, writes, file },
            "acknowledged writes are lost: the group goes on without them",
          );
        else logger.error({ group, title, writes, problem: error.message }, "lost writes could not be kept");
        renew();
      });
    keep();
  }

  #onViewReport({ group }: OrderedReplica, report: ViewReport): void {
    const { epoch } = report;
    const command: CatalogCommand =
      report.type === "synchronised"
        ? { type: "view-established", group, epoch }
        : { type: "view-join", group, epoch, node: report.peer };
    const tell = (): void =>
      this.administration.change(command, ({ ok }) => {
        const isOver = this.#host.table().group(group)?.view?.epoch !== epoch;
        if (!ok && !isOver && !this.#stopped) this.#host.world.clock.setTimer(REPORT_RETRY_MS, tell);
      });
    tell();
  }

  #send(to: NodeId, frame: Uint8Array): boolean {
    this.loop.schedule();
    return this.#host.transport.send(to, frame);
  }

  /** What a member speaks at the moment; 0: it cannot be reached. */
  versionOf(node: NodeId): number {
    return node === this.identity.node ? Infinity : this.#host.transport.versionOf(node);
  }

  #isUp(node: NodeId): boolean {
    return node === this.identity.node || this.#host.transport.isUp(node);
  }

  /** How late this node and those around it run. */
  #lateness(): number {
    return this.#host.loads.lateness(this.#host.world.clock.now());
  }

  #titleOf(id: GroupId): string {
    const group = this.#host.table().group(id);
    return group === undefined ? `group ${id}` : `${group.keyspace}/${group.shard}`;
  }

  // What happens -------------------------------------------------------------------------------------------------

  /** Throws `CodecError` on a malformed one. */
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
      case "lease":
        this.views.onMessage(from, frame.message as LeaseMessage);
        break;
      case "quarantine":
        this.quarantine.onMessage(from, frame.message as QuarantineMessage);
        break;
      case "comparison":
        this.comparisons.onMessage(from, frame.message);
        break;
      case "load":
        this.#host.loads.onReport(this.#host.world.clock.now(), from, frame.lag);
        break;
    }
  }

  onPeerUp(peer: NodeId): void {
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
    this.#host.channels.onPeerDown(peer);
    this.views.wake();
    for (const replica of this.replicas.all()) replica.onUnreachable(peer);
    this.loop.schedule();
  }

  #onLeaderChange(replica: OrderedReplica): void {
    this.#host.counters.leaderChanges++;
    const { group, era, machine } = replica;
    if (replica.isLeader)
      this.#host.options.observe?.({
        type: "leader",
        node: this.identity.node,
        group,
        era,
        term: machine.term,
      });
    this.router.retryParked();
    if (group === SYSTEM_GROUP) this.views.onSystemLeader();
    if (group === SYSTEM_GROUP) this.ranges.tend();
    this.migrations.hurry();
    if (replica.isReady && replica.applier instanceof ShardApplier) replica.applier.onLead();
  }

  /** Whether a node may join: under the name of one that runs it may not. */
  #decideJoin(...[{ name, instance, addresses }, answer]: Parameters<JoinDecision>): void {
    const { nodes } = this.#host.table().catalog;
    const namesake = nodes.find((node) => node.name === name);
    if (namesake !== undefined && namesake.instance !== instance && this.#isUp(namesake.id)) {
      const reason = `a node ${name} runs already, at ${formatAddress(namesake.peer)}: stop it, or choose another name`;
      answer({ ok: false, reason });
      return;
    }
    this.administration.change({ type: "node-join", name, instance, addresses }, (result) => {
      if (!result.ok || result.node === undefined) {
        answer({ ok: false, reason: result.ok ? "no node id was given" : result.message });
        return;
      }
      const { nodes } = this.#host.table().catalog;
      const members = nodes.length > 0 ? nodes : this.identity.members;
      answer({ ok: true, cluster: this.identity.cluster, node: result.node, members, founding: false });
    });
  }

  /** A linearizable read of the system group: once it is served, this node's catalog holds everything from before it. */
  readCatalog(done: (isCurrent: boolean) => void): void {
    const { world, options, requests } = this.#host;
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

  #refusesWrite(operation: Operation): { error: ErrorCode; detail: string } | null {
    const { persister, space, state } = this;
    if (persister.full || (space.isLow && !freesSpace(operation))) return { error: "disk-full", detail: "" };
    if (state.overloaded) {
      return { error: "overloaded", detail: "Applied state waits to be stored (maxOverlayBytes)." };
    }
    if (persister.pendingBytes > this.#host.options.limits.maxUnsyncedBytes) {
      return { error: "overloaded", detail: "The log waits for the disk (maxUnsyncedBytes)." };
    }
    return null;
  }

  /** The state is durable up to there. The log keeps what a lagging replica may still need, until it is too much. */
  compact(group: GroupId, appliedIndex: LogIndex): void {
    const replica = this.replicas.get(group);
    if (replica === undefined || replica.machine.logBytes < this.sizes.compactAtBytes) return;
    const isForced = replica.machine.logBytes >= this.sizes.compactForcedAtBytes;
    replica.compact(isForced ? appliedIndex : Math.min(appliedIndex, replica.neededFrom));
    this.loop.schedule();
  }

  /** Wall-clock time that never goes back on this node, so that log time is steady while the leader stays. */
  #proposalTime(): number {
    const now = Math.floor(this.#host.world.clock.wall());
    this.#lastProposalTime = Math.max(this.#lastProposalTime, now);
    return this.#lastProposalTime;
  }

  /** Tells the others how late this node runs. */
  tellLoad(inTrouble: boolean): void {
    const { loads, table } = this.#host;
    const lag = loads.report(inTrouble);
    if (lag === null) return;
    for (const { id } of table().catalog.nodes)
      if (id !== this.identity.node && this.#isUp(id)) this.#send(id, encodeLoadFrame(lag));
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
    this.#host.requests.deadlines.expireAll();
    this.loop.schedule();
  }
}

const NO_OPERATION: Operation = { kind: "transaction", calls: [], watched: [] };
