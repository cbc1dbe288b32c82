/** The storage of a simulated browser, which outlives its pages. */
import type { PageClock } from "../../objects/page/options.ts";
import type { CallStore, Records, StoredCall, StoredLogin } from "../../objects/page/kept/store.ts";

type Later = <T>(operation: () => T) => Promise<T>;

const laterBy =
  (clock: PageClock, delay: () => number): Later =>
  (operation) =>
    new Promise((resolve) => void clock.setTimer(delay(), () => resolve(operation())));

const recordsIn = <Value extends object>(values: Map<string, Value>, later: Later): Records<Value> => ({
  read: () => later(() => [...values.values()]),
  write: (changes) =>
    later(() =>
      changes.map(([key, change]) => {
        const old = values.get(key);
        const next = typeof change === "function" ? old && change(old) : change;
        if (next === undefined) values.delete(key);
        else values.set(key, next);
        return old;
      }),
    ),
});

export class BrowserStorage {
  readonly calls = new Map<string, StoredCall>();
  readonly notes = new Map<string, string>();
  readonly logins = new Map<string, StoredLogin>();
  /** The sessions of the pages that are alive. */
  readonly locks = new Set<string>();
  readonly sessionStorage: Record<string, string> = {};

  /** For one page. An operation takes `delay()`, and does not happen if the page's clock ends meanwhile. */
  open(clock: PageClock, delay: () => number): CallStore {
    const later = laterBy(clock, delay);
    return {
      ...recordsIn(this.calls, later),
      hold: (session) => {
        this.locks.add(session);
        return () => void this.locks.delete(session);
      },
      noteOf: (id) => this.notes.get(id),
      setNote: (id, note) => void (note === undefined ? this.notes.delete(id) : this.notes.set(id, note)),
      held: () => later(() => [...this.locks]),
    };
  }

  openViews(clock: PageClock, delay: () => number): Records<StoredLogin> {
    return recordsIn(this.logins, laterBy(clock, delay));
  }
}
