/** A keyspace with a set of values for each key. */
import * as setCalls from "../../api/types/set/calls.ts";
import type { Caller } from "../calls/caller.ts";
import type { Args, Operation } from "../calls/operation.ts";
import { READ_OPTIONS, type ReadOptions, type WriteOptions } from "../calls/options.ts";
import { arrayOf, bytesOf } from "../../api/types/replies.ts";
import { numberOf } from "../calls/replies.ts";
import type { Values } from "../schema/values.ts";
import { type ElementOptions, elements } from "./elements.ts";
import { encodedAll, withValue, withValues } from "./encoded.ts";
import {
  isOneElement,
  KEY_READS,
  KEY_WRITE_OPTIONS,
  KEY_WRITES,
  KeyOperations,
  Keyspace,
  notAString,
} from "./keyspace.ts";
import type { Watch, WatchOptions } from "../watch/watch.ts";
import type { Names } from "../schema/names.ts";
import { type Scoped, scoped, type TransactionScope, WITHIN } from "../transactions/scope.ts";
import { readAcross, writeAcross } from "../calls/across-shards.ts";
import type { Combination } from "../../api/types/set/combining.ts";
import { combining } from "./algebra.ts";
import { checkOptions } from "../calls/check-options.ts";

/** The reads available in transactions. */
const READS = [...KEY_READS, "has", "hasEach", "size", "all"] as const;
const WRITES = [...KEY_WRITES, "add", "addAll", "remove", "removeAll", "clear"] as const;

/** Builds the operations of a `batch`, which do what the methods of `SetKeyspace` do. */
export class SetOperations<In, Out> extends KeyOperations {
  readonly #values: Values<In, Out>;

  constructor(names: Names, values: Values<In, Out>) {
    super(names);
    this.#values = values;
  }

  add(key: string, member: In): Operation<boolean> {
    return this.write(key, withValues(this.#encoded([member]), setCalls.add), isOneElement);
  }

  addAll(key: string, members: readonly In[]): Operation<number> {
    return this.write(key, withValues(this.#encoded(members), setCalls.add));
  }

  remove(key: string, member: In): Operation<boolean> {
    return this.write(key, withValues(this.#encoded([member]), setCalls.remove), isOneElement);
  }

  removeAll(key: string, members: readonly In[]): Operation<number> {
    return this.write(key, withValues(this.#encoded(members), setCalls.remove));
  }

  has(key: string, member: In): Operation<boolean> {
    return this.read(key, withValue(this.#values.encode(member), setCalls.has));
  }

  hasEach(key: string, members: readonly In[]): Operation<boolean[]> {
    return this.read(key, withValues(this.#encoded(members), setCalls.hasEach));
  }

  size(key: string): Operation<number> {
    return this.read(key, setCalls.size());
  }

  all(key: string): Operation<Out[]> {
    return this.read(key, setCalls.all(), (members) => members.map((member) => this.decoded(member)));
  }

  /** @internal */
  decoded(member: Uint8Array): Out {
    return this.#values.decode(member);
  }

  #encoded(members: readonly In[]): Args | Promise<Args> {
    return encodedAll(members, this.#values.encode);
  }
}

/**
 * A keyspace of sets. Adding and removing a member are idempotent, so the set is correct without a session;
 * only the results (whether the member was new) need one.
 */
export class SetKeyspace<In, Out = In, Choices = unknown> extends Keyspace<SetOperations<In, Out>, Choices> {
  constructor(caller: Caller, names: Names, values: Values<In, Out>) {
    super(caller, new SetOperations(names, values), "set");
  }

  [WITHIN](
    scope: TransactionScope,
  ): Scoped<SetOperations<In, Out>, (typeof READS)[number], (typeof WRITES)[number]> {
    return scoped(this.operations, scope, READS, WRITES);
  }

  /** Adds a member. Returns whether it is new. */
  add(key: string, member: In, options?: WriteOptions & Choices): Promise<boolean> {
    return this.writing((at) => at.add(key, member), options);
  }

  /** Adds one or more members. Returns how many are new. */
  addAll(key: string, members: readonly In[], options?: WriteOptions & Choices): Promise<number> {
    return this.writing((at) => at.addAll(key, members), options);
  }

  /** Removes a member. Returns whether it was in the set. Removing the last member deletes the key. */
  remove(key: string, member: In, options?: WriteOptions & Choices): Promise<boolean> {
    return this.writing((at) => at.remove(key, member), options);
  }

  /** Removes one or more members. Returns how many were in the set. */
  removeAll(key: string, members: readonly In[], options?: WriteOptions & Choices): Promise<number> {
    return this.writing((at) => at.removeAll(key, members), options);
  }

  /** Deletes the whole set. Returns whether it existed. */
  clear(key: string, options?: WriteOptions & Choices): Promise<boolean> {
    return this.writing((at) => at.clear(key), options);
  }

  /** Returns whether it is a member. */
  has(key: string, member: In, options?: ReadOptions): Promise<boolean> {
    return this.reading((at) => at.has(key, member), options);
  }

  /** Like `has`, for several members in their order. */
  hasEach(key: string, members: readonly In[], options?: ReadOptions): Promise<boolean[]> {
    return this.reading((at) => at.hasEach(key, members), options);
  }

  /** Returns the number of members. */
  size(key: string, options?: ReadOptions): Promise<number> {
    return this.reading((at) => at.size(key), options);
  }

  /** Reads all members atomically. A very large set is a definite `too-large`: use `members`. */
  all(key: string, options?: ReadOptions): Promise<Out[]> {
    return this.reading((at) => at.all(key), options);
  }

  /**
   * Returns the union, intersection or difference of sets in any shards, read atomically. Not available in
   * batches and transactions.
   */
  async combine(how: Combination, sources: readonly string[], options?: ReadOptions): Promise<Out[]> {
    checkOptions(options, READ_OPTIONS);
    const reply = await readAcross(
      this.caller,
      combining("s", this.operations.names, { how, sources }),
      options,
    );
    return arrayOf(reply).map((member) => this.operations.decoded(bytesOf(member)));
  }

  /** Like `combine`, but stores the result in `destination`, replacing it. Returns its size. */
  async combineInto(
    destination: string,
    how: Combination,
    sources: readonly string[],
    options?: WriteOptions & Choices,
  ): Promise<number> {
    checkOptions(options, KEY_WRITE_OPTIONS);
    const command = combining("s", this.operations.names, { how, sources, destination });
    return numberOf(await writeAcross(this.caller, command, options));
  }

  /**
   * Iterates over the members, fetched in pages. A member that exists throughout is returned exactly once.
   */
  async *members(key: string, options: ElementOptions = {}): AsyncGenerator<Out, void, undefined> {
    for await (const page of elements(this.caller, ".sscan", this.operations.names, key, options))
      for (const member of page) yield this.operations.decoded(member);
  }

  /** Watches for keys whose members change, from now or from an earlier revision. Changes carry no values. */
  watch(options?: WatchOptions): Watch<never> {
    return this.watching(notAString, options);
  }
}
