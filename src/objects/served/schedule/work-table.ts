/** The background work that one object has stored: what was started, and has neither ended nor been cancelled. */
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
  /** How often it has begun to run. */
  readonly attempts: number;
}

export class WorkTable {
  /** Whether work has come or gone since its runner last looked. */
  hasChanged = false;
  readonly #records: Records;
  readonly #all: Map<string, Work>;

  constructor(records: Records, stored: StoredFields) {
    this.#records = records;
    this.#all = recordsIn<Work>(stored, "work");
  }

  get all(): ReadonlyMap<string, Work> {
    return this.#all;
  }

  /** Minus infinity without any. */
  get lastStartedAt(): number {
    let last = -Infinity;
    for (const { startedAt } of this.#all.values()) last = Math.max(last, startedAt);
    return last;
  }

  set(work: Work): void {
    this.#all.set(work.id, work);
    this.#records.put("work", work.id, work);
    this.hasChanged = true;
  }

  remove(id: string): void {
    if (!this.#all.delete(id)) return;
    this.#records.remove("work", id);
    this.hasChanged = true;
  }

  erase(): void {
    for (const id of this.#all.keys()) this.remove(id);
  }
}
