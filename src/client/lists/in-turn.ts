/** Waiting in a list's line, as nodes do for Redis clients (`data/pops/SPEC.md`). */
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/machine.ts";
import type { Reply } from "../../core/reply.ts";
import { notYetOf, waiterNames } from "../../data/pops/turns.ts";
import type { Caller } from "../calls/caller.ts";
import { word } from "../calls/operation.ts";
import type { WriteOptions } from "../calls/options.ts";
import { arrayOf } from "../calls/replies.ts";
import type { ClientCommand } from "../transport.ts";
import { waitFor } from "../watch/waiting.ts";

/** Long, since an attempt that is given up may have taken a value. */
const ATTEMPT_TIMEOUT_MS = 30_000;

export class Turns {
  readonly #caller: Caller;
  readonly #keyspace: string;
  readonly #newWaiter: () => string;

  constructor(caller: Caller, keyspace: string) {
    this.#caller = caller;
    this.#keyspace = keyspace;
    this.#newWaiter = waiterNames(() => caller.driver.random.next());
  }

  /** The element; null when the time is up. */
  async pop(command: "blpop" | "brpop", key: Uint8Array, wait: Millis, given: WriteOptions): Promise<Reply> {
    const { signal, ...options } = given;
    if (!(wait > 0))
      throw new KvorumError("bad-request", "wait is a number of milliseconds from 0 on, or Infinity.");
    if (options.idempotencyKey !== undefined || (options.delivery ?? "exactly-once") !== "exactly-once")
      throw new KvorumError(
        "contradiction",
        "A pop that waits is exactly-once, and takes no idempotency key.",
      );
    const { driver } = this.#caller;
    const waiter = word(this.#newWaiter());
    const attempt: ClientCommand = { name: ".in-turn", args: [waiter, word(command), key, word(0)] };
    const leave: ClientCommand = { name: ".line-leave", args: [word("list"), waiter, key] };
    const forget = driver.onClose(() => driver.farewell(leave, key));
    let served = false;
    try {
      const result = await waitFor<Reply | KvorumError>(
        driver,
        { key, line: "list", timeout: wait, signal },
        async () => {
          try {
            const reply = await this.#write(key, attempt, { timeout: ATTEMPT_TIMEOUT_MS, ...options });
            return notYetOf(reply) ?? { value: arrayOf(arrayOf(reply)[0]!)[1]! };
          } catch (error) {
            // Another attempt would hide that this one may have taken a value.
            if (error instanceof KvorumError && !error.definite) return { value: error };
            throw error;
          }
        },
      );
      if (result instanceof KvorumError) throw result;
      served = result !== undefined;
      return result ?? null;
    } finally {
      // A place that cannot be given up is passed over by the next waiter.
      if (!served && !driver.closed) await Promise.allSettled([this.#write(key, leave, {})]);
      forget();
    }
  }

  #write(key: Uint8Array, command: ClientCommand, options: WriteOptions): Promise<Reply> {
    const target = { kind: "keys", keyspace: this.#keyspace, keys: [key] } as const;
    return this.#caller.write(target, { kind: "command", ...command }, "plain", {
      ...options,
      delivery: "exactly-once",
    });
  }
}
