/** The background work as one run sees it: what is stored, and its own changes, which count once it returns. */
import { errorOfWork } from "../../../api/objects/waiting.ts";
import { KvorumError } from "../../../core/errors.ts";
import { encodeArguments, encodeValue } from "../../classes/encoding.ts";
import type { Identity } from "../../state/calls/call-context.ts";
import { refusal } from "../../state/errors.ts";
import { type Drafting } from "../timers/draft.ts";
import type { EndedWork } from "../timers/table.ts";
import type { Schedule } from "./schedule.ts";
import type { Work } from "./work-table.ts";

/** Work that is running, has failed, or whose ending has yet to commit. */
export interface BackgroundWork {
  /** What `start` returned. */
  readonly id: string;
  readonly method: string;
  /** Milliseconds since 1970. */
  readonly startedAt: number;
  /** Present if it has failed, and has no ending. It then stays until it is retried, discarded or cancelled. */
  readonly error?: string;
}

export const MAX_WORK = 100;
const MAX_FAILED = 1_000;
const MAX_FAILED_LENGTH = 8 * 2 ** 20;
/** Endings pile up only while they fail. */
const MAX_PENDING_ENDINGS = 200;

type StartingRun = Drafting & {
  readonly origin: string;
  readonly caller: Identity | undefined;
  readonly ended: { readonly id: string } | undefined;
  /** The work whose ending runs now, in this run or beside it. */
  readonly endingNow: string | undefined;
};

export class WorkDraft {
  /** Also what the run has cancelled again, which still has its ending. */
  readonly started: Work[] = [];
  readonly cancelled = new Set<string>();
  readonly #run: StartingRun;
  readonly #schedule: Schedule | null;
  #count = 0;

  constructor(run: StartingRun, schedule: Schedule | null) {
    this.#run = run;
    this.#schedule = schedule;
  }

  get #stored(): Schedule | null {
    return this.#run.erases ? null : this.#schedule;
  }

  reset(): void {
    this.started.length = 0;
    this.cancelled.clear();
  }

  start(method: string, given: readonly unknown[]): string {
    this.#run.check("start");
    const { definition, startedAt, origin, caller, onBehalfOf } = this.#run;
    if (!definition.isStream(method))
      throw new KvorumError(
        "bad-request",
        `start takes the name of an async generator method of ${definition.name}, as in start("_answer", question) for async *_answer(question).`,
      );
    const args = encodeArguments(given, definition.maxArgumentBytes, definition.classes);
    definition.checkArguments(method, args);
    this.#checkFailed(method);
    if (this.#running().length >= MAX_WORK)
      throw refusal(
        new KvorumError("overloaded", `An object runs at most ${MAX_WORK} generators in the background.`),
      );
    const pending = (this.#stored?.timers.pendingEndings.length ?? 0) + this.cancelled.size;
    if (definition.endings.has(method) && pending >= MAX_PENDING_ENDINGS && this.#run.ended === undefined)
      throw refusal(new KvorumError("overloaded", `${pending} endings of background work have yet to run.`));
    // The same if the method runs again, which may pass it to another object.
    const id = `${origin}-${++this.#count}`;
    this.started.push({
      id,
      method,
      args,
      signature: definition.storedSignature(method, given),
      caller: caller && encodeValue(caller, definition.classes),
      onBehalfOf,
      startedAt,
      attempts: 0,
    });
    return id;
  }

  cancel(idOrMethod: string): boolean {
    this.#run.check("cancel");
    // An ending that has begun already knows its outcome.
    const pending = this.#pending().filter(({ id }) => id !== this.#run.endingNow);
    const found = [...this.#running(), ...this.#failed(), ...pending].filter(
      ({ id, method }) => id === idOrMethod || method === idOrMethod,
    );
    for (const { id } of found) this.cancelled.add(id);
    return found.some((work) => !("outcome" in work) || work.outcome !== "cancelled");
  }

  list(): BackgroundWork[] {
    return [...this.#pending(), ...this.#failed(), ...this.#running()]
      .map(infoOf)
      .sort((a, b) => a.startedAt - b.startedAt);
  }

  #failed(): Work[] {
    return [...(this.#stored?.work.failed.values() ?? [])].filter(({ id }) => !this.cancelled.has(id));
  }

  #running(): Work[] {
    return [...(this.#stored?.work.all.values() ?? []), ...this.started].filter(
      ({ id }) => !this.cancelled.has(id),
    );
  }

  /** The work that has ended, and whose ending has yet to commit. An ending does not see its own. */
  #pending(): (BackgroundWork & Pick<EndedWork, "outcome">)[] {
    return (this.#stored?.timers.pendingEndings ?? [])
      .map(({ ending, at }) => {
        const { id, method, outcome } = ending!.ended;
        return { id, method, outcome, startedAt: ending!.startedAt ?? at };
      })
      .filter(({ id }) => !this.cancelled.has(id) && id !== this.#run.ended?.id);
  }

  /** Failed work has limits of its own, which stop only its generators. */
  #checkFailed(method: string): void {
    const failed = this.#failed();
    const length = failed.reduce((sum, { args }) => sum + args.length, 0);
    if (failed.length < MAX_FAILED && length < MAX_FAILED_LENGTH) return;
    const last = failed.findLast((work) => work.method === method);
    if (last === undefined) return;
    const problem = `An object keeps at most ${MAX_FAILED} failed runs of background work, with 8 MiB of arguments.`;
    const hint = "Retry or discard what `kvorum object waiting` lists, and catch the errors that are final.";
    throw refusal(
      new KvorumError("overloaded", `${problem} ${method}() has failed: ${last.failure!.error}`, hint),
    );
  }
}

function infoOf(work: Work | BackgroundWork): BackgroundWork {
  const [{ id, method, startedAt }, error] = [work, "attempts" in work ? errorOfWork(work) : undefined];
  return error === undefined ? { id, method, startedAt } : { id, method, startedAt, error };
}
