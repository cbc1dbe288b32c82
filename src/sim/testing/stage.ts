/** Puts a test on a simulated cluster: gives it a `Simulation`, and keeps track of what it starts. */
import { checkOptions, type OptionNames } from "../../client/calls/check-options.ts";
import type { ClientOptions, Database, Keyspaces } from "../../client/connect.ts";
import { KvorumError } from "../../core/errors.ts";
import type { AppType } from "../../objects/protocol/app.ts";
import { Application } from "../application/application.ts";
import type { FaultKind } from "../application/fault-kinds.ts";
import { ApplicationFaults } from "../application/faults.ts";
import { currentRuntime } from "../application/globals.ts";
import { Incarnation } from "../application/incarnation.ts";
import { ApplicationProcess, type ProcessSetup } from "../application/process.ts";
import { type GatewayProcess, Visitor } from "../application/visitor.ts";
import type { Nemesis } from "../faults/nemesis.ts";
import type { SimulatedCluster } from "../simulated-cluster.ts";
import { Conditions } from "./conditions.ts";
import type { SimulatedProcess, Simulation } from "./types.ts";
import type { SimulatedVisitor, VisitOptions } from "../application/visitor-types.ts";

export type Test<K extends Keyspaces> = (simulation: Simulation<K>) => unknown;

export interface StageOptions<K extends Keyspaces> {
  readonly seed: number;
  readonly client: ClientOptions<K>;
  readonly faults: readonly FaultKind[];
  /** Null if something else injects the faults of nodes. */
  readonly nemesis: Nemesis | null;
}

const VISIT_OPTIONS: OptionNames<VisitOptions> = {
  token: "login user",
  headers: "cookie cookies origin",
  visitor: "",
  transport: "protocol",
  timeout: "",
  maxPending: "",
  persist: "",
  release: "",
  onOutdated: "",
  onError: "",
};

/** The ends of a `fastForward` are simulated: first open calls end, and last the processes catch up on what is due. */
const BEFORE_SKIP_MS = 2_000;
const AFTER_SKIP_MS = 8_000;

export class Stage<K extends Keyspaces> {
  readonly application: Application;
  readonly faults: ApplicationFaults;
  readonly #seed: number;
  readonly #client: ClientOptions<K>;
  readonly #test: Incarnation;
  readonly #conditions: Conditions;
  readonly #processes = new Map<string, GatewayProcess>();
  readonly #pages = new Map<
    string,
    { readonly page: { readonly status: string; readonly pending: number } }
  >();
  #clients = 0;
  #db: Database<K> | null = null;
  #hasEnded = false;

  /** Begins to create the keyspaces. */
  constructor(cluster: SimulatedCluster, { seed, client, faults, nemesis }: StageOptions<K>) {
    this.#seed = seed;
    this.#client = client;
    this.application = new Application(cluster);
    this.faults = new ApplicationFaults(this.application, faults, nemesis);
    this.#test = new Incarnation(this.application, "test", 0, "The test");
    this.#conditions = new Conditions(this.application, this.#test);
    this.#test.start(async () => void (this.#db = await this.#test.connect(client)));
  }

  get isReady(): boolean {
    return this.#db !== null;
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** Starts the faults and the test, if the stage is ready. */
  begin(test: Test<K>): void {
    const db = this.#db;
    if (db === null) return;
    this.faults.start();
    this.#test.start(async () => {
      await test(this.#simulation(db));
      if (this.#conditions.hasAsyncInvariants) {
        await this.#heal();
        await this.#conditions.checkAsyncInvariants();
      }
      this.#hasEnded = true;
    });
  }

  #simulation(db: Database<K>): Simulation<K> {
    const optionsWith = <Other extends Keyspaces>(options?: ClientOptions<Other>): ClientOptions<Other> =>
      ({ ...this.#client, ...options }) as ClientOptions<Other>;
    return {
      seed: this.#seed,
      db,
      connect: (options) => {
        const name = `client ${++this.#clients}`;
        return new Incarnation(this.application, name, 0, "The test").connect(optionsWith(options));
      },
      spawn: (name, main, options) =>
        this.#handleOf(this.#start({ name, main, client: optionsWith(options), exits: false })),
      run: (name, main, options) =>
        this.#start({ name, main, client: optionsWith(options), exits: true }).ready(),
      visit: (name, gateways, options = {}) => this.#visit(name, [gateways].flat(), options),
      always: (name, check) => {
        demandNamedFunction("always", name, check);
        this.#conditions.always(name, check);
      },
      until: (name, condition) => {
        demandNamedFunction("until", name, condition);
        return this.#conditions.until(name, condition);
      },
      sleep: (milliseconds) => this.#sleep(milliseconds),
      fastForward: (milliseconds) => this.#fastForward(milliseconds),
      heal: () => this.#heal(),
    };
  }

  #sleep(milliseconds: number): Promise<void> {
    // On the clock of the calling process, so that one that was killed never wakes.
    const { clock } = currentRuntime() ?? this.#test;
    if (milliseconds >= 0)
      return new Promise((resolve) => void clock.setTimer(Math.max(1, milliseconds), resolve));
    throw new KvorumError("bad-request", `sleep takes milliseconds from 0, not ${milliseconds}.`);
  }

  async #fastForward(milliseconds: number): Promise<void> {
    if (!Number.isFinite(milliseconds) || milliseconds < 0)
      throw new KvorumError("bad-request", `fastForward takes milliseconds from 0, not ${milliseconds}.`);
    const skipped = milliseconds - BEFORE_SKIP_MS - AFTER_SKIP_MS;
    if (skipped <= 0) return this.#sleep(milliseconds);
    this.faults.suspend();
    await this.#sleep(BEFORE_SKIP_MS);
    this.faults.skip(skipped);
    await this.#sleep(AFTER_SKIP_MS);
  }

  #start<Other extends Keyspaces, T>(setup: ProcessSetup<Other, T>): ApplicationProcess<Other, T> {
    const { name, main, exits } = setup;
    demandNamedFunction(exits ? "run" : "spawn", name, main);
    if (this.#processes.has(name))
      throw new KvorumError("bad-request", `There is already a process named "${name}".`);
    const process = new ApplicationProcess(this.application, setup);
    this.#processes.set(name, process);
    this.faults.add(process);
    return process;
  }

  #handleOf<Other extends Keyspaces, T>(process: ApplicationProcess<Other, T>): SimulatedProcess<T> {
    /** The test's fault takes the place of a drawn one, whose end would otherwise end it too. */
    const byTest = (action: "kill" | "pause" | "cutOff" | "restore") => (): void => {
      this.faults.forgetFaultOf(process);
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

  #visit<App extends AppType>(
    name: string,
    handles: readonly { readonly name: string }[],
    options: VisitOptions,
  ): SimulatedVisitor<App> {
    const gateways = handles.flatMap((handle) => this.#processes.get(handle?.name) ?? []);
    if (typeof name !== "string" || gateways.length === 0 || gateways.length < handles.length)
      throw new KvorumError(
        "bad-request",
        "visit takes a name, and what spawn has returned for the gateways.",
      );
    if (this.#pages.has(name))
      throw new KvorumError("bad-request", `There is already a visitor named "${name}".`);
    checkOptions(options, VISIT_OPTIONS);
    const visitor = new Visitor<App>(this.application, name, gateways, options);
    this.#pages.set(name, visitor);
    return this.faults.addVisitor(visitor);
  }

  #heal(): Promise<void> {
    const { hosts } = this.application.cluster;
    this.faults.heal();
    return this.#conditions.until("all nodes serve", () => hosts.every(({ node }) => node?.ready === true));
  }

  /** What has not ended, as sentences. */
  pending(): readonly string[] {
    const busy = [...this.#processes].filter(([, { hasReturned }]) => !hasReturned);
    const calling = [...this.application.incarnations].filter(({ openCalls }) => openCalls > 0);
    return [
      ...this.#conditions.awaited.map((name) => `It waits until "${name}".`),
      ...busy.map(([name]) => `The function of the process "${name}" has not returned.`),
      ...calling.map(({ name, openCalls }) => `Open calls of "${name}": ${openCalls}.`),
      ...[...this.#pages].flatMap(
        ([
          name,
          {
            page: { status, pending },
          },
        ]) => (pending > 0 ? `Open calls of the visitor "${name}", who is ${status}: ${pending}.` : []),
      ),
    ];
  }
}

function demandNamedFunction(method: string, name: unknown, value: unknown): void {
  if (typeof name !== "string" || typeof value !== "function")
    throw new KvorumError("bad-request", `${method} takes a name and a function.`);
}
