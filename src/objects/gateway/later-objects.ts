/** Replicated objects that have a later `version` than the gateway's class (../classes/releases/SPEC.md, DP9). */
import { isTransient } from "../../client/watch/waiting.ts";
import { KvorumError } from "../../core/errors.ts";
import type { TimerHandle } from "../../core/world.ts";
import type { Exposed } from "./exposed.ts";
import { hasCode } from "./failures.ts";
import { RUNNING_MS } from "./releases.ts";
import { CHECK_EVERY_MS, problemText } from "./version-check.ts";

const MAX_REMEMBERED = 1_000;

const versionIn = (error: unknown): number | undefined =>
  hasCode(error, "outdated") ? (error as { storedVersion?: number }).storedVersion : undefined;

/** No server records the versions of replicated objects, so a gateway knows of those that its pages have asked for. */
export class LaterObjects {
  /** For the health check. Undefined while all is well. */
  problem: string | undefined;
  readonly isOutdated = false;
  readonly #exposed: Exposed;
  readonly #now: () => number;
  readonly #report: (error: unknown) => void;
  readonly #names = new Set<string>();
  #firstMetAt = 0;
  #timer: TimerHandle | undefined;
  #isStopped = false;

  /** `now` is the cluster's time. */
  constructor(exposed: Exposed, now: () => number, report: (error: unknown) => void) {
    this.#exposed = exposed;
    this.#now = now;
    this.#report = report;
  }

  /** Whether the object has failed with `error` because of a version that no gateway has. Never rejects. */
  async failsEverywhere(name: string, error: unknown): Promise<boolean> {
    const version = versionIn(error);
    if (version === undefined) return false;
    if (this.#names.size === 0) {
      this.#firstMetAt = this.#now();
      this.#checkLater();
    }
    if (this.#names.size < MAX_REMEMBERED) this.#names.add(name);
    return this.#lacksGateway(version);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  async #lacksGateway(version: number): Promise<boolean> {
    const { releases, access, definition } = this.#exposed;
    // The program that has migrated the object may be about to start its gateway.
    if (this.#now() - this.#firstMetAt < RUNNING_MS) return false;
    try {
      const runs = await releases.runsVersionFrom(version, this.#now());
      const problem =
        runs || this.#names.size === 0
          ? undefined
          : problemText(access.names.keyspace, version, definition.version);
      if (problem !== undefined && this.problem === undefined)
        this.#report(new KvorumError("outdated", problem));
      this.problem = problem;
    } catch (error) {
      if (!isTransient(error)) this.#report(error);
    }
    return this.problem !== undefined;
  }

  #checkLater(): void {
    const { driver } = this.#exposed.access.caller;
    if (!this.#isStopped) this.#timer = driver.clock.setTimer(CHECK_EVERY_MS, () => void this.#check());
  }

  /** Forgets the objects that have been restored or deleted, up to the first that still has a later version. */
  async #check(): Promise<void> {
    for (const name of this.#names) {
      const error = await this.#exposed.access.load?.(name).catch((thrown: unknown) => thrown);
      const version = versionIn(error);
      if (version !== undefined) await this.#lacksGateway(version);
      if (version !== undefined || isTransient(error) || this.#isStopped) return this.#checkLater();
      this.#names.delete(name);
    }
    this.problem = undefined;
  }
}
