/**
 * Stores the start and the end of background work together with its ending: a timer that is set with the work, and
 * becomes due in the commit that removes the work (../background/SPEC.md, BG8).
 */
import type { Backend } from "../base/backend.ts";
import { type EndedWork, NEVER, type Timer } from "../timers/table.ts";
import { uniqueId } from "../unique-id.ts";
import type { Schedule } from "./schedule.ts";
import { MAX_ERROR_LENGTH, type Work } from "./work-table.ts";

export type Outcome = Pick<EndedWork, "outcome" | "error">;

export function startWork(host: Backend, schedule: Schedule, work: Work): void {
  schedule.work.set(work);
  setEnding(host, schedule, work, NEVER, { outcome: "unknown" });
}

/** Does nothing if the work has ended before, so the first outcome counts. */
export function endWork(host: Backend, schedule: Schedule, id: string, outcome: Outcome): void {
  const work = schedule.work.get(id);
  if (work === undefined) return;
  schedule.work.remove(id);
  setEnding(host, schedule, work, host.time(), outcome);
}

/** Keeps the work as failed, unless an ending is there to deal with it (BG12). */
export function failWork(host: Backend, schedule: Schedule, id: string, outcome: Outcome): void {
  const { method } = schedule.work.all.get(id)!;
  if (host.definition.endings.has(method) || schedule.timers.get(`\0${id}`) !== undefined)
    endWork(host, schedule, id, outcome);
  else schedule.work.fail(id, outcome.error ?? "It has yielded nothing within streamTimeout.");
}

/** The class runs the generator without any ending, as after a rollback. So it finishes the work in its own way. */
const lacksEnding = ({ definition }: Backend, generator: string): boolean =>
  definition.isStream(generator) && !definition.endings.has(generator);

/**
 * Makes the endings due whose work has ended at a class without them, or at a server up to 1.2.0. The timers keep their
 * ids, so that their calls are the same at each owner that finds them.
 */
export function scheduleMissedEndings(host: Backend, { timers, work }: Schedule): void {
  for (const timer of timers.endings) {
    const { id, method } = timer.ending!.ended;
    if (timer.at === NEVER && !work.all.has(id) && !lacksEnding(host, method))
      timers.set({ ...timer, at: host.time() });
  }
}

/** The running class names the method, since a deploy may have added or renamed it. Failing that, the stored one stays. */
function setEnding(
  host: Backend,
  { timers }: Schedule,
  work: Work,
  at: number,
  { outcome, error }: Outcome,
): void {
  const { definition } = host;
  const { id, args, caller, onBehalfOf } = work;
  const name = `\0${id}`;
  const stored = timers.get(name);
  const method = definition.endings.get(work.method) ?? stored?.method;
  if (method === undefined || lacksEnding(host, work.method)) return;
  const signature =
    method === stored?.method ? stored.signature : work.signature && definition.signatures.get(method)?.text;
  const ended = { id, method: work.method, outcome, error: error?.slice(0, MAX_ERROR_LENGTH) };
  const ending: Timer["ending"] = { ended, caller, onBehalfOf };
  timers.set({ name, id: uniqueId(host.caller.driver), at, failures: 0, method, args, signature, ending });
}
