/** While a leader gives its place up it takes no more requests, until there is another view. */
import type { View } from "../../../core/views.ts";

export class Drain {
  #epoch = 0;
  #drained: (() => void) | null = null;

  get isOn(): boolean {
    return this.#drained !== null;
  }

  begin(drained: () => void): void {
    this.#drained = drained;
  }

  end(): void {
    this.#drained = null;
  }

  onView({ epoch }: View): void {
    if (epoch !== this.#epoch) this.end();
    this.#epoch = epoch;
  }

  /** Something has gone on. `isDone`: nobody waits for an answer any more. */
  tend(isDone: () => boolean): void {
    if (this.#drained !== null && isDone()) this.#drained();
  }
}
