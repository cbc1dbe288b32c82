/** Temporary network faults: partitions, which may overlap, and periods of delay or loss. */
import {
  type DirectedLink,
  NO_NETWORK_FAULTS,
  type NetworkFaults,
  partitions,
} from "../world/network-faults.ts";
import type { SimulatedCluster } from "../simulated-cluster.ts";
import type { SimulatedRandom } from "../simulated-random.ts";
import type { Strike } from "./schedule.ts";

export class NetworkFaultInjector {
  readonly #cluster: SimulatedCluster;
  /** The network's baseline faults. */
  readonly #usual: NetworkFaults;
  readonly #cuts = new Set<readonly DirectedLink[]>();
  #healed = false;
  /** Whether a slow or lossy period is in progress. */
  isPoor = false;

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster;
    this.#usual = cluster.network.faults;
  }

  /** Every link is whole from now on, and loses nothing. */
  heal(): void {
    this.#healed = true;
    this.#cuts.clear();
    this.#cluster.network.heal();
    this.#cluster.network.setFaults(NO_NETWORK_FAULTS);
  }

  /** Applies the strike and returns its description. */
  strike({ fault, lasts, amount }: Strike, host: string, random: SimulatedRandom): string {
    const names = this.#cluster.hosts.map(({ name }) => name);
    switch (fault) {
      case "isolate":
      case "lasting-isolation":
        this.#cut(partitions.isolate(names, host), lasts);
        return host;
      case "halves": {
        const shuffled = random.shuffle(names);
        const split = 1 + Math.floor(amount * (names.length - 1));
        const [one, other] = [shuffled.slice(0, split), shuffled.slice(split)];
        this.#cut(partitions.halves(one, other), lasts);
        return `${one.join(" ")} | ${other.join(" ")}`;
      }
      case "broken-link":
      case "one-way-link": {
        const others = names.filter((name) => name !== host);
        const other = others[Math.floor(amount * others.length)];
        if (other === undefined) return `${host}, which is alone`;
        const block = fault === "broken-link" ? partitions.halves : partitions.oneWay;
        this.#cut(block([host], [other]), lasts);
        return `${host} to ${other}`;
      }
      case "one-way":
      case "lasting-one-way":
        this.#cut(partitions.oneWay([host], names), lasts);
        return host;
      case "bridge":
      case "lasting-bridge":
        this.#cut(partitions.bridge(names, host), lasts);
        return host;
      case "ring":
        this.#cut(partitions.ring(names), lasts);
        return "";
      case "flapping":
        this.#flap(partitions.isolate(names, host), amount, this.#cluster.scheduler.now() + lasts);
        return host;
      case "slow":
        this.#change({ delayMin: amount / 4, delayMax: amount }, lasts);
        return "";
      case "lossy":
        this.#change(
          {
            dropProbability: amount,
            duplicateProbability: amount,
            reorderProbability: amount,
            resetProbability: amount / 50,
          },
          lasts,
        );
        return "";
      default:
        throw new Error(`${fault} is no fault of the network`);
    }
  }

  /** These hosts and the others do not hear each other. A machine that joins meanwhile is not affected. */
  cutOff(part: readonly string[], milliseconds: number): void {
    const others = this.#cluster.hosts.flatMap(({ name }) => (part.includes(name) ? [] : name));
    this.#cut(partitions.halves(part, others), milliseconds);
  }

  #cut(links: readonly DirectedLink[], milliseconds: number): void {
    this.#cuts.add(links);
    this.#apply();
    this.#cluster.scheduler.after(milliseconds, () => {
      this.#cuts.delete(links);
      this.#apply();
    });
  }

  #apply(): void {
    this.#cluster.network.partition(new Set([...this.#cuts].flat()));
  }

  #flap(links: readonly DirectedLink[], period: number, until: number): void {
    if (this.#healed || this.#cluster.scheduler.now() >= until) return;
    this.#cut([...links], period / 2);
    this.#cluster.scheduler.after(period, () => this.#flap(links, period, until));
  }

  #change(faults: Partial<NetworkFaults>, milliseconds: number): void {
    const { network, scheduler } = this.#cluster;
    network.setFaults(faults);
    this.isPoor = true;
    scheduler.after(milliseconds, () => {
      this.isPoor = false;
      if (!this.#healed) network.setFaults(this.#usual);
    });
  }
}
