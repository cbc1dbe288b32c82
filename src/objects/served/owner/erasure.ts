/**
 * Runs the endings of an object's background work as the last part of the call that erases the object
 * (../background/SPEC.md, BG11). So they still find its fields and rows, and commit with the erasure or not at all.
 */
import { isThenable } from "../../../client/user-code.ts";
import { KvorumError } from "../../../core/errors.ts";
import { recordOf, refusal } from "../../state/errors.ts";
import { asCancelled, endingOf } from "../schedule/endings.ts";
import type { Schedule } from "../schedule/schedule.ts";
import type { Work } from "../schedule/work-table.ts";
import { compareTimers, type Timer } from "../timers/table.ts";
import type { OwnedActivation } from "./owned-object.ts";
import type { Run } from "./run.ts";

/** Endings may start further work, such as the next item of a list. So many such runs are ended too. */
const MAX_CHAINED = 1_000;

type Borrowed = Pick<Run, "timerDraft" | "workDraft" | "ended" | "caller" | "onBehalfOf" | "erases">;

/** The endings that an erasure by this run would drop: those that are due, and then those of running work. */
export function endingsOwed(run: Run, schedule: Schedule | null): Timer[] {
  if (schedule === null) return [];
  const pending = schedule.timers.pendingEndings.filter(({ ending }) => ending!.ended.id !== run.ended?.id);
  return [
    ...pending.sort(compareTimers),
    ...cancelledEndings(run, schedule, [...schedule.work.all.values()]),
  ];
}

const cancelledEndings = ({ host }: Run, schedule: Schedule, work: readonly Work[]): Timer[] =>
  work.flatMap((each) => endingOf(host.backend, schedule, each, 0, { outcome: "cancelled" }) ?? []);

export class Erasure {
  readonly #run: Run;
  readonly #activation: OwnedActivation;
  readonly #left: Timer[];
  /** What the run had, while the endings use it. */
  #own: Borrowed | null = null;
  #chained = 0;
  /** What the run had sent and written before the last ending. */
  #output = 0;

  constructor(run: Run, activation: OwnedActivation) {
    const cancelled = run.workDraft?.cancelled;
    this.#run = run;
    this.#activation = activation;
    this.#left = endingsOwed(run, activation.loaded.schedule).map((timer) =>
      cancelled?.has(timer.ending!.ended.id) === true ? asCancelled(timer) : timer,
    );
  }

  /** Runs endings until one awaits, and returns its promise. Null when all have run. */
  step(instance: object): Promise<void> | null {
    if (this.#own === null && this.#left.length === 0) return null;
    this.#own ??= this.#begin();
    for (let timer; (timer = this.#takeNext()) !== undefined;) {
      const awaited = this.#call(instance, timer);
      if (awaited !== null) return awaited;
    }
    Object.assign(this.#run, this.#own, { hasEndedWork: true });
    this.#own = null;
    return null;
  }

  /** The timers and the work that the endings begin are erased too, so they get drafts of their own. */
  #begin(): Borrowed {
    const { timerDraft, workDraft, ended, caller, onBehalfOf, erases } = this.#run;
    const { waiting, work } = this.#activation.loaded.schedule!;
    for (const timer of this.#left) {
      const note = waiting.get("timer", timer.name) ?? waiting.get("work", timer.ending!.ended.id);
      if (note?.cause === "release") throw this.#refusal(timer, `has to wait: ${note.reason}`);
    }
    Object.assign(this.#run, { timerDraft: null, workDraft: null, erases: false });
    const { cancelled } = this.#run.work;
    const owed = new Set(this.#left.map(({ ending }) => ending!.ended.id));
    for (const id of [...work.all.keys(), ended?.id])
      if (id !== undefined && !owed.has(id)) cancelled.add(id);
    for (const id of owed) this.#activation.background?.abandon(id);
    return { timerDraft, workDraft, ended, caller, onBehalfOf, erases };
  }

  #takeNext(): Timer | undefined {
    const run = this.#run;
    const started = cancelledEndings(run, this.#activation.loaded.schedule!, run.work.started.splice(0));
    const before = this.#output;
    this.#output = (run.messageDraft?.unsent.length ?? 0) + run.operations.length + run.directWriteCount;
    run.erases = false;
    if ((this.#chained += started.length) <= MAX_CHAINED) this.#left.push(...started);
    // An ending that only starts its work again leaves nothing behind, and must not keep its object for ever.
    else if (started.length > 0 && this.#output > before)
      throw this.#refusal(started[0]!, `has started further work ${MAX_CHAINED} times.`);
    return this.#left.shift();
  }

  #call(instance: object, timer: Timer): Promise<void> | null {
    const run = this.#run;
    const { cancelled } = run.work;
    const { method, args, ending } = cancelled.has(timer.ending!.ended.id) ? asCancelled(timer) : timer;
    cancelled.add(ending!.ended.id);
    run.ended = ending!.ended;
    run.caller = undefined;
    run.setCaller(ending!);
    const fail = (cause: unknown): never => {
      run.host.backend.report(cause, run.name, method);
      throw this.#refusal(timer, `has failed: ${recordOf(cause).message}`);
    };
    try {
      const apply = (given: readonly unknown[]): unknown =>
        Reflect.apply(run.definition.functionOf(method), instance, given);
      const decoded = run.definition.argumentsOf(method, args);
      const result = decoded instanceof Promise ? decoded.then(apply) : apply(decoded);
      return isThenable(result) ? Promise.resolve(result).then(() => undefined, fail) : null;
    } catch (cause) {
      return fail(cause);
    }
  }

  #refusal({ method }: Timer, problem: string): KvorumError {
    const detail = `${JSON.stringify(this.#run.name)} is not erased, because its ending ${method}() ${problem}`;
    const hint = "Mend that, or give the ending up with `kvorum object discard` once its work has ended.";
    return refusal(new KvorumError("aborted", detail, hint));
  }
}
