/** A node's reports about itself: its status, what keeps it from serving, its peers, and its metrics. */
import type { KeyspaceInfo, ShardInfo } from "../../api/keyspaces.ts";
import type { MembershipInfo, NodeInfo, NodeStatus, Obstacle, StalledShard } from "../../api/status.ts";
import { type GroupId, nodeId, SYSTEM_GROUP } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { KeyCounts } from "../../data/engine/state/shard-state.ts";
import type { NodeMetrics, MeasuredLegs } from "../api.ts";
import { closedKeysOf, describeDamagedKeys } from "../catalog/damaged-keys.ts";
import { PlacementReport } from "../catalog/planner/describe.ts";
import { isPlanned } from "../catalog/state.ts";
import { wouldFoundAnew } from "../cluster/formation.ts";
import { describeRepeatedDamage } from "../cluster/healing.ts";
import { noMembership, membershipMetrics } from "../cluster/members.ts";
import type { NodeParts } from "../running/host.ts";
import type { NodeState } from "../running/node-state.ts";
import { shardStateOf } from "../replicas/shard-applier.ts";
import type { MeterReading } from "../calls/meter.ts";
import { describeSettings } from "../settings.ts";
import { legsOf } from "./measured-legs.ts";
import { LeaderlessTotals, replicaMetrics } from "./metrics.ts";
import { missingLeaders, Readiness, type Finding } from "./readiness.ts";
import { numbersUsedIn } from "./running-out.ts";
import {
  describeKeyspaces,
  describeNodes,
  describeShards,
  inSyncGauges,
  describeReplicas,
  waitingFor,
} from "./status.ts";

/** The status names at most so many damaged keys. */
const NAMED_KEYS = 10;

/** For the history of metrics: src/server/history/series.ts says what each is. */
export interface Vitals extends MeterReading {
  readonly lag: number;
  readonly leading: number;
  readonly diskUsed: number | null;
  readonly diskFree: number | null;
}

const SECOND_CLUSTER: Finding = {
  problem: "second-cluster",
  reason: "this is a second cluster, which takes no writes",
};
const NO_USERS: Finding = { problem: "no-users", reason: "the first administrator to be made" };

export class Report {
  readonly #placement = new PlacementReport();
  readonly counters = {
    leaderChanges: 0,
    framesDropped: 0,
    snapshotBytes: 0,
    writesLost: 0,
    keys: new KeyCounts(),
  };
  /** The totals of the replicas that this node has deleted. */
  readonly gone = new LeaderlessTotals();
  readonly #state: Readonly<NodeState>;
  readonly #parts: NodeParts;
  readonly #startedAt: Millis;
  readonly #readiness = new Readiness();
  /** Shards whose replicas differ, and nobody can tell which is right. */
  readonly #doubts = new Map<GroupId, string>();
  /** Writes may have been lost for good, so this outlasts the node's repair. */
  #loss: string | null = null;

  constructor(state: Readonly<NodeState>, parts: NodeParts) {
    this.#state = state;
    this.#parts = parts;
    this.#startedAt = parts.world.clock.now();
  }

  onServedFromOldCopy(): void {
    this.#loss =
      "it has served from an older copy of its data directory, so writes that were acknowledged after the copy was made may be lost. Check them, and restart the node to end this alert.";
    this.#parts.world.log.error({ problem: this.#loss }, "acknowledged writes may be lost");
  }

  onDoubt(group: GroupId, problem: string | null): void {
    if (problem === null) this.#doubts.delete(group);
    else {
      this.#parts.world.log.error({ group, problem }, "replicas differ");
      this.#doubts.set(group, problem);
    }
  }

  /**
   * What keeps the node from serving, or null. Call periodically: the result depends on how long a problem
   * lasts.
   */
  obstacle(): Obstacle | null {
    const { running, table, waiting, storageProblem, isDamaged, needsRoom, closing } = this.#state;
    const now = this.#parts.world.clock.now();
    if (closing) return { problem: "stopping", reason: "the node to shut down", milliseconds: 0 };
    if (this.#state.isRemoved) {
      const reason =
        "its operator: it is no member any more. Stop it, or start it with an empty directory and --join";
      return { problem: "no-leader", reason, milliseconds: 0 };
    }
    // A node starts even with little disk space; it is held up only if it cannot write at all.
    const isHeldUp = storageProblem !== null || needsRoom || running?.persister.full === true;
    if (waiting !== null && (!isHeldUp || isDamaged)) {
      const { reason, since } = waiting;
      const isPending = this.#state.floorWait?.isLasting === true;
      return {
        problem: isDamaged ? "damaged" : isPending ? "upgrade-pending" : "starting",
        reason,
        milliseconds: Math.round(now - since),
      };
    }
    const nobody = this.#parts.options.needsUsers === true && table.catalog.users.length === 0;
    const found =
      this.storageTrouble() ??
      this.#slowDisk() ??
      (table.catalog.yieldsTo ? SECOND_CLUSTER : null) ??
      (nobody ? NO_USERS : missingLeaders(running!.replicas.all()));
    return this.#readiness.look(now, found);
  }

  /** A node that lags behind the catalog should get no clients, if a majority of faster nodes can take them. */
  #slowDisk(): Finding | null {
    const isWithdrawn = this.#state.running?.replicas.get(SYSTEM_GROUP)?.isWithdrawn === true;
    return isWithdrawn ? { problem: "disk-slow", reason: "the disk hangs or is slow" } : null;
  }

  #stalled(): readonly StalledShard[] {
    return this.#parts.requests.deadlines.stalls.lasting(this.#parts.world.clock.now());
  }

  storageTrouble(): Finding | null {
    const { running, storageProblem, needsRoom } = this.#state;
    if (storageProblem !== null) return { problem: "disk-failed", reason: storageProblem };
    return needsRoom || running?.space.isFull === true
      ? { problem: "disk-full", reason: "the disk is full" }
      : null;
  }

  #refusedKeys(): string | null {
    const replicas = [...(this.#state.running?.replicas.all() ?? [])];
    const keys = replicas
      .flatMap((each) => shardStateOf(each)?.refusals.noted ?? [])
      .map((each) => each.keys);
    if (keys.length === 0) return null;
    const more = keys.length > NAMED_KEYS ? " and more" : "";
    return `writes have met damage in ${keys.slice(0, NAMED_KEYS).join(", ")}${more}. Run \`kvorum verify --repair\`.`;
  }

  status(): NodeStatus {
    const { world, options } = this.#parts;
    const { identity, running, table } = this.#state;
    const trouble = this.storageTrouble();
    const [doubt = describeDamagedKeys(table.catalog, identity.node!) ?? this.#loss] = this.#doubts.values();
    const obstacle = this.obstacle();
    const { throttling, memoryLimitBytes = 0 } = options;
    const recentRestarts = options.recentRestarts?.() ?? 0;
    const status: NodeStatus = {
      version: options.version,
      cluster: identity.cluster,
      id: identity.node,
      name: identity.name,
      obstacle,
      waiting: waitingFor(obstacle),
      ready: obstacle === null,
      uptimeMilliseconds: Math.round(world.clock.now() - this.#startedAt),
      nodes: this.nodes(),
      keyspaces: this.keyspaces(),
      replicas: describeReplicas(table, running?.replicas.all() ?? []),
      storage: {
        healthy: trouble === null && doubt === null,
        problem:
          trouble?.reason ??
          this.#refusedKeys() ??
          doubt ??
          describeRepeatedDamage(identity, world.clock.wall()),
        ...(identity.damaged === undefined ? {} : { healing: identity.damaged.problem }),
        ...(running?.slow.disk && { slow: running.slow.disk }),
        logBytes: running?.storage.log.stats().bytes ?? 0,
        overlayBytes: running?.storage.state.overlayBytes() ?? 0,
      },
      loopLagMilliseconds: options.loopLag(),
      ...(running?.slow.own && { slow: running.slow.own }),
      ...(throttling?.isLasting() === true && { cpuThrottledRatio: throttling.ratio() }),
      ...(recentRestarts > 0 && { recentRestarts }),
      ...(memoryLimitBytes > 0 && { memoryLimitBytes }),
    };
    if (running === null) return status;
    const usesEngine = table.catalog.keyspaces.some(({ groups }) => table.isExternal(groups[0]!));
    const handovers = running.lastingHandovers();
    const leaseMissing = running.leaseMissingFor();
    const { livePredecessor } = this.#state;
    const { yieldsTo } = table.catalog;
    const claimedBy = yieldsTo
      ? { cluster: yieldsTo.cluster, address: yieldsTo.address }
      : this.#state.claimedBy;
    const stalled = this.#stalled();
    const closedKeys = closedKeysOf(table.catalog);
    const stoppedCopies = running.copies.describe();
    const shardAdvice = running.splitter.advice();
    const recentCommands = this.#parts.requests.sample.recent();
    const ends = options.certificateEnds?.();
    const until = (end: Millis): Millis => Math.round(end - world.clock.wall());
    const [freeBytes, usedBytes] = [running.space.free, options.diskUsed?.() ?? null];
    const whole: NodeStatus = {
      ...status,
      ...(ends && {
        certificateMilliseconds: { cert: until(ends.cert), ca: until(ends.ca), lifetime: ends.lifetime },
      }),
      ...(freeBytes !== null &&
        usedBytes !== null && {
          disk: { freeBytes, usedBytes, growthBytesPerDay: running.space.lossPerDay },
        }),
      numbersUsed: numbersUsedIn(table.catalog),
      ...(handovers.length > 0 && { handovers }),
      ...(this.#state.isRemoved && { removed: true }),
      ...(claimedBy !== null && { claimedBy }),
      ...(wouldFoundAnew(options, table.catalog.nodes) && { loneFounder: true }),
      ...(livePredecessor !== null && { livePredecessor }),
      ...(stalled.length > 0 && { stalled }),
      ...(closedKeys.length > 0 && { closedKeys }),
      ...(stoppedCopies.length > 0 && { stoppedCopies }),
      ...(shardAdvice.length > 0 && { shardAdvice }),
      ...(recentCommands.length > 0 && { recentCommands }),
      ...(table.closed !== null && {
        restoring: table.closed.keyspaces,
        restoringPatterns: table.closed.patterns,
      }),
      ...(running.isolations > 0 && { isolations: running.isolations }),
      catalogVersion: table.catalog.version,
      ...(table.catalog.version > 0 && { upgrade: running.administration.upgrades.status() }),
      settings: describeSettings(table.catalog, options),
      clock: running.describeClock(),
      roundTrips: status.nodes.flatMap(({ id: node }) => {
        const time = running.context.roundTrips.measured(node);
        return time === null ? [] : { node, milliseconds: Math.round(time * 10) / 10 };
      }),
      ...(leaseMissing !== null && { leaseMissingMilliseconds: Math.round(leaseMissing) }),
      ...(table.catalog.version > 0 && running.backups.describe()),
      ...(options.isDevelopment === true && { development: true }),
      quarantine: running.quarantine.describe(),
      ...(usesEngine && { external: running.external.status() }),
    };
    if (!isPlanned(table.catalog)) return whole;
    const progress = this.#placement;
    return {
      ...whole,
      // Computed when it is read: it costs a plan, and probes, `INFO` and the journal ask for a status often.
      get placement() {
        const down = whole.nodes.flatMap(({ id, up }) => (up ? [] : id));
        return progress.of(table.catalog, running.slow.standby, down);
      },
    };
  }

  keyspaces(): readonly KeyspaceInfo[] {
    const { running, table } = this.#state;
    return describeKeyspaces(table, (group) => running?.router.leaderOf(group) ?? null);
  }

  shards(): readonly ShardInfo[] {
    const { running, table } = this.#state;
    return describeShards(table, (group) => running?.router.leaderOf(group) ?? null);
  }

  measuredLegs(name: string): MeasuredLegs | null {
    const { running, table } = this.#state;
    const keyspace = table.keyspace(name);
    if (keyspace === undefined || keyspace.quorum === null) return null;
    const times = keyspace.groups.flatMap((group) => {
      const replica = running?.replicas.get(group);
      return replica?.kind === "merging" ? (replica.machine.times ?? []) : [];
    });
    return legsOf(times, keyspace.quorum.r);
  }

  nodes(): readonly NodeInfo[] {
    const { identity, running, table } = this.#state;
    return describeNodes(
      table.catalog.version > 0 ? table.catalog.nodes : identity.members,
      (node) => node === identity.node || this.#parts.transport.isUp(node),
      (node) => running?.members?.stateOf(node) ?? null,
      (node) => this.#parts.transport.bridgeTo(node),
    );
  }

  members(): MembershipInfo {
    return this.#state.running?.members?.describe() ?? noMembership(this.#parts.options.name);
  }

  metrics(): NodeMetrics {
    const { identity, running } = this.#state;
    const { channels, requests, options } = this.#parts;
    const log = running?.storage.log.stats();
    const totals = running?.totals();
    const clock = running === null ? null : running.describeClock();
    const members = membershipMetrics(this.members());
    const replicas = replicaMetrics(
      identity.node ?? nodeId(0),
      [...(running?.replicas.all() ?? [])],
      this.gone,
    );
    return {
      counters: {
        ...members.counters,
        ...channels.metrics().counters,
        commands_total: requests.counters.commands,
        refusals_total: requests.counters.failures,
        overloaded_total: requests.counters.overloaded,
        transactions_committed_total: running?.coordinator.counters.committed ?? 0,
        transactions_failed_total: running?.coordinator.counters.failed ?? 0,
        transactions_repeated_total: running?.coordinator.counters.repeated ?? 0,
        transactions_recovered_total: totals?.recoveredTransactions ?? 0,
        quarantine_refusals_total: running?.quarantine.counters.refused ?? 0,
        quarantine_notes_total: running?.quarantine.counters.notes ?? 0,
        writes_lost_total: this.counters.writesLost,
        leader_changes_total: this.counters.leaderChanges,
        leader_moves_requests_total: totals?.leaderMoves.requests ?? 0,
        leader_moves_preferred_total: totals?.leaderMoves.preferred ?? 0,
        leader_moves_disk_full_total: totals?.leaderMoves["disk-full"] ?? 0,
        writes_repeated_total: running?.router.repeatedTotal ?? 0,
        requests_forwarded_total: running?.router.forwardedTotal ?? 0,
        keyspace_hits_total: this.counters.keys.hits,
        keyspace_misses_total: this.counters.keys.misses,
        keys_expired_total: this.counters.keys.expired,
        keys_evicted_total: this.counters.keys.evicted,
        snapshot_bytes_total: this.counters.snapshotBytes,
        peer_frames_dropped_total: this.counters.framesDropped,
        mesh_relayed_total: this.#parts.transport.counters.relayed,
        mesh_resent_total: this.#parts.transport.counters.resent,
        spans_exported_total: options.tracer?.counters.exported ?? 0,
        spans_dropped_total: options.tracer?.counters.dropped ?? 0,
        turns_total: totals?.turns ?? 0,
        log_appends_total: log?.appends ?? 0,
        log_syncs_total: log?.syncs ?? 0,
        ...replicas.counters,
      },
      gauges: {
        ...members.gauges,
        ...this.gauges(),
        cpu_throttled_ratio: options.throttling?.ratio() ?? 0,
        mesh_links: this.#parts.transport.linkCount,
        clock_skew_seconds: (clock?.skewMilliseconds ?? 0) / 1000,
        log_time_ahead_seconds: (clock?.logAheadMilliseconds ?? 0) / 1000,
        numbers_used_ratio: numbersUsedIn(this.#state.table.catalog).ratio,
        ...inSyncGauges(this.#state.table.catalog.groups, this.#state.running?.slow.standby),
        ...replicas.gauges,
      },
      requests: requests.meter.totals(),
      syncs: running?.storage.log.latency.totals,
    };
  }

  /** Starts the meter anew, so there can be only one caller. */
  takeVitals(): Vitals {
    const { running } = this.#state;
    let lag = 0;
    let leading = 0;
    for (const replica of running?.replicas.all() ?? []) {
      if (replica.kind !== "ordered" || !replica.isLeader) continue;
      leading++;
      for (const behind of replica.machine.peersLag().values()) lag = Math.max(lag, behind);
    }
    const diskUsed = this.#parts.options.diskUsed?.() ?? null;
    return {
      lag,
      leading,
      diskUsed,
      diskFree: running?.space.free ?? null,
      ...this.#parts.requests.meter.take(),
    };
  }

  /** The cheap subset of `metrics`, which does not iterate over replicas. */
  gauges(): Readonly<Record<string, number>> {
    const { identity, running, storageProblem } = this.#state;
    const { channels, requests, watches } = this.#parts;
    const { cases = [], held = [] } = running?.quarantine.describe() ?? {};
    const diskSize = this.#parts.options.diskSize?.() ?? null;
    const diskFree = running?.space.free ?? null;
    const diskUsed = this.#parts.options.diskUsed?.() ?? null;
    return {
      ready: this.obstacle() === null ? 1 : 0,
      requests_in_flight: requests.inFlight,
      requests_waiting_for_leader: running?.router.parkedCount ?? 0,
      requests_forwarded: running?.router.forwardCount ?? 0,
      log_bytes: running?.storage.log.stats().bytes ?? 0,
      log_unsynced_bytes: running?.persister.pendingBytes ?? 0,
      overlay_bytes: running?.storage.state.overlayBytes() ?? 0,
      watches: watches.count,
      quarantined_requests: cases.filter(({ state }) => state === "quarantined").length,
      quarantine_held_writes: held.length,
      storage_healthy: storageProblem === null ? 1 : 0,
      gives_way_for_disk: running?.slow.own?.cause === "disk" ? 1 : 0,
      gives_way_for_process: running?.slow.own?.cause === "process" ? 1 : 0,
      disk_slow: running?.slow.disk ? 1 : 0,
      shards_stalled: new Set(this.#stalled().map(({ group }) => group)).size,
      storage_healing: identity.damaged === undefined ? 0 : 1,
      ...channels.metrics().gauges,
      ...(diskUsed === null ? {} : { disk_used_bytes: diskUsed }),
      ...(diskSize === null ? {} : { disk_size_bytes: diskSize }),
      ...(diskFree === null ? {} : { disk_free_bytes: diskFree }),
    };
  }
}
