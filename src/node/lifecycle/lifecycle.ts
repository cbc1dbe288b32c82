/**
 * How a node starts, starts anew after damage, and stops.
 *
 * Start: directory -> peers can call -> identity (found or join a cluster) -> log and store recovered ->
 * replicas -> catalog current -> cluster version at the floor -> ready.
 * Each step says what it waits for.
 */
import { untilNextPeriod } from "../../core/algorithms/periods.ts";
import { InvariantError } from "../../core/assert.ts";
import { CodecError } from "../../core/bytes.ts";
import { type NodeId, SYSTEM_GROUP } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { plural } from "../../core/text/plural.ts";
import { type Address, DiskError, type PeerIdentity, type World } from "../../core/world.ts";
import { checkIdentity } from "../../io/storage/identity.ts";
import { floorOf, floorWaitOf } from "../catalog/floor.ts";
import { KnownUsers } from "../catalog/known-users.ts";
import { RoutingTable } from "../catalog/routing-table.ts";
import { type Catalog, committedVersion } from "../catalog/state.ts";
import { Formation } from "../cluster/formation.ts";
import { Healing } from "../cluster/healing.ts";
import type { EstablishedIdentity, Identity } from "../cluster/identity.ts";
import { saveIdentity } from "../cluster/identity.ts";
import { type MissingStep, missingStep } from "../cluster/safeguards.ts";
import type { StartupContext } from "../cluster/startup-context.ts";
import { Marks } from "../replicas/rollback/marks.ts";
import { removeBallast } from "../replicas/storage/ballast.ts";
import { type OpenStorage, openStorage } from "../replicas/storage/open-storage.ts";
import type { Report } from "../report/report.ts";
import { decideJoin, tellHoldings } from "./admission.ts";
import { Announcer } from "./announcer.ts";
import { Claims } from "./claims.ts";
import { ClosedKeyNotices } from "./closed-key-notices.ts";
import { Fencing } from "./fencing.ts";
import { checkOldFounder } from "./old-founder.ts";
import { Removal } from "./removal.ts";
import { RollbackCheck } from "./rollback-check.ts";
import type { RunningHost, NodeParts } from "../running/host.ts";
import type { NodeState } from "../running/node-state.ts";
import { Running } from "../running/running.ts";
import { StorageFaults } from "./storage-faults.ts";

const SWEEP_MS = 1000;
const REOPEN_WHILE_LOW_MS = 15_000;
const CURRENT_RETRY_MS = 100;

export class Lifecycle {
  readonly formation: Formation;
  readonly users: KnownUsers;
  readonly #state: NodeState;
  readonly #parts: NodeParts;
  readonly #report: Report;
  readonly #onFatal: (error: Error) => void;
  readonly #world: World;
  readonly #fencing: Fencing;
  readonly #healing: Healing;
  readonly #claims: Claims;
  readonly #removal: Removal;
  readonly #closedKeys: ClosedKeyNotices;
  readonly #startup: StartupContext;
  readonly #announcer: Announcer;
  readonly #faults: StorageFaults;
  readonly #readyCallbacks: (() => void)[] = [];
  /** While the storage is being opened or closed: what a closing node does once that has ended. */
  #afterStorage: (() => void)[] | null = null;
  /** While the storage is open and waits for its check: ends that, and closes it. */
  #cancelCheck: (() => void) | null = null;
  /** A peer has told the running node that its directory is an old copy. */
  #isRolledBack = false;
  /** The catalog is current, and every shard that this node knows of can be served. */
  #hasCaughtUp = false;
  #ready = false;
  #runningSince: Millis = 0;
  #leaderlessSweeps = 0;
  #reopenedAt = -Infinity;

  constructor(state: NodeState, parts: NodeParts, report: Report, onFatal: (error: Error) => void) {
    const { world, options, transport } = parts;
    const { clock, random, disk, log: logger } = world;
    this.#state = state;
    this.#parts = parts;
    this.#report = report;
    this.#onFatal = onFatal;
    this.#world = world;
    this.users = new KnownUsers(state);
    this.#announcer = new Announcer(state, (news, done) => this.#note(news, done));
    const startup: StartupContext = {
      clock,
      random,
      logger,
      disk,
      transport,
      identity: () => state.identity,
      catalog: () => state.table.catalog,
      save: (next, done) => this.#saveIdentity(next, done),
      waitingFor: (reason) => this.#waitFor(reason),
      release: (done) => this.#stopServing(done),
      failed: (error) => this.#faults.failed(error),
      onUsersReported: () => this.users.onReported(),
      onFatal,
    };
    this.#startup = startup;
    this.#fencing = new Fencing(startup, state);
    this.formation = new Formation(startup, this.#fencing, options, (identity) =>
      this.#openStorage(identity),
    );
    this.#healing = new Healing(startup, this.formation);
    this.#claims = new Claims(startup, state, options, this.formation, this.#healing);
    this.#removal = new Removal(startup, state, options, this.formation, this.#healing);
    this.#closedKeys = new ClosedKeyNotices(state, parts.inquiries);
    this.#faults = new StorageFaults(startup, state, options, this.formation, this.#healing);
  }

  // Starting ------------------------------------------------------------------------------------------------

  #waitFor(reason: string): void {
    if (this.#state.waiting?.reason === reason) return;
    this.#state.waiting = { reason, since: this.#world.clock.now() };
    this.#world.log.info({ reason }, "waiting");
  }

  begin(identity: Identity): void {
    const { unreadable } = identity;
    const foreign = checkIdentity(identity, { name: identity.name, cluster: this.#parts.options.clusterId });
    if (foreign !== null) this.#world.clock.defer(() => this.#onFatal(foreign));
    else if (unreadable === undefined)
      this.#healing.setAside(identity, (empty) => this.formation.start(empty));
    else this.#world.clock.defer(() => this.#faults.failed(unreadable));
  }

  #saveIdentity(identity: Identity, done: () => void): void {
    saveIdentity(this.#world.disk, identity, (error) => {
      if (error?.kind === "full") this.#faults.awaitRoom(error, () => this.#saveIdentity(identity, done));
      else if (error?.kind === "descriptors") this.#retryLater(() => this.#saveIdentity(identity, done));
      else if (error !== null) {
        this.#faults.failed(error);
      } else {
        this.#state.identity = identity;
        done();
      }
    });
  }

  #retryLater(again: () => void): void {
    this.#waitFor("free file descriptors");
    this.#world.clock.setTimer(SWEEP_MS, () => {
      if (!this.#state.closing) again();
    });
  }

  /** Keeps `close` from finishing until the returned function is called. */
  #delayClose(): () => void {
    const waiting: (() => void)[] = (this.#afterStorage = []);
    return () => {
      if (this.#afterStorage === waiting) this.#afterStorage = null;
      for (const next of waiting.splice(0)) next();
    };
  }

  #openStorage(identity: EstablishedIdentity): void {
    if (this.#state.closing) return;
    const { instance } = identity;
    const ended = this.#delayClose();
    openStorage(
      {
        world: this.#world,
        instance,
        hasServed: identity.served === true,
        limits: this.#parts.options.limits,
        waitFor: (reason) => this.#waitFor(reason),
        onPressure: (groups) => this.#state.running?.checkpoint(groups),
        onFlushed: (group, index) => this.#state.running?.compact(group, index),
        onFailed: (error) => {
          if (this.#cancelCheck !== null) {
            this.#afterStorage!.push(() => this.#faults.storageFailed(error, instance));
            this.#cancelCheck();
            return;
          }
          ended();
          // The directory is no longer this node's. Its next start meets the same fault.
          if (this.#state.closing && this.#state.running === null) return;
          if (error.kind === "full" && this.#state.running === null) {
            const { disk, log } = this.#world;
            removeBallast(disk, log, () => this.#faults.awaitRoom(error, () => this.#openStorage(identity)));
          } else this.#faults.storageFailed(error, instance);
        },
      },
      (storage) => this.#checkAndRun(identity, storage, ended),
    );
  }

  /** Runs unless the directory is an old copy. `ended`: the storage is in use, or closed again. */
  #checkAndRun(identity: EstablishedIdentity, storage: OpenStorage, ended: () => void): void {
    const { options } = this.#parts;
    const marks = new Marks(
      identity.node,
      storage.recovered.marks,
      options.directoryCreatedAt?.() ?? null,
      options.driveId?.(),
    );
    const directory = { identity, marks, catalog: storage.catalog, isRolledBack: this.#isRolledBack };
    this.#isRolledBack = false;
    const close = (): void => {
      this.#cancelCheck = null;
      storage.state.close(() => storage.log.close(ended));
    };
    const run = (): void => {
      this.#cancelCheck = null;
      ended();
      this.#run(identity, storage, marks);
    };
    const heal = (damage: DiskError, others: readonly Address[]): void => {
      this.#afterStorage!.push(() => this.#faults.foundRolledBack(damage, others));
      close();
    };
    const end = ({ host, port }: Address): void => {
      this.#afterStorage!.push(() => this.#endAsDuplicate(`at ${host}:${port}`));
      close();
    };
    if (this.#state.closing) return close();
    const missing = this.#missingStep(identity, storage.catalog);
    if (missing !== null) {
      this.#afterStorage!.push(() => this.#onFatal(missing));
      return close();
    }
    if (identity.served !== true && !directory.isRolledBack) return run();
    const check = new RollbackCheck(this.#startup, this.formation, options, directory, { run, heal, end });
    this.#cancelCheck = () => {
      check.cancel();
      close();
    };
    check.start();
  }

  #missingStep({ cluster }: EstablishedIdentity, { nodes, users }: Catalog): MissingStep | null {
    const { safeguards } = this.#parts.options;
    return missingStep(safeguards, { id: cluster, members: nodes, hasUsers: users.length > 0 });
  }

  #onRolledBack(): void {
    if (this.#state.catalogCurrent) this.#report.onServedFromOldCopy();
    this.#isRolledBack = this.#startAnew("the other nodes, since the data directory is an older copy");
  }

  /** As after a restart of the process. Returns whether it does. */
  #startAnew(waitsFor: string): boolean {
    // A damaged node has stopped its replicas, and gives its directory up anyway.
    if (this.#state.isDamaged || this.#faults.isReopening) return false;
    this.#waitFor(waitsFor);
    this.#stopServing(() => this.formation.start(this.#state.identity));
    return true;
  }

  /**
   * Whether a state store that stopped on a full disk may be opened anew. That must also happen below the
   * reserve, or deletions would never reach the store; but seldom, as it may fail again at once.
   */
  #mayReopen({ space, storage }: Running): boolean {
    if (!space.isLow) return true;
    const hasRested = this.#world.clock.now() - this.#reopenedAt > REOPEN_WHILE_LOW_MS;
    return hasRested && (space.free ?? 0) > storage.sizes.ballastBytes / 2;
  }

  /** What was acknowledged is in the log, which is read again. */
  #reopenStorage(identity: EstablishedIdentity): void {
    this.#reopenedAt = this.#world.clock.now();
    this.#world.log.warn({}, "the disk has room again: the state store, which had failed, is opened anew");
    this.#waitFor("the state store to be opened anew");
    this.#stopServing(() => this.formation.start(identity));
  }

  #run(identity: EstablishedIdentity, storage: OpenStorage, marks: Marks): void {
    const running = new Running(this.#runningHost(identity), identity, storage, marks);
    this.#state.running = running;
    this.#runningSince = this.#world.clock.now();
    this.#closedKeys.forget();
    this.#faults.onOpened();
    this.formation.tellHoldings = (...question) => tellHoldings(this.#state, ...question);
    this.formation.decideJoin = (...question) => decideJoin(running, ...question);
    try {
      running.start();
    } catch (error) {
      // Replicas read the catalog and their open transactions as they are opened.
      if (error instanceof DiskError) {
        this.#faults.storageFailed(error, identity.instance);
        return;
      }
      if (!(error instanceof InvariantError || error instanceof CodecError)) throw error;
      // Each record is intact, but they are inconsistent. Treat that as damage.
      this.#faults.failed(
        new DiskError("corrupt", "log", `its records contradict each other: ${error.message}`),
      );
      return;
    }
    this.#parts.requests.deadlines.start();
    this.#sweep(running);
    this.#waitFor(this.#state.floorWait?.reason ?? "a majority of the system group");
    this.#reorderViews(running, marks);
  }

  /** An old copy opens its shards with views only once the nodes with newer data come first in them. */
  #reorderViews(running: Running, marks: Marks): void {
    if (running !== this.#state.running || this.#state.closing) return;
    if (marks.outdated === undefined) return this.#becomeCurrent(running);
    running.administration.change({ type: "views-outdated", nodes: marks.outdated }, ({ ok }) => {
      if (ok) marks.outdated = undefined;
      this.#world.clock.setTimer(CURRENT_RETRY_MS, () => this.#reorderViews(running, marks));
    });
  }

  #runningHost({ instance }: EstablishedIdentity): RunningHost {
    return {
      formation: this.formation,
      ...this.#parts,
      counters: this.#report.counters,
      table: () => this.#state.table,
      isCatalogCurrent: () => this.#state.catalogCurrent,
      isHealing: () => this.#state.identity.damaged !== undefined,
      onCatalog: (catalog) => this.#onCatalog(catalog),
      storageFailed: (error) => this.#faults.storageFailed(error, instance),
      foundWrong: (problem) => this.#faults.foundWrong(problem),
      onRolledBack: () => this.#onRolledBack(),
      onLossAccepted: () => this.#startAnew("its replicas to restart, as a peer goes on from an old copy"),
      onDoubt: (group, problem) => this.#report.onDoubt(group, problem),
      onDeleted: (replica) => this.#report.gone.add(replica),
    };
  }

  #becomeCurrent(running: Running): void {
    if (running !== this.#state.running || this.#state.closing) return;
    running.administration.readCatalog((isCurrent) => {
      if (running !== this.#state.running) return;
      if (!isCurrent) {
        this.#world.clock.setTimer(CURRENT_RETRY_MS, () => this.#becomeCurrent(running));
        return;
      }
      const serve = (): void => {
        if (running !== this.#state.running) return;
        this.#state.catalogCurrent = true;
        this.#onCatalog(this.#state.table.catalog);
        this.#announcer.announceAddresses(running);
        this.#announcer.commitToVersion(running);
        this.#checkReady();
      };
      const hasUsers = this.#state.table.catalog.users.length > 0;
      // Record that the node has served, so that a later loss of the directory's other contents is detected.
      if (this.#state.identity.served !== true)
        return this.#note({ served: true, ...(hasUsers && { hasUsers }) }, serve);
      checkOldFounder(running, this.#parts.inquiries, (missing) => {
        if (this.#state.closing) return;
        if (missing === null) serve();
        else this.#onFatal(missing);
      });
    });
  }

  /** Adds to the identity. On a full disk, or without descriptors, it is left to the next time. */
  #note(news: Pick<Identity, "served" | "peerVersion" | "hasUsers">, done: () => void): void {
    const noted: Identity = { ...this.#state.identity, ...news };
    saveIdentity(this.#world.disk, noted, (error) => {
      if (error === null) this.#state.identity = noted;
      else if (error.kind !== "full" && error.kind !== "descriptors") {
        this.#faults.failed(error);
        return;
      }
      done();
    });
  }

  /** Also the reason for which the node waits, as long as it has one. */
  #noteFloorWait(): void {
    const { running, table, identity, catalogCurrent, floorWait: before } = this.#state;
    if (running === null) return;
    const { options, transport } = this.#parts;
    const { catalog } = table;
    // A catalog that is still being replayed may be an early one of a cluster that has long been upgraded.
    const isKnown = catalogCurrent ? catalog.version > 0 : committedVersion(identity) < floorOf(options);
    const members = catalog.version > 0 ? catalog.nodes : identity.members;
    this.#state.floorWait =
      isKnown && running.context.isBelowFloor()
        ? floorWaitOf(
            members.filter(({ id }) => id !== identity.node),
            transport,
            this.#world.clock.now() - this.#runningSince,
          )
        : null;
    if (this.#state.floorWait !== null) this.#waitFor(this.#state.floorWait.reason);
    else if (before !== null && !catalogCurrent) this.#waitFor("a majority of the system group");
  }

  #checkReady(): void {
    if (this.#ready || !this.#state.catalogCurrent || this.#state.closing || this.#state.running === null)
      return;
    const { catalog } = this.#state.table;
    const leaderless = catalog.groups.filter((group) => this.#state.running?.replicas.isWaiting(group.id));
    this.#hasCaughtUp = catalog.keyspaces.length > 0 && leaderless.length === 0;
    if (this.#hasCaughtUp && this.#state.floorWait === null) {
      this.#ready = true;
      this.#state.waiting = null;
      for (const callback of this.#readyCallbacks.splice(0)) callback();
      return;
    }
    if (this.#state.floorWait === null)
      this.#waitFor(
        catalog.keyspaces.length === 0
          ? "the system group's leader to create the default keyspace"
          : `${leaderless.length} of ${plural(catalog.groups.length, "shard")} to elect a leader or to catch up`,
      );
    this.#world.clock.setTimer(CURRENT_RETRY_MS, () => this.#checkReady());
  }

  whenReady(callback: () => void): void {
    if (this.#ready) callback();
    else this.#readyCallbacks.push(callback);
  }

  get ready(): boolean {
    return this.#ready && !this.#state.closing;
  }

  // Events --------------------------------------------------------------------------------------------------

  #onCatalog(catalog: Catalog): void {
    this.#state.table = new RoutingTable(catalog, this.#closedKeys.follow(catalog));
    this.users.follow(catalog);
    const running = this.#state.running;
    if (running === null) return;
    // The change was in the log alone, or came through a node with other options. A new directory replays the past.
    const missing = this.#state.identity.served === true && this.#missingStep(running.identity, catalog);
    if (missing) this.#world.clock.defer(() => this.#onFatal(missing));
    this.#noteFloorWait();
    running.onCatalog(catalog);
    // Deliver every catalog state in order, so that no view is skipped.
    if (catalog.channels.epoch > 0)
      this.#world.clock.defer(() => this.#parts.channels.follow(catalog.channels));
    if (!this.#state.catalogCurrent) return;
    // Deferred, because opening and deleting replicas must not happen within a step of the system group.
    this.#world.clock.defer(() => {
      if (this.#state.closing || running !== this.#state.running) return;
      const { catalog } = this.#state.table;
      this.#announcer.noteUsers();
      running.follow(catalog);
      this.#parts.onCatalogChange();
    });
  }

  onFrames(from: NodeId, frames: readonly Uint8Array[]): void {
    const running = this.#state.running;
    if (running === null || this.#state.closing) return;
    running.context.roundTrips.onFrames(from);
    for (const bytes of frames) {
      if (running !== this.#state.running) return;
      try {
        running.onFrame(from, bytes);
      } catch (error) {
        if (!(error instanceof CodecError)) throw error;
        this.#world.log.warn({ from, problem: error.message }, "dropped a malformed frame");
      }
    }
  }

  onPeerUp(peer: NodeId): void {
    this.#world.log.debug({ peer }, "peer up");
    if (this.#state.running === null) return;
    this.#fencing.onPeerUp();
    this.#closedKeys.onPeerUp(peer);
    this.#noteFloorWait();
    this.#state.running.onPeerUp(peer);
    this.#announcer.commitToVersion(this.#state.running);
  }

  /** A node that is no peer expects that member at this address. */
  onSought(member: PeerIdentity, by: Address): void {
    this.formation.onSought(member, by);
    this.#claims.onSought(member, by);
  }

  onPeerDown(peer: NodeId): void {
    this.#world.log.debug({ peer }, "peer down");
    this.#state.running?.onPeerDown(peer);
  }

  /**
   * Another process runs as this node. Two that vote and acknowledge under one id break safety, so this one
   * stops.
   */
  onSupplanted(peer: NodeId): void {
    const by = this.#state.table.catalog.nodes.find(({ id }) => id === peer)?.name ?? `node ${peer}`;
    this.#endAsDuplicate(`and ${by} talks to that one`);
  }

  #endAsDuplicate(evidence: string): void {
    this.#onFatal(
      new Error(
        `another process runs as node ${this.#state.identity.name}, ${evidence}. ` +
          "Two data directories must not be copies of each other: give this node an empty one and a name of its own.",
      ),
    );
  }

  /**
   * Stops everything that uses the data directory. The endpoints stay open and report what the node waits
   * for.
   */
  #stopServing(done: () => void): void {
    const running = this.#state.running;
    if (running === null) {
      done();
      return;
    }
    this.#state.running = null;
    this.#hasCaughtUp = false;
    this.#ready = false;
    this.#state.floorWait = null;
    this.#state.catalogCurrent = false;
    running.stop();
    const ended = this.#delayClose();
    this.#world.clock.defer(() => {
      this.#parts.transport.forgetIdentity();
      running.closeStorage(() => {
        ended();
        done();
      });
    });
  }

  /** Removes the damaged contents once all replicas that belong here are restored. */
  #finishHealing(running: Running): void {
    const { replicas } = running;
    const self = running.identity.node;
    if (!this.#hasCaughtUp || this.#state.identity.damaged === undefined) return;
    const { groups, systemVoters } = this.#state.table.catalog;
    const isBack =
      groups.every((group) => !group.replicas.includes(self) || group.settled.includes(self)) &&
      (!systemVoters.includes(self) ||
        replicas.ordered(SYSTEM_GROUP)?.configuration.voters.includes(self) === true);
    // The catalog is not enough: with a short log, a leader counts a replica as caught up before it answers.
    if (!isBack || groups.some(({ id }) => replicas.isWaiting(id))) return;
    this.#healing.finish(this.#state.identity, () => {
      this.#world.log.info({}, "all data was copied from the other nodes: removing the damaged files");
      if (running === this.#state.running) running.onRepaired();
    });
  }

  #sweep(running: Running): void {
    if (this.#state.closing || running !== this.#state.running) return;
    if (this.#faults.isReopening) return;
    const { identity, replicas, storage } = running;
    if (storage.state.isStuck && this.#mayReopen(running) && this.#state.storageProblem === null) {
      this.#reopenStorage(identity);
      return;
    }
    this.#noteFloorWait();
    running.sweep();
    // Keeps the duration of an obstacle current, also while nobody asks for the status.
    this.#report.obstacle();
    this.#fencing.sweep();
    this.#claims.sweep();
    this.#finishHealing(running);
    this.#announcer.commitToVersion(running);
    this.#announcer.noteUsers();
    running.compareReplicas();
    this.#leaderlessSweeps = replicas.ordered(SYSTEM_GROUP)?.leader === null ? this.#leaderlessSweeps + 1 : 0;
    if (this.#leaderlessSweeps >= 2) running.seekMembers();
    this.#removal.sweep(running);
    running.tellLoad(this.#report.storageTrouble() !== null);
    const { clock } = this.#world;
    clock.setTimer(untilNextPeriod(SWEEP_MS, clock.wall()), () => this.#sweep(running));
  }

  // Ending --------------------------------------------------------------------------------------------------

  close(done: () => void): void {
    if (this.#state.closing) {
      done();
      return;
    }
    const running = this.#state.running;
    if (running === null) {
      this.#state.closing = true;
      this.#cancelCheck?.();
      this.formation.close();
      this.#healing.close();
      this.#parts.channels.close();
      this.#parts.relay.close();
      this.#parts.requests.deadlines.stop();
      // The directory is released after `done`, so opening or closing the storage has to end first.
      this.#parts.transport.close(() =>
        this.#afterStorage === null ? done() : this.#afterStorage.push(done),
      );
      return;
    }
    running.handOver(() => {
      this.#state.closing = true;
      this.formation.close();
      this.#healing.close();
      this.#parts.requests.deadlines.stop();
      this.#parts.watches.closeAll();
      this.#parts.channels.close();
      this.#parts.relay.close();
      running.stop();
      this.#world.clock.defer(() => {
        this.#parts.transport.close(() => running.closeStorage(done));
      });
    });
  }
}
