/** Fails the deploy of a gateway whose replicated class would lose stored data (../classes/releases/SPEC.md, DP10). */
import { isTransient } from "../../client/watch/waiting.ts";
import type { TimerHandle } from "../../core/world.ts";
import type { ObjectAccess } from "../classes/access.ts";
import { hasCode } from "./failures.ts";
import { CHECK_EVERY_MS } from "./version-check.ts";

export class RefusedClass {
  /** Undefined while all is well. A health check may be public, so only the report names the fields. */
  problem: string | undefined;
  readonly isOutdated = true;
  readonly #access: ObjectAccess;
  readonly #report: (error: unknown) => void;
  #timer: TimerHandle | undefined;
  #isStopped = false;

  constructor(access: ObjectAccess, report: (error: unknown) => void) {
    this.#access = access;
    this.#report = report;
    void this.#check();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  async #check(): Promise<void> {
    const { caller, names } = this.#access;
    try {
      await this.#access.admit?.();
    } catch (error) {
      if (this.#isStopped || caller.driver.closed) return;
      if (isTransient(error))
        this.#timer = caller.driver.clock.setTimer(CHECK_EVERY_MS, () => void this.#check());
      else this.#report(error);
      if (hasCode(error, "bad-request"))
        this.problem = `This build would lose stored data of "${names.keyspace}". Its log says what to change.`;
    }
  }
}
