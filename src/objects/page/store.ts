/** A value that is replaced when one of its fields changes, as `useSyncExternalStore` expects. */
import { ListenerTurns } from "../../client/listener-turns.ts";
import { notify } from "../../client/user-code.ts";

/** For all stores, since a call changes several. */
const turns = new ListenerTurns();

const isSame = <T extends object>(next: T, old: T, ignored?: string): boolean =>
  (Object.keys(next) as (keyof T)[]).every(
    (field) => field === ignored || Object.is(next[field], old[field]),
  );

/**
 * Runs a program's listener if a field other than `ignored` differs from what it was last told. While its own calls are
 * pending, it ignores their number, or the end of each call would make it call again.
 */
export const onNews = <T extends { readonly pending: number }>(
  listener: (value: T) => unknown,
  read: () => T,
  ignored?: "pending",
): ((value: T) => unknown) => {
  let told = read();
  let hasCalled: boolean;
  return (value) => {
    hasCalled &&= value.pending > told.pending;
    if (isSame(value, told, hasCalled ? "pending" : ignored)) return undefined;
    const result = listener((told = value));
    hasCalled = read().pending > value.pending;
    return result;
  };
};

export class Store<T extends object> {
  declare value: T;
  readonly listeners = new Set<(value: T) => void>();
  readonly #report: (error: unknown) => void;

  constructor(value: T, report: (error: unknown) => void) {
    this.value = value;
    this.#report = report;
  }

  set(next: T): void {
    if (isSame(next, this.value)) return;
    this.value = next;
    turns.tell(this.listeners, (listener) => notify(() => listener(this.value), this.#report));
  }
}
