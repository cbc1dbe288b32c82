/**
 * `keepCalls`, the value of the option `persist`.
 *
 * When the login ends or changes, a kept call rejects with `unknown`, and is restored when its visitor is back.
 * One that was made before any login needs the same token or the option `visitor`; otherwise `onError` hears
 * `aborted`. Storage counts as failed if it is full, forbidden, or silent for 5 s, but a call that silent storage
 * got while offline waits for it.
 */
import type { Persistence } from "../options.ts";
import type { StartKeeper } from "../session.ts";
import { DEFAULT_MAX_AGE_MS, CallOutbox, type KeepOptions } from "./outbox.ts";
import { browserStore, browserViews, type CallStore, type Records, type StoredLogin } from "./store.ts";
import { KeptViews } from "./views.ts";

/** Among the options of a simulated page. */
interface WithStore {
  readonly callStore?: CallStore;
  readonly viewStore?: Records<StoredLogin>;
}

/**
 * For `connectPage`'s option `persist`: keeps unanswered calls in IndexedDB. They take effect once and in order, for
 * their visitor only, after a reload or from another tab.
 */
export function keepCalls(options: KeepOptions = {}): Persistence {
  if (!((options.maxAge ?? 1) > 0))
    throw new RangeError("maxAge has to be a positive number of milliseconds.");
  const start: StartKeeper = (session, runtime, connection) => {
    const { callStore = browserStore(), viewStore = browserViews() } = runtime as WithStore;
    const { maxAge = DEFAULT_MAX_AGE_MS } = options;
    const views =
      options.views && viewStore ? new KeptViews(runtime, connection, viewStore, maxAge, session) : undefined;
    return callStore && new CallOutbox(session, runtime, connection, callStore, options, views);
  };
  return { "~start": start };
}
