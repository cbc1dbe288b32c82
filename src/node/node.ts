/**
 * A node: one data directory, one identity, the replicas it holds, and the way to everybody else's.
 *
 * Start: directory -> peers can call -> identity (found or join a cluster) -> log and store recovered -> replicas ->
 * catalog current -> ready. Each step says what it waits for.
 */
import { InvariantError, invariant } from "../core/assert.ts";
import { CodecError } from "../core/bytes.ts";
import type { ErrorCode } from "../core/errors.ts";
import { type GroupId, type NodeId, SYSTEM_GROUP } from "../core/ids.ts";
import { untilNextPeriod } from "../core/periods.ts";
import type { TimeAlone } from "../core/ordered.ts";
import { DiskError, type World } from "../core/world.ts";
import { MeshTransport } from "./mesh/mesh-transport.ts";
import type { CommandCall, WatchedKey } from "../data/contract.ts";
import type { History } from "../data/history.ts";
import type {
  AdminRequest,
  AdminResult,
  CallOptions,
  KeyspaceInfo,
  KvorumNode,
  LeadershipInfo,
  MembershipInfo,
  NodeInfo,
  NodeMetrics,
  NodeStatus,
  ReplyCallback,
  KeyspaceSpec,
  ShardInfo,
  WatchHandle,
  WatchListener,
  WatchOptions,
} from "./api.ts";
import { type Catalog, committedVersion, EMPTY_CATALOG } from "./catalog/state.ts";
import type { CatalogUser } from "./catalog/users.ts";
import { Channels } from "./channels/channels.ts";
import { LostFiles } from "./storage/lost-files.ts";
import { handOverEverything } from "./cluster/hand-over.ts";
import { Fencing } from "./cluster/fencing.ts";
import { Healing } from "./cluster/healing.ts";
import {
  type EstablishedIdentity,
  Formation,
  type Identity,
  type TellHoldings,
} from "./cluster/formation.ts";
import { saveIdentity } from "./cluster/identity.ts";
import type { BackupAccess } from "./backup-access.ts";
import { backupAccess } from "./open-backup-access.ts";
import { laggards, noveltyOf, refuseNovelty } from "./cluster/upgrade.ts";
import type { MeasuredLegs } from "./report/explain.ts";
import { Loads } from "./cluster/loads.ts";
import { type OpenStorage, openStorage } from "./storage/open-storage.ts";
import { Trouble } from "./storage/trouble.ts";
import type { NodeOptions } from "./options.ts";
import { Report, type Vitals } from "./report/report.ts";
import { Running, type RunningHost } from "./running.ts";
import { settle } from "./transactions/settle.ts";
import { Requests, type RequestsHost } from "./requests/requests.ts";
import type { Router } from "./requests/router.ts";
import { RoutingTable } from "./requests/routing-table.ts";
import { ShardApplier } from "./shard-applier.ts";
import { holdingsFor } from "./cluster/spare.ts";
import { announcement } from "./cluster/announcement.ts";
import { BlockedCalls } from "./requests/blocked-calls.ts";
import { Scripts } from "./requests/scripts.ts";
import { Watches } from "./requests/watches.ts";
import { runsAsScript } from "../data/scripts/scope.ts";
import { Inquiries } from "./report/inquiries.ts";

const SWEEP_REPLICAS_MS = 1000;
const CURRENT_RETRY_MS = 100;

export class Node implements KvorumNode {
  readonly #world: World;
  readonly #options: NodeOptions;
  readonly #transport: MeshTransport;
  readonly #formation: Formation;
  readonly #fencing: Fencing;
  readonly #healing: Healing;
  readonly #trouble: Trouble;
  readonly #requests: Requests;
  readonly #scripts: Scripts;
  readonly #watches: Watches;
  readonly #blocked: BlockedCalls;
  readonly channels: Channels;
  readonly lost: LostFiles;
  readonly inquiries = new Inquiries({
    self: () => this.#identity.node,
    peers: () => this.#running?.administration ?? null,
  });
  readonly #onFatal: (error: Error) => void;
  #identity: Identity;
  #running: Running | null = null;
  #table = new RoutingTable(EMPTY_CATALOG);
  #leaderlessSweeps = 0;
  #catalogCurrent = false;
  #isCommitting = false;
  #ready = false;
  #readyCallbacks: (() => void)[] = [];
  #waiting: { reason: string; since: number } | null;
  #closing = false;
  readonly #loads: Loads;
  readonly #report: Report;

  private constructor(
    world: World,
    options: NodeOptions,
    transport: MeshTransport,
    identity: Identity,
    onFatal: (error: Error) => void,
  ) {
    this.#world = world;
    this.#onFatal = onFatal;
    this.#options = options;
    this.#transport = transport;
    this.#identity = identity;
    this.#loads = new Loads(options.loopLag);
    this.#waiting = { reason: "the data directory", since: world.clock.now() };
    this.#requests = new Requests(this.#requestsHost());
    this.#watches = new Watches({
      clock: world.clock,
      limit: options.limits.maxWatches,
      refuses: () => this.#refusesWatches(),
      exists: (group) => !this.#catalogCurrent || this.#table.group(group) !== undefined,
      history: (group) => this.#historyOf(group),
      ask: (group, after, prefix, done) => this.#requests.askForChanges(group, after, prefix, done),
    });
    const { clock, random, log: logger } = world;
    this.#blocked = new BlockedCalls(this, clock, () => random.next());
    this.lost = new LostFiles(world.disk);
    this.channels = new Channels({
      clock,
      random,
      logger,
      patience: options.requestTimeout,
      limit: options.limits.maxSubscriptions,
    });
    this.#scripts = new Scripts({
      requests: this.#requests,
      channels: this.channels,
      logger,
      table: () => this.#table,
    });
    this.#report = new Report({
      world,
      options,
      transport,
      requests: this.#requests,
      watches: this.#watches,
      channels: this.channels,
      condition: () => ({
        identity: this.#identity,
        running: this.#running,
        table: this.#table,
        waiting: this.#waiting,
        storageProblem: this.#trouble.problem,
        isDamaged: this.#trouble.isDamaged,
        needsRoom: this.#trouble.needsRoom,
        isClosing: this.#closing,
      }),
    });
    this.#fencing = new Fencing({
      world,
      transport,
      cluster: () => this.#identity.cluster,
      catalog: () => this.#table.catalog,
      onFatal,
    });
    this.#formation = new Formation(
      {
        clock: world.clock,
        random: world.random,
        logger: world.log,
        transport,
        fencing: this.#fencing,
        save: (next, done) => this.#saveIdentity(next, done),
        waitingFor: (reason) => this.#waitFor(reason),
      },
      options,
      identity,
      (established) => this.#openStorage(established),
    );
    this.#healing = new Healing({
      clock: world.clock,
      random: world.random,
      logger: world.log,
      disk: world.disk,
      askHoldings: (addresses, heard) => this.#formation.askHoldings(addresses, heard),
      waitingFor: (reason) => this.#waitFor(reason),
      release: (done) => this.#stopServing(done),
      save: (next, done) => this.#saveIdentity(next, done),
      failed: (error) => this.#trouble.failed(error),
    });
    this.#trouble = new Trouble({
      clock,
      logger,
      options,
      healing: this.#healing,
      identity: () => this.#identity,
      replicas: () => this.#running?.replicas.all() ?? null,
      isClosing: () => this.#closing,
      waitFor: (reason) => {
        if (reason === null) this.#waiting = null;
        else this.#waitFor(reason);
      },
      startAnew: (empty) => this.#formation.start(empty),
      onFatal,
    });
  }

  /**
   * Starts a node over its data directory. `done` comes as soon as it listens; `whenReady` says when it serves. `onFatal`:
   * what the directory holds cannot be served from (corruption, a failing disk); the node will never be ready.
   */
  static start(
    world: World,
    options: NodeOptions,
    identity: Identity,
    onFatal: (error: Error) => void,
    done: (error: Error | null, node?: Node) => void,
  ): void {
    let node: Node | null = null;
    const started = (): Node => {
      invariant(node !== null, "the network calls back only after it has given the transport");
      return node;
    };
    MeshTransport.listen(
      world,
      options.listen,
      {
        onFrames: (from, frames) => started().#onFrames(from, frames),
        onUp: (peer) => started().#onPeerUp(peer),
        onDown: (peer) => started().#onPeerDown(peer),
        onSought: (member, by) => started().#formation.onSought(member, by),
        onSupplanted: (peer) => started().#onSupplanted(peer),
        onCall: (request, answer) => started().#formation.onCall(request, answer),
      },
      (error, transport) => {
        if (error !== null || transport === undefined) {
          done(error ?? new Error("the network gave no transport"));
          return;
        }
        node = new Node(world, options, transport, identity, onFatal);
        node.#begin(identity);
        done(null, node);
      },
    );
  }

  #requestsHost(): RequestsHost {
    const table = (): RoutingTable => this.#table;
    const catalogCurrent = (): boolean => this.#catalogCurrent;
    const closing = (): boolean => this.#closing;
    const waitingFor = (): string => this.#waiting?.reason ?? "nothing";
    const router = (): Router | null => this.#running?.router ?? null;
    const lost = (): string | null => this.#trouble.lost;
    const ownVersion = committedVersion(this.#options.addresses);
    return {
      clock: this.#world.clock,
      requestTimeout: this.#options.requestTimeout,
      maxInFlight: this.#options.limits.maxInFlight,
      tracer: this.#options.tracer,
      refuseNovelty: (operation, shards) => {
        const { catalog, clusterVersion } = this.#table;
        const novelty = clusterVersion >= ownVersion ? null : noveltyOf(operation, shards, clusterVersion);
        return novelty && refuseNovelty(catalog, novelty, (node) => this.#running!.versionOf(node));
      },
      quarantine: () => this.#running?.quarantine,
      random: () => this.#world.random.next(),
      change: (command, done) => this.#running!.administration.change(command, done),
      commit: (commit, done) => this.#running!.coordinator.commit(commit, done),
      get table() {
        return table();
      },
      get catalogCurrent() {
        return catalogCurrent();
      },
      get closing() {
        return closing();
      },
      get waitingFor() {
        return waitingFor();
      },
      get router() {
        return router();
      },
      get lost() {
        return lost();
      },
    };
  }

  // Starting -----------------------------------------------------------------------------------------------------

  #waitFor(reason: string): void {
    if (this.#waiting?.reason === reason) return;
    this.#waiting = { reason, since: this.#world.clock.now() };
    this.#world.log.info({ reason }, "waiting");
  }

  #begin(identity: Identity): void {
    const { unreadable } = identity;
    if (unreadable === undefined) this.#healing.setAside(identity, (empty) => this.#formation.start(empty));
    else this.#world.clock.defer(() => this.#trouble.failed(unreadable));
  }

  #saveIdentity(identity: Identity, done: () => void): void {
    saveIdentity(this.#world.disk, identity, (error) => {
      if (error?.kind === "full") this.#trouble.awaitRoom(() => this.#saveIdentity(identity, done));
      else if (error !== null) {
        this.#trouble.failed(error);
      } else {
        this.#identity = identity;
        done();
      }
    });
  }

  #openStorage(identity: EstablishedIdentity): void {
    const { instance } = identity;
    openStorage(
      {
        world: this.#world,
        instance,
        hasServed: identity.served === true,
        limits: this.#options.limits,
        waitFor: (reason) => this.#waitFor(reason),
        onPressure: (groups) => {
          for (const group of groups) this.#running?.replicas.get(group)?.writeCheckpoint();
          this.#running?.loop.schedule();
        },
        onFlushed: (group, index) => this.#running?.compact(group, index),
        onFailed: (error) => {
          if (error.kind === "full" && this.#running === null)
            this.#trouble.awaitRoom(() => this.#openStorage(identity));
          else this.#trouble.failed(error, instance);
        },
      },
      (storage) => this.#run(identity, storage),
    );
  }

  /** What was acknowledged is in the log, which is read again. */
  #reopenStorage(identity: EstablishedIdentity): void {
    this.#world.log.warn({}, "the disk has room again: the state store, which had failed, is opened anew");
    this.#waitFor("the state store to be opened anew");
    this.#stopServing(() => this.#formation.start(identity));
  }

  #run(identity: EstablishedIdentity, storage: OpenStorage): void {
    // Its timers would keep the process alive.
    if (this.#closing) return storage.state.close(() => storage.log.close(() => undefined));
    const running = new Running(this.#runningHost(identity), identity, storage);
    this.#running = running;
    this.#formation.tellHoldings = (...question) => this.#tellHoldings(...question);
    try {
      running.start();
    } catch (error) {
      // Replicas read the catalog and their open transactions as they are opened.
      if (error instanceof DiskError) {
        this.#trouble.failed(error);
        return;
      }
      if (!(error instanceof InvariantError || error instanceof CodecError)) throw error;
      // Whole records that do not fit together: the node must not go on from them, and must say so.
      this.#trouble.failed(
        new DiskError("corrupt", "log", `its records contradict each other: ${error.message}`),
      );
      return;
    }
    this.#requests.deadlines.start();
    this.#sweep(running);
    this.#waitFor("a majority of the system group");
    this.#becomeCurrent(running);
  }

  #runningHost({ instance }: EstablishedIdentity): RunningHost {
    return {
      world: this.#world,
      options: this.#options,
      transport: this.#transport,
      formation: this.#formation,
      requests: this.#requests,
      watches: this.#watches,
      channels: this.channels,
      lost: this.lost,
      inquiries: this.inquiries,
      loads: this.#loads,
      counters: this.#report.counters,
      table: () => this.#table,
      onCatalog: (catalog) => this.#onCatalog(catalog),
      storageFailed: (error) => this.#trouble.failed(error, instance),
      foundWrong: (problem) => this.#trouble.foundWrong(problem),
      onDoubt: (group, problem) => this.#report.onDoubt(group, problem),
      onDeleted: (replica) => this.#report.gone.add(replica),
    };
  }

  #becomeCurrent(running: Running): void {
    if (running !== this.#running || this.#closing) return;
    running.readCatalog((isCurrent) => {
      if (running !== this.#running) return;
      if (!isCurrent) {
        this.#world.clock.setTimer(CURRENT_RETRY_MS, () => this.#becomeCurrent(running));
        return;
      }
      const serve = (): void => {
        if (running !== this.#running) return;
        this.#catalogCurrent = true;
        this.#onCatalog(this.#table.catalog);
        this.#announceAddresses(running);
        this.#commitToVersion(running);
        this.#checkReady();
      };
      // Were everything else gone from the directory later, this tells.
      if (this.#identity.served === true) serve();
      else this.#note({ served: true }, serve);
    });
  }

  /** Adds to the identity. On a full disk it is left to the next time. */
  #note(news: Pick<Identity, "served" | "peerVersion">, done: () => void): void {
    const noted: Identity = { ...this.#identity, ...news };
    saveIdentity(this.#world.disk, noted, (error) => {
      if (error === null) this.#identity = noted;
      else if (error.kind !== "full") {
        this.#trouble.failed(error);
        return;
      }
      done();
    });
  }

  /** Steps 1 and 2 of `cluster/upgrade.ts`. */
  #commitToVersion(running: Running): void {
    const peerVersion = committedVersion(this.#options.addresses);
    if (committedVersion(this.#identity) >= peerVersion || this.#isCommitting || !this.#catalogCurrent)
      return;
    // Healing writes the identity too.
    if (this.#closing || this.#trouble.isDamaged || this.#identity.damaged !== undefined) return;
    if (laggards(this.#table.catalog, peerVersion, (node) => running.versionOf(node)).length > 0) return;
    this.#isCommitting = true;
    this.#note({ peerVersion }, () => {
      this.#isCommitting = false;
      if (this.#identity.peerVersion !== peerVersion) return;
      this.#world.log.info(
        { peerVersion },
        "all nodes are upgraded: older versions refuse this data directory from now on",
      );
      this.#announceAddresses(running);
    });
  }

  /** This node has other addresses, or another version, than the catalog knows: tell everybody. */
  #announceAddresses(running: Running): void {
    const { node } = running.identity;
    const known = this.#table.catalog.nodes.find((candidate) => candidate.id === node);
    if (known === undefined || this.#closing || running !== this.#running) return;
    const addresses = announcement(known, this.#options.addresses, this.#identity);
    if (addresses === null) return;
    running.administration.change({ type: "node-update", node, addresses }, (result) => {
      if (!result.ok) this.#world.clock.setTimer(1000, () => this.#announceAddresses(running));
    });
  }

  /** Ready: the catalog is current, and every shard that this node knows of can be served. */
  #checkReady(): void {
    if (this.#ready || !this.#catalogCurrent || this.#closing || this.#running === null) return;
    const { catalog } = this.#table;
    const leaderless = catalog.groups.filter((group) => this.#running?.replicas.isWaiting(group.id));
    if (catalog.keyspaces.length > 0 && leaderless.length === 0) {
      this.#ready = true;
      this.#waiting = null;
      for (const callback of this.#readyCallbacks.splice(0)) callback();
      return;
    }
    this.#waitFor(
      catalog.keyspaces.length === 0
        ? "the system group's leader to create the default keyspace"
        : `${leaderless.length} of ${catalog.groups.length} shards to elect a leader or to catch up`,
    );
    this.#world.clock.setTimer(CURRENT_RETRY_MS, () => this.#checkReady());
  }

  // What happens -------------------------------------------------------------------------------------------------

  #onCatalog(catalog: Catalog): void {
    this.#table = new RoutingTable(catalog);
    const running = this.#running;
    if (running === null) return;
    const { peers, replicas, router, controller, views } = running;
    peers.update();
    running.quarantine.follow(catalog);
    controller.hurry();
    // Each state in its turn: a view that is passed over would be missed.
    if (catalog.channels.epoch > 0) this.#world.clock.defer(() => this.channels.follow(catalog.channels));
    if (!this.#catalogCurrent) return;
    // Not from within the step that applied it: replicas come and go.
    this.#world.clock.defer(() => {
      if (this.#closing || running !== this.#running) return;
      const { catalog } = this.#table;
      replicas.follow(catalog);
      // After them: with a new lease they answer, and have to know in which view.
      views.follow(catalog);
      router.retryParked();
      this.#requests.ranges.retry();
      running.ranges.tend();
      running.migrations.follow();
    });
  }

  #onFrames(from: NodeId, frames: readonly Uint8Array[]): void {
    const running = this.#running;
    if (running === null || this.#closing) return;
    for (const bytes of frames) {
      try {
        running.onFrame(from, bytes);
      } catch (error) {
        if (!(error instanceof CodecError)) throw error;
        this.#world.log.warn({ from, problem: error.message }, "dropped a malformed frame");
      }
    }
  }

  #onPeerUp(peer: NodeId): void {
    this.#world.log.debug({ peer }, "peer up");
    if (this.#running === null) return;
    this.#running.onPeerUp(peer);
    this.#commitToVersion(this.#running);
  }

  #onPeerDown(peer: NodeId): void {
    this.#world.log.debug({ peer }, "peer down");
    this.#running?.onPeerDown(peer);
  }

  /** Two processes that vote and acknowledge as one node would break what the protocols promise: this one has to go. */
  #onSupplanted(peer: NodeId): void {
    const by = this.#table.catalog.nodes.find(({ id }) => id === peer)?.name ?? `node ${peer}`;
    this.#onFatal(
      new Error(
        `another process runs as node ${this.#identity.name}, and ${by} talks to that one. ` +
          "Two data directories must not be copies of each other: give this node an empty one and a name of its own.",
      ),
    );
  }

  /** Not before a linearizable read: what this node says of the shards there are has to be true. */
  #tellHoldings(...[name, id, answer]: Parameters<TellHoldings>): void {
    const running = this.#running;
    const refuse = (reason: string): void => answer({ ok: false, reason });
    if (running === null || this.#trouble.isDamaged || !this.#catalogCurrent) {
      refuse(`${this.#identity.name} is not ready itself`);
      return;
    }
    running.readCatalog((isCurrent) => {
      if (!isCurrent || running !== this.#running) {
        refuse("the system group has no leader");
        return;
      }
      const { catalog } = this.#table;
      const asker = catalog.nodes.find((node) => (id === null ? node.name === name : node.id === id));
      if (asker === undefined) {
        const reason = `The cluster does not know this directory any more: ${name} was removed, or another directory has taken its place. To join again, start with an empty one.`;
        answer({ ok: false, reason, expelled: true });
      } else if (id === null && this.#transport.isUp(asker.id)) refuse(`another ${name} is up`);
      else
        answer(holdingsFor(asker.id, running.identity.node, catalog, (group) => running.replicas.get(group)));
    });
  }

  /** Ends everything that uses the data directory. The doors stay open, and say what is waited for. */
  #stopServing(done: () => void): void {
    const running = this.#running;
    if (running === null) {
      done();
      return;
    }
    this.#running = null;
    this.#ready = false;
    this.#catalogCurrent = false;
    running.stop();
    this.#world.clock.defer(() => {
      this.#transport.forgetIdentity();
      running.state.close(() => running.log.close(() => done()));
    });
  }

  /** Everything that should be here is: what was damaged is not needed any more. */
  #finishHealing({ identity: { node: self }, replicas }: Running): void {
    if (!this.#ready || this.#identity.damaged === undefined) return;
    const { groups, systemVoters } = this.#table.catalog;
    const isBack =
      groups.every((group) => !group.replicas.includes(self) || group.settled.includes(self)) &&
      (!systemVoters.includes(self) ||
        replicas.ordered(SYSTEM_GROUP)?.configuration.voters.includes(self) === true);
    if (!isBack) return;
    this.#healing.finish(this.#identity, () =>
      this.#world.log.info({}, "all data was copied from the other nodes: removing the damaged files"),
    );
  }

  #sweep(running: Running): void {
    if (this.#closing || running !== this.#running) return;
    const { identity, peers, replicas, router } = running;
    if (running.state.isStuck && !running.space.isLow && this.#trouble.problem === null) {
      this.#reopenStorage(identity);
      return;
    }
    for (const replica of replicas.all()) replica.sweep();
    router.sweep();
    running.quarantine.sweep();
    this.#report.obstacle();
    this.#fencing.sweep();
    this.#finishHealing(running);
    this.#commitToVersion(running);
    const { compareEvery, compareLoad } = this.#options.integrity;
    running.comparisons.tend(replicas.all(), compareEvery, compareLoad / 100);
    this.#leaderlessSweeps = replicas.ordered(SYSTEM_GROUP)?.leader === null ? this.#leaderlessSweeps + 1 : 0;
    if (this.#leaderlessSweeps >= 2) peers.askWhoIsThere();
    running.tellLoad(this.#report.storageTrouble() !== null);
    const { clock } = this.#world;
    clock.setTimer(untilNextPeriod(SWEEP_REPLICAS_MS, clock.wall()), () => this.#sweep(running));
  }

  // Requests -----------------------------------------------------------------------------------------------------

  execute(call: CommandCall, options: CallOptions, done: ReplyCallback): void {
    const { woken } = this.#blocked;
    if (runsAsScript(call.spec, call.args)) this.#scripts.execute(call, options, done);
    else if (woken.precede(call))
      woken.after(call, this.#requests.execute.bind(this.#requests, call, options, done));
    else this.#requests.execute(call, options, done);
  }

  executeOn(group: GroupId, call: CommandCall, options: CallOptions, done: ReplyCallback): void {
    this.#requests.executeOn(group, call, options, done);
  }

  transaction(
    calls: readonly CommandCall[],
    watched: readonly WatchedKey[],
    options: CallOptions,
    done: ReplyCallback,
  ): void {
    if (calls.every(({ spec, args }) => !runsAsScript(spec, args)))
      this.#requests.transaction(calls, watched, options, done);
    else this.#scripts.transaction(calls, watched, options, done);
  }

  block(...call: Parameters<KvorumNode["block"]>): () => void {
    return this.#blocked.block(...call);
  }

  watch(group: GroupId, options: WatchOptions, listener: WatchListener): WatchHandle {
    return this.#watches.watch(group, options, listener);
  }

  tellWatchers(): void {
    this.#watches.deliverDue();
  }

  #refusesWatches(): { readonly error: ErrorCode; readonly detail: string } | null {
    if (this.#closing) return { error: "closing", detail: "" };
    if (this.#running !== null && this.#catalogCurrent) return null;
    return { error: "no-leader", detail: `The node is starting: waiting for ${this.#waiting?.reason}.` };
  }

  /** Null where there is no replica that has a state and works: then another node is asked. */
  #historyOf(group: GroupId): History | null {
    if (this.#table.isExternal(group)) return this.#running?.external.history(group) ?? null;
    const replica = this.#running?.replicas.get(group);
    if (replica?.kind !== "ordered" || replica.failure !== null || replica.appliedIndex === 0) return null;
    return replica.applier instanceof ShardApplier ? replica.applier.history : null;
  }

  admin(request: AdminRequest, done: (result: AdminResult) => void): void {
    const running = this.#running;
    if (running === null || !this.#catalogCurrent || this.#closing) {
      const reason = this.#closing
        ? "the node is shutting down"
        : `the node waits for ${this.#waiting?.reason}`;
      done({ ok: false, code: "no-leader", message: `Not ready: ${reason}.` });
      return;
    }
    if (request.type === "verify") this.#verify(running, request.group, done);
    else if (request.type === "transaction-settle") settle(this.#requests, request.group, request.id, done);
    else running.administration.execute(request, done);
  }

  #verify(
    { comparisons, identity, replicas, router }: Running,
    group: GroupId,
    done: (result: AdminResult) => void,
  ): void {
    const shard = this.#table.group(group);
    if (shard === undefined) {
      done({
        ok: false,
        code: "bad-request",
        message: `There is no group ${group} (kvorum status lists them).`,
      });
      return;
    }
    const isUp = (node: NodeId): boolean => node === identity.node || this.#transport.isUp(node);
    const through =
      this.#table.isLeaderless(group) || !replicas.get(group)
        ? shard.replicas.find(isUp)
        : router.leaderOf(group);
    if (through === undefined || through === null) {
      done({
        ok: false,
        code: "no-leader",
        message: `Nobody can compare group ${group} now: it has no leader.`,
      });
      return;
    }
    comparisons.verify(group, through, 1, (verification) => {
      const detail = verification.equal ? "all replicas are equal" : "not all replicas are known to be equal";
      done({ ok: true, detail, verification });
    });
  }

  // Telling ------------------------------------------------------------------------------------------------------

  /** The group of a key's shard; null while there are no keyspaces. */
  groupOfKey(key: Uint8Array): GroupId | null {
    const keyspace = this.#table.keyspaceOfKey(key);
    return keyspace === undefined ? null : this.#table.groupOfKey(keyspace, key);
  }

  keyspaceOfKey(key: Uint8Array): string | null {
    return this.#table.keyspaceOfKey(key)?.name ?? null;
  }

  keyspaceSpec(key: Uint8Array): KeyspaceSpec | null {
    return this.#table.keyspaceOfKey(key) ?? null;
  }

  get backup(): BackupAccess | null {
    return this.#running && backupAccess(this.#requests, this.#running, this.#table.catalog);
  }

  users(): readonly CatalogUser[] {
    return this.#table.catalog.users;
  }

  shards(): readonly ShardInfo[] {
    return this.#report.shards();
  }

  leaderOf(group: GroupId): NodeId | null {
    return this.#running?.router.leaderOf(group) ?? null;
  }

  redirect(group: GroupId): NodeId | null {
    return this.#running?.router.redirect(group) ?? null;
  }

  keyspaces(): readonly KeyspaceInfo[] {
    return this.#report.keyspaces();
  }

  whenReady(callback: () => void): void {
    if (this.#ready) callback();
    else this.#readyCallbacks.push(callback);
  }

  /** For the playground, which looks into the replicas. */
  get running(): Running | null {
    return this.#running;
  }

  get ready(): boolean {
    return this.#ready && !this.#closing;
  }

  measuredLegs(name: string): MeasuredLegs | null {
    return this.#report.measuredLegs(name);
  }

  leaderships(groups: readonly GroupId[], done: (leaderships: readonly LeadershipInfo[]) => void): void {
    if (this.#running === null || this.#closing) done([]);
    else this.#running.administration.leaderships(groups, done);
  }

  timesAlone(groups: readonly GroupId[], done: (times: readonly TimeAlone[]) => void): void {
    if (this.#running === null || this.#closing) done([]);
    else this.#running.administration.timesAlone(groups, done);
  }

  status(): NodeStatus {
    return this.#report.status();
  }

  nodes(): readonly NodeInfo[] {
    return this.#report.nodes();
  }

  members(): MembershipInfo {
    return this.#report.members();
  }

  metrics(): NodeMetrics {
    return this.#report.metrics();
  }

  get takesTraces(): boolean {
    return this.#table.takesTraces;
  }

  takeVitals(): Vitals {
    return this.#report.takeVitals();
  }

  /** Those of `metrics` that count no replicas: cheap. */
  gauges(): Readonly<Record<string, number>> {
    return this.#report.gauges();
  }

  // Ending -------------------------------------------------------------------------------------------------------

  close(done: () => void): void {
    if (this.#closing) {
      done();
      return;
    }
    this.#blocked.close();
    const running = this.#running;
    if (running === null) {
      this.#closing = true;
      this.#formation.close();
      this.#healing.close();
      this.channels.close();
      this.#requests.deadlines.stop();
      this.#transport.close(done);
      return;
    }
    running.controller.stop();
    running.loop.schedule();
    const isUp = (node: NodeId): boolean => this.#transport.isUp(node);
    handOverEverything([...running.replicas.all()], running.views, isUp, this.#world.clock, () => {
      this.#closing = true;
      this.#formation.close();
      this.#healing.close();
      this.#requests.deadlines.stop();
      this.#watches.closeAll();
      this.channels.close();
      running.stop();
      this.#world.clock.defer(() => {
        this.#transport.close(() => running.state.close(() => running.log.close(() => done())));
      });
    });
  }
}
