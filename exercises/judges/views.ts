/** What `primary-backup` and `chain` share: the authority that issues views, and the rules for a list of appended values. */
import type { HistoryValue } from "../../src/sim/history/event.ts";
import type { Call, Cluster } from "../runner/cluster.ts";
import type { NodeId, View } from "../runner/contract.ts";
import type { Host } from "../runner/host.ts";
import type { Change, Conditions } from "../runner/plan.ts";
import { nameOf, show, Violation } from "../runner/timeline.ts";

/** The judge's own values are numbered from here. */
const LATE_VALUE = 900;
/** The statement's time for an answer over a network that works. */
export const ANSWER_MS = 10_000;

export const LIST_REQUESTS: NonNullable<Conditions["requests"]> = {
  max: 100,
  draw: (random, number) =>
    random.chance(0.5) ? { operation: "read", value: 0 } : { operation: "append", value: 100 + number },
};

type Operation = "append" | "read";

/** What held when a request reached its node. */
interface Arrival {
  /** The number of the oldest view in which the nodes may have handled it. */
  readonly view: number;
  /** How many values were committed. */
  readonly committed: number;
}

export class Views {
  /** The nodes of the latest view that are sure to have every committed value. */
  complete: readonly number[];
  readonly #cluster: Cluster;
  readonly #mayHave: (host: Host) => bigint;
  readonly #all: View[] = [];
  readonly #told = new Map<Host, View>();
  readonly #arrivals = new Map<Call, Arrival>();
  readonly #appends = new Map<unknown, Call>();
  /** Each value that a reply has acknowledged or shown, with that reply in words. */
  readonly #committed = new Map<unknown, string>();
  #longestRead: readonly unknown[] = [];
  #next = LATE_VALUE;

  /** `mayHave` gives the bits of the requests that a node may have stored. */
  constructor(cluster: Cluster, mayHave: (host: Host) => bigint) {
    this.#cluster = cluster;
    this.#mayHave = mayHave;
    this.complete = cluster.plan.nodes;
    this.announce(cluster.plan.nodes);
    cluster.on.start = (host) => structuredClone(this.viewOf(host));
    cluster.on.request = (call) => {
      const hosts = [call.host, ...this.nodes.map((node) => cluster.host(node))];
      const view = Math.min(...hosts.map((host) => this.viewOf(host).number));
      this.#arrivals.set(call, { view, committed: this.#committed.size });
      if (call.operation === "append") this.#appends.set(call.value, call);
    };
    cluster.on.reply = (call, value, host) => {
      try {
        this.#checkReply(call, value);
      } catch (error) {
        // The history tells a reply when it reaches the client, which this one never does.
        host.say(() => `replies to ${call.id}${call.operation === "read" ? `: ${show(value)}` : ""}`);
        throw error;
      }
    };
  }

  /** Those of the latest view. */
  get nodes(): readonly number[] {
    return this.#all.at(-1)!.nodes;
  }

  viewOf(host: Host): View {
    return this.#told.get(host)!;
  }

  /** Issues the next view. Each node hears of it after its lag. */
  announce(nodes: readonly number[], lagOf: (node: number) => number = () => 0): void {
    const { timeline, hosts } = this.#cluster;
    const view = { number: this.#all.length + 1, nodes: nodes as NodeId[] };
    this.#all.push(view);
    this.complete = this.complete.filter((node) => nodes.includes(node));
    timeline.sayFault(() => `view ${view.number} is ${nodes.map(nameOf).join(", ")}`);
    for (const host of hosts) {
      const lag = lagOf(host.node);
      if (lag > 0) host.say(() => `does not hear of view ${view.number} yet`, !host.isUp);
      if (lag === 0) this.#tell(host, view, true);
      else if (lag < Infinity) timeline.after(lag, () => this.#tell(host, view));
    }
  }

  tellAll(): void {
    for (const host of this.#cluster.hosts) this.#tell(host, this.#all.at(-1)!);
  }

  /** Whether a node with every committed value would be left. */
  canDrop(node: number): boolean {
    return this.complete.some((other) => other !== node);
  }

  runPlan(change: (item: Change) => void): void {
    const { plan, timeline } = this.#cluster;
    for (const item of plan.items) if (item.kind === "change") timeline.at(item.at, () => change(item));
    this.#cluster.runPlan();
    this.tellAll();
  }

  ask(operation: Operation, node = this.nodes[0]!): Call {
    return this.#cluster.ask(this.#cluster.host(node), operation, operation === "read" ? 0 : this.#next++);
  }

  /** Asks, and gives the nodes the time to answer, although a right solution may be unable to. */
  offer(operation: Operation, node?: number): Call {
    const call = this.ask(operation, node);
    this.#cluster.timeline.runUntil(() => call.answer !== undefined, this.#cluster.now + ANSWER_MS);
    return call;
  }

  /** Makes new requests until one is answered, since a view that is starting may drop some. */
  serve(operation: Operation, node = this.nodes[0]!): void {
    const cluster = this.#cluster;
    const calls: Call[] = [];
    cluster.waitFor(() => {
      if (calls.some(({ answer }) => answer !== undefined)) return undefined;
      if (calls.length === 0 || cluster.now > calls.at(-1)!.askedAt + 250 * calls.length)
        calls.push(this.ask(operation, node));
      return `no ${operation} at n${node} is answered in view ${this.#all.length}, although all its nodes are up and connected`;
    }, this.#answerTimeout);
  }

  /** Ends a fault, at times after weeks, and expects the answers that it has held up. */
  healFor(calls: readonly Call[], heal: () => void): void {
    const cluster = this.#cluster;
    const open = (): Call | undefined => calls.find(({ answer }) => answer === undefined);
    cluster.endLate(heal, cluster.random.chance(0.25));
    if (cluster.timeline.runUntil(() => open() === undefined, cluster.now + this.#answerTimeout)) return;
    cluster.hint = ["Messages are lost. Repeat each on a timer until it is confirmed, and never give up."];
    throw new Violation(
      `the ${open()!.operation} ${open()!.id} is never answered, although the network works again`,
    );
  }

  /** A solution may have doubled its timeouts for as long as the run has lasted. */
  get #answerTimeout(): number {
    return ANSWER_MS + 4 * this.#cluster.now;
  }

  #tell(host: Host, view: View, isDetail = false): void {
    if (view.number <= (this.#told.get(host)?.number ?? 0)) return;
    this.#told.set(host, view);
    host.say(() => `hears of view ${view.number}`, isDetail || !host.isUp);
    host.step({ type: "view", view: structuredClone(view) });
  }

  #checkReply(call: Call, value: HistoryValue): void {
    if (call.operation === "read") return this.#checkRead(call, value);
    this.#commit(call, `${call.value} was acknowledged`);
    if (this.#arrivals.get(call)!.view === this.#all.length) this.complete = this.nodes;
  }

  #commit(append: Call, evidence: string): void {
    if (this.#committed.has(append.value)) return;
    this.#committed.set(append.value, evidence);
    const views = this.#all.slice(this.#arrivals.get(append)!.view - 1);
    const lacks = this.#cluster.hosts.find(
      (host) =>
        !(this.#mayHave(host) & append.bit) &&
        views.every(({ nodes }) => nodes.includes(host.node as NodeId)),
    );
    if (lacks === undefined) return;
    const hints =
      this.#cluster.hint.length > 0
        ? []
        : ["A value is committed only when every node of the view has stored it."];
    throw new Violation(`${evidence} before n${lacks.node} can have stored it`, hints);
  }

  #checkRead(read: Call, reply: HistoryValue): void {
    const subject = `the read ${read.id} at n${read.host.node} gives ${show(reply)}`;
    if (!Array.isArray(reply) || !reply.every((value) => this.#appends.has(value)))
      throw new Violation(`${subject}, which is no array of appended values`);
    const values: readonly unknown[] = reply;
    if (new Set(values).size < values.length) throw new Violation(`${subject}, with a value twice`);
    const committedBefore = (call: Call): [unknown, string][] =>
      [...this.#committed].slice(0, this.#arrivals.get(call)!.committed);
    const missing = committedBefore(read).find(([value]) => !values.includes(value));
    if (missing) throw new Violation(`${subject}, although ${missing[1]} before`);
    for (const [at, value] of values.entries()) {
      if (value === this.#longestRead[at]) continue;
      if (at < this.#longestRead.length)
        throw new Violation(`${subject}, but another read gave ${show(this.#longestRead)}`);
      const append = this.#appends.get(value)!;
      const overtaken = committedBefore(append).find(([earlier]) => !values.slice(0, at).includes(earlier));
      if (overtaken)
        throw new Violation(`${subject}, although ${overtaken[1]} before ${append.value} was appended`);
      this.#commit(append, `${append.value} was read at n${read.host.node}`);
    }
    if (values.length > this.#longestRead.length) this.#longestRead = values;
  }
}
