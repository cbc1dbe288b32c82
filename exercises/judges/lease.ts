/** Workers say until when they hold the lease, so the judge can aim at that moment, however long their leases are. */
import type { Call, Cluster, Exercise } from "../runner/cluster.ts";
import type { Host } from "../runner/host.ts";
import { LATENCY_MS } from "../runner/network.ts";
import { show, Violation } from "../runner/timeline.ts";

const [GRANTOR, STORE] = [1, 2];
const MAX_LEASE_MS = 5_000;
/** Within the statement's 10%, whether a solution takes them of the slower or of the faster clock. */
const SLOW_RATE = 0.91;
/** The judge's own values are numbered from here. */
const LATE_VALUE = 900;
const PERSIST_HINT =
  "A crash must not make the grantor forget a lease or a token. Persist each grant and renewal before sending it.";

type Scenario = (cluster: Cluster, leases: Leases) => void;

const SCENARIOS: readonly Scenario[] = [
  function nothingFails(cluster, leases) {
    const holder = leases.start();
    cluster.hint = [
      "A worker writes only while it holds the lease, and the store takes every write with the highest token.",
    ];
    for (const worker of [holder, ...leases.workers]) leases.write(worker, worker === holder);
    cluster.hint = ["The holder must renew its lease before that runs out, and the grantor must let it."];
    const lapses = (): boolean => leases.holder !== holder;
    cluster.timeline.runUntil(lapses, cluster.now + 2 * MAX_LEASE_MS);
    if (lapses()) throw new Violation(`n${holder.node} loses the lease, although nothing has failed`);
  },
  function holderIsCutOff(cluster, leases) {
    const holder = leases.start();
    cluster.hint = ["A lease that is not renewed must end, at the holder before it does at the grantor."];
    leases.replace(holder);
    cluster.hint = ["A worker must check its clock before each write, since its lease may have ended."];
    leases.write(holder);
    cluster.run(MAX_LEASE_MS);
  },
  function skewedClocks(cluster, leases) {
    cluster.hint = ["Clocks show different times. A time from one node's clock means nothing on another's."];
    for (const host of cluster.hosts) host.jump(cluster.random.integer(1, 3_600_000));
    leases.replace(leases.start());
  },
  function slowHolder(cluster, leases) {
    // The delay of messages would be margin enough for a short lease. With none, a busy exchange would stop the time.
    cluster.network.latency = 1;
    cluster.timeline.sayFault(() => "messages take only 1 ms");
    const holder = leases.start(leases.workers);
    cluster.hint = [
      "The holder's clock is slow. It must stop early, by a margin for drift that grows with the lease.",
    ];
    leases.replace(holder);
  },
  function lateGrant(cluster, leases) {
    const holder = leases.start(leases.workers);
    cluster.hint = [
      "A grant can come late. Count a lease from when the worker sent the very request that was granted.",
    ];
    const maxDelay = 20 * 2 ** (cluster.plan.seed % 7);
    cluster.network.disturb({
      kind: "delay",
      from: [GRANTOR],
      to: [holder.node],
      share: 1,
      lasts: Infinity,
      maxDelay,
    });
    // The first renewal may have been on its way already.
    for (let count = 0; count < 2; count++) leases.awaitHold();
    leases.replace(holder);
    cluster.network.replayAll(GRANTOR, holder.node);
  },
  function grantorRestarts(cluster, leases) {
    const first = leases.start();
    cluster.hint = [PERSIST_HINT];
    cluster.run(MAX_LEASE_MS);
    leases.awaitHold();
    cluster.host(GRANTOR).crash(0);
    const second = leases.replace(first, () => cluster.host(GRANTOR).crashBeforeLateWrite());
    leases.replace(second);
  },
  function revocation(cluster, leases) {
    const holder = leases.start();
    cluster.hint = [
      "To revoke a lease, stop renewing it, wait until it has ended, and then grant it to another worker.",
    ];
    cluster.ask(cluster.host(GRANTOR), "revoke");
    if (cluster.random.chance(0.5)) return void leases.replace(holder);
    // The holder is the only one to ask when its lease ends.
    const heal = cluster.network.partition([GRANTOR, holder.node]);
    cluster.run(2 * MAX_LEASE_MS);
    heal();
    leases.awaitHolder(holder, "its lease was revoked and all nodes are connected again");
  },
  function pausedHolder(cluster, leases) {
    const paused = leases.pauseInWrite();
    cluster.hint = [
      "A holder can pause between checking its lease and writing. The store must refuse tokens below its highest.",
    ];
    cluster.network.replayAll(paused.node, STORE);
  },
  function storeRestarts(cluster, leases) {
    const store = cluster.host(STORE);
    const paused = leases.pauseInWrite(() => store.crashBeforeLateWrite());
    cluster.hint = ["The store must persist its highest token before it delivers a write with that token."];
    store.crash(0);
    cluster.run(1);
    cluster.network.replayAll(paused.node, STORE);
  },
];

export const lease: Exercise = {
  promise: "no two workers held the lease at once, and the store refused the late writes of earlier holders",
  runs: 1_000,
  sizes: [5],
  crashes: "restart",
  steadyClock: GRANTOR,
  scenarios: SCENARIOS.length,
  requests: {
    max: 200,
    draw: (random, number) =>
      random.chance(0.15) ? { operation: "revoke", value: 0 } : { operation: "write", value: 100 + number },
  },
  judge(cluster) {
    const { plan, random, hosts } = cluster;
    const leases = new Leases(cluster);
    if (plan.scenario !== undefined) return SCENARIOS[plan.scenario]!(cluster, leases);
    cluster.on.route = ({ node }, operation) =>
      operation === "revoke"
        ? cluster.host(GRANTOR)
        : node > STORE
          ? cluster.host(node)
          : (leases.holder ?? leases.workers[0]!);
    leases.replace(leases.start(hosts.filter(() => random.chance(0.3))));
    leases.writeOnce();
  },
};

interface Hold {
  readonly until: number;
  readonly crashes: number;
  /** Counts the changes of the holder. */
  readonly turn: number;
}

class Leases {
  readonly workers: readonly Host[];
  readonly #cluster: Cluster;
  readonly #holds = new Map<Host, Hold>();
  /** A worker may keep a write until it holds the lease, so `turn` is the first in which it can have sent it. */
  readonly #writes = new Map<number, { readonly call: Call; turn: number | undefined; isDelivered?: true }>();
  #latest: { readonly host: Host; readonly token: number; readonly turn: number } | undefined;
  #newestWrite: { readonly call: Call; readonly turn: number } | undefined;
  #next = LATE_VALUE;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.workers = cluster.hosts.slice(STORE);
    cluster.on.hold = (host, token, until) => this.#hold(host, token, until);
    cluster.on.deliver = (host, value) => this.#deliver(host, value);
    cluster.on.request = (call) => {
      const turn = this.holder === call.host ? this.#latest!.turn : undefined;
      if (call.operation === "write") this.#writes.set(call.value, { call, turn });
    };
  }

  get holder(): Host | undefined {
    return this.workers.find((host) => this.#leftOf(host) > 0);
  }

  /** Runs the plan, and returns the holder. */
  start(slow: readonly Host[] = []): Host {
    for (const host of slow) {
      host.rate = SLOW_RATE;
      host.sayFault(() => `has a clock that runs at ${SLOW_RATE} times the right speed`);
    }
    this.#cluster.runPlan();
    return this.awaitHolder();
  }

  awaitHolder(other?: Host, although = "the grantor can be reached"): Host {
    const cluster = this.#cluster;
    const isHeld = (): boolean => this.holder !== undefined && this.holder !== other;
    if (cluster.timeline.runUntil(isHeld, 3 * cluster.now + 4 * MAX_LEASE_MS)) return this.holder!;
    throw new Violation(
      `no worker ${other ? `takes over from n${other.node}` : "gets the lease"}, although ${although}`,
    );
  }

  /** Runs until just after the next grant or renewal. */
  awaitHold(): void {
    const before = this.#latest;
    this.#cluster.timeline.runUntil(() => this.#latest !== before, this.#cluster.now + MAX_LEASE_MS);
  }

  /** Cuts a holder off from the grantor. The others ask at once, and at the last moment at which a grant would overlap. */
  replace(holder: Host, meanwhile?: () => void): Host {
    const { network, timeline } = this.#cluster;
    network.cut([holder.node], [GRANTOR]);
    network.cut([GRANTOR], [holder.node]);
    const hurry = (): void => {
      for (const worker of this.workers) if (worker !== holder) worker.hurry();
    };
    // A renewal may still be on its way, and move that moment.
    const aim = (): void => {
      const wait = this.#leftOf(holder) - 2 * network.latency - 2;
      if (wait > 0) timeline.after(wait, aim);
      else hurry();
    };
    timeline.after(1, hurry);
    aim();
    meanwhile?.();
    return this.awaitHolder(holder);
  }

  write(worker: Host, mustArrive = false): number {
    const { value } = this.#cluster.ask(worker, "write", this.#next++);
    const problem = `the store never delivers ${value}, although n${worker.node} holds the lease and nothing has failed`;
    if (mustArrive) this.#cluster.waitFor(() => (this.#writes.get(value)?.isDelivered ? undefined : problem));
    else this.#cluster.run(2 * LATENCY_MS + 1);
    return value;
  }

  /** Writes until the store has delivered a value, since a lease can be about to end. */
  writeOnce(): void {
    const values: number[] = [];
    this.#cluster.waitFor(() => {
      if (values.some((value) => this.#writes.get(value)?.isDelivered)) return undefined;
      if (this.holder) values.push(this.write(this.holder));
      return "the store delivers no write of the holder, although the network works";
    });
  }

  /** A holder's write stays on its way while the next holder writes. Returns the first of them. */
  pauseInWrite(meanwhile?: () => void): Host {
    const paused = this.start();
    this.write(paused, true);
    this.#cluster.network.cut([paused.node], [STORE]);
    this.write(paused);
    this.replace(paused, meanwhile);
    this.writeOnce();
    return paused;
  }

  /** In real time. A crash ends a hold. */
  #leftOf(host: Host): number {
    const hold = this.#holds.get(host);
    return hold?.crashes === host.crashes ? Math.ceil((hold.until - host.clock()) / host.rate) : 0;
  }

  #hold(host: Host, token: number, until: number): void {
    const { node, crashes } = host;
    if (node <= STORE || !Number.isFinite(token) || !Number.isFinite(until))
      throw new Violation(
        `n${node} says ${show({ token, until })}, but a hold needs a worker and two numbers`,
      );
    const latest = this.#latest;
    const left = Math.ceil(until - host.clock());
    if (left <= 0) {
      const own = this.#holds.get(host);
      if (this.holder === host) host.say(() => "gives up the lease");
      return void (own && this.#holds.set(host, { ...own, until }));
    }
    host.say(() => `holds the lease with token ${token}, for ${left} ms on its clock`);
    if (left > MAX_LEASE_MS) throw new Violation(`n${node} holds the lease for more than ${MAX_LEASE_MS} ms`);
    const rival = this.workers.find((other) => other !== host && this.#leftOf(other) > 0);
    if (rival)
      throw new Violation(
        `n${node} holds the lease while n${rival.node} does too, for another ${this.#leftOf(rival)} ms`,
      );
    if (latest && latest.host !== host && token <= latest.token) {
      this.#cluster.hint = [
        this.#cluster.host(GRANTOR).crashes > 0 ? PERSIST_HINT : "Raise the token for each new holder.",
      ];
      throw new Violation(
        `n${node} has the token ${token}, although n${latest.host.node} had ${latest.token} before`,
      );
    }
    const turn = (latest?.turn ?? 0) + Number(latest?.host !== host);
    this.#latest = { host, token: Math.max(token, latest?.token ?? token), turn };
    this.#holds.set(host, { until, crashes, turn });
    for (const write of this.#writes.values()) if (write.call.host === host) write.turn ??= turn;
  }

  #deliver(host: Host, value: number): void {
    host.say(() => `delivers ${show(value)}`);
    const write = this.#writes.get(value);
    if (write === undefined || host.node !== STORE)
      throw new Violation(
        `n${host.node} delivered ${show(value)}, but only the store delivers, and only what was written`,
      );
    const { call, turn } = write;
    if (turn === undefined)
      throw new Violation(`n${call.host.node} wrote ${value} without holding the lease`);
    const newest = this.#newestWrite;
    if (newest && this.#holds.get(call.host)!.turn < newest.turn)
      throw new Violation(
        `the store delivered ${value} of n${call.host.node} after ${newest.call.value} of the later holder n${newest.call.host.node}`,
      );
    if (turn > (newest?.turn ?? 0)) this.#newestWrite = { call, turn };
    write.isDelivered = true;
  }
}
