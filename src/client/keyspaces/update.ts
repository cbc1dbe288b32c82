/** Read, change, write: again until no other write has come between the read and the write. */
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/machine.ts";
import type { Caller } from "../calls/caller.ts";
import type { Bounds } from "../calls/options.ts";
import { pauseAfter } from "../machine/backoff.ts";
import { BACKOFF, limitsOf, type TransactionOptions } from "../transactions/transact.ts";

export interface UpdateOptions extends TransactionOptions {
  /** Milliseconds after which the new value is gone; null: never. Default: the key's expiry stays what it was. */
  readonly expiresIn?: Millis | null;
}

/** Gets the present value, and answers the next one. Undefined stands for an absent key, both ways. */
export type Updater<In, Out = In> = (value: Out | undefined) => In | undefined | Promise<In | undefined>;

/**
 * For keyspaces without turns at their keys: repeats `attempt` while it answers null, after random pauses. Throws a
 * definite `conflict` when attempts or time have run out.
 */
export async function untilSwapped<R>(
  caller: Caller,
  options: TransactionOptions,
  attempt: (bounds: () => Bounds) => Promise<{ readonly result: R } | null>,
): Promise<R> {
  const { clock, random } = caller.driver;
  const { attempts, deadline, bounds } = limitsOf(caller, options);
  for (let made = 1; ; made++) {
    const began = clock.now();
    const done = await attempt(bounds);
    if (done !== null) return done.result;
    const pause = pauseAfter(made, BACKOFF, random.next());
    // A conflict is a better end than a write whose outcome the deadline leaves unknown.
    if (made >= attempts || clock.now() + pause + 2 * (clock.now() - began) >= deadline)
      throw new KvorumError("conflict", `The key was changed by others during each of ${made} attempts.`);
    await new Promise<void>((resolve) => void clock.setTimer(pause, resolve));
  }
}
