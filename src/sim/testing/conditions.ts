/** The invariants of a test, and the conditions that it waits for. */
import { isWorthRetrying, KvorumError } from "../../core/errors.ts";
import type { Application } from "../application/application.ts";
import { currentRuntime, runAs } from "../application/globals.ts";
import type { Incarnation } from "../application/incarnation.ts";

interface Named {
  readonly name: string;
  readonly check: () => unknown;
}

/** The pause between two calls of an async invariant or condition. */
const POLL_MS = 100;

const isPromise = (value: unknown): value is PromiseLike<unknown> =>
  typeof (value as Partial<PromiseLike<unknown>> | null | undefined)?.then === "function";

/** Such an error says that the cluster could not be asked, and nothing about the invariant. */
const isUnavailability = (error: unknown): boolean =>
  error instanceof KvorumError && isWorthRetrying(error.code);

export class Conditions {
  readonly #application: Application;
  readonly #test: Incarnation;
  readonly #synchronous: Named[] = [];
  readonly #asynchronous: Named[] = [];
  readonly #awaited = new Set<{ readonly name: string }>();

  constructor(application: Application, test: Incarnation) {
    this.#application = application;
    this.#test = test;
    application.afterTurn.add(() => {
      if (this.#synchronous.length > 0) runAs(test, () => this.#checkSynchronous());
    });
  }

  /** The names of the conditions that do not hold yet. */
  get awaited(): readonly string[] {
    return [...this.#awaited].map(({ name }) => name);
  }

  get hasAsyncInvariants(): boolean {
    return this.#asynchronous.length > 0;
  }

  always(name: string, check: () => unknown): void {
    const invariant = { name, check };
    const result = this.#call(invariant);
    (isPromise(result) ? this.#asynchronous : this.#synchronous).push(invariant);
    if (isPromise(result)) void this.#poll(invariant, result);
  }

  /** For the end of a run, when the cluster has no excuse not to answer. */
  async checkAsyncInvariants(): Promise<void> {
    for (const invariant of this.#asynchronous) await this.#settle(invariant, this.#call(invariant), false);
  }

  async until(name: string, condition: () => unknown): Promise<void> {
    const awaited = { name };
    const { clock } = currentRuntime() ?? this.#test;
    this.#awaited.add(awaited);
    try {
      for (let result = condition(); !(await result); result = condition())
        await (isPromise(result) ? this.#test.sleep(POLL_MS) : this.#turnWhere(condition));
    } finally {
      this.#awaited.delete(awaited);
    }
    // A process that was paused or killed meanwhile must not go on.
    if (clock.paused || clock.killed) await new Promise<void>((resolve) => clock.deliver(resolve));
  }

  /** Resolves after the first turn after which the condition holds, or after a while: it may read the time. */
  #turnWhere(condition: () => unknown): Promise<void> {
    const { afterTurn } = this.#application;
    return new Promise((resolve) => {
      const wake = (): void => {
        afterTurn.delete(check);
        timer.cancel();
        resolve();
      };
      const timer = this.#test.clock.setTimer(POLL_MS, wake);
      const check = (): void =>
        runAs(this.#test, () => {
          if (!condition()) return;
          // What the promise wakes must settle before the next event.
          this.#application.beginTurn();
          wake();
        });
      afterTurn.add(check);
    });
  }

  #checkSynchronous(): void {
    for (const invariant of this.#synchronous) {
      const result = this.#call(invariant);
      if (isPromise(result)) void this.#settle(invariant, result, true);
    }
  }

  async #poll(invariant: Named, first: unknown): Promise<never> {
    for (let result = first; ; result = this.#call(invariant)) {
      await this.#settle(invariant, result, true);
      await this.#test.sleep(POLL_MS);
    }
  }

  #call(invariant: Named): unknown {
    try {
      const result = invariant.check();
      if (result === false) this.#refuse(invariant);
      return result;
    } catch (error) {
      this.#refuse(invariant, error);
      return false;
    }
  }

  async #settle(invariant: Named, result: unknown, mayBeUnavailable: boolean): Promise<void> {
    try {
      if ((await result) === false) this.#refuse(invariant);
    } catch (error) {
      if (!mayBeUnavailable || !isUnavailability(error)) this.#refuse(invariant, error);
    }
  }

  #refuse({ name }: Named, cause?: unknown): void {
    this.#application.fail(`The invariant "${name}" does not hold`, cause);
  }
}
