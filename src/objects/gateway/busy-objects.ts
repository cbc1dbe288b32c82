/** Tells an object that is too busy from one that has no server, and reports each rush once instead of each page. */
import type { ClientDriver } from "../../client/driver.ts";
import { RecentMap } from "../../core/algorithms/bounded-maps.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { describeObject, type ObjectName, objectKey } from "./object-name.ts";

const KNOWN_OBJECTS = 4096;
/** An object that has answered within this time is running. */
const ANSWERED_MS = 8_000;
/** A rush is over when no page has waited too long for this time. */
const CALM_MS = 60_000;

interface Reporter {
  readonly clock: ClientDriver["clock"];
  readonly report: (what: string, error: unknown) => void;
}

export class BusyObjects {
  readonly #core: Reporter;
  readonly #answeredAt = new RecentMap<string, Millis>(KNOWN_OBJECTS, ANSWERED_MS);
  readonly #lateAt = new RecentMap<string, Millis>(KNOWN_OBJECTS);

  constructor(core: Reporter) {
    this.#core = core;
  }

  onAnswered(key: string): void {
    const now = this.#core.clock.now();
    this.#answeredAt.expire(now);
    this.#answeredAt.set(key, now);
  }

  /** A page has waited too long. Returns whether the object is busy, so that the page needs no report of its own. */
  onLate(what: string, object: ObjectName, isLoaded = false): boolean {
    const [key, now] = [objectKey(object), this.#core.clock.now()];
    if (!isLoaded && now - (this.#answeredAt.peek(key) ?? -Infinity) > ANSWERED_MS) return false;
    const isKnown = now - (this.#lateAt.peek(key) ?? -Infinity) <= CALM_MS;
    this.#lateAt.set(key, now);
    if (isKnown) return true;
    const problem = `${describeObject(object)} is busy: it answers, but pages wait too long. This is reported once for each rush.`;
    const hint =
      "See kvorum_object_calls_waiting in its server's metrics. Divide its work among more objects.";
    this.#core.report(what, new KvorumError("timeout", problem, hint));
    return true;
  }
}
