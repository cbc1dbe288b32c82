/** Drains a leader that is stepping down: it accepts no more requests until the view changes. */
import type { View } from "../../../core/replication/views.ts";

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

  /** Called after any progress. `isDone`: whether all requests have been answered. */
  onProgress(isDone: () => boolean): void {
    if (this.#drained !== null && isDone()) this.#drained();
  }
}
