/**
 * Draws plans that choose the order of all messages. Proposers get one round trip at a time, with barely a majority,
 * so that attempts stay half done and overtake each other. Random delays rarely do that before a value is chosen, and
 * a run of Paxos chooses only once.
 */
import { SimulatedRandom } from "../../src/sim/simulated-random.ts";
import { LATENCY_MS, STEP_MS } from "./network.ts";
import type { Conditions, Exchange, Item, Plan } from "./plan.ts";

/** A clock that jumps by this makes its node's timers fire. */
const TIMEOUT_MS = 5_000;

/** Two proposers, and the others with which each has a majority. The two majorities share only the node `both`. */
interface Roles {
  readonly a: number;
  readonly b: number;
  readonly both: number;
  readonly withA: readonly number[];
  readonly withB: readonly number[];
  /** The same without `both`. Among three nodes, they are empty. */
  readonly onlyA: readonly number[];
  readonly onlyB: readonly number[];
}

type Race = (script: Script, roles: Roles) => void;

const secondProposer: Race = (script, { a, b, both, withA, withB }) => {
  script.choose(a, withA).mayRestart(both).choose(b, withB);
};

const overtakenProposer: Race = (script, { a, b, both, withA, withB }) => {
  script.begin(a).roundTrip(a, withA).outbid(b).roundTrip(b, withB).mayRestart(both);
  script.roundTrip(a, withA).roundTrip(b, withB);
};

const twoAcceptedValues: Race = (script, { a, b, both, withA, withB, onlyA }) => {
  script.begin(a).roundTrip(a, withA).roundTrip(a, onlyA);
  script.choose(b, withB).mayRestart(both).chooseAtOneOf(a, both, onlyA);
};

const acceptWithoutPrepare: Race = (script, { a, b, both, withA, withB, onlyA, onlyB }) => {
  script
    .begin(a)
    .send(a, withA)
    .outbid(b)
    .roundTrip(b, [a, ...onlyB])
    .roundTrip(b, withB);
  script.mayRestart(both).receive(a, withA, "oldest").roundTrip(a, withA).chooseAtOneOf(a, both, onlyA);
};

/** One of the races, in which the node that both majorities share restarts. */
const withRestart =
  (...races: Race[]): Race =>
  (script, roles) => {
    script.hasRestarts = true;
    script.oneOf(races, roles);
  };

/** Races that are too rare in a random order, by the mistake that each exposes. The most basic mistakes come first. */
const RACES: Readonly<Record<string, Race>> = {
  "a proposer keeps its own value, although a majority has accepted another": secondProposer,
  "a proposer does not adopt the value that was accepted with the highest ballot": twoAcceptedValues,
  "an acceptor accepts a ballot below the one that it has promised": overtakenProposer,
  "two proposers use the same ballot": (script, { a, b, withA, withB }) => {
    script.begin(a).begin(b).roundTrip(a, withA).roundTrip(b, withB).roundTrip(a, withA).roundTrip(b, withB);
  },
  "an acceptor keeps its first value when it accepts a higher ballot": (
    script,
    { a, b, both, withA, withB, onlyA, onlyB },
  ) => {
    script
      .begin(a)
      .roundTrip(a, withA)
      .outbid(b)
      .roundTrip(b, withB)
      .roundTrip(b, [a, ...onlyB]);
    script.chooseAtOneOf(a, both, onlyA);
  },
  "a proposer counts a promise for an earlier ballot": (script, { a, b, withA, withB }) => {
    script.begin(a).send(a, withA).choose(b, withB);
    script.outbid(a).receive(a, withA, "oldest").roundTrip(a, withA);
  },
  "an acceptance of an earlier ballot is counted": (script, { a, b, withA, withB, onlyB }) => {
    script
      .begin(a)
      .send(a, withA)
      .outbid(b)
      .roundTrip(b, [a, ...onlyB]);
    script.receive(a, withA, "oldest").send(a, withA);
    script.outbid(a).roundTrip(a, withA).receive(a, withA, "oldest").choose(b, withB);
  },
  "a proposer counts one acceptor's promise twice": (script, { a, b, withA, withB, onlyA }) => {
    script.choose(b, withB).outbid(a).roundTrip(a, onlyA).receive(a, onlyA, "copy").roundTrip(a, withA);
  },
  "one acceptor's acceptance is counted twice": (script, { a, b, withA, withB, onlyA }) => {
    script.begin(a).roundTrip(a, withA).roundTrip(a, onlyA).receive(a, onlyA, "copy").choose(b, withB);
  },
  "a late promise changes the value of a ballot": (script, { a, b, both, withA, withB, onlyA }) => {
    script.begin(b).roundTrip(b, withB).outbid(a).send(a, [b]).roundTrip(a, withA).send(a, withA);
    script.receive(a, [b], "newest").receive(a, withA, "oldest").chooseAtOneOf(a, both, onlyA);
  },
  "an acceptor accepts a ballot without also promising it": acceptWithoutPrepare,
  "an acceptor forgets its accepted value, or that value's ballot, in a crash": withRestart(
    secondProposer,
    twoAcceptedValues,
  ),
  "an acceptor forgets its promise in a crash": withRestart(overtakenProposer, acceptWithoutPrepare),
  "an acceptor answers before it persists": (script, roles) => {
    script.loseLateWrites(roles.both);
    script.oneOf([secondProposer, overtakenProposer], roles);
  },
  "a proposer uses a ballot again after a crash": (script, { a, b, both, withA, onlyA, onlyB }) => {
    const others = [b, ...onlyB];
    script.begin(a).roundTrip(a, withA).restart(a).send(a, [both]);
    script.begin(a).roundTrip(a, others).roundTrip(a, others).chooseAtOneOf(a, both, onlyA);
  },
};

export function drawExchanges(
  conditions: Conditions,
  nodes: readonly number[],
  seed: number,
): Pick<Plan, "items" | "target"> {
  const random = new SimulatedRandom(`${seed}/exchanges`);
  const script = new Script(conditions, random);
  const [a, b, both, ...rest] = random.shuffle(nodes) as [number, number, number, ...number[]];
  const [onlyA, onlyB] = [rest.splice(rest.length / 2), rest];
  const roles = { a, b, both, onlyA, onlyB, withA: [both, ...onlyA], withB: [both, ...onlyB] };
  if (random.chance(0.55)) {
    const [rank, [mistake, race]] = random.pick([...Object.entries(RACES).entries()]);
    race(script, roles);
    return { items: script.items(), target: { rank, mistake } };
  }
  if (random.chance(0.15)) script.loseLateWrites(both);
  takeRandomTurns(script, nodes, random);
  return { items: script.items() };
}

function takeRandomTurns(script: Script, nodes: readonly number[], random: SimulatedRandom): void {
  const minority = nodes.length >> 1;
  const proposers = random.shuffle(nodes).slice(0, random.pick([2, 2, 3]));
  const rate = (): number => random.pick([0, 0.2, 0.5]);
  const [restarts, copies, delays] = [rate(), rate(), rate()];
  for (let turns = random.pick([8, 14, 20]); turns > 0; turns--) {
    const node = random.pick(proposers);
    const others = random.shuffle(nodes.filter((other) => other !== node));
    const reached = others.slice(0, random.chance(0.75) ? minority : random.integer(1, others.length));
    if (!script.hasBegun(node) || random.chance(0.25)) script.begin(node);
    if (random.chance(delays)) script.receive(node, others, random.pick(["newest", "oldest"]));
    if (random.chance(delays)) script.send(node, reached);
    else script.roundTrip(node, reached);
    if (random.chance(copies)) script.receive(node, reached, "copy");
    if (random.chance(restarts)) script.restart(random.pick([node, random.pick(reached)]));
  }
}

/** Writes a plan step by step. It cannot read messages, and assumes that each phase takes one round trip. */
class Script {
  /** Whether `mayRestart` does. */
  hasRestarts = false;
  readonly #conditions: Conditions;
  readonly #random: SimulatedRandom;
  readonly #items: Item[] = [];
  /** The nodes that have had a request since they started. */
  readonly #begun = new Set<number>();
  /** In a random order, so that a later proposal can have the lower value. */
  readonly #numbers: number[];
  #attempts = 0;
  #at = 0;

  constructor(conditions: Conditions, random: SimulatedRandom) {
    this.#conditions = conditions;
    this.#random = random;
    this.#numbers = random.shuffle(Array.from({ length: conditions.requests!.max }, (_, index) => index + 1));
  }

  items(): Item[] {
    return [{ kind: "hold", at: 0, lasts: this.#at + STEP_MS }, ...this.#items];
  }

  oneOf(races: readonly Race[], roles: Roles): void {
    this.#random.pick(races)(this, roles);
  }

  hasBegun(node: number): boolean {
    return this.#begun.has(node);
  }

  /** Starts an attempt, by a request or by a timeout. */
  begin(node: number): this {
    if (this.hasBegun(node) && this.#random.chance(0.7)) return this.#timeOut(node);
    const question = this.#conditions.requests!.draw(this.#random, this.#numbers.pop()!);
    this.#items.push({ kind: "request", at: (this.#at += STEP_MS), node, ...question });
    this.#at += LATENCY_MS;
    this.#begun.add(node);
    this.#attempts++;
    return this;
  }

  /** Lets a node time out more often than all nodes have tried so far, so that it has the highest ballot. */
  outbid(node: number): this {
    const earlier = this.#attempts;
    this.begin(node);
    for (let count = 0; count < earlier; count++) this.#timeOut(node);
    return this;
  }

  /** Runs both phases under the highest ballot. */
  choose(node: number, others: readonly number[]): this {
    return this.outbid(node).roundTrip(node, others).roundTrip(node, others);
  }

  /** Either node can be the proposer, so that their promises are counted in either order. */
  chooseAtOneOf(first: number, second: number, others: readonly number[]): this {
    const [node, other] = this.#random.shuffle([first, second]) as [number, number];
    return this.choose(node, [other, ...others]);
  }

  roundTrip(node: number, others: readonly number[]): this {
    return this.#step(others, (other) => ({
      sender: node,
      receiver: other,
      which: "newest",
      isAnswered: true,
    }));
  }

  /** The first half of a round trip. */
  send(node: number, others: readonly number[]): this {
    return this.#step(others, (other) => ({
      sender: node,
      receiver: other,
      which: "newest",
      isAnswered: false,
    }));
  }

  receive(node: number, others: readonly number[], which: Exchange["which"]): this {
    return this.#step(others, (other) => ({ sender: other, receiver: node, which, isAnswered: false }));
  }

  /** Ends the last step with a crash, which loses what the node has just sent to itself. */
  restart(node: number): this {
    this.#items.push({ kind: "crash", at: this.#at, node, lasts: STEP_MS - 1, when: "now" });
    this.#begun.delete(node);
    return this;
  }

  mayRestart(node: number): this {
    return this.hasRestarts ? this.restart(node) : this;
  }

  /** The first few times that a node sends before it persists, it crashes in between. */
  loseLateWrites(node: number): void {
    for (let count = 0; count < 5; count++)
      this.#items.push({ kind: "crash", at: this.#at, node, lasts: 0, when: "writing late" });
  }

  #timeOut(node: number): this {
    this.#items.push({ kind: "jump", at: (this.#at += STEP_MS), node, by: TIMEOUT_MS });
    this.#attempts++;
    return this;
  }

  #step(others: readonly number[], exchange: (other: number) => Omit<Exchange, "kind">): this {
    const at = (this.#at += STEP_MS);
    for (const other of this.#random.shuffle(others))
      this.#items.push({ kind: "exchange", at, ...exchange(other) });
    return this;
  }
}
