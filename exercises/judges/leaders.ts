/** What the two exercises on Raft share: the rules for leaders, and the faults that are aimed at them. */
import type { Cluster } from "../runner/cluster.ts";
import type { Host } from "../runner/host.ts";
import { LATENCY_MS } from "../runner/network.ts";
import type { Failover } from "../runner/plan.ts";
import { show, Violation } from "../runner/timeline.ts";

/** The statement's time for a majority to elect a leader. */
export const ELECTION_MS = 5_000;
/** A leader that is to be cut off at its next commit may have nothing to commit. */
const COMMIT_MS = 400;

export interface Leader {
  readonly host: Host;
  readonly term: number;
}

export class Leaders {
  /** In the order of their terms. */
  readonly all: Leader[] = [];
  /** To be called when a node is the first to deliver a value. */
  onCommit = (): void => {};
  readonly #cluster: Cluster;
  readonly #request: (host: Host) => void;
  #failovers: Failover[];
  #isInFailover = false;
  #reconnect = (): void => {};
  /** The nodes that the last failover has cut off. */
  #cutOff: readonly number[] = [];
  #minority: readonly Host[] = [];
  /** Set while nobody else may claim to lead. */
  #stable: Leader | undefined;

  /** `request` gives a leader something to replicate. */
  constructor(cluster: Cluster, request: (host: Host) => void = () => {}) {
    this.#cluster = cluster;
    this.#request = request;
    this.#failovers = cluster.plan.items.filter((item) => item.kind === "failover");
    cluster.on.leader = (host, term) => this.#elected(host, term);
  }

  get latest(): Leader | undefined {
    return this.all.at(-1);
  }

  /** Runs the plan with its failovers, and one more election without the last leader that they have cut off. */
  runPlan(): void {
    const { timeline } = this.#cluster;
    this.#cluster.runPlan();
    const limit = timeline.now() + ELECTION_MS * this.#failovers.length;
    timeline.runUntil(() => this.#failovers.length === 0, limit);
    this.#failovers = [];
    timeline.runUntil(() => !this.#isInFailover, Infinity);
    // The logs of this majority still differ as the failovers have left them.
    const isCutOff = (): boolean => this.#cutOff.some((node) => node === this.latest?.host.node);
    timeline.runUntil(() => !isCutOff(), timeline.now() + ELECTION_MS);
    if (isCutOff())
      throw new Violation(
        `n${this.latest!.host.node} was cut off, and no node of the majority took over in a higher term`,
      );
    this.#reconnect();
  }

  /** Takes the leader and a minority away twice. That needs long quiet times, so only some runs do it. */
  checkLiveness(withStableLeader: (host: Host) => void = () => {}): void {
    const cluster = this.#cluster;
    if (cluster.plan.seed % 40 === 30 && cluster.hosts.length === 3) return this.#deposeTwo();
    if (cluster.plan.seed % 40 !== 10) return;
    for (const crashes of [false, true]) {
      if (crashes && cluster.random.chance(0.5)) this.#abandonElection();
      const leader = this.#stableLeader();
      withStableLeader(leader.host);
      const minority = cluster.minority(leader.host);
      const heal = crashes ? undefined : cluster.network.partition(minority.map(({ node }) => node));
      this.#minority = minority;
      if (crashes || cluster.random.chance(0.5))
        for (const host of minority) host.crash(crashes ? Infinity : 10);
      const fate = crashes ? "crashed" : "was cut off";
      const problem = `n${leader.host.node} ${fate}, and no node of the majority took over`;
      cluster.waitFor(() => (this.latest === leader ? problem : undefined), ELECTION_MS);
      if (!crashes) cluster.run(ELECTION_MS);
      this.#minority = [];
      heal?.();
    }
    this.#stableLeader();
  }

  /** A follower begins a term and crashes, so that the leader has to step down with no successor in sight. */
  #abandonElection(): void {
    const cluster = this.#cluster;
    cluster.run(1_000);
    const follower = cluster.random.pick(cluster.hosts.filter((host) => host !== this.latest?.host));
    follower.jump(ELECTION_MS);
    cluster.run(1);
    follower.crash(LATENCY_MS * 4);
  }

  /** Two leaders learn of a higher term from the third node, which then crashes, so that one has to stand again. */
  #deposeTwo(): void {
    const cluster = this.#cluster;
    const cutOff = ({ node }: Host): (() => void) => cluster.network.partition([node]);
    const first = this.#stableLeader().host;
    const heals = [cutOff(first)];
    const second = this.#stableLeader().host;
    const third = cluster.hosts.find((host) => host !== first && host !== second)!;
    heals.push(cutOff(second));
    cluster.run(ELECTION_MS);
    for (const heal of heals) heal();
    for (const [away, leader] of [
      [first, second],
      [second, first],
    ] as const) {
      const heal = cutOff(away);
      // It restarts just in time to answer a heartbeat, and so does not yet ask for votes.
      third.crash();
      let hasSent = false;
      cluster.on.send = (host) => (hasSent ||= host === leader);
      cluster.timeline.runUntil(() => hasSent, cluster.now + ELECTION_MS);
      third.start();
      cluster.run(4 * LATENCY_MS);
      heal();
    }
    third.crash();
    this.#stableLeader();
    // No effect tells that a leader has stepped down, but none can stay without messages.
    let problem: string | undefined = "a majority is up, but none of it leads or stands for election";
    cluster.on.send = () => (problem = undefined);
    cluster.waitFor(() => problem, ELECTION_MS);
  }

  #stableLeader(): Leader {
    const cluster = this.#cluster;
    cluster.run(ELECTION_MS);
    const { latest } = this;
    if (latest === undefined) throw new Violation("no node became the leader, although the network works");
    this.#stable = latest;
    cluster.run(cluster.plan.seed === 10 ? 60_000 : 1_000);
    this.#stable = undefined;
    return latest;
  }

  #elected(host: Host, term: number): void {
    if (!Number.isFinite(term))
      throw new Violation(`n${host.node} leads the term ${show(term)}, which is no number`);
    const rival = this.all.find((other) => other.term === term)?.host;
    const usurps = this.#stable !== undefined && this.#stable.term !== term;
    if (rival === host && !usurps) return;
    host.say(() => `leads term ${term}`);
    if (usurps) throw new Violation("the leader changes, although it is up and the network works");
    if (rival !== undefined)
      throw new Violation(`term ${term} has two leaders, n${rival.node} and n${host.node}`);
    if (this.#minority.includes(host))
      throw new Violation(`n${host.node} became a leader, although it reaches only a minority`);
    this.all.splice(this.all.findLastIndex((other) => other.term < term) + 1, 0, { host, term });
    const failover = this.#isInFailover ? undefined : this.#failovers.shift();
    if (failover === undefined) return;
    this.#isInFailover = true;
    this.#cluster.timeline.after(failover.after, () => this.#fail(host, failover));
  }

  #fail(host: Host, { requests, unreached, ends, cutOffWith, crashes, handsBack, replays }: Failover): void {
    const { timeline, network, hosts } = this.#cluster;
    for (let count = 0; count < requests; count++) this.#request(host);
    if (replays)
      for (const { node } of hosts) timeline.after(LATENCY_MS, () => network.replay(node, host.node));
    if (handsBack) this.#reconnect();
    const previous = this.all.at(-2)?.host;
    // Unlike a cut, this adds to the history only the messages that it loses, and most often there are none.
    const reach = network.disturb({
      kind: "lose",
      from: [host.node],
      to: unreached,
      share: 1,
      lasts: Infinity,
      maxDelay: 0,
    });
    const cutOff = (): void => {
      timeout.cancel();
      this.onCommit = () => {};
      reach();
      if (replays)
        for (const { node } of hosts) if (!unreached.includes(node)) network.replay(host.node, node);
      this.#reconnect();
      this.#cutOff = [...new Set([host.node, ...cutOffWith])];
      this.#reconnect = network.partition(this.#cutOff);
      // The crash waits for the requests to arrive.
      timeline.after(LATENCY_MS + 1, () => {
        this.#isInFailover = false;
        for (const crashing of { none: [], leader: [host], all: hosts }[crashes]) crashing.crash(0);
        if (handsBack) previous?.jump(ELECTION_MS);
      });
    };
    const timeout = timeline.after(ends === "commit" ? COMMIT_MS : ends, cutOff);
    if (ends === "commit") this.onCommit = cutOff;
  }
}
