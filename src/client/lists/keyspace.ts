/** A keyspace with a list for each key. */
import { sideOf } from "../../api/types/list/calls.ts";
import { notYetOf, waiterNames } from "../../api/types/list/turns.ts";
import { arrayOf } from "../../api/types/replies.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Reply } from "../../core/reply.ts";
import { KEEPS_OUTCOME } from "../calls/abort-signal.ts";
import { type SpanningCommand, writeAcross } from "../calls/across-shards.ts";
import type { Caller } from "../calls/caller.ts";
import { checkOptions, type OptionNames } from "../calls/check-options.ts";
import { word } from "../calls/operation.ts";
import { type ReadOptions, WRITE_OPTIONS, type WriteOptions } from "../calls/options.ts";
import { KEY_READS, KEY_WRITES, Keyspace, notAString } from "../keyspaces/keyspace.ts";
import type { Names } from "../schema/names.ts";
import type { Values } from "../schema/values.ts";
import { type Scoped, scoped, type TransactionScope, WITHIN } from "../transactions/scope.ts";
import { STOP_WAIT_MS, waitFor } from "../watch/waiting.ts";
import type { Watch, WatchOptions } from "../watch/watch.ts";
import { checkEnd, END_OPTIONS, type ListEnd, ListOperations, type ListRange } from "./operations.ts";
import { currentRerun } from "../calls/rerun.ts";

/** The reads available in transactions. Writes return nothing there: `get` a value, then `pop` it. */
const READS = [...KEY_READS, "get", "indexOf", "range", "size"] as const;
const WRITES = [...KEY_WRITES, "push", "pushAll", "pop", "set", "remove", "trim", "clear"] as const;

export interface PopOptions extends ListEnd {
  /**
   * Milliseconds to wait for a value, queued with other waiters; may be `Infinity`. `timeout` then bounds
   * each attempt. Default 0.
   */
  readonly wait?: Millis;
}

export interface MoveOptions extends Pick<PopOptions, "wait"> {
  /** Default: from the source's `head` to the destination's `tail`. */
  readonly from?: "head" | "tail";
  readonly to?: "head" | "tail";
}

const POP_OPTIONS: OptionNames<PopOptions> = { ...END_OPTIONS, wait: "block blocking" };
const MOVE_OPTIONS: OptionNames<MoveOptions> = { from: "", to: "", wait: POP_OPTIONS.wait };

export class ListKeyspace<In, Out = In, Choices = unknown> extends Keyspace<
  ListOperations<In, Out>,
  Choices
> {
  readonly #blockingPops: BlockingPops;

  constructor(caller: Caller, names: Names, values: Values<In, Out>) {
    super(caller, new ListOperations(names, values), "list");
    this.#blockingPops = new BlockingPops(caller);
  }

  [WITHIN](
    scope: TransactionScope,
  ): Scoped<ListOperations<In, Out>, (typeof READS)[number], (typeof WRITES)[number]> {
    return scoped(this.operations, scope, READS, WRITES);
  }

  /** Pushes a value. Returns the new size. */
  push(key: string, value: In, options?: ListEnd & WriteOptions & Choices): Promise<number> {
    return this.writing((at) => at.push(key, value, options), options);
  }

  /** Pushes one or more values, which keep their order at either end. Returns the new size. */
  pushAll(key: string, values: readonly In[], options?: ListEnd & WriteOptions & Choices): Promise<number> {
    return this.writing((at) => at.pushAll(key, values, options), options);
  }

  /**
   * Pops a value, or returns undefined if none arrived in time. A wait that is aborted just as it gets a
   * value still returns it.
   */
  async pop(key: string, options?: PopOptions & WriteOptions & Choices): Promise<Out | undefined> {
    if (options?.wait === undefined || options.wait === 0)
      return this.writing(
        (at) => at.pop(key, options).taking<PopOptions>(options ?? {}, POP_OPTIONS),
        options,
      );
    checkOptions(options, POP_OPTIONS, WRITE_OPTIONS);
    const { names, decoded } = this.operations;
    const name = checkEnd(options.at) === "head" ? "blpop" : "brpop";
    const keys = [names.inside(key)];
    const reply = await this.#blockingPops.take(
      { keyspace: this.name, keys, name, args: keys },
      options.wait,
      options,
    );
    return decoded(reply && arrayOf(reply)[1]!);
  }

  /**
   * Atomically moves a value between lists in any shards. Returns it, or undefined as `pop` does. Not
   * available in batches and transactions.
   */
  async move(
    source: string,
    destination: string,
    options?: MoveOptions & WriteOptions & Choices,
  ): Promise<Out | undefined> {
    checkOptions(options, MOVE_OPTIONS, WRITE_OPTIONS);
    const { names, decoded } = this.operations;
    const keys = [names.inside(source), names.inside(destination)];
    const ends = [options?.from, options?.to ?? "tail"].map((end) => word(sideOf(checkEnd(end))));
    const move = { keyspace: this.name, keys, args: [...keys, ...ends] };
    return decoded(
      options?.wait === undefined || options.wait === 0
        ? await writeAcross(this.caller, { ...move, name: "lmove" }, options)
        : await this.#blockingPops.take({ ...move, name: "blmove" }, options.wait, options),
    );
  }

  /** Pops up to `count` values, and returns them in the order popped. */
  popMany(key: string, count: number, options?: ListEnd & WriteOptions & Choices): Promise<Out[]> {
    return this.writing((at) => at.popMany(key, count, options), options);
  }

  /** Replaces a value. A definite `bad-request` if there is none at that index. */
  set(key: string, index: number, value: In, options?: WriteOptions & Choices): Promise<void> {
    return this.writing((at) => at.set(key, index, value), options);
  }

  /** Removes all equal values, or the first `count`. Returns how many were removed. */
  remove(
    key: string,
    value: In,
    options?: { readonly count?: number } & WriteOptions & Choices,
  ): Promise<number> {
    return this.writing((at) => at.remove(key, value, options), options);
  }

  /** Keeps only this range. An emptied list is deleted. */
  trim(key: string, range: ListRange, options?: WriteOptions & Choices): Promise<void> {
    return this.writing((at) => at.trim(key, range), options);
  }

  /** Deletes the whole list. Returns whether it existed. */
  clear(key: string, options?: WriteOptions & Choices): Promise<boolean> {
    return this.writing((at) => at.clear(key), options);
  }

  /** Returns the value at an index: 0 is the head, -1 the tail. */
  get(key: string, index: number, options?: ReadOptions): Promise<Out | undefined> {
    return this.reading((at) => at.get(key, index), options);
  }

  /** Returns the index of the first equal value. */
  indexOf(key: string, value: In, options?: ReadOptions): Promise<number | undefined> {
    return this.reading((at) => at.indexOf(key, value), options);
  }

  /** Reads a range atomically: at most a million values and 64 MiB. */
  range(key: string, options?: ListRange & ReadOptions): Promise<Out[]> {
    return this.reading((at) => at.range(key, options), options);
  }

  /** Returns the number of values. */
  size(key: string, options?: ReadOptions): Promise<number> {
    return this.reading((at) => at.size(key), options);
  }

  /** Watches for keys whose lists change. Changes carry no values. */
  watch(options?: WatchOptions): Watch<never> {
    return this.watching(notAString, options);
  }
}

/** Long, because an abandoned attempt may have popped a value. */
const ATTEMPT_TIMEOUT_MS = 30_000;

/**
 * Fair blocking pops: waits in a list's queue, as nodes do for Redis clients (`data/commands/pops/SPEC.md`).
 */
class BlockingPops {
  readonly #caller: Caller;
  readonly #newWaiter: () => string;

  constructor(caller: Caller) {
    this.#caller = caller;
    this.#newWaiter = waiterNames(() => caller.driver.random.next());
  }

  /** Runs a blocking pop or move, given without its timeout argument. Returns null when the wait is over. */
  async take(command: SpanningCommand, wait: Millis, given: WriteOptions): Promise<Reply> {
    const { signal } = given;
    const options = { timeout: ATTEMPT_TIMEOUT_MS, ...given, [KEEPS_OUTCOME]: true };
    if (!(wait > 0))
      throw new KvorumError("bad-request", "wait is a number of milliseconds from 0 on, or Infinity.");
    if (options.idempotencyKey !== undefined || (options.delivery ?? "exactly-once") !== "exactly-once")
      throw new KvorumError(
        "contradiction",
        "A pop that waits is exactly-once, and takes no idempotency key.",
      );
    currentRerun()?.refuse("A pop that waits", "Leave wait out");
    const { driver } = this.#caller;
    const waiter = word(this.#newWaiter());
    const key = command.keys[0]!;
    const attempt: SpanningCommand = {
      ...command,
      name: ".in-turn",
      args: [waiter, word(command.name), ...command.args, word(0)],
    };
    const leave: SpanningCommand = {
      ...command,
      keys: [key],
      name: ".line-leave",
      args: [word("list"), waiter, key],
    };
    const forget = driver.onClose(() => driver.sendRelease(leave, key));
    let served = false;
    try {
      const result = await waitFor<Reply | KvorumError>(
        driver,
        { key, line: "list", timeout: wait, signal },
        async () => {
          try {
            const reply = await this.#write(attempt, options);
            return notYetOf(reply) ?? { value: arrayOf(reply)[0]! };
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
      // If leaving the queue fails, the next waiter skips this place.
      const bounds = signal?.aborted === true ? { timeout: STOP_WAIT_MS } : {};
      if (!served && !driver.closed) await Promise.allSettled([this.#write(leave, bounds)]);
      forget();
    }
  }

  #write(command: SpanningCommand, given: WriteOptions): Promise<Reply> {
    const { keyspace, keys, name, args } = command;
    const options = { ...given, delivery: "exactly-once" } as const;
    if (keys.length > 1) return writeAcross(this.#caller, command, options);
    return this.#caller.write(
      { kind: "keys", keyspace, keys },
      { kind: "command", name, args },
      "plain",
      options,
    );
  }
}
