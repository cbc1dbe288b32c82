/**
 * A cluster in virtual time: `src/node` unchanged on simulated machines. Everything follows from the seed.
 */
import type { ReachOptions } from "../client/machine/reach.ts";
import type { Address, Logger } from "../core/world.ts";
import type { LinkDelay, NetworkFaults } from "./world/network-faults.ts";
import type { TcpOptions } from "../io/transport/options.ts";
import { SimulatedNetwork } from "./world/simulated-network.ts";
import type { ReplicaEvent } from "../node/options.ts";
import { formatVerdict } from "./checkers/verdict.ts";
import { ConsensusObserver } from "./oracle/consensus-observer.ts";
import { Scheduler } from "./scheduler.ts";
import { type HostOptions, SimulatedHost } from "./simulated-host.ts";
import { SimulatedRandom } from "./simulated-random.ts";
import { EventTimeline } from "./history/timeline.ts";

export interface ClusterOptions extends HostOptions {
  readonly seed: number;
  readonly nodes: number;
  /** Draws how a typed client connects. */
  readonly reachOf?: (random: SimulatedRandom) => ReachOptions;
  readonly network?: Partial<NetworkFaults>;
  /** The one-way latency between machines whose sites are in different regions. */
  readonly regionDelay?: LinkDelay;
  readonly tcp?: Partial<TcpOptions>;
  /** The order in which a host's list names the founding members. Default: by number. */
  readonly initialOrder?: (host: string, names: readonly string[]) => readonly string[];
  /** Receives every line that the nodes log. */
  readonly log?: (level: string, fields: object, message: string) => void;
}

export class SimulatedCluster {
  readonly scheduler = new Scheduler();
  readonly random: SimulatedRandom;
  readonly network: SimulatedNetwork;
  /** All current machines, running or not. */
  readonly hosts: SimulatedHost[] = [];
  readonly retired: SimulatedHost[] = [];
  readonly #options: ClusterOptions;
  readonly timeline = new EventTimeline(400);
  /** Receives the bytes that become durable in each machine's log. */
  onDurable: ((host: string, bytes: Uint8Array) => void) | null = null;
  /** One for each cluster that the machines have formed. */
  readonly #consensus = [new ConsensusObserver()];
  /** Machines that are about to be started. */
  #starting = 0;

  constructor(options: ClusterOptions) {
    this.#options = options;
    this.random = new SimulatedRandom(options.seed);
    this.network = new SimulatedNetwork({
      time: this.scheduler,
      random: this.random.fork("network"),
      faults: options.network ?? {},
      options: options.tcp ?? {},
    });
    const names = Array.from({ length: options.nodes }, (_, i) => `n${i + 1}`);
    for (const name of names) {
      this.#add(name, options.initialOrder?.(name, names) ?? names, []);
    }
  }

  get usesLeases(): boolean {
    return this.#options.raft?.lease === true;
  }

  /** Starts every machine, each within the first 50 ms. */
  start(): void {
    for (const host of this.hosts) {
      this.#starting++;
      this.scheduler.after(this.random.next() * 50, () => {
        this.#starting--;
        host.start();
      });
    }
  }

  /**
   * Adds a machine with a never-used name. When started, it joins through one of `through` (default: all).
   */
  addHost(
    name = `n${this.hosts.length + this.retired.length + 1}`,
    through: readonly string[] = this.hosts.map((host) => host.name),
  ): SimulatedHost {
    return this.#add(name, [], through);
  }

  /** Switches a machine off for good. */
  retire(host: SimulatedHost): void {
    host.crash();
    this.hosts.splice(this.hosts.indexOf(host), 1);
    this.retired.push(host);
  }

  /** For a recovered cluster, whose groups count their terms anew. */
  beginNewHistory(): void {
    this.#consensus.push(new ConsensusObserver());
  }

  drawReach(random: SimulatedRandom): ReachOptions {
    return this.#options.reachOf?.(random) ?? {};
  }

  host(name: string): SimulatedHost {
    const found = this.hosts.find((host) => host.name === name);
    if (found === undefined) throw new Error(`there is no host ${name}`);
    return found;
  }

  /** Forwards a replica's event to the consensus checkers. */
  #observe(host: string, event: ReplicaEvent): void {
    const time = this.scheduler.now();
    if (event.type === "leader") this.#noteLeader(host, event.group, event.term, time);
    this.#consensus.at(-1)!.observe(event, time);
  }

  /** The consensus violations so far, as sentences. */
  violations(): string[] {
    return this.#consensus.flatMap((each) => each.refusals()).map(formatVerdict);
  }

  /** Runs until every running node serves. False: not within `limit` milliseconds. */
  untilReady(limit: number): boolean {
    return this.scheduler.runUntil(
      () => this.#starting === 0 && this.hosts.every((host) => !host.isUp || host.node?.ready === true),
      this.scheduler.now() + limit,
    );
  }

  /** Notes each term once: a leader reports itself again when it can serve. */
  #noteLeader(host: string, group: number, term: number, time: number): void {
    const text = `leads group ${group} in term ${term}`;
    const isKnown = this.timeline.events.some((event) => event.host === host && event.text === text);
    if (!isKnown) this.timeline.note({ time, host, text });
  }

  #loggerOf(host: string): Logger {
    const line =
      (level: keyof Logger): Logger[keyof Logger] =>
      (fields, message) => {
        this.scheduler.trace(message);
        this.#options.log?.(level, fields, message);
        if (level !== "debug") this.timeline.note({ time: this.scheduler.now(), host, text: message });
      };
    return { debug: line("debug"), info: line("info"), warn: line("warn"), error: line("error") };
  }

  /** The current or last addresses of these machines. */
  #addresses(names: readonly string[]): { name: string; peer: Address }[] {
    return names.flatMap((name) =>
      [...this.hosts, ...this.retired]
        .filter((host) => host.name === name)
        .map((host) => ({ name, peer: host.address })),
    );
  }

  #add(name: string, initial: readonly string[], join: readonly string[]): SimulatedHost {
    const host = new SimulatedHost(
      {
        name,
        scheduler: this.scheduler,
        random: this.random.fork(name),
        network: this.network,
        log: this.#loggerOf(name),
        initial: () => this.#addresses(initial),
        join: () => this.#addresses(join).map(({ peer }) => peer),
        observe: (event) => this.#observe(name, event),
        onDurable: (bytes) => this.onDurable?.(name, bytes),
      },
      this.#options,
    );
    this.#separate(host);
    this.hosts.push(host);
    return host;
  }

  #separate({ name, site }: SimulatedHost): void {
    const { regionDelay } = this.#options;
    if (regionDelay === undefined) return;
    for (const other of this.hosts) {
      if (other.site.region === site.region) continue;
      this.network.setDelay(name, other.name, regionDelay);
      this.network.setDelay(other.name, name, regionDelay);
    }
  }
}
