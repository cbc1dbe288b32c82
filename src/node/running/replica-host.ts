/** Connects replicas to their node: the services that they get, and the handling of their events. */
import { CodecError } from "../../core/bytes.ts";
import { type GroupId, type NodeId, SYSTEM_GROUP } from "../../core/ids.ts";
import { databaseOfKeyspace } from "../../core/keys/databases.ts";
import type { Committed } from "../../core/replication/machine.ts";
import type { OrderedVocabulary } from "../../core/replication/ordered.ts";
import { type Clock, DiskError, OLDEST_PEER_VERSION } from "../../core/world.ts";
import type { HistoryLimits } from "../../data/engine/state/history.ts";
import { internalCallOf } from "../../data/shard/internal-call.ts";
import type { ShardRecords } from "../../io/storage/state/records.ts";
import { DEFAULT_RAFT_OPTIONS } from "../../protocols/raft/options.ts";
import { CatalogApplier } from "../replicas/catalog-applier.ts";
import { wantedBoundOf } from "../replicas/eviction/bounds.ts";
import type { CatalogCommand } from "../catalog/command-types.ts";
import type { EstablishedIdentity } from "../cluster/identity.ts";
import { leaseMarginOf } from "../cluster/views/views.ts";
import type { NodeContext } from "../context.ts";
import type { TurnLoop } from "../loop.ts";
import { isSealLifted } from "../moving/migration/migrations.ts";
import { protocolFrameStart } from "../network/peers/frames.ts";
import type { PeerRoundTrips } from "../network/peers/round-trips.ts";
import { MAX_SKEW_MS, type NodeLimits } from "../options.ts";
import { ActiveGroupCounter } from "../replicas/hosting/active-groups.ts";
import type { Applier } from "../replicas/hosting/applier.ts";
import { LargeWork } from "../replicas/hosting/large-work.ts";
import type { Persister } from "../replicas/hosting/persister.ts";
import { sharedPulses } from "../replicas/hosting/pulse.ts";
import { BytePace } from "../replicas/log/byte-pace.ts";
import type { Elections } from "../replicas/log/elections.ts";
import { describeLost } from "../replicas/log/lost-writes.ts";
import type { OrderedReplica, ViewReport } from "../replicas/log/ordered-replica.ts";
import type { MergingReplica } from "../replicas/merging/merging-replica.ts";
import type { Quarantine } from "../replicas/quarantine/quarantine.ts";
import { ReplicaSet, type ReplicaSetHost } from "../replicas/replica-set.ts";
import { ShardApplier, shardStateOf } from "../replicas/shard-applier.ts";
import type { OpenStorage } from "../replicas/storage/open-storage.ts";
import { settingAt } from "../settings.ts";
import type { RunningHost } from "./host.ts";

const REPORT_RETRY_MS = 100;
const SHADOW_EXPIRY_MS = 1000;

/** The retry interval for storing lost writes when the disk is full. */
const KEEP_RETRY_MS = 5000;

/** The calls from replicas to the parts that are built after them. */
export interface ReplicaCallbacks
  extends
    Pick<NodeContext, "change" | "isStopped">,
    Pick<Quarantine, "quarantineGuard">,
    Pick<
      ReplicaSetHost,
      | "hasRoomFor"
      | "isSlow"
      | "keepsUp"
      | "isAbsent"
      | "leaseUntil"
      | "readViews"
      | "handOver"
      | "onReady"
      | "onMoved"
      | "onForgotten"
    > {
  /** See `Withdrawal.givesWay`. */
  givesWay(node: NodeId, group: GroupId): boolean;
  onLeaderChange(group: GroupId): void;
  /** A replica has reached the seal of a migration. */
  onSeal(): void;
  onOpenTransactions(group: GroupId): void;
  /** A merging replica has handed over all that it had. */
  onRetired(group: GroupId): void;
  onFailed(): void;
  onDeleted(group: GroupId): void;
}

interface Parts extends RunningHost {
  readonly identity: EstablishedIdentity;
  readonly storage: OpenStorage;
  readonly loop: TurnLoop;
  readonly persister: Persister;
  readonly elections: Elections;
  readonly roundTrips: PeerRoundTrips;
  readonly isBelowFloor: () => boolean;
  readonly above: ReplicaCallbacks;
}

export function openReplicas(parts: Parts): ReplicaSet {
  const { world, options, transport, requests, table, identity, storage, loop, persister, above } = parts;
  const { clock, random, log: logger } = world;
  const snapshotRate = (): number => settingAt(parts, "placement.snapshotRateBytes");
  const pace = new BytePace(clock, snapshotRate);
  const host: ReplicaSetHost = {
    clock,
    random,
    logger,
    persister,
    pulses: sharedPulses(clock),
    activeGroups: new ActiveGroupCounter(clock, options.raft.sleepAfter ?? DEFAULT_RAFT_OPTIONS.sleepAfter),
    elections: parts.elections,
    largeWork: new LargeWork(),
    largeReads: new LargeWork(),
    lateness: () => parts.loads.lateness(clock.now()),
    roundTrip: (nodes) => parts.roundTrips.to(nodes),
    farthestRoundTrip: () => parts.roundTrips.farthest,
    leaseMargin: (group) => {
      // An earlier release may not read the record of a promise.
      if (table().clusterVersion < OLDEST_PEER_VERSION) return null;
      if (group !== SYSTEM_GROUP) return 0;
      const viewed = table().catalog.groups.filter(({ view }) => view !== undefined);
      const lag = parts.loads.lastingLag(clock.now(), (node) =>
        viewed.some(({ id }) => !above.givesWay(node ?? identity.node, id)),
      );
      return leaseMarginOf(parts.roundTrips.farthest, lag);
    },
    self: identity.node,
    timings: options.raft,
    merging: options.merging ?? {},
    snapshotChunkBytes: options.limits.snapshotChunkBytes,
    snapshotPace: {
      admit: (bytes, send) => {
        parts.counters.snapshotBytes += bytes;
        pace.admit(bytes, send);
      },
    },
    copyBytesPerSecond: () => snapshotRate() / Math.max(1, settingAt(parts, "placement.movesPerNode")),
    isUp: (node) => transport.isUp(node),
    reachesAllNodes: () =>
      table().catalog.nodes.every(({ id }) => id === identity.node || transport.isUp(id)),
    hasRoomFor: above.hasRoomFor,
    isSlow: above.isSlow,
    keepsUp: above.keepsUp,
    slowSyncTime: () => (above.isSlow(identity.node) ? storage.log.latency.current : 0),
    isAbsent: above.isAbsent,
    followsCatalog: () => replicas.ordered(SYSTEM_GROUP)?.cutOff === null,
    founders: identity.founding ? identity.members.map((member) => member.id) : null,
    frameStart: protocolFrameStart,
    send: (to, frame) => {
      if (!loop.send(to, frame)) parts.counters.framesDropped++;
    },
    schedule: (replica) => loop.scheduleReplica(replica),
    onLeaderChange: (replica) => onLeaderChange(parts, replica),
    mayPassSeal: ({ group, era }, step) => {
      above.onSeal();
      return isSealLifted(table(), group, era, step);
    },
    onDamaged: (problem) => parts.storageFailed(problem),
    leaseUntil: above.leaseUntil,
    resumedAt: () => parts.clusterClock.suspensions.resumedAt(),
    readViews: above.readViews,
    onViewReport: (replica, report) => onViewReport(parts, replica, report),
    handOver: above.handOver,
    quarantineGuard: above.quarantineGuard,
    onOpened: (replica) => above.quarantineGuard(replica.group).onOpened(replica),
    onDeleted: (replica) => {
      above.onDeleted(replica.group);
      parts.outbox.forget(replica.group);
      parts.onDeleted(replica);
    },
    onReady: above.onReady,
    onMoved: above.onMoved,
    onRetired: (replica) => {
      above.onRetired(replica.group);
      replicas.onRetired(replica);
    },
    expire: (replica: MergingReplica, done) => {
      const operation = { kind: "command", ...internalCallOf(".expire", [replica.stableAt]) } as const;
      // The replicas of a shadow have to become equal, whatever their clocks show.
      // And a clock that nobody has confirmed yet must not delete keys on all replicas.
      if (table().isShadow(replica.group) || !parts.clusterClock.isConfirmed || parts.isBelowFloor())
        clock.setTimer(SHADOW_EXPIRY_MS, done);
      else requests.internalWrite(replica, { group: replica.group, operation, quorum: 1 }, done);
    },
    ...observation(parts),
    onFailed: (group, error) => {
      logger.error({ group, problem: error.message }, "a replica stopped itself");
      above.onFailed();
      // The replica cannot decode what it stored. If that is a bug and not damage, the other replicas stop
      // too, and no data is discarded.
      if (!(error instanceof CodecError)) return;
      const problem = `${table().titleOf(group)}: ${error.message}`;
      parts.foundWrong(new DiskError("corrupt", "state", problem));
    },
    onDiverged: (replica, entries, applied) => onDiverged(parts, replicas, replica, entries, applied),
    onForgotten: above.onForgotten,
    wallOf: (node) => parts.clusterClock.wallOf(node),
    proposalTime: steadyWallTime(clock),
    clusterVersion: () => table().clusterVersion,
    maxValueBytes: (group) => table().keyspaceOfGroup(group)?.limits.maxValueBytes ?? Number.MAX_SAFE_INTEGER,
    createApplier: (group, records) => createApplier(parts, replicas, group, records),
  };
  const replicas = new ReplicaSet(host, storage.log, storage.state, storage.recovered);
  return replicas;
}

/** The hooks by which a simulation's checkers see the replicas. */
function observation(parts: Parts): Pick<ReplicaSetHost, "onApply" | "onStep"> {
  const { observe } = parts.options;
  const { node } = parts.identity;
  if (observe === undefined) return {};
  return {
    onApply: ({ group, era }, index, command) =>
      observe({ type: "applied", node, group, era, index, command }),
    onStep: ({ group, era, machine }) => {
      const { term, commitIndex, log } = machine;
      const leads = machine.role === "leader";
      observe({ type: "stepped", node, group, era, term, leads, commitIndex, log });
    },
  };
}

function createApplier(parts: Parts, replicas: ReplicaSet, group: GroupId, records: ShardRecords): Applier {
  const { world, options, watches, requests, onCatalog } = parts;
  if (group === SYSTEM_GROUP) return new CatalogApplier(records, onCatalog);
  const { limits } = options;
  const history = new SharedHistoryLimits(limits, replicas);
  const isLeader = (): boolean => replicas.ordered(group)?.isReady ?? false;
  return new ShardApplier(records, {
    clock: world.clock,
    isLeader,
    mayRewind: () => parts.clusterClock.isAgreed,
    doubtsClock: () => parts.clusterClock.awaitsConfirmation,
    onRewound: (milliseconds) =>
      world.log.warn(
        { group, title: parts.table().titleOf(group), milliseconds },
        "the log time was ahead of the clock, and is set back",
      ),
    history,
    counts: parts.counters.keys,
    wantedBound: () => wantedBoundOf(parts.table(), group),
    askShard: (other, call, timeout, done) => requests.askShard(other, call, { timeout }, done),
    ask: (call, done) =>
      requests.askShard(group, call, call.spec.access === "read" ? { consistency: "stale" } : {}, done),
    quarantineGuard: parts.above.quarantineGuard(group),
    onChanges: () => watches.onChanges(group),
    onPublished: (publications, isOwn) => parts.outbox.add(group, publications, isOwn, isLeader()),
    onLeadAfter: (last) => parts.outbox.onLead(group, last),
    onOpenTransactions: () => parts.above.onOpenTransactions(group),
    propose: (call, done) => {
      const replica = replicas.ordered(group);
      if (replica?.isLeader === true)
        requests.internalWrite(replica, { group, operation: { kind: "command", ...call } }, done);
      else done(null);
    },
  });
}

function onLeaderChange(parts: Parts, replica: OrderedReplica): void {
  parts.counters.leaderChanges++;
  const { group, era, machine } = replica;
  if (replica.isLeader)
    parts.options.observe?.({ type: "leader", node: parts.identity.node, group, era, term: machine.term });
  parts.above.onLeaderChange(group);
  if (replica.isReady) shardStateOf(replica)?.onLead();
}

/** A primary acknowledged writes that its successor lacks. Keep them, since users may want to redo them. */
function onDiverged(
  parts: Parts,
  replicas: ReplicaSet,
  { group }: OrderedReplica,
  entries: readonly Committed<OrderedVocabulary>[],
  applied: boolean,
): void {
  const { clock, log: logger } = parts.world;
  const renew = (): void => {
    if (applied) clock.defer(() => replicas.renew(group));
  };
  const [first] = entries;
  const database = databaseOfKeyspace(parts.table().group(group)?.keyspace ?? "");
  const { writes, text } = describeLost(entries, database);
  if (first === undefined || writes === 0) {
    // The lost writes were reported before this process started, or there are none.
    renew();
    return;
  }
  parts.counters.writesLost += writes;
  const title = parts.table().titleOf(group);
  const keep = (): void =>
    parts.lost.keep(group, first.index, text, (error, file) => {
      if (error?.kind === "full" && !parts.above.isStopped()) {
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

function onViewReport(parts: Parts, { group }: OrderedReplica, report: ViewReport): void {
  const { epoch } = report;
  const view = parts.table().group(group)?.view;
  // The catalog would refuse it, and the replica repeats it until there is another view.
  if (view !== undefined && view.members.length < (view.minimum ?? 1)) return;
  const command: CatalogCommand =
    report.type === "synchronised"
      ? { type: "view-established", group, epoch }
      : { type: "view-join", group, epoch, node: report.peer };
  const tell = (): void =>
    parts.above.change(command, ({ ok }) => {
      const isOver = parts.table().group(group)?.view?.epoch !== epoch;
      if (!ok && !isOver && !parts.above.isStopped()) parts.world.clock.setTimer(REPORT_RETRY_MS, tell);
    });
  tell();
}

/**
 * Wall-clock time that a small correction of the clock does not set back. A step that the node follows does.
 */
function steadyWallTime(clock: Clock): () => number {
  let last = 0;
  return () => {
    const wall = Math.floor(clock.wall());
    if (wall > last || wall < last - MAX_SKEW_MS) last = wall;
    return last;
  };
}

/** All replicas of a node share one budget. A class, as V8 does not inline the getters of object literals. */
class SharedHistoryLimits implements HistoryLimits {
  readonly changes: number;
  readonly #limits: NodeLimits;
  readonly #replicas: ReplicaSet;

  constructor(limits: NodeLimits, replicas: ReplicaSet) {
    this.changes = limits.watchHistoryChanges;
    this.#limits = limits;
    this.#replicas = replicas;
  }

  get bytes(): number {
    return Math.min(this.#limits.watchHistoryBytes, this.#limits.watchTotalBytes / this.#replicas.size);
  }
}
