/** A keyspace with an integer for each key. */
import * as stringCalls from "../../api/types/string/calls.ts";
import type { Caller } from "../calls/caller.ts";
import { type Operation, word } from "../calls/operation.ts";
import type { ReadOptions, WriteOptions } from "../calls/options.ts";
import { answered, integer, type IntegerType, storedInteger } from "./integers.ts";
import { KEY_READS, KEY_WRITES, Keyspace, KeyOperations } from "./keyspace.ts";
import type { Watch, WatchOptions } from "../watch/watch.ts";
import type { Names } from "../schema/names.ts";
import { type Scoped, scoped, type TransactionScope, WITHIN } from "../transactions/scope.ts";
import { type EntryPage, type PageOptions, type ScanOptions, scanned } from "./scan.ts";

/** The reads available in transactions. */
const READS = [...KEY_READS, "get"] as const;
const WRITES = [...KEY_WRITES, "increment", "decrement", "set", "delete"] as const;

/** Builds the operations of a `batch`, which do what the methods of `CounterKeyspace` do. */
export class CounterOperations<N extends number | bigint = number> extends KeyOperations {
  readonly #type: IntegerType<N>;

  constructor(names: Names, type: IntegerType<N>) {
    super(names);
    this.#type = type;
  }

  get(key: string): Operation<N> {
    return this.read(key, stringCalls.get(), (stored) =>
      stored === null ? this.#type(0n) : this.stored(stored),
    );
  }

  increment(key: string, by: number | bigint = 1): Operation<N> {
    return this.write(key, stringCalls.increment(integer(by)), (sum) => answered(sum, this.#type));
  }

  decrement(key: string, by: number | bigint = 1): Operation<N> {
    return this.write(key, stringCalls.decrement(integer(by)), (sum) => answered(sum, this.#type));
  }

  set(key: string, value: number | bigint): Operation<void> {
    return this.write(key, stringCalls.set(word(integer(value))));
  }

  delete(key: string): Operation<boolean> {
    return this.clear(key);
  }

  /** Throws `InvalidValueError`. @internal */
  stored(bytes: Uint8Array): N {
    return this.#type(storedInteger(bytes));
  }
}

/**
 * A keyspace of counters, read as type `N`. A `number` is exact up to 2^53 - 1, and a larger count is never
 * rounded: reading it is a definite `invalid-value`, and a write that returns it is applied but throws
 * `inexact-reply`.
 */
export class CounterKeyspace<N extends number | bigint = number, Choices = unknown> extends Keyspace<
  CounterOperations<N>,
  Choices
> {
  constructor(caller: Caller, names: Names, type: IntegerType<N>) {
    super(caller, new CounterOperations(names, type), "string");
  }

  [WITHIN](
    scope: TransactionScope,
  ): Scoped<CounterOperations<N>, (typeof READS)[number], (typeof WRITES)[number]> {
    return scoped(this.operations, scope, READS, WRITES);
  }

  /** Returns the count; 0 for a missing key. */
  get(key: string, options?: ReadOptions): Promise<N> {
    return this.reading((at) => at.get(key), options);
  }

  /** Adds to the count and returns the new value. Overflowing 64 bits is a definite `bad-request`. */
  increment(key: string, by?: number | bigint, options?: WriteOptions & Choices): Promise<N> {
    return this.writing((at) => at.increment(key, by), options, "additive");
  }

  /** Subtracts from the count and returns the new value. */
  decrement(key: string, by?: number | bigint, options?: WriteOptions & Choices): Promise<N> {
    return this.writing((at) => at.decrement(key, by), options, "additive");
  }

  /** Replaces the count. */
  set(key: string, value: number | bigint, options?: WriteOptions & Choices): Promise<void> {
    return this.writing((at) => at.set(key, value), options);
  }

  /** Deletes the key. Returns whether it existed. */
  delete(key: string, options?: WriteOptions & Choices): Promise<boolean> {
    return this.writing((at) => at.delete(key), options);
  }

  /** Like `keys`, with the counts. Needs placement `range`. */
  entries(options: ScanOptions = {}): AsyncGenerator<readonly [string, N], void, undefined> {
    return scanned(options, (page) => this.entryPage(page).then(({ entries, cursor }) => [entries, cursor]));
  }

  /** Like `keyPage`, with the values. */
  entryPage(options: PageOptions = {}): Promise<EntryPage<N>> {
    return this.orderedPage(options, (stored) => this.operations.stored(stored));
  }

  /** Watches for changes, from now or from an earlier revision. Each carries the new count. */
  watch(options?: WatchOptions): Watch<N> {
    return this.watching((stored) => this.operations.stored(stored), options);
  }
}
