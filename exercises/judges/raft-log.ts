import type { Call, Cluster, Exercise } from "../runner/cluster.ts";
import type { Host } from "../runner/host.ts";
import { show, Violation } from "../runner/timeline.ts";
import { ELECTION_MS, type Leader, Leaders } from "./leaders.ts";

export const raftLog: Exercise = {
  promise: "all nodes delivered one sequence with every answered value, and majorities went on",
  runs: 2_000,
  sizes: [3, 3, 5],
  crashes: "restart",
  hasLeaders: true,
  requests: { max: 100, draw: (_, value) => ({ operation: "append", value }) },
  judge: (cluster) => new LogJudge(cluster).judge(),
};

interface Proposal {
  readonly call: Call;
  /** The last term that the asked node had led by then. */
  readonly takenBy: Leader | undefined;
}

interface Commit extends Proposal {
  /** The first node to deliver the value, and the last term that it had led by then. */
  readonly host: Host;
  readonly committedBy: Leader | undefined;
}

class LogJudge {
  readonly #cluster: Cluster;
  readonly #leaders: Leaders;
  readonly #proposals = new Map<number, Proposal>();
  readonly #log: Commit[] = [];
  /** How many values each node has delivered, by the number of its crashes. */
  readonly #delivered: ReadonlyMap<Host, number[]>;
  #lastValue: number;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#leaders = new Leaders(cluster, (host) => this.#append(host));
    this.#delivered = new Map(cluster.hosts.map((host) => [host, []]));
    this.#lastValue = Math.max(
      0,
      ...cluster.plan.items.map((item) => (item.kind === "request" ? item.value : 0)),
    );
    cluster.on.route = (host) => (cluster.now % 3 === 0 ? host : (this.#leaders.latest?.host ?? host));
    cluster.on.request = (call) =>
      this.#proposals.set(call.value, { call, takenBy: this.#lastLedBy(call.host) });
    cluster.on.deliver = (host, value) => this.#deliver(host, value);
  }

  judge(): void {
    const cluster = this.#cluster;
    this.#leaders.runPlan();
    this.#commitOneMore();
    if (cluster.plan.seed % 20 === 5) {
      this.#letShorterLogStand();
      this.#repairDivergedLog();
    }
    if (cluster.plan.seed % 20 === 15 && cluster.hosts.length === 5) this.#letLeaderReturn();
    this.#leaders.checkLiveness((host) => {
      // The value 0 is easily taken for an empty entry.
      const first = this.#proposals.has(0) ? this.#append(host) : cluster.ask(host, "append", 0);
      cluster.waitForAnswers([first, this.#append(host), this.#append(host)], `n${host.node} leads`);
      cluster.random.pick(cluster.hosts.filter((other) => other !== host)).crash(0);
      cluster.waitFor(() => this.#undelivered());
    });
    if (cluster.running.length < cluster.hosts.length) this.#commitOneMore();
  }

  /** A follower misses only the last committed entry of a term, and is the first to ask for votes. */
  #letShorterLogStand(): void {
    const cluster = this.#cluster;
    const leader = this.#leaders.latest!.host;
    const behind = cluster.random.pick(cluster.hosts.filter((host) => host !== leader));
    const heal = cluster.network.partition([behind.node]);
    this.#commitOneMore([]);
    heal();
    this.#leaders.latest!.host.crash(0);
    behind.jump(ELECTION_MS);
    this.#commitInNextTerm();
    this.#commitOneMore();
  }

  /**
   * A leader returns with uncommitted entries after a common prefix. Its refusals are duplicated and the retries are
   * reordered, so that the new leader can go back too far, and match less than the two logs share. It needs that
   * node for its next commit, and is cut off right after it.
   */
  #repairDivergedLog(): void {
    const cluster = this.#cluster;
    const { network, plan } = cluster;
    const diverged = this.#leaders.latest!.host;
    const heal = network.partition([diverged.node]);
    for (let count = cluster.random.pick([1, 2, 8, 8, 8]); count > 0; count--) this.#append(diverged);
    this.#commitInNextTerm();
    // Only a leader that is elected with the longer log has to search backwards.
    this.#leaders.latest!.host.crash(0);
    this.#commitInNextTerm();
    heal();
    const leader = this.#leaders.latest!.host;
    const others = plan.nodes.filter((node) => node !== leader.node && node !== diverged.node);
    const away = others.splice(0, plan.nodes.length >> 1);
    const links = { from: plan.nodes, to: plan.nodes, share: 1, lasts: Infinity, maxDelay: 40 };
    const ends = [
      network.partition(away),
      network.disturb({ ...links, kind: "duplicate", from: [diverged.node] }),
      network.disturb({ ...links, kind: "delay", to: [diverged.node] }),
    ];
    const committed = this.#log.length;
    this.#append(leader);
    cluster.timeline.runUntil(() => this.#log.length > committed, cluster.now + 1_000);
    for (const end of ends) end();
    const reconnect = network.partition([leader.node, ...others]);
    diverged.crash(0);
    cluster.run(1_000);
    reconnect();
    this.#commitOneMore();
  }

  /** A leader copies entries to one follower, loses them, and leads again. Then it reaches only another follower. */
  #letLeaderReturn(): void {
    const cluster = this.#cluster;
    const { network, timeline } = cluster;
    const leader = this.#leaders.latest!.host;
    const [first, second] = cluster.random.shuffle(cluster.hosts.filter((host) => host !== leader));
    const heal = network.partition([leader.node, first!.node]);
    for (let count = 0; count < 8; count++) this.#append(leader);
    this.#commitInNextTerm();
    heal();
    this.#commitOneMore();
    const between = this.#leaders.latest!;
    between.host.crash(0);
    leader.jump(ELECTION_MS);
    timeline.runUntil(() => this.#leaders.latest !== between, cluster.now + ELECTION_MS);
    const reconnect = network.partition([leader.node, second!.node]);
    this.#append(leader);
    cluster.run(1_000);
    reconnect();
    this.#commitOneMore();
  }

  #commitInNextTerm(): void {
    const last = this.#leaders.latest!;
    const problem = `no node of the majority took over from n${last.host.node}`;
    this.#cluster.waitFor(() => (this.#leaders.latest === last ? problem : undefined));
    this.#commitOneMore([]);
  }

  #append(host: Host): Call {
    return this.#cluster.ask(host, "append", ++this.#lastValue);
  }

  #lastLedBy(host: Host): Leader | undefined {
    return this.#leaders.all.findLast((leader) => leader.host === host);
  }

  #countOf(host: Host): number {
    return this.#delivered.get(host)![host.crashes] ?? 0;
  }

  /** Gives each new leader a value, since Raft commits nothing without an entry of the current term. */
  #commitOneMore(mustDeliver = this.#cluster.hosts): void {
    const cluster = this.#cluster;
    let asked: { readonly leader: Leader; readonly call: Call } | undefined;
    cluster.waitFor(() => {
      const leader = this.#leaders.latest;
      if (leader === undefined) return "no node became the leader, although the network works";
      if (asked?.leader !== leader) asked = { leader, call: this.#append(leader.host) };
      if (asked.call.answer === undefined)
        return `the append ${asked.call.id} is never answered, although a majority is up`;
      return this.#undelivered(mustDeliver);
    });
  }

  #undelivered(hosts = this.#cluster.hosts): string | undefined {
    for (const { call } of this.#proposals.values())
      if (call.answer !== undefined && !this.#log.some((commit) => commit.call === call))
        return `the append of ${call.value} was answered, but no node delivers it`;
    const behind = hosts.find((host) => host.isUp && this.#countOf(host) < this.#log.length);
    if (behind === undefined) return undefined;
    const { value } = this.#log[this.#countOf(behind)]!.call;
    const since = behind.crashes > 0 ? " after its last start" : "";
    return `${value} is committed, but n${behind.node} never delivers it${since}`;
  }

  #deliver(host: Host, value: number): void {
    const at = this.#countOf(host);
    this.#delivered.get(host)![host.crashes] = at + 1;
    const earlier = this.#log[at];
    const agrees = earlier !== undefined && earlier.call.value === value;
    host.say(() => `delivers ${show(value)} at position ${at + 1}`, agrees);
    if (agrees) return;
    const proposal = this.#proposals.get(value);
    if (proposal === undefined)
      throw new Violation(`n${host.node} delivered ${show(value)}, which nobody has appended`);
    const isKnown = this.#log.some(({ call }) => call === proposal.call);
    if (earlier !== undefined)
      throw new Violation(
        `at position ${at + 1}, n${earlier.host.node} delivered ${earlier.call.value}, ` +
          `and later n${host.node} delivered ${value}`,
        isKnown ? [] : this.#figure8(earlier),
      );
    if (isKnown) throw new Violation(`n${host.node} delivered ${value} twice`);
    const later = this.#log.find(({ call }) => call.askedAt > (proposal.call.answer?.at ?? Infinity));
    if (later !== undefined)
      throw new Violation(
        `${value} is delivered after ${later.call.value}, although it was answered before that was appended`,
      );
    const holders = this.#cluster.hosts.filter(({ mayHaveStored }) => mayHaveStored & proposal.call.bit);
    if (holders.length <= this.#cluster.hosts.length / 2)
      throw new Violation(`n${host.node} delivered ${value} before a majority can have stored it`);
    this.#log.push({ ...proposal, host, committedBy: this.#lastLedBy(host) });
    this.#leaders.onCommit();
  }

  /** Tells how a committed value was lost, if the leaders followed each other as in the paper's figure. */
  #figure8({ call: { value }, takenBy: first, committedBy: third }: Commit): string[] {
    if (first === undefined || third === undefined || this.#log.some(({ takenBy }) => takenBy === third))
      return [];
    const others = this.#leaders.all.filter(({ host }) => host !== third.host);
    const fourth = others.find(({ term }) => term > third.term);
    const between = others.filter(({ term }) => term > first.term && term < third.term);
    const second = between.findLast(({ host }) => host === fourth?.host) ?? between.at(-1);
    if (second === undefined || fourth === undefined) return [];
    const leads = ({ host, term }: Leader): string => `n${host.node} leads term ${term}`;
    return [
      "This history has the shape of figure 8 in the Raft paper:",
      `  1. ${leads(first)} and appends the value ${value}, but does not commit it.`,
      `  2. ${leads(second)} without that entry, and puts one of its own in that place.`,
      `  3. ${leads(third)}, and takes the entry of term ${first.term} for committed.`,
      `  4. ${leads(fourth)}, since a log that ends in term ${second.term} is newer. It overwrites the value ${value}.`,
      "So copies on a majority do not commit an entry of an earlier term. A leader counts only the copies of",
      "entries of its own term, and those commit all before them.",
    ];
  }
}
