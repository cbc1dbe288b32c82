/** Notices a rollback across a `version`, after which no server can load some objects (../classes/releases/SPEC.md, DP9). */
import { versionOf } from "../../api/objects/served.ts";
import * as directoryCalls from "../../api/types/directory/calls.ts";
import { isTransient } from "../../client/watch/waiting.ts";
import { KvorumError } from "../../core/errors.ts";
import type { TimerHandle } from "../../core/world.ts";
import { type ObjectAccess, type ServedVersion, VERSION } from "../classes/access.ts";
import { remedyFor, storedVersion } from "../classes/releases/stored-version.ts";
import { Inventory } from "../served/caller/inventory.ts";
import { directoryOf } from "../served/caller/requests.ts";

export const CHECK_EVERY_MS = 5_000;
/** While objects have a later version than this gateway, their last server may go at any moment. */
const CHECK_DURING_DEPLOY_MS = 1_000;

/** A health check may be public, so the text does not name the object. */
export const problemText = (keyspace: string, version: number, own: number): string =>
  `Objects of "${keyspace}" have version ${version}, which no running server can load. ` +
  `This program has version ${own}. ${remedyFor(version)}`;

/** Checks the exposed classes, and those that the gateway's client serves, now or later. It may have no right to others. */
export function checkVersions(
  exposed: readonly ObjectAccess[],
  report: (error: unknown) => void,
): VersionCheck[] {
  const handles = new Set(exposed.flatMap(({ caller }) => [...caller.handles.values()]));
  return [...handles].flatMap((handle) => {
    const served = (handle as { [VERSION]?(): ServedVersion | undefined })[VERSION]?.();
    if (served === undefined) return [];
    const isExposed = exposed.some(({ names }) => names.keyspace === served.names.keyspace);
    return new VersionCheck(served, isExposed, report);
  });
}

export class VersionCheck {
  /** Undefined while all is well. */
  problem: string | undefined;
  readonly #served: ServedVersion;
  readonly #isExposed: boolean;
  readonly #report: (error: unknown) => void;
  #timer: TimerHandle | undefined;
  #isStopped = false;
  #lastError = "";
  /** Whether a check has found no object of a higher version, so that this gateway came before them. */
  #wasCurrent = false;

  constructor(served: ServedVersion, isExposed: boolean, report: (error: unknown) => void) {
    this.#served = served;
    this.#isExposed = isExposed;
    this.#report = report;
    // The first check must not wait for the timer, since a higher version may appear meanwhile.
    if (isExposed) void this.#check();
    else void served.whenServed.then(() => (this.#isStopped ? undefined : this.#check()));
  }

  get keyspace(): string {
    return this.#served.names.keyspace;
  }

  get isOutdated(): boolean {
    return this.problem !== undefined && !this.#wasCurrent;
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  async #check(): Promise<void> {
    let isBehind = false;
    try {
      const isNeeded = this.#isExposed || this.#served.isServedHere();
      const higher = isNeeded ? await this.#higherVersion() : undefined;
      isBehind = higher !== undefined;
      this.#wasCurrent ||= isNeeded && !isBehind;
      const problem = higher === undefined ? undefined : await this.#problemOf(higher);
      if (problem !== undefined && this.problem === undefined)
        this.#report(new KvorumError("outdated", problem));
      this.problem = problem;
    } catch (error) {
      if (!isTransient(error) && String(error) !== this.#lastError) this.#report(error);
      this.#lastError = String(error);
    }
    if (this.#isStopped) return;
    const delay = isBehind ? CHECK_DURING_DEPLOY_MS : CHECK_EVERY_MS;
    this.#timer = this.#served.caller.driver.clock.setTimer(delay, () => void this.#check());
  }

  /** The version of the recorded object, if it is above this program's. A deletion or a restore may have ended that. */
  async #higherVersion(): Promise<number | undefined> {
    const { caller, names, version: own } = this.#served;
    const recorded = await storedVersion(this.#served);
    if (recorded === null || recorded.version <= own) return undefined;
    const { version = 0 } = (await new Inventory(caller, names).find(recorded.object)) ?? {};
    return version > own ? version : undefined;
  }

  async #problemOf(version: number): Promise<string | undefined> {
    const { caller, names } = this.#served;
    const { servers } = await directoryOf(caller, names).ask(directoryCalls.info());
    const versions = servers.flatMap(({ name, status }) => (status === "up" ? versionOf(name) : []));
    if (versions.some((each) => each >= version)) return undefined;
    return problemText(names.keyspace, version, this.#served.version);
  }
}
