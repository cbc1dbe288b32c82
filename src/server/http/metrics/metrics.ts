/**
 * `/metrics` in Prometheus' text format. Nothing is counted here: the node's own counters are read on each
 * scrape.
 */
import { Counter, Gauge, type Registry } from "prom-client";
import type { KeyspaceInfo } from "../../../api/keyspaces.ts";
import { SHORTFALL_PROBLEMS } from "../../../api/plan.ts";
import type { NodeStatus } from "../../../api/status.ts";
import type { LedgerHead } from "../../../api/types/ledger/verify.ts";
import { UPGRADE_STATES, type UpgradeStatus } from "../../../api/upgrade.ts";
import { promisesOf } from "../../../core/replication/replications.ts";
import type { TlsIdentity } from "../../../io/transport/tls-sockets.ts";
import type { LoopDelays } from "../../../io/world/loop-lag.ts";
import type { KvorumNode, NodeMetrics } from "../../../node/api.ts";
import { LAGGING_ENTRIES } from "../../../node/report/diagnosis.ts";
import { isRenewalDue } from "../../../node/report/running-out.ts";
import type { Access } from "../../security/access.ts";
import { endsOf, fingerprintsIn, issuerOf } from "../../security/authorities.ts";
import type { Security } from "../../security/security.ts";
import { visibleStatus } from "../../security/visible.ts";
import { backupMetrics } from "./backup-metrics.ts";
import { directoryMetrics } from "./directory-metrics.ts";
import { metricFamily, surveyMetrics } from "./metric-family.ts";
import { METRIC_HELP } from "./metric-help.ts";
import { PREFIX, processMetrics } from "./process-metrics.ts";
import { queueMetrics } from "./queue-metrics.ts";
import { requestMetrics, syncMetrics } from "./request-metrics.ts";
import { DIRECTORIES, LEDGERS, QUEUES, survey } from "./survey.ts";
import { surveyLedKeyspaces, waitingMetrics } from "./waiting-metrics.ts";

/** What prom-client tells of the event loop, by name, and what it is here. */
const LOOP_DELAYS: Readonly<Record<string, { readonly help: string; of(delays: LoopDelays): number }>> = {
  min: { help: "The minimum recorded event loop delay.", of: ({ min }) => min },
  max: { help: "The maximum recorded event loop delay.", of: ({ max }) => max },
  mean: { help: "The mean of the recorded event loop delays.", of: ({ mean }) => mean },
  stddev: { help: "The standard deviation of the recorded event loop delays.", of: ({ stddev }) => stddev },
  p50: { help: "The 50th percentile of the recorded event loop delays.", of: (all) => all.percentile(50) },
  p90: { help: "The 90th percentile of the recorded event loop delays.", of: (all) => all.percentile(90) },
  p99: { help: "The 99th percentile of the recorded event loop delays.", of: (all) => all.percentile(99) },
};

interface MetricConfiguration {
  readonly name: string;
  readonly help: string;
  readonly registers: Registry[];
}

export interface MetricsPage {
  readonly contentType: string;
  /** Of keyspaces, those that the caller sees. */
  render(access: Access): Promise<string>;
}

/** A registry of its own, so that an embedding application's metrics stay apart. */
export function metricsPage(
  node: KvorumNode,
  security: Security,
  loopDelays: LoopDelays | null,
  tls?: TlsIdentity,
): MetricsPage {
  const registry = processMetrics();

  const gauge = <L extends string>(name: string, help: string, labelNames: readonly L[] = []) =>
    new Gauge({ name: PREFIX + name, help, labelNames, registers: [registry] });
  const known = (name: string) => gauge(name, METRIC_HELP[name]!);
  const loop = Object.entries(LOOP_DELAYS).map(([figure, { help, of }]) => {
    const name = `nodejs_eventloop_lag_${figure}_seconds`;
    registry.removeSingleMetric(PREFIX + name);
    return { metric: gauge(name, help), of };
  });
  const build = gauge("build_info", "Always 1; the version is a label.", ["version"]);
  const ready = known("ready");
  const uptime = gauge("uptime_seconds", "Time since the process began to serve. Drops when it restarts.");
  const loopLag = gauge(
    "loop_lag_seconds",
    "Longest recent delay of the event loop. Lasting values above 0.1 mean that the node has too little processor time.",
  );
  const storageHealthy = known("storage_healthy");
  const logBytes = known("log_bytes");
  const overlayBytes = known("overlay_bytes");
  const nodesUp = gauge(
    "nodes_up",
    "Nodes that this node is connected to, itself included. Alert while it is below kvorum_nodes.",
  );
  const nodes = gauge("nodes", "Nodes that belong to the cluster.");
  const roundTrip = gauge(
    "peer_round_trip_seconds",
    "Measured round trip to another node. From 0.025 on, timeouts and leases grow with it.",
    ["peer"],
  );
  const etcdFailing = gauge(
    "etcd_failing",
    "1 while this node cannot use the etcd that stores some keyspaces; `kvorum status` gives the reason.",
  );
  const leads = known("replicas_leading");
  const labels = ["keyspace", "shard"] as const;
  const term = gauge(
    "replica_term",
    "Current Raft term of the replica. It grows by one or more with each election.",
    labels,
  );
  const last = gauge("replica_last_index", "Last entry in the replica's log.", labels);
  const commit = gauge("replica_commit_index", "Last entry that the replica knows to be committed.", labels);
  const applied = gauge(
    "replica_applied_index",
    "Last entry applied to the replica's state. Far behind the commit index: the node cannot keep up.",
    labels,
  );
  const failed = gauge(
    "replica_failed",
    "1 after the replica stopped because of an internal error or a failed disk. Alert on 1; `kvorum status` gives the reason.",
    labels,
  );
  const hasLeader = gauge(
    "replica_has_leader",
    "1 while the replica knows a leader and reaches it. Absent where the protocol needs none.",
    labels,
  );
  const lag = gauge(
    "replica_lag_entries",
    "At the leader: log entries that another replica still lacks. Lasting growth: that node is down or too slow.",
    [...labels, "peer"],
  );
  const readerLag = gauge(
    "read_replica_lag_entries",
    "At the leader: log entries that a connected read replica still lacks. No write waits for it. Lasting growth: that node or its link is too slow.",
    [...labels, "peer"],
  );

  const updateUpgrade = upgradeMetrics(registry);
  const updateUsers = userMetrics(registry, security);
  const updateBackups = backupMetrics(registry);
  const updatePlacement = placementMetrics(registry);

  // Made when the node first counts it.
  function made<M extends Counter | Gauge>(name: string, kind: new (c: MetricConfiguration) => M): M {
    const metric = registry.getSingleMetric(PREFIX + name);
    if (metric instanceof kind) return metric;
    const help = METRIC_HELP[name] ?? "Not described.";
    return new kind({ name: PREFIX + name, help, registers: [registry] });
  }

  function update(access: Access, { counters, gauges }: NodeMetrics): void {
    const status = node.status();
    for (const [name, value] of Object.entries(counters)) {
      // The node keeps the total. A prom-client counter can only be set to it by resetting it first.
      const metric = made(name.endsWith("_total") ? name : `${name}_total`, Counter);
      metric.reset();
      metric.inc(value);
    }
    for (const [name, value] of Object.entries(gauges)) made(name, Gauge).set(value);

    if (loopDelays !== null) {
      for (const { metric, of } of loop) metric.set(of(loopDelays) / 1e9);
      loopDelays.reset();
    }
    build.set({ version: status.version }, 1);
    ready.set(status.ready ? 1 : 0);
    uptime.set(status.uptimeMilliseconds / 1_000);
    loopLag.set(status.loopLagMilliseconds / 1_000);
    storageHealthy.set(status.storage.healthy ? 1 : 0);
    logBytes.set(status.storage.logBytes);
    overlayBytes.set(status.storage.overlayBytes);
    etcdFailing.set(typeof status.external?.problem === "string" ? 1 : 0);
    nodes.set(status.nodes.length);
    // Alerts on this gauge must fire for a broken link, also while another node relays.
    nodesUp.set(status.nodes.filter(({ up, via }) => up && via === undefined).length);
    leads.set(status.replicas.filter((replica) => replica.role === "leader").length);

    // Replicas come and go; what is gone must not be reported for ever.
    for (const metric of [term, last, commit, applied, failed, hasLeader, lag, readerLag, roundTrip])
      metric.reset();
    const names = new Map(status.nodes.map((info) => [String(info.id), info.name]));
    for (const { node: peer, milliseconds } of status.roundTrips ?? [])
      roundTrip.set({ peer: names.get(String(peer)) ?? String(peer) }, milliseconds / 1_000);
    const reached = new Set(status.nodes.filter(({ up }) => up).map(({ id }) => id));
    const leaderless = new Set(
      status.keyspaces.filter(({ replication }) => !promisesOf(replication).leader).map(({ name }) => name),
    );
    const visible = visibleStatus(status, access);
    updateUpgrade(status.upgrade);
    updateBackups(visible);
    updatePlacement(visible);
    for (const replica of visible.replicas) {
      const where = { keyspace: replica.keyspace, shard: String(replica.shard) };
      last.set(where, replica.lastIndex);
      if (replica.merging === undefined) {
        term.set(where, replica.term);
        commit.set(where, replica.commitIndex);
      }
      if (!leaderless.has(replica.keyspace))
        hasLeader.set(where, replica.leader !== null && reached.has(replica.leader) ? 1 : 0);
      applied.set(where, replica.appliedIndex);
      failed.set(where, replica.failed === null ? 0 : 1);
      for (const [peer, behind] of Object.entries(replica.lag)) {
        lag.set({ ...where, peer: names.get(peer) ?? peer }, behind);
      }
      for (const [peer, behind] of Object.entries(replica.readerLag ?? {})) {
        readerLag.set({ ...where, peer: names.get(peer) ?? peer }, behind);
      }
    }
  }

  if (tls !== undefined) certificateMetrics(registry, tls);
  const updateRanges = rangeMetrics(registry);
  const updateQueues = queueMetrics(registry);
  const updateLedgers = ledgerMetrics(registry);
  const updateDirectories = directoryMetrics(registry);
  const updateWaiting = waitingMetrics(registry);
  const surveyAll = () =>
    Promise.all([
      survey(QUEUES, node),
      survey(LEDGERS, node),
      survey(DIRECTORIES, node),
      surveyLedKeyspaces(node),
    ]);
  // Scrapes at the same time share one.
  let surveys: ReturnType<typeof surveyAll> | null = null;

  // Render serially, so that values set for one caller do not leak to the next.
  let previous: Promise<unknown> = Promise.resolve();
  return {
    contentType: registry.contentType,
    async render(access) {
      surveys ??= surveyAll().finally(() => (surveys = null));
      const [queues, ledgers, directories, waiting] = await surveys;
      const page = previous.then(async () => {
        const counted = node.metrics();
        update(access, counted);
        updateRanges(node.keyspaces().filter(({ name }) => access.sees(name)));
        updateUsers(access);
        updateQueues(queues, access);
        updateLedgers(ledgers, access);
        updateDirectories(directories, access);
        updateWaiting(waiting, access);
        const requests = counted.requests ? requestMetrics(counted.requests) : "";
        const syncs = counted.syncs ? syncMetrics(counted.syncs) : "";
        return (await registry.metrics()) + requests + syncs;
      });
      previous = page.catch(() => undefined);
      return page;
    },
  };
}

/**
 * The part of `/metrics` that is about upgrades.
 *
 * Registers them, and returns the function that sets them.
 */
function upgradeMetrics(registry: Registry): (upgrade: UpgradeStatus | undefined) => void {
  const { gauge } = metricFamily(registry, "kvorum_", []);
  const version = gauge(
    "cluster_version",
    "The version whose formats and features are in use; 0 while unknown.",
  );
  const states = gauge("upgrade_state", "1 for the state that `kvorum upgrade status` shows.", "state");
  return (upgrade) => {
    version.set(upgrade?.clusterVersion ?? 0);
    for (const state of UPGRADE_STATES) states.set({ state }, Number(state === upgrade?.state));
  };
}

/** The part of `/metrics` that is about ledgers. */
const ledgerMetrics = (registry: Registry) =>
  surveyMetrics<LedgerHead>(registry, ["ledger", "ledgers"], ({ gauge }) => {
    const entries = gauge(
      "entries",
      "Entries of a ledger, reported by the leader of its shard. If it falls, the ledger was dropped or rolled back.",
    );
    return (labels, { size }) => entries.set(labels, size);
  });

/** The part of `/metrics` that is about TLS. */
function certificateMetrics(registry: Registry, tls: TlsIdentity): void {
  registry.registerMetric(
    new Gauge({
      name: "kvorum_certificate_expiry_timestamp_seconds",
      help: "When the node's certificate, or its authority in tls.ca, expires. Nodes cannot connect to each other after that.",
      labelNames: ["file"],
      registers: [],
      collect() {
        const ends = endsOf(tls.options);
        for (const file of ["cert", "ca"] as const) this.set({ file }, ends[file] / 1000);
      },
    }),
  );
  registry.registerMetric(
    new Gauge({
      name: "kvorum_certificate_renewal_due",
      help: "1 if the node's certificate, or its authority, expires so soon that kvorum status warns of it, else 0.",
      labelNames: ["file"],
      registers: [],
      collect() {
        const ends = endsOf(tls.options);
        for (const file of ["cert", "ca"] as const)
          this.set({ file }, Number(isRenewalDue(file, ends[file] - Date.now(), ends.lifetime)));
      },
    }),
  );
  registry.registerMetric(
    new Gauge({
      name: "kvorum_certificate_authority",
      help: "The authorities that the node trusts, by SHA-256 fingerprint: 1 for the one that issued its own certificate, else 0.",
      labelNames: ["fingerprint"],
      registers: [],
      collect() {
        this.reset();
        const issuer = issuerOf(tls.options)?.fingerprint256;
        for (const fingerprint of fingerprintsIn(tls.options.ca))
          this.set({ fingerprint }, Number(fingerprint === issuer));
      },
    }),
  );
}

/**
 * The part of `/metrics` that is about copies and moves. Only a leader knows which replicas are behind, so the
 * lowest count of all nodes is the right one.
 *
 * Registers them, and returns the function that sets them.
 */
function placementMetrics(registry: Registry): (status: NodeStatus) => void {
  const { gauge, reset } = metricFamily(registry, "kvorum_", ["keyspace"]);
  const wanted = gauge("keyspace_replicas_wanted", "The copies that each shard of the keyspace should have.");
  const copies = gauge(
    "keyspace_copies",
    "The copies of the keyspace's shard that has the fewest, without those that are down or far behind.",
  );
  const underReplicated = gauge(
    "shards_under_replicated",
    "Shards with fewer copies than their keyspace wants. Alert if that lasts in a cluster of several nodes.",
  );
  const moving = gauge("shards_moving", "Shards with a move of a replica under way or waiting.");
  const short = gauge(
    "shards_with_shortfall",
    "Shards that lack something which no move can give them. Above 0: see `kvorum explain KEYSPACE`.",
    "problem",
  );
  return ({ placement, replicas }) => {
    reset();
    for (const progress of placement?.keyspaces ?? []) {
      const { keyspace } = progress;
      wanted.set({ keyspace }, progress.wanted);
      const keepingUp = replicas
        .filter((replica) => replica.keyspace === keyspace && replica.role === "leader")
        .flatMap(({ voters, lag }) => {
          const behind = voters.filter((node) => (lag[String(node)] ?? 0) >= LAGGING_ENTRIES).length;
          return behind > 0 ? voters.length - behind : [];
        });
      copies.set({ keyspace }, Math.min(progress.copies, ...keepingUp));
      underReplicated.set({ keyspace }, progress.underReplicated);
      moving.set({ keyspace }, progress.unsettled);
      for (const problem of SHORTFALL_PROBLEMS) short.set({ keyspace, problem }, 0);
    }
    for (const { keyspace, problem, shards } of placement?.shortfalls ?? [])
      short.inc({ keyspace, problem }, shards);
  };
}

/**
 * The part of `/metrics` that is about ranges. It comes from the catalog, so all nodes report the same.
 *
 * Registers them, and returns the function that sets them.
 */
function rangeMetrics(registry: Registry): (keyspaces: readonly KeyspaceInfo[]) => void {
  const { gauge, counter, reset } = metricFamily(registry, "kvorum_", ["keyspace"]);
  const count = gauge("ranges", "Ranges that are assigned to the shard.", "shard");
  const bytes = gauge("range_bytes", "Their size, as last measured.", "shard");
  const load = gauge("range_load", "Their requests a second, as last measured.", "shard");
  const moving = gauge(
    "range_moving",
    "1 while a range moves. Alert if kvorum_range_steps_total stands still meanwhile: a shard is down.",
  );
  const steps = counter("range_steps_total", "Slices that were moved, and flushes.");
  const changes = counter("range_changes_total", "Completed splits, merges and moves.", "kind");
  return (keyspaces) => {
    reset();
    for (const { name: keyspace, layout } of keyspaces) {
      if (layout === undefined || layout.bySlot === true) continue;
      for (const { shard, figures } of layout.ranges) {
        count.inc({ keyspace, shard });
        bytes.inc({ keyspace, shard }, figures?.bytes ?? 0);
        load.inc({ keyspace, shard }, figures?.load ?? 0);
      }
      moving.set({ keyspace }, layout.move === null ? 0 : 1);
      steps.inc({ keyspace }, layout.step - 1);
      for (const [kind, total] of Object.entries(layout.totals)) changes.inc({ keyspace, kind }, total);
    }
  };
}

/**
 * The part of `/metrics` that is about users with limits.
 *
 * The result sets the metrics: of all users for who may monitor the cluster, and otherwise of the caller.
 */
function userMetrics(registry: Registry, security: Security): (access: Access) => void {
  const { gauge, counter, reset } = metricFamily(registry, "kvorum_user_", ["user"]);
  const limit = gauge("limit", "A user's limits at each node.", "limit");
  const connections = gauge("connections", "Connections of a user with limits.");
  const waiting = gauge("waiting_connections", "Connections that wait because their user is at its rate.");
  const refused = counter("refused_connections_total", "Connections refused at the user's limit.");
  const requests = counter("requests_total", "Requests counted towards the user's rate.");
  const bytes = counter("bytes_total", "Bytes of requests and replies counted towards the user's rate.");
  const delayed = counter(
    "delayed_requests_total",
    "Requests that waited because their user was at its rate.",
  );
  return (access) => {
    reset();
    for (const [user, { limits, usage }] of security.quotas) {
      if (limits === undefined || !(access.monitors || access.user === user)) continue;
      for (const [name, value] of Object.entries(limits)) limit.set({ user, limit: name }, value);
      connections.set({ user }, usage.connections);
      waiting.set({ user }, usage.waiting);
      refused.inc({ user }, usage.refused);
      requests.inc({ user }, usage.requests);
      bytes.inc({ user }, usage.bytes);
      delayed.inc({ user }, usage.delayed);
    }
  };
}
