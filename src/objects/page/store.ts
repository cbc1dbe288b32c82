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
 * Runs a program's listener if a field other than `ignored` differs from what it was last `told`. Once it has made a
 * call, it ignores `pending`, or the end of each call would make it call again.
 */
export const onNews =
  <T extends object>(listener: (value: T) => unknown, told: T, ignored?: "pending") =>
  (value: T): unknown => {
    if (isSame(value, told, ignored)) return undefined;
    const { changes } = turns;
    try {
      return listener((told = value));
    } finally {
      if (changes !== turns.changes) ignored = "pending";
    }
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
