/** The background work that one object has stored: what has yet to end, and what has failed (../background/SPEC.md). */
import { errorOfWork, type WorkFailure } from "../../../api/objects/waiting.ts";
import { type Records, recordsIn } from "../base/records.ts";
import type { StoredFields } from "../base/fields.ts";

export interface Work {
  readonly id: string;
  readonly method: string;
  readonly args: string;
  /** The signature of the method in the class that started it, if it has arguments. */
  readonly signature?: string | undefined;
  /** The encoded caller of the call that started it. */
  readonly caller?: string | undefined;
  readonly onBehalfOf?: string | undefined;
  /** Milliseconds since 1970. */
  readonly startedAt: number;
  /** The work that its starting call has cancelled, for whose endings it waits. */
  readonly after?: readonly string[] | undefined;
  /** How often it has begun to run. */
  readonly attempts: number;
  readonly failure?: WorkFailure | undefined;
}

export const MAX_ERROR_LENGTH = 1_000;

export class WorkTable {
  /** Whether work has come or gone since its runner last looked. */
  hasChanged = false;
  readonly #records: Records;
  readonly #all = new Map<string, Work>();
  readonly #failed = new Map<string, Work>();

  constructor(records: Records, stored: StoredFields) {
    this.#records = records;
    for (const work of recordsIn<Work>(stored, "work").values()) this.#insert(work);
  }

  /** All that is to run. */
  get all(): ReadonlyMap<string, Work> {
    return this.#all;
  }

  /** It waits for a retry, a discard or a cancellation. */
  get failed(): ReadonlyMap<string, Work> {
    return this.#failed;
  }

  get(id: string): Work | undefined {
    return this.#all.get(id) ?? this.#failed.get(id);
  }

  /** Minus infinity without any. */
  get lastStartedAt(): number {
    let last = -Infinity;
    for (const { startedAt } of this.#all.values()) last = Math.max(last, startedAt);
    return last;
  }

  set(work: Work): void {
    this.#insert(work);
    this.#records.put("work", work.id, work);
    this.hasChanged = true;
  }

  fail(id: string, error: string): void {
    const work = this.#all.get(id)!;
    this.set({ ...work, failure: { attempt: work.attempts, error: error.slice(0, MAX_ERROR_LENGTH) } });
  }

  remove(id: string): void {
    if (!this.#all.delete(id) && !this.#failed.delete(id)) return;
    this.#records.remove("work", id);
    this.hasChanged = true;
  }

  erase(): void {
    for (const id of [...this.#all.keys(), ...this.#failed.keys()]) this.remove(id);
  }

  #insert(work: Work): void {
    const [to, from] =
      errorOfWork(work) === undefined ? [this.#all, this.#failed] : [this.#failed, this.#all];
    from.delete(work.id);
    to.set(work.id, work);
  }
}
