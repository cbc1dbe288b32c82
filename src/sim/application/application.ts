/**
 * Runs code with promises beside a simulated cluster. After each event that reaches such code, all of its
 * promises settle before the next event runs, so one seed still gives one history.
 */
import { setImmediate } from "node:timers";
import type { Millis } from "../../core/replication/machine.ts";
import type { SimulatedCluster } from "../simulated-cluster.ts";
import type { SimulatedRandom } from "../simulated-random.ts";
import { type ClientNetworkFaults, NO_CLIENT_FAULTS } from "../typed/client-network.ts";

export interface ApplicationFailure {
  /** What went wrong, such as `The process "a" threw`. */
  readonly what: string;
  readonly cause?: unknown;
  /** Since the application began. */
  readonly at: Millis;
}

interface LiveProcess {
  readonly name: string;
  readonly openCalls: number;
  readonly transport: { setFaults(faults: ClientNetworkFaults): void };
  kill(): void;
}

/** Beyond this many turns in one instant, the code is taken to loop without ever waiting. */
const MAX_TURNS_PER_INSTANT = 100_000;

/** Taken now, since fake timers of a test runner replace it later. */
const afterMicrotasks = setImmediate;

export class Application {
  readonly cluster: SimulatedCluster;
  readonly random: SimulatedRandom;
  /** Those that are alive. */
  readonly incarnations = new Set<LiveProcess>();
  /** Called after each turn, when no promise is left that could go on. */
  readonly afterTurn = new Set<() => void>();
  readonly #began: Millis;
  #network = NO_CLIENT_FAULTS;
  #failure: ApplicationFailure | null = null;
  #isInTurn = false;
  #instant: Millis = 0;
  #turnsOfInstant = 0;

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster;
    this.random = cluster.random.fork("application");
    this.#began = cluster.scheduler.now();
  }

  get elapsed(): Millis {
    return this.cluster.scheduler.now() - this.#began;
  }

  /** The first failure, after which nothing runs any more. */
  get failure(): ApplicationFailure | null {
    return this.#failure;
  }

  fail(what: string, cause?: unknown): void {
    this.#failure ??= { what, cause, at: this.elapsed };
  }

  /** The faults between all clients and the nodes. */
  get network(): ClientNetworkFaults {
    return this.#network;
  }

  set network(faults: ClientNetworkFaults) {
    this.#network = faults;
    for (const { transport } of this.incarnations) transport.setFaults(faults);
  }

  /** Called when an event reaches the application's code. */
  beginTurn(): void {
    this.#isInTurn = true;
  }

  /** Like `Scheduler.runUntil`. Also false after a failure. */
  async runUntil(condition: () => boolean, limit: Millis): Promise<boolean> {
    const { scheduler } = this.cluster;
    const mustStop = (): boolean => this.#isInTurn || condition();
    while (this.#failure === null && scheduler.runUntil(mustStop, limit)) {
      if (!this.#isInTurn) return true;
      await new Promise((resolve) => afterMicrotasks(resolve));
      this.#endTurn();
    }
    return false;
  }

  /** Kills all processes. */
  end(): void {
    for (const incarnation of this.incarnations) incarnation.kill();
  }

  #endTurn(): void {
    this.#isInTurn = false;
    for (const listener of this.afterTurn) listener();
    const now = this.cluster.scheduler.now();
    this.#turnsOfInstant = now === this.#instant ? this.#turnsOfInstant + 1 : 0;
    this.#instant = now;
    if (this.#turnsOfInstant > MAX_TURNS_PER_INSTANT)
      this.fail("The test hangs in a loop that never lets time pass");
  }
}
