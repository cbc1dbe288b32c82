/** The nodes and clients of one run, as a judge drives and observes them. */
import type { HistoryEvent, HistoryValue } from "../../src/sim/history/event.ts";
import { SimulatedRandom } from "../../src/sim/simulated-random.ts";
import type { NodeId, Provided } from "./contract.ts";
import { copy } from "./copy.ts";
import { Host, type Output } from "./host.ts";
import { LimitError } from "./limits.ts";
import { LATENCY_MS, Network } from "./network.ts";
import { CLIENT, type Conditions, type Item, type Plan, type Question } from "./plan.ts";
import type { Program } from "./program.ts";
import { show, Timeline, Violation } from "./timeline.ts";

const RETRY_MS = 100;
const HOUR_MS = 3_600_000;
const OUTAGE_HOURS = 1_200;
const MAX_IN_FLIGHT = 50_000;
const MAX_EVENTS = 2_000_000;
/** An exchange in which each message answers the last counts as endless at this length. A few of them cost little. */
const ENDLESS_HOPS = 1_000;
const MAX_ENDLESS = 50;
/** Requests are numbered by multiples modulo this prime, so that their ids are unique and reveal no order. */
const IDS = 9_973;

export interface Exercise extends Conditions {
  readonly runs: number;
  /** What held in all runs of a right solution. */
  readonly promise: string;
  /** Drives one run, and throws a `Violation` if it breaks the exercise's statement. */
  judge(cluster: Cluster): void;
}

export interface Call extends Question {
  readonly id: string;
  readonly bit: bigint;
  readonly host: Host;
  readonly askedAt: number;
  /** The first reply that has reached the client. */
  answer?: { readonly value: HistoryValue; readonly at: number };
}

interface Observers {
  /** Chooses another node for a request of the plan. */
  route?: (host: Host, operation: string) => Host;
  /** A running node is about to handle the request. */
  request?: (call: Call) => void;
  reply?: (call: Call, value: HistoryValue, host: Host) => void;
  send?: (host: Host, message: unknown) => void;
  deliver?: (host: Host, value: number) => void;
  leader?: (host: Host, term: number) => void;
  decide?: (host: Host, transaction: number, commit: boolean) => void;
  hold?: (host: Host, token: number, until: number) => void;
  canCommit?: (host: Host, transaction: number) => boolean;
  /** Provides what a node replicates, or its view, each time that it starts. */
  start?: (host: Host) => Provided;
}

export class Cluster {
  readonly timeline = new Timeline();
  readonly on: Observers = {};
  readonly calls = new Map<string, Call>();
  readonly history: HistoryEvent[] = [];
  /** Explains a violation in the situation that the judge has brought about. */
  hint: readonly string[] = [];
  readonly program: Program;
  readonly plan: Plan;
  readonly network: Network;
  readonly hosts: readonly Host[];
  /** For the judge's choices. */
  readonly random: SimulatedRandom;
  readonly #conditions: Conditions;
  /** The length of the exchange whose latest message a node is handling. */
  #hops = 0;
  #endless = 0;

  constructor(program: Program, plan: Plan, conditions: Conditions) {
    this.program = program;
    this.plan = plan;
    this.#conditions = conditions;
    this.network = new Network(this.timeline, plan.seed, conditions.hasExchanges ?? false);
    this.hosts = plan.nodes.map((node) => new Host(node, this));
    this.random = new SimulatedRandom(`${plan.seed}/judge`);
  }

  get now(): number {
    return this.timeline.now();
  }

  get running(): Host[] {
    return this.hosts.filter(({ isUp }) => isUp);
  }

  host(node: number): Host {
    return this.hosts[node - 1]!;
  }

  /** A largest minority, at random, but beginning with `first`. */
  minority(...first: Host[]): Host[] {
    return [...new Set([...first, ...this.random.shuffle(this.hosts)])].slice(
      0,
      (this.hosts.length - 1) >> 1,
    );
  }

  /** Starts the nodes, and runs until the faults of the plan are over. `meanwhile` may let time pass itself. */
  runPlan(meanwhile?: () => void): void {
    let end = 0;
    for (const item of this.plan.items) {
      this.timeline.at(item.at, () => this.#begin(item));
      end = Math.max(end, item.at + ("lasts" in item && item.lasts < Infinity ? item.lasts : 0));
    }
    for (const host of this.hosts) this.timeline.at(0, () => host.start());
    this.run(0);
    meanwhile?.();
    this.timeline.run(end + 50);
    for (const host of this.hosts) host.comingCrashes = [];
    if (this.#conditions.crashes === "restart") for (const host of this.hosts) host.start();
    this.timeline.run(this.network.lateUntil);
  }

  run(milliseconds: number): void {
    this.timeline.run(this.now + milliseconds);
  }

  /**
   * Ends a fault. In a few runs, weeks pass on the nodes' clocks first, so that a solution which gives up or forgets
   * after some time or some attempts does so.
   */
  endLate(end: () => void, isLate = this.plan.seed % 60 === 20): void {
    if (!isLate) return end();
    const pass = (hours: number): void => {
      for (const host of this.hosts) host.jump(hours * HOUR_MS, true);
      this.run(2 * LATENCY_MS + 1);
    };
    this.timeline.sayFault(() => `${OUTAGE_HOURS / 24} days pass on all clocks, an hour at a time`);
    for (let hour = 0; hour < OUTAGE_HOURS; hour++) pass(1);
    end();
    // A solution may have multiplied its timeouts meanwhile, and need several of them.
    for (let round = 1; round <= 6; round++) pass(OUTAGE_HOURS * 4 ** round);
  }

  /**
   * Runs until nothing is `missing`, and fails with what still is after the time. The default grows with the run, for
   * solutions that double their timeouts while a fault lasts.
   */
  waitFor(
    missing: () => string | undefined,
    within = 10_000 + 2 * this.now,
    hints: readonly string[] = [],
  ): void {
    const start = this.now;
    for (let problem = missing(); problem !== undefined; problem = missing()) {
      const waited = this.now - start;
      if (waited >= within)
        throw new Violation(problem, [
          `The judge waited ${Math.round(within / 1_000)} s for that.`,
          ...hints,
        ]);
      this.run(Math.min(10 + (waited >> 2), within - waited));
    }
  }

  waitForAnswers(calls: readonly Call[], although = "the network works", within?: number): void {
    this.waitFor(() => {
      const open = calls.find(({ answer }) => answer === undefined);
      return open && `the ${open.operation} ${open.id} is never answered, although ${although}`;
    }, within);
  }

  ask(host: Host, operation: string, value = 0): Call {
    const number = this.calls.size + 1;
    const id = `r${(number * (3_001 + ((this.plan.seed * 617) % 4_000))) % IDS}`;
    const call: Call = { id, bit: 1n << BigInt(number), host, operation, value, askedAt: this.now };
    this.calls.set(id, call);
    this.#record(call, "invoke", operation === "read" ? null : value);
    this.#send(call, RETRY_MS);
    return call;
  }

  /** Sends a request again, as a client that has missed the answer. */
  repeat(call: Call): void {
    delete call.answer;
    this.#send(call, RETRY_MS);
  }

  canCommit(host: Host, transaction: number): boolean {
    return this.on.canCommit?.(host, transaction) ?? false;
  }

  dataOf(host: Host): Provided | undefined {
    return this.on.start?.(host);
  }

  output(host: Host, effect: Output): void {
    if (this.timeline.pending > MAX_IN_FLIGHT || this.timeline.events > MAX_EVENTS)
      throw new Violation("the nodes send messages without end");
    switch (effect.type) {
      case "send":
        return this.#sendMessage(host, effect.to, copy(effect.message));
      case "reply":
        return this.#reply(host, effect.id, copy(effect.value ?? null));
      case "deliver":
        return this.on.deliver?.(host, effect.value);
      case "decide":
        return this.on.decide?.(host, effect.transaction, effect.commit);
      case "hold":
        return this.on.hold?.(host, effect.token, effect.until);
      case "leader":
        return effect.leader === host.node ? this.on.leader?.(host, effect.epoch) : undefined;
      default:
        throw new TypeError(`there is no effect like ${show(effect)}`);
    }
  }

  #begin(item: Item): void {
    // These follow what the nodes do, so their judges begin them.
    if (item.kind === "failover" || item.kind === "turn" || item.kind === "change") return;
    if (item.kind === "exchange") return this.network.exchange(item);
    if (item.kind === "hold") return void this.timeline.after(item.lasts, this.network.hold());
    if (!("node" in item)) {
      const end = item.kind === "partition" ? this.network.partition(item.nodes) : this.network.disturb(item);
      return void this.timeline.after(item.lasts, end);
    }
    const host = this.host(item.node);
    if (item.kind === "request")
      this.ask(this.on.route?.(host, item.operation) ?? host, item.operation, item.value);
    else if (item.kind === "jump") host.jump(item.by);
    else if (item.when === "now") host.crash(item.lasts);
    else host.comingCrashes.push(item);
  }

  #send(call: Call, timeout: number): void {
    const { id, host, operation, value } = call;
    this.timeline.say(
      () =>
        `a client asks n${host.node}: ${operation}${["read", "revoke"].includes(operation) ? "" : ` ${value}`} (${id})`,
    );
    const arrive = (): void => {
      if (!host.isUp) return;
      this.on.request?.(call);
      host.heardOf |= call.bit;
      host.step({ type: "request", id, operation, value });
    };
    this.network.send({ from: CLIENT, to: host.node, text: () => id, arrive });
    if (this.#conditions.retries)
      this.timeline.after(timeout, () => call.answer ?? this.#send(call, 2 * timeout));
  }

  #reply(host: Host, id: string, value: HistoryValue): void {
    const call = this.calls.get(id);
    if (call === undefined) return;
    const arrive = (): void => {
      if (call.answer !== undefined) return;
      call.answer = { value, at: this.now };
      this.timeline.say(
        () => `${id} is answered${value === null && call.operation !== "read" ? "" : `: ${show(value)}`}`,
      );
      this.#record(call, "ok", value);
    };
    if (call.answer === undefined) this.timeline.showCause();
    this.on.reply?.(call, value, host);
    if (call.answer === undefined)
      this.network.send({ from: host.node, to: CLIENT, text: () => `the reply to ${id}`, arrive });
  }

  #sendMessage(host: Host, to: number, message: unknown): void {
    const receiver = this.hosts[to - 1];
    if (receiver === undefined || receiver.node !== to)
      throw new TypeError(`there is no node ${show(to)} to send to`);
    const { node: from, heardOf } = host;
    const hops = this.#hops + 1;
    if (hops === ENDLESS_HOPS && ++this.#endless > MAX_ENDLESS)
      throw new Violation(
        "the nodes answer each other's answers without end, in more and more exchanges",
        [`Message ${hops} of one, from n${from} to n${to}: ${show(message)}`],
        { cause: new LimitError() },
      );
    const arrive = (): void => {
      if (receiver.heardOf !== heardOf) receiver.heardOf |= heardOf;
      this.#hops = hops;
      receiver.step({ type: "message", from: from as NodeId, message: copy(message) });
      this.#hops = 0;
    };
    this.on.send?.(host, message);
    this.network.send({ from, to, text: () => show(message), arrive });
  }

  #record({ id, operation }: Call, type: "invoke" | "ok", value: HistoryValue): void {
    this.history.push({ process: id, type, f: operation, key: null, value, time: this.now });
  }
}
