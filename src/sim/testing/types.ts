/** The public types of `kvorum/testing`. Times are milliseconds of virtual time. */
import type { ClientOptions, Database, Keyspaces } from "../../client/connect.ts";
import type { AppType } from "../../objects/protocol/app.ts";
import type { FaultKind } from "../application/fault-kinds.ts";
import type { SimulatedVisitor, VisitOptions } from "../application/visitor-types.ts";

export interface SimulateOptions<K extends Keyspaces> {
  /** As for `connect`. They are created before the test begins. */
  readonly keyspaces?: ClientOptions<K>["keyspaces"];
  /** Further options of all clients. `timeout` is 60 000 by default, so that calls outlast the faults. */
  readonly client?: Omit<ClientOptions<K>, "keyspaces">;
  /** The test runs once with each seed from 1 to this. Default 10, or the variable `KVORUM_SEEDS`. */
  readonly seeds?: number;
  /** Runs only this seed, as does the variable `KVORUM_SEED`. */
  readonly seed?: number;
  /** Default: all kinds. */
  readonly faults?: readonly FaultKind[];
  /** Default 3. */
  readonly nodes?: number;
  /** A run that takes longer fails as hanging. Faults end after half of it. Default 240 000. */
  readonly timeLimit?: number;
  /** Called after each run that has passed. */
  readonly onRun?: (run: Run) => void;
}

export interface Run {
  readonly seed: number;
  readonly duration: number;
  /** The faults that were drawn, one line each, without lost requests and replies. */
  readonly faults: readonly string[];
  /** A hash of all events, which is equal whenever the run is repeated. */
  readonly fingerprint: string;
}

/** The function of a process. It gets the process's client, and the number of this start, from 1. */
type Main<K extends Keyspaces, T> = (db: Database<K>, incarnation: number) => T | PromiseLike<T>;

/** What a test is given. The functions need no `this`. */
export interface Simulation<K extends Keyspaces> {
  readonly seed: number;
  /** The test's own client. It loses replies, but is never killed, paused or cut off. */
  readonly db: Database<K>;
  /** Opens another such client. `options` replace those of the simulation, as for another version. */
  connect<const Other extends Keyspaces = K>(options?: ClientOptions<Other>): Promise<Database<Other>>;
  /**
   * Starts a process that stays, such as a server or a web page. Faults kill it, pause it and cut it off.
   * After a kill it starts again, with a new client. An error of `main` fails the test.
   */
  spawn<T, const Other extends Keyspaces = K>(
    name: string,
    main: Main<NoInfer<Other>, T>,
    options?: ClientOptions<Other>,
  ): SimulatedProcess<T>;
  /** Like `spawn`, but the process exits when `main` has returned once. Resolves to that result. */
  run<T, const Other extends Keyspaces = K>(
    name: string,
    main: Main<NoInfer<Other>, T>,
    options?: ClientOptions<Other>,
  ): Promise<T>;
  /**
   * Opens a page. Each of its connections goes to any of `gateways` that is up: processes of `spawn` whose
   * function returns a gateway. Faults break its line, silence it and slow it down.
   */
  visit<App extends AppType>(
    name: string,
    gateways: SimulatedProcess<App> | readonly SimulatedProcess<App>[],
    options?: VisitOptions,
  ): SimulatedVisitor<App>;
  /**
   * States an invariant. The test fails when `check` returns false or throws. It is called now, after every
   * event that reaches the test or a process, and at the end. An async one is instead called 100 ms after
   * its last call has ended, and once more at the end, without faults.
   */
  always(name: string, check: () => unknown): void;
  /** Resolves once `condition` returns a truthy value. `name` is shown if the test hangs here. */
  until(name: string, condition: () => unknown): Promise<void>;
  /** Simulates every heartbeat of this time. For minutes or days, use `fastForward`. */
  sleep(milliseconds: number): Promise<void>;
  /**
   * Like `sleep`, but all clocks jump over all but ten seconds of the time, as if every machine had been paused. What
   * has become due runs once after the jump, and leases run out. The jump does not count towards `timeLimit`.
   */
  fastForward(milliseconds: number): Promise<void>;
  /** Ends all drawn faults for good, and resolves when all nodes serve. */
  heal(): Promise<void>;
}

/** A fault that the test injects itself lasts until `restore`, also beyond `heal`. */
export interface SimulatedProcess<T> {
  readonly name: string;
  /** What its function has returned. Undefined while the process is dead or starting. */
  readonly value: T | undefined;
  /** Resolves to `value`, as soon as the function has returned. */
  ready(): Promise<T>;
  /** `kill -9`: its code stops where it is, and nothing is handed over. */
  kill(): void;
  /** SIGSTOP: its timers and replies wait, while time goes on. */
  pause(): void;
  /** It keeps running, but reaches no node. */
  cutOff(): void;
  /** Ends a pause or a cut, and starts a process that was killed. */
  restore(): void;
}
