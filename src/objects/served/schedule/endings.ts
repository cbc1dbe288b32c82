/**
 * Stores the start and the end of background work together with its ending: a timer that is set with the work, and
 * becomes due in the commit that removes the work (../background/SPEC.md, BG8).
 */
import { adopted } from "../../classes/releases/signature.ts";
import type { Backend } from "../base/backend.ts";
import { type EndedWork, NEVER, type Timer, timerOfEnding } from "../timers/table.ts";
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
  if (host.definition.endings.has(method) || schedule.timers.get(timerOfEnding(id)) !== undefined)
    endWork(host, schedule, id, outcome);
  else schedule.work.fail(id, outcome.error ?? "It has yielded nothing within streamTimeout.");
}

/** Work counts as running until its ending has committed, so this also changes the outcome of work that has ended. */
export function cancelWork(host: Backend, schedule: Schedule, id: string): void {
  const pending = pendingEnding(schedule, id);
  // It keeps its id, since a former owner may have begun it.
  if (pending !== undefined) schedule.timers.set(asCancelled(pending));
  else endWork(host, schedule, id, { outcome: "cancelled" });
}

export function asCancelled(timer: Timer): Timer {
  const { id, method } = timer.ending!.ended;
  return { ...timer, ending: { ...timer.ending!, ended: { id, method, outcome: "cancelled" } } };
}

/** Undefined unless the work has ended, and its ending has yet to commit. */
export function pendingEnding({ timers }: Schedule, id: string): Timer | undefined {
  const timer = timers.get(timerOfEnding(id));
  return timer?.at === NEVER ? undefined : timer;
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

function setEnding(host: Backend, schedule: Schedule, work: Work, at: number, outcome: Outcome): void {
  const timer = endingOf(host, schedule, work, at, outcome);
  if (timer !== undefined) schedule.timers.set(timer);
}

/** The running class names the method, since a deploy may have added or renamed it. Failing that, the stored one stays. */
export function endingOf(
  host: Backend,
  { timers }: Schedule,
  work: Work,
  at: number,
  { outcome, error }: Outcome,
): Timer | undefined {
  const { definition } = host;
  const { id, args, caller, onBehalfOf, startedAt } = work;
  const name = timerOfEnding(id);
  const stored = timers.get(name);
  const method = definition.endings.get(work.method) ?? stored?.method;
  if (method === undefined || lacksEnding(host, work.method)) return undefined;
  const signature =
    method === stored?.method
      ? stored.signature
      : work.signature && adopted(work.signature, definition.signatures.get(method)?.text);
  const ended = { id, method: work.method, outcome, error: error?.slice(0, MAX_ERROR_LENGTH) };
  const ending: Timer["ending"] = { ended, caller, onBehalfOf, startedAt };
  return { name, id: uniqueId(host.caller.driver), at, failures: 0, method, args, signature, ending };
}
