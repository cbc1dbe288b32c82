/** Connects replicas to their node: the services that they get, and the handling of their events. */
import { CodecError } from "../../core/bytes.ts";
import { type GroupId, SYSTEM_GROUP } from "../../core/ids.ts";
import type { Committed } from "../../core/machine.ts";
import type { OrderedVocabulary } from "../../core/ordered.ts";
import { DiskError, type Clock } from "../../core/world.ts";
import type { HistoryLimits } from "../../data/engine/history.ts";
import { internalCall } from "../../data/shard/internal-call.ts";
import type { Applier } from "../replication/hosting/applier.ts";
import { DEFAULT_RAFT_OPTIONS } from "../../protocols/raft/options.ts";
import { ActiveGroupCounter } from "../replication/hosting/active-groups.ts";
import { sharedPulses } from "../replication/hosting/pulse.ts";
import { describeLost } from "../replication/log/lost-writes.ts";
import type { OrderedReplica } from "../replication/log/ordered-replica.ts";
import type { MergingReplica } from "../replication/merging/merging-replica.ts";
import type { ViewReport } from "../replication/replica.ts";
import type { ShardRecords } from "../../io/storage/state/records.ts";
import { CatalogApplier } from "../catalog/applier.ts";
import type { CatalogCommand } from "../catalog/commands.ts";
import { MAX_SKEW_MS } from "../cluster/cluster-clock.ts";
import { isSealLifted } from "../migration/migrations.ts";
import type { ReplicaSet, ReplicaSetHost } from "../replica-set.ts";
import { protocolFrameStart } from "../peers/frames.ts";
import type { Running } from "./running.ts";
import { ShardApplier } from "../shard-applier.ts";
import { handOverPlace } from "../views/stepping-down.ts";
import type { NodeLimits } from "../options.ts";

const REPORT_RETRY_MS = 100;
const SHADOW_EXPIRY_MS = 1000;

/** The retry interval for storing lost writes when the disk is full. */
const KEEP_RETRY_MS = 5000;

export function replicaSetHost(running: Running): ReplicaSetHost {
  const { world, options, transport, requests, table, onDeleted } = running.host;
  const { clock, random, log: logger } = world;
  const { identity, loop, persister } = running;
  return {
    clock,
    random,
    logger,
    persister,
    pulses: sharedPulses(clock),
    crowd: new ActiveGroupCounter(clock, options.raft.sleepAfter ?? DEFAULT_RAFT_OPTIONS.sleepAfter),
    elections: running.elections,
    lateness: () => running.lateness(),
    self: identity.node,
    timings: options.raft,
    merging: options.merging ?? {},
    snapshotChunkBytes: options.limits.snapshotChunkBytes,
    isUp: (node) => transport.isUp(node),
    followsCatalog: () => running.replicas.ordered(SYSTEM_GROUP)?.cutOff === null,
    versionOf: (node) => transport.versionOf(node),
    founders: identity.founding ? identity.members.map((member) => member.id) : null,
    frameStart: protocolFrameStart,
    send: (to, frame) => {
      if (!running.send(to, frame)) running.host.counters.framesDropped++;
    },
    schedule: (replica) => loop.scheduleReplica(replica),
    onLeaderChange: (replica) => onLeaderChange(running, replica),
    mayPassSeal: ({ group, era }, step) => {
      running.migrations.hurry();
      return isSealLifted(table(), group, era, step);
    },
    onDamaged: (problem) => running.host.storageFailed(problem),
    leaseUntil: (group) => running.views.leaseUntil(group),
    onViewReport: (replica, report) => onViewReport(running, replica, report),
    handOver: (replica, to, done) => handOverPlace(replica, to, running.views, clock, done),
    quarantineGuard: (group) => running.quarantine.quarantineGuard(group),
    onOpened: (replica) => running.quarantine.quarantineGuard(replica.group).onOpened(replica),
    onDeleted: (replica) => {
      running.quarantine.onDeleted(replica.group);
      onDeleted(replica);
    },
    onReady: () => running.router.retryParked(),
    onMoved: (group, epoch) => running.controller.reportMoved(group, epoch),
    onRetired: (replica) => {
      running.controller.reportLeft(replica.group);
      running.replicas.onRetired(replica);
    },
    expire: (replica: MergingReplica, done) => {
      const operation = { kind: "command", ...internalCall(".expire") } as const;
      // The replicas of a shadow have to become equal, whatever their clocks show.
      // And a clock that nobody has confirmed yet must not delete keys on all replicas.
      if (table().isShadow(replica.group) || !running.host.clusterClock.isConfirmed)
        clock.setTimer(SHADOW_EXPIRY_MS, done);
      else requests.internalWrite(replica, { group: replica.group, operation, quorum: 1 }, done);
    },
    ...observation(running),
    onFailed: (replica, error) => {
      logger.error({ group: replica.group, problem: error.message }, "a replica stopped itself");
      running.views.wake();
      // The replica cannot decode what it stored. If that is a bug and not damage, the other replicas stop
      // too, and no data is discarded.
      if (!(error instanceof CodecError)) return;
      const problem = `${running.titleOf(replica.group)}: ${error.message}`;
      running.host.foundWrong(new DiskError("corrupt", "state", problem));
    },
    onDiverged: (replica, entries, applied) => onDiverged(running, replica, entries, applied),
    onForgotten: ({ group }, peer, index) => running.comparisons.tellForgotten(peer, group, index),
    proposalTime: steadyWallTime(clock),
    clusterVersion: () => table().clusterVersion,
    maxValueBytes: (group) => table().keyspaceOfGroup(group)?.limits.maxValueBytes ?? Number.MAX_SAFE_INTEGER,
    createApplier: (group, records) => createApplier(running, group, records),
  };
}

function observation(running: Running): Pick<ReplicaSetHost, "onApply" | "onStep"> {
  const { observe } = running.host.options;
  const { node } = running.identity;
  if (observe === undefined) return {};
  return {
    onApply: ({ group, era }, index, command) =>
      observe({ type: "applied", node, group, era, index, command }),
    onStep: ({ group, era, machine }) => {
      const { term, commitIndex, log } = machine;
      observe({
        type: "stepped",
        node,
        group,
        era,
        term,
        leads: machine.role === "leader",
        commitIndex,
        log,
      });
    },
  };
}

function createApplier(running: Running, group: GroupId, records: ShardRecords): Applier {
  const { world, options, watches, requests, onCatalog } = running.host;
  if (group === SYSTEM_GROUP) return new CatalogApplier(records, onCatalog);
  const { limits } = options;
  const replicas = (): ReplicaSet => running.replicas;
  const history = new SharedHistoryLimits(limits, replicas);
  return new ShardApplier(records, {
    clock: world.clock,
    isLeader: () => replicas().ordered(group)?.isReady ?? false,
    mayRewind: () => running.host.clusterClock.isAgreed && running.host.table().clusterVersion >= 5,
    doubtsClock: () =>
      running.host.clusterClock.awaitsConfirmation && running.host.table().clusterVersion >= 5,
    onRewound: (milliseconds) =>
      world.log.warn(
        { group, title: running.titleOf(group), milliseconds },
        "the log time was ahead of the clock, and is set back",
      ),
    history,
    quarantineGuard: running.quarantine.quarantineGuard(group),
    onChanges: () => watches.onChanges(group),
    onOpenTransactions: () => running.recovery.watch(group),
    propose: (call, done) => {
      const replica = replicas().ordered(group);
      if (replica?.isLeader === true)
        requests.internalWrite(replica, { group, operation: { kind: "command", ...call } }, done);
      else done(null);
    },
  });
}

function onLeaderChange(running: Running, replica: OrderedReplica): void {
  running.host.counters.leaderChanges++;
  const { group, era, machine } = replica;
  if (replica.isLeader)
    running.host.options.observe?.({
      type: "leader",
      node: running.identity.node,
      group,
      era,
      term: machine.term,
    });
  running.router.onLeaderChange(group);
  if (group === SYSTEM_GROUP) running.views.onSystemLeader();
  if (group === SYSTEM_GROUP) running.ranges.tend();
  if (group === SYSTEM_GROUP) running.handovers.tend();
  running.migrations.hurry();
  if (replica.isReady && replica.applier instanceof ShardApplier) replica.applier.onLead();
}

/** A primary acknowledged writes that its successor lacks. Keep them, since users may want to redo them. */
function onDiverged(
  running: Running,
  { group }: OrderedReplica,
  entries: readonly Committed<OrderedVocabulary>[],
  applied: boolean,
): void {
  const { clock, log: logger } = running.host.world;
  const renew = (): void => {
    if (applied) clock.defer(() => running.replicas.renew(group));
  };
  const [first] = entries;
  const { writes, text } = describeLost(entries);
  if (first === undefined || writes === 0) {
    // The lost writes were reported before this process started, or there are none.
    renew();
    return;
  }
  running.host.counters.writesLost += writes;
  const title = running.titleOf(group);
  const keep = (): void =>
    running.host.lost.keep(group, first.index, text, (error, file) => {
      if (error?.kind === "full" && !running.isStopped) {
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

function onViewReport(running: Running, { group }: OrderedReplica, report: ViewReport): void {
  const { epoch } = report;
  const view = running.host.table().group(group)?.view;
  // The catalog would refuse it, and the replica repeats it until there is another view.
  if (view !== undefined && view.members.length < (view.minimum ?? 1)) return;
  const command: CatalogCommand =
    report.type === "synchronised"
      ? { type: "view-established", group, epoch }
      : { type: "view-join", group, epoch, node: report.peer };
  const tell = (): void =>
    running.administration.change(command, ({ ok }) => {
      const isOver = running.host.table().group(group)?.view?.epoch !== epoch;
      if (!ok && !isOver && !running.isStopped) running.host.world.clock.setTimer(REPORT_RETRY_MS, tell);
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
  readonly #replicas: () => ReplicaSet;

  constructor(limits: NodeLimits, replicas: () => ReplicaSet) {
    this.changes = limits.watchHistoryChanges;
    this.#limits = limits;
    this.#replicas = replicas;
  }

  get bytes(): number {
    return Math.min(this.#limits.watchHistoryBytes, this.#limits.watchTotalBytes / this.#replicas().size);
  }
}
