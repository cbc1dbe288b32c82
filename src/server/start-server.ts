/** Starts one server process: real I/O, a node on top of it, and the client endpoints. */
import type { Socket } from "node:net";
import { dirname, isAbsolute, resolve } from "node:path";
import { PEER_VERSION, type Address, type Logger, type World } from "../core/world.ts";
import type { KvorumNode } from "../node/api.ts";
import { type Identity, loadIdentity } from "../node/cluster/identity.ts";
import { missingTls } from "../node/cluster/safeguards.ts";
import { Node } from "../node/node.ts";
import { MAX_OPERATION_BYTES } from "../core/sizes.ts";
import { DEFAULT_PLACEMENT, type NodeOptions } from "../node/options.ts";
import { NodeDisk } from "../io/storage/disk/node-disk.ts";
import { lockDirectory } from "../io/storage/directory.ts";
import { FencedError, readFence } from "../io/storage/fence.ts";
import { LEVEL_DEFAULTS, openLevelStore } from "../io/storage/state/level-store.ts";
import { keyedSockets } from "../io/transport/keyed-sockets.ts";
import { createTcpNetwork } from "../io/transport/tcp-network.ts";
import { peerSockets, type SocketFactory } from "../io/transport/sockets.ts";
import { type TlsIdentity, tlsSockets } from "../io/transport/tls-sockets.ts";
import { noteTime, plausibleTime } from "./last-time.ts";
import { createdAt } from "../io/world/platform/created-at.ts";
import { driveIdOf } from "../io/world/platform/drive-id.ts";
import { watchThrottling } from "../io/world/platform/throttling.ts";
import { WritePace } from "../io/storage/disk/write-pace.ts";
import { type LoopDelays, type LoopLag, measureLoopLag } from "../io/world/loop-lag.ts";
import { Holder } from "./backup/cluster/holder.ts";
import { MachineClock } from "../io/world/machine-clock.ts";
import { createNodeRandom } from "../io/world/node-random.ts";
import { watchDiskUsage } from "./history/disk-usage.ts";
import { recordHistory } from "./history/recorder.ts";
import { type HttpServer, startHttpServer } from "./http/http-server.ts";
import { limitReads } from "./options/heap.ts";
import { type ServerOptions, formatAddress } from "./options/table.ts";
import { machineOf } from "./options/machine.ts";
import type { ProcessOptions } from "./options/process-plan.ts";
import { containerMemory, logMemoryBytes, memoryBounds, memoryShare } from "./options/memory.ts";
import { type ConnectionBudget, processBudget } from "./listeners/connection-budget.ts";
import { type Transfers, transfersWithin } from "./listeners/transfers.ts";
import { canonicalFlags } from "./options/notification-flags.ts";
import type { RespOptions } from "./options/resp-limits.ts";
import { RespServer } from "./resp/server.ts";
import { Shared } from "./resp/shared.ts";
import { makeFirstAdministrator, readAdminPassword } from "./security/first-administrator.ts";
import { watchResets } from "./security/password-reset.ts";
import { peerKey } from "./security/peer-key.ts";
import { Security } from "./security/security.ts";
import { TlsFilesIdentity } from "./security/tls-files.ts";
import type { CommandOptions } from "./http/commands/routes.ts";
import { etcdEngine } from "./etcd/open-engine.ts";
import { HeldPorts } from "./listeners/held-ports.ts";
import type { DevLink } from "./processes/dev-link.ts";
import type { Restarter } from "./processes/restart.ts";
import { StopClaim } from "./processes/stop-claim.ts";
import { readScale, untilPodMayStop } from "./kubernetes/termination.ts";
import { findZone } from "./kubernetes/zone.ts";
import { ProcessBox } from "./diagnostics/process-box.ts";
import { noteStart } from "./diagnostics/restarts.ts";

export interface RunningServer {
  readonly node: KvorumNode;
  /** An address is null if that endpoint is disabled. */
  readonly addresses: {
    readonly resp: string | null;
    readonly cluster: string | null;
    readonly http: string | null;
    readonly peer: string;
  };
  /** Adopts a Redis connection accepted elsewhere, from which nothing has been read. */
  take(socket: Socket): void;
  /** With an adminPasswordFile: once somebody can log in. */
  readonly administered?: Promise<void>;
  /**
   * Called at most once, when the node can never serve from its directory (corruption, a failed disk, no file
   * descriptors).
   */
  onFatal(callback: (error: Error) => void): void;
  /** Only in a StatefulSet: resolves once the cluster can spare the node, or the node has left it. */
  untilMayStop?(): Promise<void>;
  close(): Promise<void>;
}

/** Which endpoints to open, besides the peer port and any cluster port in the options. */
export interface Endpoints {
  readonly resp: boolean;
  readonly http: boolean;
}

const ALL_ENDPOINTS: Endpoints = { resp: true, http: true };

/**
 * Opens the data directory and all endpoints. On failure, the error explains the cause and nothing is left
 * open.
 */
export async function startServer(
  options: ProcessOptions & Pick<NodeOptions, "maxClockSkew" | "isDevelopment" | "endsIfRefused">,
  log: Logger,
  version: string,
  endpoints = ALL_ENDPOINTS,
  route: (peer: Address) => Address = (peer) => peer,
  dev?: DevLink,
  restarter?: Restarter,
): Promise<RunningServer> {
  limitReads();
  const directory = isAbsolute(options.dataDir) ? options.dataDir : resolve(options.dataDir);
  const lock = await lockDirectory(directory);
  const undo: (() => Promise<void>)[] = [() => lock.release()];
  try {
    const budget = processBudget();
    logResources(options, budget, log);
    const adminPassword =
      options.adminPasswordFile === null ? null : readAdminPassword(options.adminPasswordFile);
    const engine = await etcdEngine(options, log);
    const tls = openTls(options, log);
    if (tls !== null) undo.push(async () => tls.close());
    tls?.warnOfMismatches(options.advertiseHost ?? options.host);
    const clock = new MachineClock();
    undo.push(async () => clock.release());
    const machine = options.machine ?? machineOf(options);
    let hasUsers = (): boolean => adminPassword !== null;
    // The nodes of `kvorum dev` share the folder above their directories.
    const keyFolder = dev === undefined ? resolve(machine.dataDir) : dirname(directory);
    const key = machine.lacksTls ? peerKey(keyFolder, () => hasUsers(), log) : () => null;
    const sockets = routed(
      tls === null ? keyedSockets(key, missingTls().text, log, clock) : tlsSockets(tls, log, clock),
      route,
    );
    const random = createNodeRandom();
    const disk = new NodeDisk(directory, {
      openStore: (path, done, { onProgress }) =>
        openLevelStore(path, done, {
          onProgress,
          onRewritten: (records) =>
            log.warn(
              { records },
              "repaired records that were about to return to an older value; run `kvorum verify` to look for others",
            ),
          cacheBytes: Math.min(LEVEL_DEFAULTS.cacheBytes, memoryShare(options, 32)),
          writeBufferBytes: Math.min(LEVEL_DEFAULTS.writeBufferBytes, memoryShare(options, 48)),
          onMaintenanceFailed: ({ message }) =>
            log.warn({ problem: message }, "the store could not shrink its files, and will try again later"),
          onUnwatched: ({ message }) =>
            log.warn(
              { problem: message },
              "the system does not report changes of the stored tables: damage is found when they are read through",
            ),
        }),
    });
    // A stopping node waits for its log and store, but may still be writing a small file such as its
    // identity.
    undo.push(() => new Promise((done) => disk.release(done)));
    const world: World = {
      clock,
      random,
      log,
      disk,
      network: createTcpNetwork({
        clock,
        random,
        log,
        sockets: dev?.carry(sockets) ?? peerSockets(sockets),
        options: { maxAnonymous: budget.maxAnonymousPeers },
      }),
    };
    const { statefulSet, credentials } = options.kubernetes;
    const zone =
      options.zone ??
      (statefulSet === null ? null : await findZone(statefulSet, credentials!, options.name, world));
    const held = new HeldPorts(options.host);
    undo.push(async () => held.releaseAll());
    const ports = {
      resp: endpoints.resp ? await held.settle(options.respPort) : null,
      cluster: options.clusterPort === null ? null : await held.settle(options.clusterPort),
      http: endpoints.http ? await held.settle(options.httpPort) : null,
      peer: await held.settle(options.peerPort),
    };
    const fatal = new Fatal();
    const lag = measureLoopLag();
    undo.push(async () => lag.stop());
    const throttling = watchThrottling();
    undo.push(async () => throttling.stop());
    const box = new ProcessBox(directory, log, options.quarantine.enabled);
    undo.push(async () => box.close());
    const tracing = options.tracing.enabled
      ? (await import("./tracing/start.ts")).startTracing(options, version, log)
      : null;
    undo.push(async () => tracing?.close());
    // The node opens its store before it listens, which may take long enough for another process to get the port.
    const listen: typeof world.network.listen = (...args) => {
      held.release(ports.peer);
      world.network.listen(...args);
    };
    const usage = watchDiskUsage(directory, log);
    undo.push(async () => usage.stop());
    const node = await startNode(
      { ...world, network: { listen } },
      {
        ...nodeOptions({ ...options, zone }, ports, version, lag, box),
        safeguards: dev === undefined ? machine : undefined,
        endsIfRefused: options.endsIfRefused,
        isDevelopment: options.isDevelopment ?? typeof dev?.port === "number",
        ...engine,
        ...(options.maxClockSkew !== undefined && { maxClockSkew: options.maxClockSkew }),
        // Opening the store changes its folder, so that the two times of the folder differ.
        directoryCreatedAt: () => createdAt(`${directory}/state`),
        driveId: () => driveIdOf(directory),
        plausibleTime: plausibleTime(world.disk),
        throttling,
        memoryLimitBytes: containerMemory(),
        diskUsed: usage.bytes,
        diskSize: usage.volumeBytes,
        ...(tls !== null && { certificateEnds: () => tls.ends }),
        onStorageStopped: (error) => fatal.report(error),
        tracer: tracing?.tracer,
      },
      fatal,
      ({ hasUsers: isNoted }) => {
        if (isNoted !== true) return;
        if (dev === undefined && machine.lacksTls && machine.hasOthers) throw missingTls();
        hasUsers = () => true;
      },
    );
    undo.push(() => new Promise((done) => node.close(done)));
    usage.onStarted();
    // A start uses all the CPU that it can get.
    node.whenReady(() => throttling.forget());
    undo.push(noteTime(node, world));
    const history = recordHistory(node, lag);
    undo.push(async () => history.stop());
    const holder = new Holder(node);
    undo.push(async () => holder.close());

    // Endpoints close concurrently, so that their waits for in-flight requests overlap.
    const opened: (() => Promise<void>)[] = [];
    undo.push(async () => void (await Promise.all(opened.map((close) => close()))));

    const security = new Security({
      node,
      log,
      knowledge: () => node.usersKnowledge,
      trustNetwork: options.insecure,
      alwaysLogIn: adminPassword !== null,
    });
    hasUsers = () => security.loginRequired;
    const administrator =
      adminPassword === null ? null : makeFirstAdministrator(node, security.passwords, adminPassword, log);
    undo.push(async () => administrator?.stop());
    const stopResets = watchResets(directory, node, log);
    undo.push(async () => stopResets());
    const behind: EndpointDependencies = {
      node,
      security,
      log,
      budget,
      loopDelays: lag.delays,
      ...(tls === null ? {} : { tls }),
    };
    held.releaseAll();
    const stopClaim = new StopClaim(node);
    const transfers = transfersWithin(options.limits.maxBufferedBytes);
    let resp: RespServer | null = null;
    const http =
      ports.http === null
        ? null
        : await openHttp(
            {
              ...behind,
              holder,
              restarter,
              stopClaim,
              transfers,
              resp: () => resp,
              fatalError: () => fatal.error,
            },
            options,
            ports.http,
            dev,
          );
    if (http !== null) opened.push(() => http.close());
    const shared = new Shared(node, log, respOptions(options, budget), memoryShare(options, 16), transfers);
    undo.push(async () => shared.hashSnapshots.close());
    shared.notifications.flags = canonicalFlags(options.notifyKeyspaceEvents) ?? "";
    if (ports.resp === null) {
      // Typed and HTTP clients subscribe to notifications too, and no endpoint's sweep renews their watches.
      const sweep = setInterval(() => shared.notifications.follow(), 1000);
      opened.push(async () => clearInterval(sweep));
    }
    resp = ports.resp === null ? null : await openResp({ ...behind, shared }, options, ports.resp);
    if (resp !== null) opened.push(() => new Promise((done) => resp.close(done)));
    const cluster =
      ports.cluster === null
        ? null
        : await openResp({ ...behind, shared }, options, ports.cluster, options.clusterKeyspace);
    if (cluster !== null) opened.push(() => new Promise((done) => cluster.close(done)));

    dev?.follow(node);
    return {
      node,
      addresses: addressesOf(options, ports, http, resp, cluster),
      take: (socket) => (resp === null ? void socket.destroy() : resp.take(socket)),
      onFatal: (callback) => fatal.listen(callback),
      ...(administrator === null ? {} : { administered: administrator.known }),
      ...(statefulSet !== null && {
        untilMayStop: () =>
          untilPodMayStop({
            ...world,
            node,
            claim: stopClaim,
            isFounder: isFounder(options),
            readScale: () => readScale(statefulSet, credentials!),
            hasFailed: () => fatal.error !== null,
          }),
      }),
      close: () => closeAll(undo),
    };
  } catch (error) {
    await closeAll(undo);
    throw error;
  }
}

const isFounder = ({ initial, name }: ServerOptions): boolean =>
  initial.some((member) => member.name === name);

function logResources(options: ServerOptions, budget: ConnectionBudget, log: Logger): void {
  const { memoryBytes, maxConnections } = options.limits;
  if (memoryBytes > 0)
    log.info({ memoryBytes, ...memoryBounds(options) }, "caches and buffers are sized by the memory limit");
  if (budget.maxOfOneKind < maxConnections) {
    const fields = { descriptors: budget.limit, maxConnections: budget.maxOfOneKind };
    log.info(fields, "the limit on file descriptors lowers limits.maxConnections");
  }
}

const routed = (sockets: SocketFactory, route: (peer: Address) => Address): SocketFactory => ({
  ...sockets,
  connect: (peer) => sockets.connect(route(peer)),
});

/** Null: nothing is encrypted. */
function openTls({ tls: { cert, key, ca } }: ServerOptions, log: Logger): TlsFilesIdentity | null {
  return cert === null || key === null || ca === null ? null : new TlsFilesIdentity({ cert, key, ca }, log);
}

interface Ports {
  readonly resp: number | null;
  readonly cluster: number | null;
  readonly http: number | null;
  readonly peer: number;
}

/**
 * Closes in reverse order of opening: the endpoints, then the node after transferring leaderships, then the
 * lock. A step that fails does not keep the later ones from releasing their part; the first error is thrown.
 */
async function closeAll(undo: (() => Promise<void>)[]): Promise<void> {
  const errors: unknown[] = [];
  for (const step of undo.splice(0).reverse()) {
    try {
      await step();
    } catch (error) {
      errors.push(error);
    }
  }
  if (errors.length > 0) throw errors[0];
}

function nodeOptions(
  options: ServerOptions,
  ports: Ports,
  version: string,
  lag: LoopLag,
  box: ProcessBox,
): NodeOptions {
  const host = options.advertiseHost ?? options.host;
  const peer = { host, port: ports.peer };
  const alone = options.initial.length === 0 && options.join.length === 0;
  // All pods of a StatefulSet have the same options, so those that `initial` does not name join the founders.
  const [founders, join] = isFounder(options)
    ? [options.initial, options.join]
    : [[], [...options.join, ...options.initial]];
  return {
    name: options.name,
    version,
    listen: { host: options.host, port: ports.peer },
    hasEphemeralPort: options.peerPort === 0,
    addresses: {
      peer,
      resp: ports.resp === null ? "" : formatAddress({ host, port: ports.resp }),
      http: ports.http === null ? "" : formatAddress({ host, port: ports.http }),
      ...(ports.cluster === null ? {} : { cluster: formatAddress({ host, port: ports.cluster }) }),
      ...(options.zone === null ? {} : { zone: options.zone }),
      ...(options.region === null ? {} : { region: options.region }),
      ...(options.weight === 1 ? {} : { weight: options.weight }),
      ...(options.mesh === "full" ? {} : { mesh: options.mesh }),
      peerVersion: PEER_VERSION,
    },
    initial: alone
      ? [{ name: options.name, peer }]
      : founders.map((member) => ({
          name: member.name,
          peer: { host: member.host, port: member.port },
        })),
    join: join.map(({ host, port }) => ({ host, port })),
    rejoins: options.kubernetes.statefulSet !== null,
    clusterId: options.clusterId ?? undefined,
    holdUpgrade: options.holdUpgrade,
    requestTimeout: options.limits.requestTimeout,
    raft: options.raft,
    membership: options.membership,
    integrity: options.integrity,
    notifyKeyspaceEvents: options.notifyKeyspaceEvents,
    quarantine: options.quarantine,
    box,
    placement: { ...DEFAULT_PLACEMENT, ...options.placement },
    needsUsers: options.adminPasswordFile !== null,
    ...(options.defaultShards === null ? {} : { defaultShards: options.defaultShards }),
    ...(options.defaultReplicas === null ? {} : { defaultKeyspace: { replicas: options.defaultReplicas } }),
    limits: {
      maxInFlight: options.limits.maxInFlight,
      maxOverlayBytes: options.limits.maxOverlayBytes,
      recordIndexBytes: options.limits.recordIndexBytes,
      recordCacheBytes: options.limits.recordCacheBytes,
      maxUnsyncedBytes: options.limits.maxUnsyncedBytes,
      maxShards: options.limits.maxShards,
      maxWatches: options.limits.maxWatches,
      maxSubscriptions: options.limits.maxSubscriptions,
      watchHistoryBytes: options.limits.watchHistoryBytes,
      watchTotalBytes: options.limits.watchTotalBytes,
      watchHistoryChanges: options.limits.watchHistoryChanges,
      logMemoryBytes: logMemoryBytes(options),
      ...options.storage,
    },
    loopLag: lag.lagMilliseconds,
    busyShare: lag.busyShare,
    stalledTime: lag.stalledTime,
    blockedTime: () => WritePace.blockedTime,
  };
}

/** `onIdentity` is called before the node changes its directory, and may throw to refuse it. */
async function startNode(
  world: World,
  options: NodeOptions,
  fatal: Fatal,
  onIdentity: (identity: Identity) => void,
): Promise<Node> {
  const fence = readFence(world.disk);
  if (fence !== null) throw new FencedError(fence);
  const identity = await new Promise<Identity>((done, failed) => {
    loadIdentity(world.disk, options.name, world.random, (error, loaded) => {
      if (error === null && loaded !== undefined) done(loaded);
      else failed(error ?? new Error("the data directory has no identity"));
    });
  });
  onIdentity(identity);
  // Only now is the directory known to be this node's.
  const recentRestarts = noteStart(world);
  return new Promise((done, failed) => {
    Node.start(
      world,
      { ...options, recentRestarts },
      identity,
      (error) => fatal.report(error),
      (error, node) => {
        if (error === null && node !== undefined) done(node);
        else failed(error ?? new Error("the node did not start"));
      },
    );
  });
}

/** The dependencies shared by all endpoints. */
interface EndpointDependencies {
  readonly node: KvorumNode;
  readonly security: Security;
  readonly log: Logger;
  readonly budget: ConnectionBudget;
  readonly loopDelays: LoopDelays;
  readonly tls?: TlsIdentity;
  readonly restarter?: Restarter | undefined;
  readonly stopClaim?: StopClaim;
}

function openHttp(
  {
    node,
    log,
    ...behind
  }: EndpointDependencies &
    CommandOptions & {
      readonly holder: Holder;
      readonly transfers: Transfers;
      readonly fatalError: () => Error | null;
    },
  options: ServerOptions,
  port: number,
  dev: DevLink | undefined,
): Promise<HttpServer> {
  const { host, corsOrigins, openMetrics, limits: clientLimits } = options;
  const allowedHosts = [...options.allowedHosts, options.advertiseHost ?? host];
  const devPort = dev?.port ?? null;
  const console = { ...options.console, ...(devPort !== null && { dev: { port: devPort, here: false } }) };
  const http = { host, port, allowedHosts, corsOrigins, openMetrics, console, clientLimits, ...behind };
  return startHttpServer(node, { ...http, ...(dev && { tickets: dev.tickets }) }, log);
}

const respOptions = (
  { limits, sentinelName, sentinelAvoidsSlowNodes }: ServerOptions,
  budget: ConnectionBudget,
): Partial<RespOptions> => ({
  sentinelName,
  sentinelAvoidsSlowNodes,
  maxConnections: Math.min(limits.maxConnections, budget.maxOfOneKind),
  // Keyspaces limit value sizes. The endpoint rejects only what no keyspace allows.
  maxBulkBytes: MAX_OPERATION_BYTES,
  maxCommandBytes: limits.maxCommandBytes,
  maxPipelinedCommands: limits.maxPipelinedCommands,
  // The rest is for commands of several parts, each client's first command, and the other endpoints.
  maxCommandsUnderWay: Math.ceil(limits.maxInFlight / 4),
  maxPipelinedBytes: limits.maxPipelinedBytes,
  maxOutputBytes: limits.maxOutputBytes,
  maxSubscriberBytes: limits.maxSubscriberBytes,
  maxBufferedBytes: limits.maxBufferedBytes,
  idleTimeout: limits.idleTimeout,
});

/** With a keyspace: a port for cluster-aware clients. */
async function openResp(
  behind: EndpointDependencies & { readonly shared: Shared },
  { host }: ServerOptions,
  port: number,
  clusterKeyspace?: string,
): Promise<RespServer> {
  const server = new RespServer({
    ...behind,
    ...(clusterKeyspace === undefined ? {} : { clusterKeyspace }),
    host,
    port,
  });
  await new Promise<void>((done, failed) => {
    server.listen((error) => (error === null ? done() : failed(error)));
  });
  return server;
}

function addressesOf(
  options: ServerOptions,
  ports: Ports,
  http: HttpServer | null,
  resp: RespServer | null,
  cluster: RespServer | null,
): RunningServer["addresses"] {
  return {
    resp: resp?.address ?? null,
    cluster: cluster?.address ?? null,
    http: http === null ? null : formatAddress(http.address),
    peer: formatAddress({ host: options.host, port: ports.peer }),
  };
}

/** Remembers a fatal error for a listener that comes later. */
class Fatal {
  #error: Error | null = null;
  #callback: ((error: Error) => void) | null = null;

  get error(): Error | null {
    return this.#error;
  }

  report(error: Error): void {
    if (this.#error !== null) return;
    this.#error = error;
    this.#callback?.(error);
  }

  listen(callback: (error: Error) => void): void {
    this.#callback = callback;
    if (this.#error !== null) callback(this.#error);
  }
}
