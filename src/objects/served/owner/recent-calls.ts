/** The last calls of a server's most recently called objects, for operators. They are not stored. */
import type { RecentCall } from "../../../api/objects/served.ts";
import { RecentMap } from "../../../core/algorithms/bounded-maps.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Applied } from "../../state/calls/applied.ts";
import type { Run } from "./run.ts";
import type { Task } from "./tasks.ts";

const KNOWN_OBJECTS = 2_048;
const CALLS_PER_OBJECT = 20;
const MAX_TEXT_LENGTH = 200;

export class RecentCalls {
  readonly #byObject = new RecentMap<string, { -readonly [Field in keyof RecentCall]: RecentCall[Field] }[]>(
    KNOWN_OBJECTS,
  );

  /** `startedAt` is the driver's time. */
  add(task: Task, run: Run, method: string, startedAt: Millis, outcome: Applied): void {
    let calls = this.#byObject.get(run.name);
    if (calls === undefined) this.#byObject.set(run.name, (calls = []));
    // The oldest record is used again: a new one would live long enough to burden the garbage collector.
    const call =
      calls.length === CALLS_PER_OBJECT
        ? calls.shift()!
        : { method, at: 0, duration: 0, caller: null, sender: null, error: null };
    if (call.method !== method) call.method = method;
    call.at = run.startedAt;
    call.duration = run.host.backend.caller.driver.clock.now() - startedAt;
    call.caller = run.caller?.id ?? null;
    call.sender = (task.kind === "call" ? task.request.sender : undefined) ?? null;
    call.error = outcome.ok
      ? null
      : `${outcome.error.name}: ${outcome.error.message}`.slice(0, MAX_TEXT_LENGTH);
    calls.push(call);
  }

  /** The latest first. */
  of(object: string): RecentCall[] {
    return (
      this.#byObject
        .get(object)
        ?.map((call) => ({ ...call }))
        .reverse() ?? []
    );
  }
}
