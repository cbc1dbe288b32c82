/** The judge provides the replicas, so it knows which values have led to each state, also through snapshots. */
import type { Cluster, Exercise } from "../runner/cluster.ts";
import type { Replica } from "../runner/contract.ts";
import { hash } from "../runner/hash.ts";
import type { Host } from "../runner/host.ts";
import { show, Violation } from "../runner/timeline.ts";

/** The judge's own values are numbered from here. */
const LATE_VALUE = 900;
const MISSED = 100;
const MAX_REPLAYED = 50;
const SEQUENCER_HINT =
  "The sequencer must persist each number before it sends it, and recover its state after a crash.";

interface Execution {
  readonly node: number;
  readonly value: number;
  readonly result: number;
}

type State = readonly Execution[];

export const stateMachine: Exercise = {
  promise: "all replicas executed the same values in the same order, and caught up after each fault",
  runs: 500,
  sizes: [3],
  crashes: "restart",
  retries: true,
  requests: { max: 200, draw: (_, number) => ({ operation: "execute", value: 100 + number }) },
  scenarios: 2,
  judge: (cluster) => new ReplicaJudge(cluster).judge(),
};

class ReplicaJudge {
  readonly #cluster: Cluster;
  readonly #replicas: Replicas;
  #next = LATE_VALUE;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#replicas = new Replicas(cluster);
  }

  judge(): void {
    const cluster = this.#cluster;
    const { hosts, random, plan } = cluster;
    cluster.runPlan();
    // Clients double their timeouts, and a solution may answer only when it is asked again.
    cluster.waitForAnswers([...cluster.calls.values()], undefined, 10_000 + 8 * cluster.now);
    this.#replicas.waitUntilEqual();
    this.#executeEverywhere([
      "That is passive replication. Send each value to all replicas, with its sequence number.",
    ]);
    if (plan.scenario === 0) return;

    const away = random.pick(hosts.slice(1));
    this.#miss(away, plan.scenario === 1 || random.chance(0.1) ? MISSED : 1);
    if (plan.scenario === 1) return this.#continueFromSnapshot(away);
    this.#execute([away]);
    this.#replicas.waitUntilEqual();
  }

  #execute(asked: readonly Host[]): number[] {
    const calls = asked.map((host) => this.#cluster.ask(host, "execute", this.#next++));
    this.#cluster.waitForAnswers(calls, "its node reaches the sequencer");
    return calls.map(({ value }) => value);
  }

  #executeEverywhere(hints: readonly string[]): void {
    const { hosts } = this.#cluster;
    this.#cluster.run(1_000);
    const values = this.#execute(hosts);
    this.#replicas.waitUntilEqual();
    for (const host of hosts)
      if (this.#replicas.countExecuted(host, values) < values.length)
        throw new Violation(
          `n${host.node} took a snapshot instead of executing a value, although nothing failed`,
          hints,
        );
  }

  #miss(away: Host, count: number): void {
    const cluster = this.#cluster;
    const { hosts, random, network } = cluster;
    const others = hosts.filter((host) => host !== away);
    const heal = network.partition([away.node]);
    if (random.chance(0.5)) away.crash();
    const missed = this.#execute(Array.from({ length: count }, () => random.pick(others)));
    cluster.run(100);
    cluster.endLate(heal);
    away.start();
    this.#replicas.waitUntilEqual();
    const replayed = this.#replicas.countExecuted(away, missed);
    if (replayed > MAX_REPLAYED)
      throw new Violation(`n${away.node} executed ${replayed} of the ${MISSED} values that it had missed`, [
        "Send a snapshot to a replica that is far behind.",
      ]);
  }

  /** The task forces a snapshot on the replica, whatever the threshold. It moves past that, and then gets it again. */
  #continueFromSnapshot(host: Host): void {
    const cluster = this.#cluster;
    cluster.hint = [
      `n${host.node} has restored a snapshot, and does not go on from there. A snapshot must come with the sequence`,
      "number of its last value, and the replica must continue from that number.",
    ];
    this.#executeEverywhere([]);
    cluster.hint = [];
    for (const { node } of cluster.hosts) if (node !== host.node) cluster.network.replayAll(node, host.node);
    this.#execute([host]);
    this.#replicas.waitUntilEqual();
  }
}

class Replicas {
  readonly #cluster: Cluster;
  readonly #requested = new Set<number>();
  readonly #snapshots = new Map<string, State>();
  /** `executed` leaves out the values that came in a snapshot. */
  readonly #replicas = new Map<Host, { state: State; readonly executed: Set<number> }>();
  /** The states from which each result came. */
  readonly #results = new Map<unknown, State>();
  /** The states that the sequencer has reached by executing, also those that a crash has undone. */
  readonly #ofSequencer: State[] = [];
  /** The longest state that counts. Every other must be a prefix of it. */
  #order: State = [];

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    cluster.on.start = (host) => this.#create(host);
    cluster.on.request = ({ value }) => this.#requested.add(value);
    cluster.on.reply = ({ id, value }, result) => {
      const state = this.#results.get(result);
      if (state?.at(-1)?.value !== value)
        throw new Violation(
          `the reply to ${id} is ${show(result)}, which is not the result of executing ${value}`,
        );
      this.#checkOrder(state);
    };
  }

  countExecuted(host: Host, values: readonly number[]): number {
    return values.filter((value) => this.#replicas.get(host)!.executed.has(value)).length;
  }

  waitUntilEqual(): void {
    this.#cluster.waitFor(
      () => {
        const lacked = this.#order[this.#replicas.get(this.#cluster.hosts[0]!)!.state.length];
        return lacked && `the sequencer n1 lacks ${lacked.value}, which has already been executed`;
      },
      undefined,
      [SEQUENCER_HINT],
    );
    this.#cluster.waitFor(
      () => {
        for (const [{ node }, { state }] of this.#replicas) {
          const lacked = this.#order[state.length];
          if (lacked)
            return `n${node} never catches up: it lacks ${lacked.value}, which n${lacked.node} has executed`;
        }
        return undefined;
      },
      undefined,
      [
        "The last message can be lost, and a crash resets a replica. Compare its progress with the sequencer's on a timer.",
      ],
    );
  }

  #create(host: Host): Replica {
    const { node, crashes } = host;
    const own = { state: [] as State, executed: new Set<number>() };
    this.#replicas.set(host, own);
    const moveTo = (state: State): void => {
      own.state = state;
      // A step executes before its effects can persist anything, so it counts only if the node survives it.
      this.#cluster.timeline.after(0, () => host.crashes === crashes && this.#checkOrder(state));
    };
    return {
      execute: (value) => {
        const { state } = own;
        host.say(() => `executes ${show(value)} at position ${state.length + 1}`);
        if (!this.#requested.has(value))
          throw new Violation(`n${node} executed ${show(value)}, which no client has sent`);
        if (state.some((earlier) => earlier.value === value))
          throw new Violation(`n${node} executed ${value} twice`, [
            "A repeated request must not get a second number, even after a crash. A replica must skip each number",
            "that its state includes, also if that state came in a snapshot.",
          ]);
        const result = hash([state.at(-1)?.result, value]);
        moveTo([...state, { node, value, result }]);
        own.executed.add(value);
        if (node === 1) this.#ofSequencer.push(own.state);
        this.#results.set(result, own.state);
        return result;
      },
      snapshot: () => {
        const snapshot = `state-${(own.state.at(-1)?.result ?? 0).toString(36)}`;
        this.#snapshots.set(snapshot, own.state);
        return snapshot;
      },
      restore: (snapshot) => {
        const state = this.#snapshots.get(snapshot);
        if (state === undefined)
          throw new Violation(`n${node} restored ${show(snapshot)}, which is no snapshot`);
        host.say(() => `restores a snapshot of position ${state.length}`, state.length === own.state.length);
        if (state.length < own.state.length)
          throw new Violation(`n${node} went back from position ${own.state.length} to ${state.length}`, [
            "A snapshot can arrive late. Restore it only if it is ahead of the replica.",
          ]);
        moveTo(state);
      },
    };
  }

  /** Whether the sequencer has executed both values at this index, as it does if a crash makes it forget one. */
  #isNumberedTwice(at: number, ...executions: Execution[]): boolean {
    return executions.every(({ value }) =>
      this.#ofSequencer.some((state) => state.length === at + 1 && state[at]!.value === value),
    );
  }

  #checkOrder(state: State): void {
    for (const [at, later] of state.entries()) {
      const first = this.#order[at] ?? later;
      if (first.value !== later.value)
        throw new Violation(
          `the orders differ: at position ${at + 1}, n${first.node} executed ${first.value}, and n${later.node} executed ${later.value}`,
          [
            this.#isNumberedTwice(at, first, later)
              ? SEQUENCER_HINT
              : "A replica may execute a value only after all those to which the sequencer gave lower numbers.",
          ],
        );
    }
    if (state.length > this.#order.length) this.#order = state;
  }
}
