/** A value that is replaced when one of its fields changes, as `useSyncExternalStore` expects. */
import { notify } from "../../client/user-code.ts";

/** A listener that throws does not keep the others from hearing. */
export function tell<Args extends unknown[]>(
  listeners: ReadonlySet<(...args: Args) => void>,
  report: (error: unknown) => void,
  args: () => Args,
): void {
  for (const listener of Array.from(listeners))
    notify(() => listeners.has(listener) && listener(...args()), report);
}

export class Store<T extends object> {
  declare value: T;
  readonly listeners = new Set<(value: T) => void>();
  readonly #report: (error: unknown) => void;

  constructor(value: T, report: (error: unknown) => void) {
    this.value = value;
    this.#report = report;
  }

  set(next: T): void {
    if ((Object.keys(next) as (keyof T)[]).every((field) => Object.is(next[field], this.value[field])))
      return;
    this.value = next;
    // A listener may make a call, after which the others must get the newer value.
    tell(this.listeners, this.#report, (): [T] => [this.value]);
  }
}
