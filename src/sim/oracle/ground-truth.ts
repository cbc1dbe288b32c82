/**
 * The true state of machines and links, and when it changed, taken from the faults and not from a failure
 * detector.
 */
import { type NodeId, SYSTEM_GROUP } from "../../core/ids.ts";
import { type Connectivity, hasLinkedSet } from "../../core/replication/availability.ts";
import { majorityOf } from "../../core/replication/in-sync.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Catalog } from "../../node/catalog/state.ts";
import type { Running } from "../../node/running/running.ts";
import type { Nemesis } from "../faults/nemesis.ts";
import type { SimulatedCluster } from "../simulated-cluster.ts";
import type { SimulatedHost } from "../simulated-host.ts";
import { type DirectedLink, link } from "../world/network-faults.ts";

export class GroundTruth {
  readonly #cluster: SimulatedCluster;
  readonly #nemesis: Nemesis;
  /**
   * The machines before the first fault. One that loses its data returns with a new id and no longer counts.
   */
  readonly #hosts: ReadonlyMap<NodeId, SimulatedHost>;
  readonly #systemVoters: readonly NodeId[];
  /** Each node's process at the last sample; a different one reveals a restart. */
  readonly #processes = new Map<NodeId, Running | null>();
  readonly #lastFaulty = new Map<NodeId, Millis>();
  readonly #lastBlocked = new Map<DirectedLink, Millis>();
  #lastPoorNetwork = -Infinity;
  #faults = "";
  /** When a fault last began or ended. */
  changedAt: Millis;

  constructor(cluster: SimulatedCluster, nemesis: Nemesis, { nodes, systemVoters }: Catalog) {
    this.#cluster = cluster;
    this.#nemesis = nemesis;
    this.#hosts = new Map(nodes.map(({ id, name }) => [id, cluster.host(name)]));
    this.#systemVoters = systemVoters;
    for (const [id, { node }] of this.#hosts) this.#processes.set(id, node?.running ?? null);
    this.changedAt = cluster.scheduler.now();
  }

  sample(): void {
    const now = this.#cluster.scheduler.now();
    const faults: string[] = [];
    for (const [id, host] of this.#hosts) {
      const running = host.node?.running ?? null;
      if (running !== this.#processes.get(id)) this.changedAt = now;
      else if (running?.identity.node === id && !this.#nemesis.isFaulty(host)) continue;
      this.#processes.set(id, running);
      this.#lastFaulty.set(id, now);
      faults.push(host.name);
    }
    for (const blocked of this.#cluster.network.blockedLinks) {
      this.#lastBlocked.set(blocked, now);
      faults.push(blocked);
    }
    if (this.#nemesis.isNetworkPoor) this.changedAt = this.#lastPoorNetwork = now;
    // Probes then time out at shards that still serve more patient clients.
    if (this.#nemesis.areAllSlow) this.changedAt = now;
    const described = faults.join(" ");
    if (described !== this.#faults) this.changedAt = now;
    this.#faults = described;
  }

  /**
   * Whether silent connections time out, as real ones do. Otherwise a node cannot know that it is not heard.
   */
  get areLinksWatched(): boolean {
    return this.#cluster.network.faults.silenceCloses;
  }

  /** Describes the current faults for a person. */
  describe(): string {
    return this.#faults === "" ? "no fault" : `down, replaced or blocked: ${this.#faults}`;
  }

  /** The machines and links that have worked without a break after `since`. */
  connectivity(since: Millis): Connectivity {
    const isHealthy = (id: NodeId): boolean =>
      Math.max(this.#lastFaulty.get(id) ?? -Infinity, this.#lastPoorNetwork) < since;
    const up = [...this.#hosts.keys()].filter(isHealthy);
    const hears = (from: NodeId, to: NodeId): boolean =>
      (this.#lastBlocked.get(link(this.#hosts.get(from)!.name, this.#hosts.get(to)!.name)) ?? -Infinity) <
      since;
    const linked = (a: NodeId, b: NodeId): boolean => hears(a, b) && hears(b, a);
    const voters = this.#systemVoters.filter(isHealthy);
    const canElect = hasLinkedSet(voters, majorityOf(this.#systemVoters.length), { linked });
    const leader = canElect ? this.#systemLeader() : null;
    const reachesSystemLeader = (id: NodeId): boolean =>
      leader !== null && up.includes(leader) && linked(id, leader);
    const knowsCatalog = (id: NodeId): boolean =>
      this.#hosts.get(id)!.node?.ready === true || reachesSystemLeader(id);
    return { up, linked, reachesSystemLeader, knowsCatalog };
  }

  /** Whether nothing that the machine reaches now is in touch with a majority of the system group. */
  isCutOff({ name }: SimulatedHost): boolean {
    const voters = this.#systemVoters.map((id) => this.#hosts.get(id)!);
    return this.#reachedBy(name).every(
      (near) =>
        this.#reachedBy(near.name).filter((host) => voters.includes(host)).length < majorityOf(voters.length),
    );
  }

  /**
   * The machines with a broken link, provided that all which are up have been healthy and connected, if only
   * through others, without a break after `since`.
   */
  relayedHosts(since: Millis): readonly SimulatedHost[] {
    const { up, linked } = this.connectivity(since);
    const { hosts } = this.#cluster;
    if (!this.areLinksWatched) return [];
    const connected = new Set(up.slice(0, 1));
    for (const node of connected) for (const other of up) if (linked(node, other)) connected.add(other);
    if (connected.size < hosts.filter(({ isUp }) => isUp).length) return [];
    return up.filter((node) => !up.every((other) => linked(node, other))).map((id) => this.#hosts.get(id)!);
  }

  /** Directly, or through machines that relay. */
  #reachedBy(name: string): readonly SimulatedHost[] {
    const { hosts, network } = this.#cluster;
    const neighboursOf = (from: string): readonly SimulatedHost[] =>
      hosts.filter((to) => to.isUp && !network.isBlocked(from, to.name) && !network.isBlocked(to.name, from));
    const reached = new Set(neighboursOf(name));
    for (const host of reached) for (const next of neighboursOf(host.name)) reached.add(next);
    return [...reached];
  }

  /**
   * The system group's leader in the latest term. The protocol chooses it; that one exists is checked as for
   * any shard.
   */
  #systemLeader(): NodeId | null {
    let latest: { readonly id: NodeId; readonly term: number } | null = null;
    for (const [id, { node }] of this.#hosts) {
      const replica = node?.running?.replicas.ordered(SYSTEM_GROUP);
      if (replica?.isLeader === true && replica.machine.term > (latest?.term ?? 0))
        latest = { id, term: replica.machine.term };
    }
    return latest?.id ?? null;
  }
}
