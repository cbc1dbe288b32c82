/** An optimistic read-modify-write loop, repeated until no other write intervenes. */
import { pauseAfter } from "../../core/backoff.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/machine.ts";
import type { Caller } from "../calls/caller.ts";
import type { Bounds } from "../calls/options.ts";
import { AttemptTimer } from "../transactions/attempt-timer.ts";
import { BACKOFF, limitsOf, type TransactionOptions } from "../transactions/transact.ts";

export interface UpdateOptions extends TransactionOptions {
  /** Milliseconds until the new value expires; null: never. Default: keeps the key's current expiry. */
  readonly expiresIn?: Millis | null;
}

/** Maps the current value to the new one. Undefined means a missing key, as argument and as result. */
export type Updater<In, Out = In> = (value: Out | undefined) => In | undefined | Promise<In | undefined>;

/**
 * For keyspaces that cannot queue at keys: repeats `attempt` with random backoff while it returns null.
 * Throws a definite `conflict` when attempts or time run out.
 */
export async function untilSwapped<R>(
  caller: Caller,
  options: TransactionOptions,
  attempt: (bounds: () => Bounds, timer: AttemptTimer) => Promise<{ readonly result: R } | null>,
): Promise<R> {
  const { clock, random } = caller.driver;
  const { attempts, deadline, bounds } = limitsOf(caller, options);
  for (let made = 1; ; made++) {
    const timer = new AttemptTimer(clock);
    const done = await attempt(bounds, timer);
    if (done !== null) return done.result;
    const pause = pauseAfter(made, BACKOFF, random.next());
    // Prefer a definite conflict to a write that the deadline would leave with an unknown outcome.
    if (made >= attempts || clock.now() + pause + 2 * timer.usualTimeUntil(clock.now()) >= deadline)
      throw new KvorumError("conflict", `The key was changed by others during each of ${made} attempts.`);
    await caller.driver.sleep(pause);
  }
}
