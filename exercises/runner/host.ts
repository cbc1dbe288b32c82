/** One node: runs the learner's machine, with a disk, a clock and timers of its own. */
import { isDeepStrictEqual } from "node:util";
import type { ScheduledEvent } from "../../src/sim/scheduler.ts";
import type { Effect, Input, NewView, NodeId, Provided, Step } from "./contract.ts";
import { copy } from "./copy.ts";
import { chanceOf, type Crash, type Plan } from "./plan.ts";
import type { Program } from "./program.ts";
import { show, type Timeline, Violation } from "./timeline.ts";

type AnyEffect = Effect<unknown, unknown>;
/** The effects that others can notice. */
export type Output = Exclude<AnyEffect, { type: "persist" | "set-timer" | "cancel-timer" }>;

interface Surroundings {
  readonly program: Program;
  readonly plan: Plan;
  readonly timeline: Timeline;
  output(host: Host, effect: Output): void;
  canCommit(host: Host, transaction: number): boolean;
  dataOf(host: Host): Provided | undefined;
}

export class Host {
  readonly node: number;
  /** How often the node has crashed. */
  crashes = 0;
  /** The `bit` of each request of which the node may have heard, through any chain of messages. */
  heardOf = 0n;
  /** The part of `heardOf` that can be on its disk. */
  mayHaveStored = 0n;
  /** Crashes that wait for their step. */
  comingCrashes: Crash[] = [];
  /** The speed of its clock. Set it before the node starts. */
  rate = 1;
  readonly #around: Surroundings;
  readonly #timers = new Map<string, { readonly due: number; readonly event: ScheduledEvent }>();
  #machine: Step<unknown, unknown, NewView> | null = null;
  #stored: unknown;
  #skew = 0;
  #draws = 0;
  #restart: ScheduledEvent | undefined;

  constructor(node: number, around: Surroundings) {
    this.node = node;
    this.#around = around;
  }

  get isUp(): boolean {
    return this.#machine !== null;
  }

  readonly clock = (): number => Math.floor(this.rate * this.#around.timeline.now()) + this.#skew;
  readonly #random = (): number => chanceOf(this.#around.plan.seed, this.node, this.#draws++);

  start(): void {
    if (this.isUp) return;
    this.#restart?.cancel();
    if (this.crashes > 0) this.sayFault(() => "starts again");
    const { program, plan } = this.#around;
    this.#guarded(() => {
      const create = program.load(this.clock, this.#random, (text) => this.say(() => `logs: ${text}`));
      this.#machine = create(
        {
          self: this.node as NodeId,
          peers: plan.nodes.filter((other) => other !== this.node) as NodeId[],
          stored: copy(this.#stored),
          canCommit: (transaction) => this.#around.canCommit(this, transaction),
        },
        this.#around.dataOf(this),
      );
    });
    this.step({ type: "start" });
  }

  crash(lasts = Infinity, before?: AnyEffect): void {
    if (lasts === Infinity) this.#restart?.cancel();
    if (!this.isUp) return;
    this.sayFault(() => {
      if (before === undefined) return "crashes";
      return `crashes before its effect "${before.type}"${before.type === "send" ? ` to n${before.to}` : ""}`;
    });
    this.#machine = null;
    this.crashes++;
    this.heardOf = this.mayHaveStored;
    for (const { event } of this.#timers.values()) event.cancel();
    this.#timers.clear();
    if (lasts < Infinity) this.#restart = this.#around.timeline.after(lasts, () => this.start());
  }

  /** Crashes if the node ever acts on a change before it has persisted that. */
  crashBeforeLateWrite(lasts = 0): void {
    this.comingCrashes.push({ kind: "crash", node: this.node, lasts, when: "writing late" });
  }

  /** Moves the clock forward, so that timers fire early. */
  jump(by: number, isDetail = false): void {
    const text = (): string => `has its clock set ${by} ms ahead`;
    if (isDetail) this.say(text, true);
    else this.sayFault(text);
    this.#skew += by;
    for (const [timer, { due }] of [...this.#timers].sort(([, a], [, b]) => a.due - b.due))
      this.#setTimer(timer, due);
  }

  /** Moves the clock forward to the next timer. */
  hurry(): void {
    const due = Math.min(...[...this.#timers.values()].map((timer) => timer.due));
    if (due > this.clock() && due < Infinity) this.jump(due - this.clock());
  }

  step(input: Input<unknown> | NewView): void {
    const machine = this.#machine;
    if (machine === null) return;
    this.#guarded(() => {
      const effects = machine(this.clock(), input);
      if (!Array.isArray(effects) || !effects.every(Boolean))
        throw new TypeError("a step must return an array of effects");
      for (const [at, crash] of this.comingCrashes.entries()) {
        const point = this.#crashPoint(crash, effects);
        if (point < 0) continue;
        this.comingCrashes.splice(at, 1);
        for (const effect of effects.slice(0, point)) this.#carryOut(effect);
        return this.crash(crash.lasts, effects[point]);
      }
      for (const effect of effects) this.#carryOut(effect);
    });
  }

  /** Adds what the node does to the history, after the message that made it do so. */
  say(text: () => string, isDetail = false): void {
    if (!isDetail) this.#around.timeline.showCause();
    this.#around.timeline.say(() => `n${this.node} ${text()}`, isDetail);
  }

  sayFault(text: () => string): void {
    this.#around.timeline.showCause();
    this.#around.timeline.sayFault(() => `n${this.node} ${text()}`);
  }

  /** How many of the effects run before the crash, or -1 if it waits for another step. */
  #crashPoint({ when }: Crash, effects: readonly AnyEffect[]): number {
    const firstOutput = effects.findIndex(
      ({ type }) => type !== "persist" && type !== "set-timer" && type !== "cancel-timer",
    );
    const writes = (effect: AnyEffect): boolean =>
      effect.type === "persist" && !isDeepStrictEqual(effect.state, this.#stored);
    if (when !== "writing" && firstOutput < 0) return -1;
    if (when === "writing late") return effects.findIndex((effect, at) => at > firstOutput && writes(effect));
    const chance = chanceOf(this.#around.plan.seed, this.#around.timeline.now(), this.node);
    if (when === "sending") return Math.min(effects.length, 1 + Math.floor(1.5 * chance * effects.length));
    const points = effects.flatMap((effect, at) => (writes(effect) ? [at, at + 1, effects.length] : []));
    return points[Math.floor(chance * points.length)] ?? -1;
  }

  #carryOut(effect: AnyEffect): void {
    if (effect.type === "persist") {
      this.#stored = copy(effect.state);
      this.mayHaveStored = this.heardOf;
    } else if (effect.type === "cancel-timer") {
      this.#timers.get(effect.timer)?.event.cancel();
      this.#timers.delete(effect.timer);
    } else if (effect.type === "set-timer") {
      const delay = Math.round(effect.min + this.#random() * (effect.max - effect.min));
      if (Number.isNaN(delay)) throw new TypeError(`a timer needs a min and a max: ${show(effect)}`);
      this.#setTimer(effect.timer, this.clock() + Math.max(1, delay));
    } else this.#around.output(this, effect);
  }

  #setTimer(timer: string, due: number): void {
    this.#timers.get(timer)?.event.cancel();
    const event = this.#around.timeline.at(Math.ceil((due - this.#skew) / this.rate), () => {
      this.#timers.delete(timer);
      this.say(() => `gets its timer "${timer}"`, true);
      this.step({ type: "timer", timer });
    });
    this.#timers.set(timer, { due, event });
  }

  #guarded(run: () => void): void {
    try {
      run();
    } catch (error) {
      if (error instanceof Violation) throw error;
      const place = this.#around.program.locate(error);
      const problem = `the machine of n${this.node} threw ${String(error)}`;
      throw new Violation(place === undefined ? problem : `${problem}, at ${place}`, [], { cause: error });
    }
  }
}
