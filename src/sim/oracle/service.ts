/**
 * Checks availability during faults: every shard whose stated condition holds must serve, also through nodes
 * with a broken link, and health reports must name those that do not.
 */
import type { NodeStatus } from "../../api/status.ts";
import { getOrInsert } from "../../core/algorithms/maps.ts";
import { type GroupId, SYSTEM_GROUP } from "../../core/ids.ts";
import { type Access, mustServe, type ShardSpec } from "../../core/replication/availability.ts";
import type { Ack, Millis } from "../../core/replication/machine.ts";
import type { Catalog } from "../../node/catalog/state.ts";
import type { Node } from "../../node/node.ts";
import { outagesOf } from "../../node/report/availability.ts";
import { assembleView, type ClusterView, unjoined } from "../../node/report/cluster-view.ts";
import { diagnose } from "../../node/report/diagnosis.ts";
import { refused, type Refused } from "../checkers/verdict.ts";
import type { SimulatedCluster } from "../simulated-cluster.ts";
import type { SimulatedHost } from "../simulated-host.ts";
import type { GroundTruth } from "./ground-truth.ts";
import { type Probe, shardProbes, systemProbes } from "./probes.ts";
import { shardSpecOf } from "../faults/shard-spec.ts";

/** Time to notice a silent link (a little over two seconds), and then to elect a leader or to make a view. */
const GRACE_MS = 5000;
/** A node without leaders stays ready for five seconds on purpose. */
const READINESS_GRACE_MS = GRACE_MS + 5000;
const HEALTH_INTERVAL_MS = 3000;

const RELAY_ROUND_MS = 1000;
/** Rounds in a row that may fail through one node: the shard may be changing its leader. */
const MAX_FAILED_RELAY_ROUNDS = 3;

type Property = "availability" | "relaying" | "hidden outage" | "false alarm" | "readiness";

export class ServiceChecker {
  readonly #cluster: SimulatedCluster;
  readonly #truth: GroundTruth;
  /** The catalog before the first fault. */
  readonly #catalog: Catalog;
  readonly #probes: readonly Probe[];
  /** The first violation of each property. */
  readonly #refusals = new Map<Property, Refused>();
  /** Findings count once the next round of probes has failed too: the shard may just have recovered. */
  readonly #unconfirmed = new Map<Probe, { readonly at: Millis; readonly found: Map<Property, Refused> }>();
  readonly #cutOffSince = new Map<SimulatedHost, Millis>();
  /** For each node with a broken link: the rounds that each probe has failed there. Served probes leave. */
  readonly #relayed = new Map<SimulatedHost, Map<Probe, number>>();
  #relayRoundAt: Millis = 0;
  #lastHealth: { readonly at: Millis; readonly outages: ReadonlyMap<number, unknown> } | null = null;
  /** How often a shard was judged that had not served for longer than the grace period. */
  outages = 0;

  constructor(cluster: SimulatedCluster, truth: GroundTruth, node: Node, catalog: Catalog, ack: Ack | null) {
    this.#cluster = cluster;
    this.#truth = truth;
    this.#catalog = catalog;
    this.#probes = [
      ...systemProbes(cluster),
      ...catalog.keyspaces.flatMap((keyspace) =>
        keyspace.groups.flatMap((group) => shardProbes(cluster, node, keyspace, group, ack)),
      ),
    ];
  }

  noteOutcome(group: GroupId, access: Access, isServed: boolean): void {
    const probe = this.#probes.find((each) => each.group === group && each.access === access);
    if (isServed) probe?.noteServed();
    else if (probe !== undefined) probe.isSuspect = true;
  }

  tick(hasLastingFault: boolean): void {
    for (const probe of this.#probes) {
      if (!probe.isDue(hasLastingFault)) continue;
      this.#judge(probe);
      probe.sendRound();
    }
    if (hasLastingFault && this.#truth.areLinksWatched) {
      this.#checkRelaying();
      this.#checkReadiness();
      this.#checkFalseAlarms();
    } else this.#cutOffSince.clear();
  }

  refusals(): readonly Refused[] {
    return [...this.#refusals.values()];
  }

  #refuse(property: Property, refusal: Refused): void {
    if (!this.#refusals.has(property)) this.#refusals.set(property, refusal);
  }

  #judge(probe: Probe): void {
    const { group, access, failingSince, servedAt } = probe;
    const now = this.#cluster.scheduler.now();
    const earlier = this.#unconfirmed.get(probe);
    this.#unconfirmed.delete(probe);
    if (failingSince === null || now - failingSince < GRACE_MS) return;
    if (earlier !== undefined && servedAt < earlier.at)
      for (const [property, refusal] of earlier.found) this.#refuse(property, refusal);
    this.outages++;
    const found = new Map<Property, Refused>();
    const title = this.#titleOf(group);
    const facts = [
      `no ${access} from ${Math.round(servedAt)} to ${Math.round(now)} ms`,
      this.#truth.describe(),
    ];
    const shard = this.#replicasOf(group);
    if (shard !== null && mustServe(shard, access, this.#truth.connectivity(now - GRACE_MS)))
      found.set(
        "availability",
        refused(`${title} serves no ${access}s through any node, though its stated condition holds`, [
          ...facts,
          `replicas: ${shard.replicas.map((id) => this.#catalog.nodes.find((node) => node.id === id)!.name).join(" ")}`,
        ]),
      );
    const isKnowable = this.#truth.areLinksWatched && now - this.#truth.changedAt >= GRACE_MS;
    // Even where the cause cannot be known, the nodes see that their requests fail.
    const silent = healthReports(this.#cluster).find((report) =>
      isKnowable ? !admitsOutage(report, group) : claimsHealth(report, GRACE_MS),
    );
    if (silent)
      found.set(
        "hidden outage",
        refused(`${title} serves no ${access}s through any node, and health does not say so`, [
          ...facts,
          ...describeReport(silent),
        ]),
      );
    this.#unconfirmed.set(probe, { at: now, found });
  }

  /**
   * Returns null if nodes were added or removed: which replicas count then depends on the membership change.
   */
  #replicasOf(group: GroupId): ShardSpec | null {
    const first = this.#catalog;
    const latest = this.#cluster.hosts
      .flatMap(({ node }) => node?.running?.context.table().catalog ?? [])
      .reduce((a, b) => (b.version > a.version ? b : a), first);
    if (!this.#hasFirstMembers(latest)) return null;
    return { ...shardSpecOf(first, group), lastView: latest.groups.find(({ id }) => id === group)?.view };
  }

  #hasFirstMembers({ nodes }: Catalog): boolean {
    const { hosts, retired } = this.#cluster;
    const count = this.#catalog.nodes.length;
    return nodes.length === count && hosts.length === count && retired.length === 0;
  }

  /** After each change of the faults, a shard that must serve does so through every node with a broken link. */
  #checkRelaying(): void {
    const now = this.#cluster.scheduler.now();
    const since = now - GRACE_MS;
    if (this.#truth.changedAt >= since) return this.#relayed.clear();
    if (now < this.#relayRoundAt + RELAY_ROUND_MS) return;
    this.#relayRoundAt = now;
    for (const host of this.#truth.relayedHosts(since)) {
      const failed = getOrInsert(this.#relayed, host, () => new Map(this.#probes.map((probe) => [probe, 0])));
      for (const [probe, rounds] of failed) {
        const { group, access } = probe;
        const shard = this.#replicasOf(group);
        if (shard === null || !mustServe(shard, access, this.#truth.connectivity(since))) continue;
        if (rounds > MAX_FAILED_RELAY_ROUNDS)
          this.#refuse(
            "relaying",
            refused(
              `${this.#titleOf(group)} serves no ${access}s through ${host.name}, though others could relay`,
              [`until ${Math.round(now)} ms`, this.#truth.describe()],
            ),
          );
        failed.set(probe, rounds + 1);
        probe.sendThrough(host, () => failed.delete(probe));
      }
    }
  }

  /** Load balancers must stop sending clients to a node that is cut off from the majority. */
  #checkReadiness(): void {
    const now = this.#cluster.scheduler.now();
    for (const host of this.#cluster.hosts) {
      if (host.node === null || host.clock!.paused || !this.#truth.isCutOff(host)) {
        this.#cutOffSince.delete(host);
        continue;
      }
      const since = getOrInsert(this.#cutOffSince, host, () => now);
      if (now - since < READINESS_GRACE_MS || host.node.gauges()["ready"] === 0) continue;
      if (this.#replicasOf(SYSTEM_GROUP) === null) continue;
      this.#refuse(
        "readiness",
        refused(`${host.name} is cut off from the majority, and says that it is ready`, [
          `from ${Math.round(since)} to ${Math.round(now)} ms`,
          this.#truth.describe(),
        ]),
      );
    }
  }

  /**
   * Checks for false alarms: a health report that is always red would pass the other checks and be useless.
   */
  #checkFalseAlarms(): void {
    const now = this.#cluster.scheduler.now();
    const last = this.#lastHealth;
    if (now - this.#truth.changedAt < GRACE_MS) this.#lastHealth = null;
    else if (last === null || now - last.at >= HEALTH_INTERVAL_MS) {
      const report = healthReports(this.#cluster).find(({ by }) => by === "kvorum status");
      if (report === undefined) return;
      const outages = outagesOf(report.view);
      this.#lastHealth = { at: now, outages };
      for (const group of outages.keys()) {
        const probes = this.#probes.filter((probe) => probe.group === group);
        if (last?.outages.has(group) !== true || probes.length === 0) continue;
        if (probes.some(({ servedAt }) => servedAt <= last.at)) continue;
        this.#refuse(
          "false alarm",
          refused(`${this.#titleOf(group as GroupId)} serves reads and writes, and health denies it`, [
            `from ${Math.round(last.at)} to ${Math.round(now)} ms`,
            this.#truth.describe(),
            ...describeReport(report),
          ]),
        );
      }
    }
  }

  #titleOf(group: GroupId): string {
    const shard = this.#catalog.groups.find(({ id }) => id === group);
    return shard === undefined ? "the system group" : `shard ${shard.keyspace}/${shard.shard}`;
  }
}

// The health of a simulated cluster as its operators would get it.

interface HealthReport {
  readonly asked: string;
  /** The command line asks every node itself. The console sees only what its node can reach. */
  readonly by: "kvorum status" | "the console";
  readonly view: ClusterView;
}

/** Collects both kinds of health report from every node that answers. */
export function healthReports({ hosts }: SimulatedCluster): readonly HealthReport[] {
  const statuses = hosts.flatMap(({ node, clock }) => (node === null || clock!.paused ? [] : node.status()));
  return statuses.flatMap((own) =>
    (["kvorum status", "the console"] as const).map((by) => ({
      asked: own.name,
      by,
      view: viewFrom(own, statuses, by),
    })),
  );
}

function viewFrom(own: NodeStatus, statuses: readonly NodeStatus[], by: HealthReport["by"]): ClusterView {
  const isDirect = by === "kvorum status";
  const nodes = own.nodes.map((info) => {
    const status = (isDirect || info.up ? statuses.find(({ name }) => name === info.name) : null) ?? null;
    return { info, status, problem: status !== null || (!isDirect && info.up) ? null : "unreachable" };
  });
  return assembleView({ url: "", status: own }, nodes.length === 0 ? [unjoined(own, "")] : nodes);
}

/** Whether the report says that the group cannot be served: by name, or because no node is ready at all. */
export function admitsOutage({ view }: HealthReport, group: number): boolean {
  const { health, problems } = diagnose(view);
  if (health !== "unavailable") return false;
  return outagesOf(view).has(group) || problems.some(({ code }) => code === "none-ready");
}

/** Whether the report finds nothing wrong, though some node has run for long enough to notice a stall. */
export const claimsHealth = ({ view }: HealthReport, noticeTime: Millis): boolean =>
  diagnose(view).health === "healthy" &&
  view.nodes.some(({ status }) => status !== null && status.uptimeMilliseconds >= noticeTime);

export function describeReport({ asked, by, view }: HealthReport): readonly string[] {
  const { health, problems } = diagnose(view);
  return [`${by} at ${asked}: ${health}`, ...problems.map(({ text }) => `  ${text}`)];
}
