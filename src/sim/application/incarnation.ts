/** One incarnation of an application's process: its clock, its randomness and its client. */
import { type ClientOptions, type Database, type Keyspaces, openClient } from "../../client/connect.ts";
import { directories } from "../../client/directory/directory.ts";
import { heldLeases } from "../../client/held-leases.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { ClockOptions } from "../simulated-clock.ts";
import { CLOCK_DRIFT } from "../simulated-host.ts";
import type { SimulatedRandom } from "../simulated-random.ts";
import { ClientClock } from "../typed/client-clock.ts";
import { SimulatedClientTransport } from "../typed/simulated-client-transport.ts";
import type { Application } from "./application.ts";
import { runAs, type Runtime } from "./globals.ts";

/** Longer than faults keep a cluster from serving. A program cannot handle a failure to connect, since it has not begun. */
const OPEN_TIMEOUT_MS: Millis = 60_000;

/** The key of a client's option that has another build open it, for tests beside a release. */
export const OPEN_CLIENT: unique symbol = Symbol("openClient");

export type OfBuild = { readonly [OPEN_CLIENT]?: typeof openClient };

/** Runs all that it delivers through `enter`. */
class ProcessClock extends ClientClock {
  readonly #enter: (task: () => void) => void;

  constructor(application: Application, options: ClockOptions, enter: (task: () => void) => void) {
    super(application.cluster.scheduler, options);
    this.#enter = enter;
  }

  override receive(task: () => void, event: { readonly isCancelled: boolean }): void {
    super.receive(() => this.#enter(task), event);
  }

  override deliver(task: () => void): void {
    super.deliver(() => this.#enter(task));
  }
}

export class Incarnation implements Runtime {
  readonly name: string;
  readonly clock: ClientClock;
  readonly random: SimulatedRandom;
  readonly transport: SimulatedClientTransport;
  /** What the operating system does for a dead process, such as closing its sockets. */
  readonly onKill = new Set<() => void>();
  /** Whether an uncaught error has restarted the process instead of failing the test. */
  restartsOnError = (_error: unknown): boolean => false;
  readonly #application: Application;
  readonly #subject: string;
  #client: Pick<Database<Record<never, never>>, "status"> | null = null;

  /** `subject` begins the sentences about it. `name` and `number` together must be unique. */
  constructor(application: Application, name: string, number: number, subject: string) {
    this.name = name;
    this.#application = application;
    this.#subject = subject;
    this.random = application.random.fork(`${name} ${number}`);
    const drawn = this.random.fork("clock");
    const options = { skew: drawn.integer(0, 1e6), rate: 1 + (drawn.next() - 0.5) * CLOCK_DRIFT };
    this.clock = new ProcessClock(application, options, (task) => {
      application.beginTurn();
      runAs(this, task);
    });
    const { cluster, network } = application;
    this.transport = new SimulatedClientTransport(cluster, this.random.fork("network"), network, this.clock);
    application.incarnations.add(this);
  }

  /** The number of its client's calls that have no outcome yet. */
  get openCalls(): number {
    return this.#client?.status().calls ?? 0;
  }

  /** Whether it is connected, with neither a call nor a lease that a jump of the clocks would end. */
  get isIdle(): boolean {
    return this.#client !== null && this.openCalls === 0 && heldLeases(this.transport).size === 0;
  }

  /** Begins `main` as an event of its own. */
  start(main: () => Promise<void>): void {
    this.clock.defer(() => void main().catch((error: unknown) => this.onUncaught(error)));
  }

  /** Opens its only client, and creates the keyspaces that are missing. */
  async connect<K extends Keyspaces>(options: ClientOptions<K> & OfBuild): Promise<Database<K>> {
    const runtime = { clock: this.clock, random: this.random.fork("client"), name: this.name };
    const defaults = { ensure: true, directories, openTimeout: OPEN_TIMEOUT_MS };
    const open = options[OPEN_CLIENT] ?? openClient;
    const db = await open<K>(this.transport, runtime, { ...defaults, ...options });
    this.#client = db;
    return db;
  }

  sleep(milliseconds: Millis): Promise<void> {
    return new Promise((resolve) => void this.clock.setTimer(milliseconds, resolve));
  }

  /** `kill -9`: none of its timers fires and no reply reaches it, so its code never goes on. */
  kill(): void {
    this.clock.kill();
    this.transport.close();
    for (const listener of this.onKill) listener();
    this.#application.incarnations.delete(this);
  }

  onUncaught(error: unknown): void {
    if (!this.clock.killed && !this.restartsOnError(error))
      this.#application.fail(`${this.#subject} threw`, error);
  }
}
