/**
 * Adapts generators to the step interface, for work on a merging shard that spans several event-loop turns.
 */
import { invariant } from "../../core/assert.ts";
import type { LoadedRange, RangeRequest } from "../../core/records.ts";
import { type LoadStep, PAUSE, type PauseStep } from "../engine/work.ts";
import type { Run } from "./contract.ts";

/** Yields ranges, and is given what they loaded; or nothing, for a pause. */
export type Steps<Done> = Generator<readonly RangeRequest[] | void, Done, readonly LoadedRange[] | undefined>;

export class SteppedRun<Done> implements Run<Done> {
  readonly #steps: Steps<Done>;
  #waiting = false;
  #done = false;

  constructor(steps: Steps<Done>) {
    this.#steps = steps;
  }

  next(loaded?: readonly LoadedRange[]): LoadStep | PauseStep | Done {
    invariant(!this.#done, "a finished run was continued");
    invariant(this.#waiting === (loaded !== undefined), "a run was given ranges that it did not ask for");
    const { done, value } = this.#steps.next(loaded);
    this.#waiting = false;
    if (done === true) {
      this.#done = true;
      return value;
    }
    if (value === undefined) return PAUSE;
    this.#waiting = true;
    return { type: "load", requests: value };
  }
}
