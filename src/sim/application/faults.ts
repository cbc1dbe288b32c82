/**
 * Draws the faults of an application while it runs. A fault comes after some turns of the application's code,
 * or after some time if that is sooner: by time alone, nearly all would miss a test that is busy for 100 ms.
 */
import type { Millis } from "../../core/replication/machine.ts";
import type { AppType } from "../../objects/protocol/app.ts";
import type { Nemesis } from "../faults/nemesis.ts";
import { FAULTS } from "../faults/table.ts";
import type { ScheduledEvent } from "../scheduler.ts";
import type { SimulatedRandom } from "../simulated-random.ts";
import type { SimulatedVisitor } from "./visitor-types.ts";
import { type ClientNetworkFaults, NO_CLIENT_FAULTS } from "../typed/client-network.ts";
import type { Application } from "./application.ts";
import type { FaultKind } from "./fault-kinds.ts";
import type { Faultable } from "./process.ts";
import type { Visitor } from "./visitor.ts";

type NodeFault =
  | "crash"
  | "power-off"
  | "blackout"
  | "stop"
  | "pause"
  | "isolate"
  | "halves"
  | "one-way"
  | "bridge";
type ProcessFault = "kill" | "pause" | "cutOff";
type Victim = Pick<Faultable, "restore">;
type WithLine = Pick<Visitor, "name" | "isHealthy" | "disconnect" | "cutOff" | "slowDown" | "restore">;

const OF_LINES = ["disconnect", "disconnect", "cutOff", "slowDown"] as const;
type LineFault = (typeof OF_LINES)[number];

const OF_NODES: Readonly<Partial<Record<FaultKind, readonly NodeFault[]>>> = {
  "node-crashes": ["crash", "crash", "power-off", "stop", "pause", "blackout"],
  partitions: ["isolate", "isolate", "halves", "one-way", "bridge"],
};

/** Crashes count twice, since they are what an application most often gets wrong. */
const OF_PROCESSES: Readonly<Partial<Record<FaultKind, readonly ProcessFault[]>>> = {
  partitions: ["cutOff"],
  "process-crashes": ["kill", "kill"],
  "process-pauses": ["pause"],
};

/** What each fault is called in a report. */
const WORDS: Readonly<Record<NodeFault | ProcessFault | LineFault, string>> = {
  disconnect: "disconnect",
  slowDown: "slow line",
  kill: "kill",
  pause: "pause",
  cutOff: "cut off",
  crash: "kill",
  "power-off": "power failure",
  blackout: "power failure",
  stop: "shutdown",
  isolate: "cut off",
  halves: "partition",
  "one-way": "cut off one way",
  bridge: "partial partition",
};

/** The longest fault of a process is drawn from these, so that some end within a lease and others outlast it. */
const MAX_DURATIONS_MS: readonly Millis[] = [100, 1_000, 3_000, 6_000];
/** Each run draws one as its mean number of turns before a fault. */
const MEAN_TURNS: readonly number[] = [10, 40, 160];
const MEAN_WAIT_MS: Millis = 1_000;
/** The longest time after a fault has begun in which no other begins. */
const MAX_RESPITE_MS: Millis = 1_000;
/** The faults under way end within this time, and a failover after them. */
const RECOVERY_MS: Millis = 12_000;

export class ApplicationFaults {
  /** The faults so far, such as `1.204 s: kill for 830 ms, process worker`. */
  readonly told: string[] = [];
  readonly #application: Application;
  readonly #kinds: readonly FaultKind[];
  readonly #nemesis: Nemesis | null;
  readonly #random: SimulatedRandom;
  readonly #meanTurns: number;
  readonly #processes: Faultable[] = [];
  readonly #visitors: WithLine[] = [];
  /** The processes and visitors with a drawn fault, and the events that end these. */
  readonly #ends = new Map<Victim, ScheduledEvent>();
  #next: ScheduledEvent | null = null;
  #turnsLeft = Infinity;
  #strikes = 0;
  #suspendedUntil: Millis = 0;
  #isHealed = false;

  /** Without a nemesis, only the application's processes and their connections are affected. */
  constructor(application: Application, kinds: readonly FaultKind[], nemesis: Nemesis | null) {
    this.#application = application;
    this.#kinds = kinds;
    this.#nemesis = nemesis;
    this.#random = application.random.fork("faults");
    this.#meanTurns = this.#random.pick(MEAN_TURNS);
  }

  get isHealed(): boolean {
    return this.#isHealed;
  }

  add(process: Faultable): void {
    this.#processes.push(process);
  }

  /** Returns the visitor as a test gets it, whose own faults take the place of drawn ones. */
  addVisitor<App extends AppType>(visitor: Visitor<App>): SimulatedVisitor<App> {
    const { name, frames, received } = visitor;
    const byTest = (action: () => void) => (): void => {
      this.forgetFaultOf(visitor);
      action();
    };
    this.#visitors.push(visitor);
    return {
      name,
      get page() {
        return visitor.page;
      },
      frames,
      received,
      disconnect: byTest(() => visitor.disconnect(true)),
      cutOff: byTest(() => visitor.cutOff()),
      slowDown: byTest(() => visitor.slowDown()),
      restore: byTest(() => visitor.restore()),
      reload: (changes) => visitor.reload(changes),
    };
  }

  /** Leaves the process as it is, for a test that injects a fault itself or ends one. */
  forgetFaultOf(process: Victim): void {
    this.#ends.get(process)?.cancel();
    this.#ends.delete(process);
  }

  start(): void {
    if (this.#isHealed) return;
    if (this.#kinds.includes("lost-replies")) this.#application.network = lossyNetwork(this.#random);
    this.#nemesis?.start();
    this.#application.afterTurn.add(() => {
      if (--this.#turnsLeft <= 0) this.#strike();
    });
    this.#arm();
  }

  /** Ends the drawn faults for good. */
  heal(): void {
    if (this.#isHealed) return;
    this.#isHealed = true;
    this.#disarm();
    this.#application.network = NO_CLIENT_FAULTS;
    this.#nemesis?.heal();
    for (const process of this.#ends.keys()) this.#restore(process);
  }

  /** Draws no fault for `duration`, and then until the application has had time to recover. */
  suspend(duration: Millis = 0): void {
    this.#suspendedUntil = Math.max(this.#suspendedUntil, this.#application.elapsed + duration + RECOVERY_MS);
  }

  /**
   * Lets the clocks jump. That ends the requests and leases of a starting process, so where any may crash, it starts anew.
   * One that only waits goes on, unless its wait fails soon afterwards.
   */
  skip(duration: Millis): void {
    const mayCrash = this.#kinds.includes("process-crashes") && !this.#isHealed;
    const starting = mayCrash ? this.#processes.filter(({ hasReturned }) => !hasReturned) : [];
    // The test's own faults stay as they are.
    const busy = starting.filter(
      (process) => !process.incarnation.isIdle && (process.isHealthy || this.#ends.has(process)),
    );
    for (const process of busy) process.kill();
    this.#application.cluster.scheduler.skip(duration);
    for (const process of starting) process.restartsUntil = this.#application.elapsed + RECOVERY_MS;
    for (const process of busy) this.#restore(process);
  }

  #arm(): void {
    const exponential = (mean: number): number => -Math.log(1 - this.#random.next()) * mean;
    this.#turnsLeft = exponential(this.#meanTurns);
    this.#next = this.#application.cluster.scheduler.after(exponential(MEAN_WAIT_MS), () => this.#strike());
  }

  #disarm(): void {
    this.#next?.cancel();
    this.#turnsLeft = Infinity;
  }

  #strike(): void {
    this.#disarm();
    const random = this.#random;
    const healthy = this.#processes.filter(({ isHealthy }) => isHealthy);
    const choices = this.#kinds.flatMap((kind) => {
      const ofNodes = this.#nemesis === null ? undefined : OF_NODES[kind];
      const ofProcesses = healthy.length === 0 ? [] : (OF_PROCESSES[kind] ?? []);
      return [
        ...(ofNodes === undefined ? [] : [() => this.#strikeNodes(random.pick(ofNodes))]),
        ...ofProcesses.map((fault) => () => this.#strikeProcess(fault, random.pick(healthy))),
      ];
    });
    const online = this.#kinds.includes("lost-lines")
      ? this.#visitors.filter(({ isHealthy }) => isHealthy)
      : [];
    if (online.length > 0)
      choices.push(...OF_LINES.map((fault) => () => this.#strikeLine(fault, random.pick(online))));
    if (choices.length > 0 && this.#application.elapsed >= this.#suspendedUntil) random.pick(choices)();
    // Squared, so that faults often come close together.
    const respite = MAX_RESPITE_MS * random.next() ** 2;
    this.#next = this.#application.cluster.scheduler.after(respite, () => this.#arm());
  }

  #strikeNodes(fault: NodeFault): void {
    const random = this.#random;
    const { lasts, amount } = FAULTS[fault];
    const strike = {
      number: ++this.#strikes,
      at: this.#application.elapsed,
      fault,
      target: random.next(),
      lasts: random.between(lasts.from, lasts.to),
      amount: random.between(amount.from, amount.to),
    };
    const where = this.#nemesis!.strikeNow(strike);
    if (where === null) return;
    this.#tell(
      fault,
      strike.lasts,
      where === "" ? "all nodes" : `${fault === "halves" ? "nodes" : "node"} ${where}`,
    );
  }

  #tell(fault: keyof typeof WORDS, lasts: Millis, where: string): string {
    const seconds = (this.#application.elapsed / 1000).toFixed(3);
    const text = `${seconds} s: ${WORDS[fault]} for ${Math.round(lasts)} ms, ${where}`;
    this.told.push(text);
    return text;
  }

  #strikeProcess(fault: ProcessFault, process: Faultable): void {
    this.#forAWhile(fault, process, `process ${process.name}`, () => process[fault]());
  }

  #strikeLine(fault: LineFault, visitor: WithLine): void {
    this.#forAWhile(fault, visitor, `visitor ${visitor.name}`, () =>
      fault === "disconnect" ? visitor.disconnect(this.#random.chance(0.5)) : visitor[fault](),
    );
  }

  #forAWhile(fault: ProcessFault | LineFault, victim: Victim, where: string, begin: () => void): void {
    const { scheduler, timeline } = this.#application.cluster;
    const lasts = this.#random.between(0, this.#random.pick(MAX_DURATIONS_MS));
    const text = this.#tell(fault, lasts, where);
    timeline.note({ time: scheduler.now(), host: null, text });
    begin();
    this.#ends.set(
      victim,
      scheduler.after(lasts, () => this.#restore(victim)),
    );
  }

  #restore(process: Victim): void {
    this.forgetFaultOf(process);
    process.restore();
  }
}

function lossyNetwork(random: SimulatedRandom): ClientNetworkFaults {
  const loss = random.pick([0.005, 0.02, 0.06]);
  return {
    ...NO_CLIENT_FAULTS,
    dropRequest: loss / 2,
    dropReply: loss,
    repeatRequest: loss,
    slow: loss,
    longDelay: 300,
    lossBreaksWithin: 300,
  };
}
