/** Notices a rollback across a `version`, after which no server can load some objects (../classes/releases/SPEC.md, D9). */
import { versionOf } from "../../api/objects/served.ts";
import * as directoryCalls from "../../api/types/directory/calls.ts";
import { isTransient } from "../../client/watch/waiting.ts";
import { KvorumError } from "../../core/errors.ts";
import type { TimerHandle } from "../../core/world.ts";
import { type ObjectAccess, type ServedVersion, VERSION } from "../classes/access.ts";
import { remedyFor, storedVersion } from "../classes/releases/stored-version.ts";
import { Inventory } from "../served/caller/inventory.ts";
import { directoryOf } from "../served/caller/requests.ts";

const CHECK_EVERY_MS = 5_000;
/** While objects have a later version than this gateway, their last server may go at any moment. */
const CHECK_DURING_DEPLOY_MS = 1_000;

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

  constructor(served: ServedVersion, isExposed: boolean, report: (error: unknown) => void) {
    this.#served = served;
    this.#isExposed = isExposed;
    this.#report = report;
    void this.#check();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  async #check(): Promise<void> {
    let isBehind = false;
    try {
      const isNeeded = this.#isExposed || this.#served.isServedHere();
      const stored = isNeeded ? await storedVersion(this.#served) : null;
      isBehind = stored !== null && stored.version > this.#served.version;
      const problem = isBehind ? await this.#problemOf(stored!.object) : undefined;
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

  /** A health check may be public, so the text does not name the object. */
  async #problemOf(object: string): Promise<string | undefined> {
    const { caller, names } = this.#served;
    const { version = 0 } = (await new Inventory(caller, names).find(object)) ?? {};
    const { servers } = await directoryOf(caller, names).ask(directoryCalls.info());
    const versions = servers.flatMap(({ name, status }) => (status === "up" ? versionOf(name) : []));
    if (version <= Math.max(this.#served.version, ...versions)) return undefined;
    return (
      `Objects of "${names.keyspace}" have version ${version}, which no running server can load. ` +
      `This program has version ${this.#served.version}. ${remedyFor(version)}`
    );
  }
}
