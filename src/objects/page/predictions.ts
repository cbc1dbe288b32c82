/** The view that a page shows: a confirmed one, with the predicted effects of the calls that it lacks. */
import { notify } from "../../client/user-code.ts";
import { keepIdentity } from "./identity.ts";
import { reconciled } from "./originals.ts";

export type Predict = (view: unknown) => unknown;

export interface Prediction {
  readonly predict: Predict;
  /** Its call was sent on an earlier connection, so a new view may or may not contain its effect. */
  isInDoubt?: boolean;
  hasSucceeded?: boolean;
}

export class Predictions {
  /** The confirmed view. It shares its parts with the shown one, which keeps the next comparison short. */
  declare base: unknown;
  readonly #report: (error: unknown) => void;
  #all: Prediction[] = [];
  #shown: unknown;
  /** How many of them `#shown` contains; -1 if it has to be made anew. */
  #applied = 0;

  constructor(report: (error: unknown) => void) {
    this.#report = report;
  }

  add(predict: Predict): Prediction {
    const prediction = { predict };
    this.#all.push(prediction);
    return prediction;
  }

  /** That of a successful call stays until the next `confirm`, so that its effect does not flicker. */
  settle(prediction: Prediction, hasSucceeded: boolean): void {
    prediction.isInDoubt = false;
    prediction.hasSucceeded = hasSucceeded;
    if (!hasSucceeded || this.base === undefined) this.#remove((each) => each === prediction);
  }

  /** `view` contains all calls that have succeeded. Ignored while it might show an effect a second time. */
  confirm(view: unknown): void {
    if (view !== undefined && this.#all.some((each) => each.isInDoubt)) return;
    this.#remove((each) => each.hasSucceeded);
    if (view !== this.base) this.#applied = -1;
    this.base = view;
  }

  view(): unknown {
    if (this.#applied === this.#all.length) return this.#shown;
    const view = this.#applied < 0 ? this.applyTo(this.base) : this.applyTo(this.#shown, this.#applied);
    this.#applied = this.#all.length;
    this.#shown = reconciled(keepIdentity(view, this.#shown), "undo");
    if (this.#applied === 0) this.base = this.#shown;
    return this.#shown;
  }

  /** `start` contains the first `applied` predictions already. */
  applyTo(start: unknown, applied = 0): unknown {
    if (start === undefined || applied === this.#all.length) return start;
    let view: unknown = reconciled(start, "undo");
    for (const prediction of this.#all.slice(applied)) {
      try {
        const next = prediction.predict(view);
        // It may be a promise that rejects.
        notify(() => next, this.#report);
        if (next === undefined || next instanceof Promise)
          throw new TypeError("A prediction has to return the new view.");
        view = next;
      } catch (error) {
        this.#remove((each) => each === prediction);
        this.#report(error);
      }
    }
    // A prediction may have changed its view in place.
    return reconciled(view, "keep");
  }

  #remove(isGone: (prediction: Prediction) => boolean | undefined): void {
    const rest = this.#all.filter((each) => !isGone(each));
    if (rest.length < this.#all.length) this.#applied = -1;
    this.#all = rest;
  }
}
