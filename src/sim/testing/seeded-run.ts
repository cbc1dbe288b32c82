/** One run of a user's test, on a cluster of its own. */
import type { ClientOptions, Database, Keyspaces } from "../../client/connect.ts";
import { KvorumError } from "../../core/errors.ts";
import { PEER_VERSION } from "../../core/world.ts";
import { Application, type ApplicationFailure } from "../application/application.ts";
import { ApplicationFaults } from "../application/faults.ts";
import { Incarnation } from "../application/incarnation.ts";
import { ApplicationProcess, type ProcessSetup } from "../application/process.ts";
import { Nemesis } from "../faults/nemesis.ts";
import { SimulatedCluster } from "../simulated-cluster.ts";
import { Conditions } from "./conditions.ts";
import type { Settings } from "./settings.ts";
import type { Run, SimulatedProcess, Simulation } from "./types.ts";

export type Test<K extends Keyspaces> = (simulation: Simulation<K>) => unknown;

export interface Outcome extends Run {
  readonly failure: ApplicationFailure | null;
  /** Of a run that hangs: what has not ended, as sentences. */
  readonly pending: readonly string[] | null;
}

const START_LIMIT_MS = 30_000;

export class SeededRun<K extends Keyspaces> {
  readonly #settings: Settings<K>;
  readonly #seed: number;
  readonly #application: Application;
  readonly #faults: ApplicationFaults;
  readonly #test: Incarnation;
  readonly #conditions: Conditions;
  readonly #processes = new Map<string, { readonly hasReturned: boolean }>();
  #clients = 0;

  constructor(settings: Settings<K>, seed: number) {
    this.#settings = settings;
    this.#seed = seed;
    const cluster = startCluster(seed, settings.nodes);
    this.#application = new Application(cluster);
    this.#faults = new ApplicationFaults(this.#application, settings.faults, new Nemesis(cluster, [], ""));
    this.#test = new Incarnation(this.#application, "test", 0, "The test");
    this.#conditions = new Conditions(this.#application, this.#test);
  }

  async run(test: Test<K>): Promise<Outcome> {
    const application = this.#application;
    const { scheduler } = application.cluster;
    const { client, timeLimit } = this.#settings;
    let hasEnded = false;
    this.#test.start(async () => {
      const db = await this.#test.connect(client);
      this.#faults.start();
      scheduler.after(timeLimit / 2 - application.elapsed, () => this.#faults.heal());
      await test(this.#simulation(db));
      if (this.#conditions.hasAsyncInvariants) {
        await this.#heal();
        await this.#conditions.checkAsyncInvariants();
      }
      hasEnded = true;
    });
    await application.runUntil(() => hasEnded, scheduler.now() + timeLimit);
    const pending = hasEnded || application.failure !== null ? null : this.#pending();
    if (pending !== null) application.fail("The test hangs");
    const { failure, elapsed: duration } = application;
    const fingerprint = scheduler.hash;
    application.end();
    return { seed: this.#seed, duration, faults: this.#faults.told, fingerprint, failure, pending };
  }

  #simulation(db: Database<K>): Simulation<K> {
    const optionsWith = <Other extends Keyspaces>(options?: ClientOptions<Other>): ClientOptions<Other> =>
      ({ ...this.#settings.client, ...options }) as ClientOptions<Other>;
    return {
      seed: this.#seed,
      db,
      connect: (options) => {
        const name = `client ${++this.#clients}`;
        return new Incarnation(this.#application, name, 0, "The test").connect(optionsWith(options));
      },
      spawn: (name, main, options) =>
        this.#handleOf(this.#start({ name, main, client: optionsWith(options), exits: false })),
      run: (name, main, options) =>
        this.#start({ name, main, client: optionsWith(options), exits: true }).ready(),
      always: (name, check) => {
        demandNamedFunction("always", name, check);
        this.#conditions.always(name, check);
      },
      until: (name, condition) => {
        demandNamedFunction("until", name, condition);
        return this.#conditions.until(name, condition);
      },
      sleep: (milliseconds) => {
        if (milliseconds >= 0) return sleepAsCaller(milliseconds);
        throw new KvorumError("bad-request", `sleep takes milliseconds from 0, not ${milliseconds}.`);
      },
      heal: () => this.#heal(),
    };
  }

  #start<Other extends Keyspaces, T>(setup: ProcessSetup<Other, T>): ApplicationProcess<Other, T> {
    const { name, main, exits } = setup;
    demandNamedFunction(exits ? "run" : "spawn", name, main);
    if (this.#processes.has(name))
      throw new KvorumError("bad-request", `There is already a process named "${name}".`);
    const process = new ApplicationProcess(this.#application, setup);
    this.#processes.set(name, process);
    this.#faults.add(process);
    return process;
  }

  #handleOf<Other extends Keyspaces, T>(process: ApplicationProcess<Other, T>): SimulatedProcess<T> {
    /** The test's fault takes the place of a drawn one, whose end would otherwise end it too. */
    const byTest = (action: "kill" | "pause" | "cutOff" | "restore") => (): void => {
      this.#faults.forgetFaultOf(process);
      process[action]();
    };
    return {
      name: process.name,
      get value() {
        return process.value;
      },
      ready: () => process.ready(),
      kill: byTest("kill"),
      pause: byTest("pause"),
      cutOff: byTest("cutOff"),
      restore: byTest("restore"),
    };
  }

  #heal(): Promise<void> {
    const { hosts } = this.#application.cluster;
    this.#faults.heal();
    return this.#conditions.until("all nodes serve", () => hosts.every(({ node }) => node?.ready === true));
  }

  #pending(): readonly string[] {
    const busy = [...this.#processes].filter(([, { hasReturned }]) => !hasReturned);
    const calling = [...this.#application.incarnations].filter(({ openCalls }) => openCalls > 0);
    return [
      ...this.#conditions.awaited.map((name) => `It waits until "${name}".`),
      ...busy.map(([name]) => `The function of the process "${name}" has not returned.`),
      ...calling.map(({ name, openCalls }) => `Open calls of "${name}": ${openCalls}.`),
    ];
  }
}

function startCluster(seed: number, nodes: number): SimulatedCluster {
  const cluster = new SimulatedCluster({ seed, nodes, defaultShards: 1, peerVersion: PEER_VERSION });
  cluster.start();
  const isUpToDate = (): boolean =>
    cluster.hosts.every(({ node }) => node?.ready === true && node.clusterVersion === PEER_VERSION);
  if (cluster.scheduler.runUntil(isUpToDate, START_LIMIT_MS)) return cluster;
  throw new KvorumError("internal", `The simulated cluster of seed ${seed} did not start.`);
}

/** The virtual `setTimeout` belongs to the calling process, so a process that was killed never wakes. */
const sleepAsCaller = (milliseconds: number): Promise<void> =>
  new Promise((resolve) => void setTimeout(resolve, milliseconds));

function demandNamedFunction(method: string, name: unknown, value: unknown): void {
  if (typeof name !== "string" || typeof value !== "function")
    throw new KvorumError("bad-request", `${method} takes a name and a function.`);
}
