/** A process of an application, which runs its function anew after each crash. */
import type { ClientOptions, Database, Keyspaces } from "../../client/connect.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Application } from "./application.ts";
import { Incarnation } from "./incarnation.ts";

export interface ProcessSetup<K extends Keyspaces, T> {
  readonly name: string;
  readonly client: ClientOptions<K>;
  /** Its second argument counts the process's starts, from 1. */
  readonly main: (db: Database<K>, incarnation: number) => T | PromiseLike<T>;
  /** Whether the process closes its client and exits when `main` returns. Otherwise it stays, as servers do. */
  readonly exits: boolean;
  /** Wraps the opening of its client. After null the process exits, and is started again shortly. */
  readonly open?: (connect: () => Promise<Database<K>>) => Promise<Database<K> | null>;
}

/** The faults of a process. Each lasts until `restore`. */
export interface Faultable {
  readonly name: string;
  /** False while a fault lasts, and after the process has exited. */
  readonly isHealthy: boolean;
  /** Whether its function has returned since the last start. */
  readonly hasReturned: boolean;
  readonly incarnation: Pick<Incarnation, "isIdle">;
  /** Until this elapsed time, an uncaught `KvorumError` restarts it once, and fails no test. */
  restartsUntil: number;
  kill(): void;
  pause(): void;
  cutOff(): void;
  restore(): void;
}

/** The time that a closed client takes to release its leases. */
const EXIT_GRACE_MS = 1_000;
const RESTART_MS = 300;

/** Any other error is the program's own, which a test has to report. */
const stemsFromKvorum = (error: unknown): boolean =>
  error instanceof KvorumError || (error instanceof Error && stemsFromKvorum(error.cause));

export class ApplicationProcess<K extends Keyspaces, T> implements Faultable {
  readonly name: string;
  restartsUntil = 0;
  readonly #application: Application;
  readonly #setup: ProcessSetup<K, T>;
  #incarnation: Incarnation;
  #starts = 0;
  #returned: { readonly value: T } | null = null;
  #waiting: ((value: T) => void)[] = [];
  #isFaulty = false;
  #hasExited = false;

  constructor(application: Application, setup: ProcessSetup<K, T>) {
    this.name = setup.name;
    this.#application = application;
    this.#setup = setup;
    this.#incarnation = this.#start();
  }

  get isHealthy(): boolean {
    return !this.#isFaulty && !this.#hasExited;
  }

  /** What `main` has returned since the last start. */
  get value(): T | undefined {
    return this.#returned?.value;
  }

  get incarnation(): Incarnation {
    return this.#incarnation;
  }

  get hasReturned(): boolean {
    return this.#returned !== null;
  }

  /** Resolves to `value` as soon as there is one. */
  ready(): Promise<T> {
    const returned = this.#returned;
    if (returned !== null) return Promise.resolve(returned.value);
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  kill(): void {
    this.#isFaulty = true;
    this.#returned = null;
    this.#incarnation.kill();
  }

  pause(): void {
    this.#isFaulty = true;
    this.#incarnation.clock.pause();
  }

  cutOff(): void {
    this.#isFaulty = true;
    this.#incarnation.transport.cutOff();
  }

  restore(): void {
    const { clock, transport } = this.#incarnation;
    this.#isFaulty = false;
    transport.reconnect();
    clock.resume();
    if (clock.killed && !this.#hasExited) this.#incarnation = this.#start();
  }

  #start(): Incarnation {
    const { name, client, main, exits, open = (connect) => connect() } = this.#setup;
    const number = ++this.#starts;
    const incarnation = new Incarnation(this.#application, name, number, `The process "${name}"`);
    this.restartsUntil = 0;
    const restart = (): void => {
      incarnation.kill();
      if (!this.#isFaulty) this.restore();
    };
    incarnation.restartsOnError = (error) => {
      const restarts = this.#application.elapsed < this.restartsUntil && stemsFromKvorum(error);
      if (restarts) restart();
      return restarts;
    };
    incarnation.start(async () => {
      const db = await open(() => incarnation.connect(client));
      if (db === null) return incarnation.sleep(RESTART_MS).then(restart);
      const value = await main(db, number);
      // A promise of another process can wake code that is dead.
      if (incarnation.clock.killed) return;
      this.#returned = { value };
      for (const resolve of this.#waiting.splice(0)) resolve(value);
      if (!exits) return;
      this.#hasExited = true;
      db.close();
      incarnation.clock.setTimer(EXIT_GRACE_MS, () => incarnation.kill());
    });
    return incarnation;
  }
}
