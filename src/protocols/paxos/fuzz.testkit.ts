/**
 * Machines under lost, repeated and very late messages, wrong hints, power failures, and moves that are redirected
 * half way and that nodes hear of late. Slots are forgotten within milliseconds. Then the faults end: everything must
 * be answered, and nothing left of deleted keys.
 */
import { invariant } from "../../core/assert.ts";
import { type NodeId, nodeId, requestId } from "../../core/ids.ts";
import {
  type Acceptors,
  aimedAt,
  everyAcceptor,
  firstAcceptors,
  moved,
} from "../../core/replication/per-key.ts";
import { seededRandom } from "../../core/seeded-random.testkit.ts";
import { Agenda } from "../ordered/agenda.testkit.ts";
import { type Seen, type Surroundings, TestHost, wordLists } from "./host.testkit.ts";
import { KeyJudge } from "./invariants.testkit.ts";
import type { Effect, Outcome } from "./messages.ts";

const NODES = [1, 2, 3, 4, 5, 6].map(nodeId);
const STORM_MS = 4000;
const CALM_MS = 30_000;

export class PaxosFuzz {
  readonly totals = { acknowledged: 0, moves: 0, forgotten: 0 };
  readonly #random: () => number;
  readonly #agenda = new Agenda();
  readonly #around: Surroundings;
  readonly #hosts = new Map<NodeId, TestHost>();
  readonly #judges = new Map<string, KeyJudge>();
  readonly #open = new Map<number, (outcome: Outcome<Seen>) => void>();
  readonly #timers = new Map<string, number>();
  /** Until when a node hears nothing, of the catalog either. */
  readonly #deaf = new Map<NodeId, number>();
  readonly #weather: Readonly<Record<"loss" | "late" | "disk" | "pause" | "crash" | "move", number>>;
  readonly #outsidersPropose: boolean;
  #acceptors: Acceptors;
  #now = 0;
  #count = 0;

  /** `outsidersPropose`: nodes that are left out go on as proposers for a while (M5). */
  constructor(seed: number, { outsidersPropose = false } = {}) {
    this.#outsidersPropose = outsidersPropose;
    this.#random = seededRandom(seed);
    const deleted = new Set<string | undefined>();
    this.#around = {
      options: {
        grace: this.#pick([10, 40]),
        pageKeys: this.#pick([1, 3]),
        maxMarks: this.#pick([1, 16, 16]),
        copyBytesPerSecond: () => Infinity,
        hasRoom: () => true,
      },
      interpreter: wordLists(([list]) => deleted.add(list)),
      now: () => this.#now,
      run: (host, effect) => this.#run(host, effect),
    };
    this.#weather = {
      loss: this.#pick([0, 0.05, 0.25]),
      late: this.#pick([0, 0.03, 0.15]),
      disk: this.#pick([1, 10]),
      pause: this.#pick([10, 30, 100]),
      crash: this.#pick([0, 0.1, 0.6]),
      move: this.#pick([0, 0.1, 0.3]),
    };
    for (let left = this.#pick([1, 3, 8]); left > 0; left--)
      this.#judges.set(`k${left}`, new KeyJudge(deleted));
    this.#acceptors = firstAcceptors(NODES.slice(0, this.#pick([2, 3, 3, 5])));
  }

  /** Throws `InvariantError`. */
  run(): void {
    const keys = [...this.#judges.keys()];
    this.#announce(this.#acceptors);
    for (let at = 0; at < STORM_MS; at += this.#random() * this.#weather.pause) {
      const command = this.#pick(["get", "get", "del", null, null, null]) ?? `w${++this.#count}`;
      this.#agenda.add(at, () => this.#ask(this.#pick(keys), command, this.#pick([30, 1000, 1000])));
    }
    for (let at = 0; at < STORM_MS; at += this.#random() * 100) this.#agenda.add(at, () => this.#strike());
    this.#pass(STORM_MS + CALM_MS);
    invariant(this.#acceptors.next === null, "I6: a move does not end");
    const before = this.totals.acknowledged;
    // With too few marks, contention alone leaves outcomes unknown.
    const rivals = Math.min(3, this.#around.options.maxMarks);
    for (const key of keys) for (let i = 0; i < rivals; i++) this.#ask(key, "del", 1000);
    this.#pass(CALM_MS);
    invariant(
      this.totals.acknowledged === before + rivals * keys.length,
      "I6: commands fail without a fault",
    );
    for (const { id, slots, machine } of this.#hosts.values()) {
      invariant(slots.size === 0, `I7: node ${id} keeps slots of deleted keys`);
      this.totals.forgotten += machine!.counts.forgotten;
    }
  }

  #ask(key: string, command: string, timeout: number): void {
    const host = this.#hosts.get(this.#pick([...this.#hosts.keys()]));
    const id = requestId(++this.#count);
    const ended = this.#judges.get(key)!.begin(command);
    this.#open.set(id, (outcome) => {
      ended(outcome);
      // With a grace as short as a sync, a sweep can overtake a proposer without any fault (P5).
      if (this.#now >= STORM_MS + CALM_MS && !outcome.ok && outcome.error === "unknown")
        this.#within(1, () => this.#ask(key, command, timeout));
    });
    host?.turn({ type: "propose", id, key, command, deadline: this.#now + timeout });
  }

  #strike(): void {
    if (this.#happens(this.#weather.move) && (this.#acceptors.next === null || this.#happens(0.3))) {
      const wanted = new Set(Array.from({ length: 4 }, () => this.#pick(NODES)));
      this.#announce(aimedAt(this.#acceptors, [...wanted]));
    }
    const host = this.#hosts.get(this.#pick([...this.#hosts.keys()]));
    if (host === undefined) return;
    if (this.#happens(0.3)) host.checkpoint();
    if (this.#happens(0.06)) this.#deaf.set(host.id, this.#now + this.#random() * this.#pick([300, 2000]));
    const peer = this.#pick(NODES);
    if (peer !== host.id && this.#happens(0.2)) {
      host.turn({ type: "unreachable", peer });
      this.#within(200, () => host.turn({ type: "reachable", peer }));
    }
    if (!this.#happens(this.#weather.crash)) return;
    for (const victim of this.#happens(0.3) ? this.#hosts.values() : [host]) {
      victim.start(++this.#count);
      this.#within(20, () => this.#follow(victim.id));
    }
  }

  #announce(acceptors: Acceptors): void {
    this.#acceptors = acceptors;
    for (const node of NODES) this.#within(this.#happens(0.25) ? 400 : 5, () => this.#follow(node));
  }

  /** The node learns the present catalog, and none that came in between. */
  #follow(node: NodeId): void {
    if (this.#isDeaf(node)) return this.#within(100, () => this.#follow(node));
    const acceptors = this.#acceptors;
    const host = this.#hosts.get(node);
    if (!everyAcceptor(acceptors).includes(node)) {
      if (this.#outsidersPropose) host?.turn({ type: "acceptors", acceptors });
      // Some keep their replica, as if they had been away all the time.
      if (this.#happens(0.7)) return this.#within(1500, () => this.#follow(node));
      if (host !== undefined) host.machine = null;
      this.#hosts.delete(node);
    } else if (host === undefined) {
      this.#hosts.set(node, new TestHost(node, acceptors, this.#around));
      this.#hosts.get(node)!.start(++this.#count);
    } else host.turn({ type: "acceptors", acceptors });
  }

  #run(host: TestHost, effect: Effect<Seen>): void {
    const { incarnation, id: from } = host;
    if (effect.type === "persist")
      this.#within(this.#weather.disk, () => host.incarnation === incarnation && host.sync(1));
    else if (effect.type === "send") {
      const { to, message } = effect;
      const deliver = (): void => {
        if (!this.#isDeaf(to)) this.#hosts.get(to)?.turn({ type: "message", from, message });
      };
      if (!this.#happens(this.#weather.loss)) this.#within(3, deliver);
      if (this.#happens(this.#weather.late)) this.#within(this.#pick([30, 600]), deliver);
    } else if (effect.type === "set-timer") {
      const { timer, min, max } = effect;
      const [name, setting] = [`${incarnation} ${timer}`, ++this.#count];
      this.#timers.set(name, setting);
      this.#agenda.add(this.#now + min + this.#random() * (max - min), () => {
        if (host.incarnation === incarnation && this.#timers.get(name) === setting)
          host.turn({ type: "timer", timer });
      });
    } else if (effect.type === "reply") {
      this.#open.get(effect.id)!(effect.outcome);
      this.#open.delete(effect.id);
      if (effect.outcome.ok) this.totals.acknowledged++;
    } else if (effect.type === "moved" && effect.epoch === this.#acceptors.epoch) {
      this.totals.moves++;
      this.#announce(moved(this.#acceptors, effect.epoch));
    }
  }

  #pass(duration: number): void {
    const end = this.#now + duration;
    this.#agenda.add(end, () => undefined);
    while (this.#now < end) {
      const { at, run } = this.#agenda.take()!;
      this.#now = at;
      run();
    }
  }

  #isDeaf(node: NodeId): boolean {
    return this.#now < (this.#deaf.get(node) ?? 0);
  }

  #within(most: number, run: () => unknown): void {
    this.#agenda.add(this.#now + this.#random() * most, run);
  }

  /** Of a fault. */
  #happens(chance: number): boolean {
    return this.#now < STORM_MS && this.#random() < chance;
  }

  #pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.#random() * items.length)]!;
  }
}
