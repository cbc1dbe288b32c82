/**
 * The node as its callers see it: one data directory, one identity, its replicas, and routing to all others.
 */
import type { FasterNodes } from "../api/transport.ts";
import type { AdminRequest, AdminResult } from "../api/admin.ts";
import type { KeyspaceInfo, KeyspaceSpec, ShardInfo } from "../api/keyspaces.ts";
import type { LeadershipInfo, MembershipInfo, NodeInfo, NodeStatus } from "../api/status.ts";
import type { WatchHandle, WatchListener, WatchOptions } from "../api/watch.ts";
import { invariant } from "../core/assert.ts";
import type { GroupId, NodeId } from "../core/ids.ts";
import { keyspaceOfDatabase } from "../core/keys/databases.ts";
import type { Millis } from "../core/replication/machine.ts";
import type { TimeAlone } from "../core/replication/ordered.ts";
import type { Failure } from "../core/reply.ts";
import type { World } from "../core/world.ts";
import type { CommandCall } from "../data/engine/contract.ts";
import type { DatabaseCall, DatabaseWatch } from "../data/engine/database-call.ts";
import { runsAsScript } from "../data/engine/state/scope.ts";
import type {
  CallOptions,
  CatalogReader,
  KvorumNode,
  MeasuredLegs,
  NodeMetrics,
  ReplyCallback,
} from "./api.ts";
import { floorRefusal } from "./catalog/floor.ts";
import type { UsersKnowledge } from "./catalog/known-users.ts";
import { CATALOG_BEHIND, namesUnknown, NodeCatalogReader } from "./requests/catalog-reader.ts";
import { RoutingTable } from "./catalog/routing-table.ts";
import { type CatalogUser, EMPTY_CATALOG } from "./catalog/state.ts";
import type { BackupAccess } from "./cluster/backup/access.ts";
import { ClusterClock } from "./cluster/cluster-clock.ts";
import type { Identity } from "./cluster/identity.ts";
import { Loads } from "./network/peers/loads.ts";
import { Lifecycle } from "./lifecycle/lifecycle.ts";
import { openWatches } from "./lifecycle/open-watches.ts";
import { backupAccess } from "./running/backup-access.ts";
import type { NodeParts } from "./running/host.ts";
import type { NodeState } from "./running/node-state.ts";
import type { Running } from "./running/running.ts";
import { DISK_HANGS, PrefixRouting } from "./moving/prefixes/routing.ts";
import { CallRelay } from "./network/call-relay/call-relay.ts";
import { Channels } from "./network/channels/channels.ts";
import { MeshTransport } from "./network/mesh/mesh-transport.ts";
import { Inquiries } from "./network/peers/inquiries.ts";
import type { NodeOptions } from "./options.ts";
import { LostFiles } from "./replicas/log/lost-files.ts";
import { Report, type Vitals } from "./report/report.ts";
import { BlockedCalls } from "./requests/blocked-calls.ts";
import { serveAnnouncements } from "./moving/prefixes/announcing.ts";
import { Requests } from "./requests/requests.ts";
import { executeOnSeveralKeys, namesSeveralKeys, type SeveralKeysHost } from "./requests/several-keys.ts";
import { ShardOutbox } from "./network/channels/outbox.ts";
import { LoggedMessages } from "./requests/logged-messages.ts";
import { Scripts } from "./requests/scripts.ts";
import { settle } from "./requests/transactions/settle.ts";
import type { Watches } from "./requests/watches.ts";

export class Node implements KvorumNode {
  readonly #state: Readonly<NodeState>;
  readonly #lifecycle: Lifecycle;
  readonly #requests: Requests;
  readonly #prefixes: PrefixRouting;
  readonly #byShard: SeveralKeysHost = {
    table: () => this.#state.table,
    metered: (done) => this.#requests.meter.start("read", done),
    groupOfKey: (key, database) => this.groupOfKey(key, database),
    execute: (call, options, done) => this.#prefixes.execute(call, options, done),
    transaction: (calls, watched, options, done) => this.#prefixes.transaction(calls, watched, options, done),
  };
  readonly #scripts: Scripts;
  readonly #messages: LoggedMessages;
  readonly #watches: Watches;
  readonly #blocked: BlockedCalls;
  readonly catalog: CatalogReader;
  readonly channels: Channels;
  readonly relay: CallRelay;
  readonly lost: LostFiles;
  readonly inquiries = new Inquiries({
    self: () => this.#state.identity.node,
    peers: () => this.#state.running?.administration ?? null,
  });
  readonly #report: Report;
  readonly #clock: ClusterClock;

  private constructor(
    machine: World,
    options: NodeOptions,
    transport: MeshTransport,
    identity: Identity,
    onFatal: (error: Error) => void,
  ) {
    const clusterClock = new ClusterClock(
      machine.clock,
      machine.log,
      options.maxClockSkew,
      options.plausibleTime,
    );
    const world: World = { ...machine, clock: clusterClock };
    this.#clock = clusterClock;
    this.#state = {
      identity,
      running: null,
      table: new RoutingTable(EMPTY_CATALOG),
      catalogCurrent: false,
      waiting: { reason: "the data directory", since: world.clock.now() },
      floorWait: null,
      closing: false,
      storageProblem: null,
      isDamaged: false,
      unrecoverable: null,
      needsRoom: false,
      isRemoved: false,
      claimedBy: null,
      livePredecessor: null,
    };
    this.#prefixes = new PrefixRouting({
      clock: world.clock,
      requestTimeout: () => this.#requests.defaultTimeout(),
      maxWaiting: options.limits.maxInFlight,
      table: () => this.#state.table,
      execute: (call, given, done, now) => this.#executeOnce(call, given, done, now),
      transaction: (calls, watched, given, done) => this.#transactOnce(calls, watched, given, done),
      askShard: (...asked) => this.#requests.askShard(...asked),
      context: () => this.#state.running?.context,
      isCatalogStuck: () => this.#state.running?.isCatalogStuck === true,
      onNewKeyspace: () => world.clock.defer(() => this.#blocked.followKeys()),
    });
    serveAnnouncements(this.inquiries, this.#prefixes);
    this.#requests = new Requests(world, options, this.#state, (...part) =>
      this.#prefixes.retryPart(...part),
    );
    const catalog = new NodeCatalogReader({
      inquiries: this.inquiries,
      clock: world.clock,
      maxWaiting: options.limits.maxInFlight,
      table: () => this.#state.table,
      roundTrip: () => this.#state.running?.context.roundTrips.farthest ?? 0,
      read: (done) => {
        const { running, catalogCurrent, closing } = this.#state;
        if (running === null || !catalogCurrent || closing) done(false);
        else running.administration.readCatalog(done);
      },
    });
    this.catalog = catalog;
    this.#watches = openWatches(world, options, this.#state, this.#requests, this.catalog);
    const { clock, random, log: logger } = world;
    this.#blocked = new BlockedCalls(this, clock, () => random.next());
    this.lost = new LostFiles(world.disk);
    this.channels = new Channels({
      clock,
      random,
      logger,
      joinTimeout: options.requestTimeout,
      limit: options.limits.maxSubscriptions,
      refusal: () => this.#requests.refuseBelowFloor(),
      teaches: options.teachesBroadcast,
    });
    this.relay = new CallRelay({
      clock,
      random,
      node: this,
      running: () =>
        this.#state.catalogCurrent && !this.#state.closing && this.#state.floorWait === null
          ? (this.#state.running?.context ?? null)
          : null,
    });
    this.#messages = new LoggedMessages(this.#requests, this.channels, () => this.#state.table);
    this.#scripts = new Scripts(
      this.#requests,
      this.channels,
      this.#messages,
      logger,
      () => this.#state.table,
    );
    const parts: NodeParts = {
      world,
      options,
      transport,
      requests: this.#requests,
      prefixes: this.#prefixes,
      watches: this.#watches,
      onCatalogChange: () => catalog.noteChange(),
      channels: this.channels,
      outbox: new ShardOutbox(clock, () => this.channels.sequence),
      relay: this.relay,
      lost: this.lost,
      inquiries: this.inquiries,
      loads: new Loads(options.loopLag),
      clusterClock,
    };
    this.#report = new Report(this.#state, parts);
    this.#lifecycle = new Lifecycle(this.#state, parts, this.#report, onFatal);
  }

  /**
   * Starts a node over its data directory. `done` comes as soon as it listens; `whenReady` says when it
   * serves. `onFatal`: what the directory holds cannot be served from (corruption, a failing disk); the node
   * will never be ready.
   */
  static start(
    world: World,
    options: NodeOptions,
    identity: Identity,
    onFatal: (error: Error) => void,
    done: (error: Error | null, node?: Node) => void,
  ): void {
    let node: Node | null = null;
    const started = (): Lifecycle => {
      invariant(node !== null, "the network calls back only after it has given the transport");
      return node.#lifecycle;
    };
    MeshTransport.listen(
      world,
      options.listen,
      {
        onFrames: (from, frames) => started().onFrames(from, frames),
        onUp: (peer) => started().onPeerUp(peer),
        onDown: (peer) => started().onPeerDown(peer),
        onSought: (member, by) => started().onSought(member, by),
        onSupplanted: (peer) => started().onSupplanted(peer),
        onCall: (request, answer) => started().formation.onCall(request, answer),
      },
      (error, transport) => {
        if (error !== null || transport === undefined) {
          done(error ?? new Error("the network gave no transport"));
          return;
        }
        node = new Node(world, options, transport, identity, onFatal);
        node.#lifecycle.begin(identity);
        done(null, node);
      },
    );
  }

  whenReady(callback: () => void): void {
    this.#lifecycle.whenReady(callback);
  }

  get ready(): boolean {
    return this.#lifecycle.ready;
  }

  close(done: () => void): void {
    if (!this.#state.closing) this.#blocked.close();
    this.#prefixes.close();
    this.#lifecycle.close(done);
  }

  // Requests ------------------------------------------------------------------------------------------------

  execute(call: DatabaseCall, options: CallOptions, done: ReplyCallback): void {
    if (namesSeveralKeys(call)) executeOnSeveralKeys(this.#byShard, call, options, done);
    else this.#prefixes.execute(call, options, done);
    this.#blocked.follow(call);
  }

  #executeOnce(call: DatabaseCall, options: CallOptions, done: ReplyCallback, now?: Millis): void {
    const { woken } = this.#blocked;
    if (runsAsScript(call.spec, call.args)) this.#scripts.execute(call, options, done);
    else if (woken.precede(call))
      woken.after(call, this.#requests.execute.bind(this.#requests, call, options, done));
    else this.#requests.execute(call, options, done, now);
  }

  executeOn(group: GroupId, call: CommandCall, options: CallOptions, done: ReplyCallback): void {
    this.#requests.executeOn(group, call, options, done);
  }

  transaction(
    calls: readonly DatabaseCall[],
    watched: readonly DatabaseWatch[],
    options: CallOptions,
    done: ReplyCallback,
  ): void {
    const { sample, ownKeys } = this.#requests;
    for (const call of calls) ownKeys.note(this.#state.table, call);
    if (sample.isDue()) sample.add(this.#state.table, calls, watched);
    this.#prefixes.transaction(calls, watched, options, done);
    for (const call of calls) this.#blocked.follow(call);
  }

  #transactOnce(
    calls: readonly DatabaseCall[],
    watched: readonly DatabaseWatch[],
    options: CallOptions,
    done: ReplyCallback,
  ): void {
    const answered = this.#messages.answering(calls, done);
    if (calls.every(({ spec, args }) => !runsAsScript(spec, args)))
      this.#requests.transaction(calls, watched, options, answered);
    else this.#scripts.transaction(calls, watched, options, answered);
  }

  logsMessagesAt(key: Uint8Array, database: number): boolean {
    return this.#messages.areTakenAt(key, database);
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

  admin(request: AdminRequest, done: (result: AdminResult) => void): void {
    const { table, catalogCurrent } = this.#state;
    if (!catalogCurrent || !namesUnknown(table, request)) return this.#administer(request, done);
    return this.catalog.catchUp((refusal) => {
      if (refusal === null) this.#administer(request, done);
      else done({ ok: false, code: "no-leader", message: CATALOG_BEHIND });
    });
  }

  #administer(request: AdminRequest, done: (result: AdminResult) => void): void {
    const { running, floorWait } = this.#state;
    const helpsUpgrade = request.type === "node-remove" || request.type === "upgrade-finish";
    if (floorWait !== null && !(helpsUpgrade && this.#state.catalogCurrent)) {
      const [code, message] = floorRefusal(floorWait);
      done({ ok: false, code, message });
      return;
    }
    if (running === null || !this.#state.catalogCurrent || this.#state.closing) {
      const reason = this.#state.closing
        ? "the node is shutting down"
        : `the node waits for ${this.#state.waiting?.reason}`;
      done({ ok: false, code: "no-leader", message: `Not ready: ${reason}.` });
      return;
    }
    if (request.type === "verify") running.verify(request.group, request.repair ?? null, done);
    else if (request.type === "transaction-settle") settle(this.#requests, request.group, request.id, done);
    else if (running.isCatalogStuck && request.type.startsWith("keyspace-"))
      done({ ok: false, code: "no-leader", message: DISK_HANGS });
    else running.administration.execute(request, done);
  }

  // Reports -------------------------------------------------------------------------------------------------

  get isHandingOver(): boolean {
    return this.#prefixes.isHandingOver;
  }

  groupOfKey(key: Uint8Array, database: number): GroupId | null {
    const keyspace = this.#state.table.keyspaceOfKey(key, database);
    return keyspace === undefined ? null : this.#state.table.groupOfKey(keyspace, key);
  }

  keyspaceOfKey(key: Uint8Array, database: number): string | null {
    if (database > 0) return keyspaceOfDatabase(database);
    return this.#state.table.keyspaceOfKey(key, database)?.name ?? null;
  }

  keyspaceSpec(key: Uint8Array, database: number): KeyspaceSpec | null {
    return this.#state.table.keyspaceOfKey(key, database) ?? null;
  }

  wall(): number {
    return Math.floor(this.#clock.wall());
  }

  get backup(): BackupAccess | null {
    const { running, floorWait, table } = this.#state;
    return running === null || floorWait !== null
      ? null
      : backupAccess(this.#requests, running, table.catalog);
  }

  users(): readonly CatalogUser[] {
    return this.#lifecycle.users.list;
  }

  get usersKnowledge(): UsersKnowledge {
    return this.#lifecycle.users.knowledge;
  }

  shards(): readonly ShardInfo[] {
    return this.#report.shards();
  }

  leaderOf(group: GroupId): NodeId | null {
    return this.#state.running?.router.leaderOf(group) ?? null;
  }

  hasMovingSlots(group: GroupId): boolean {
    const { table } = this.#state;
    return table.hasRanges && table.keyspaceOfGroup(group)?.layout?.bySlot === true;
  }

  redirect(group: GroupId): NodeId | null {
    return this.#state.running?.router.redirect(group) ?? null;
  }

  get upgradePending(): Failure | null {
    return this.#state.floorWait?.isLasting === true ? this.#requests.refuseBelowFloor() : null;
  }

  get clusterVersion(): number {
    return this.#state.table.clusterVersion;
  }

  keyspaces(): readonly KeyspaceInfo[] {
    return this.#report.keyspaces();
  }

  /** For the simulator and the playground, which look into the replicas. */
  get running(): Running | null {
    return this.#state.running;
  }

  measuredLegs(name: string): MeasuredLegs | null {
    return this.#report.measuredLegs(name);
  }

  leaderships(groups: readonly GroupId[], done: (leaderships: readonly LeadershipInfo[]) => void): void {
    if (this.#state.running === null || this.#state.closing) done([]);
    else this.#state.running.administration.leaderships(groups, done);
  }

  timesAlone(groups: readonly GroupId[], done: (times: readonly TimeAlone[]) => void): void {
    if (this.#state.running === null || this.#state.closing) done([]);
    else this.#state.running.administration.timesAlone(groups, done);
  }

  get fasterNodes(): FasterNodes | undefined {
    return this.#state.running?.withdrawal.fasterNodes;
  }

  isFull(node: NodeId): boolean {
    return this.#state.running?.space.isFullAt(node) ?? false;
  }

  isCutOff(): boolean {
    return this.#state.running?.isCutOff() ?? false;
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

  takeVitals(): Vitals {
    return this.#report.takeVitals();
  }

  /** The cheap subset of `metrics`, which does not iterate over replicas. */
  gauges(): Readonly<Record<string, number>> {
    return this.#report.gauges();
  }
}
