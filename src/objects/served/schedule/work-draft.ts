/** The background work as one run sees it: what is stored, and its own changes, which count once it returns. */
import { KvorumError } from "../../../core/errors.ts";
import { encodeArguments, encodeValue } from "../../classes/encoding.ts";
import type { Identity } from "../../state/calls/call-context.ts";
import { refusal } from "../../state/errors.ts";
import { type Drafting } from "../timers/draft.ts";
import type { Work, WorkTable } from "./work-table.ts";

/** Work that was started, and has neither ended nor been cancelled. */
export interface BackgroundWork {
  /** What `start` returned. */
  readonly id: string;
  readonly method: string;
  /** Milliseconds since 1970. */
  readonly startedAt: number;
}

const MAX_WORK = 100;

type StartingRun = Drafting & { readonly origin: string; readonly caller: Identity | undefined };

export class WorkDraft {
  /** Null cancels. */
  readonly changes = new Map<string, Work | null>();
  readonly #run: StartingRun;
  readonly #table: WorkTable | undefined;
  #started = 0;

  constructor(run: StartingRun, table: WorkTable | undefined) {
    this.#run = run;
    this.#table = table;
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
    if (this.list().length >= MAX_WORK)
      throw refusal(
        new KvorumError("overloaded", `An object runs at most ${MAX_WORK} generators in the background.`),
      );
    // The same if the method runs again, which may pass it to another object.
    const id = `${origin}-${++this.#started}`;
    this.changes.set(id, {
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
    const found = this.list().filter(({ id, method }) => id === idOrMethod || method === idOrMethod);
    for (const { id } of found) this.changes.set(id, null);
    return found.length > 0;
  }

  list(): BackgroundWork[] {
    const stored = this.#run.erases ? undefined : this.#table?.all;
    return [...new Map([...(stored ?? []), ...this.changes]).values()]
      .flatMap((work) =>
        work === null ? [] : { id: work.id, method: work.method, startedAt: work.startedAt },
      )
      .sort((a, b) => a.startedAt - b.startedAt);
  }
}
