/** A keyspace with one value for each key. */
import { arrayOf, bytesOf, bytesOrNull, isOne } from "../../api/types/replies.ts";
import { pushAt } from "../../core/algorithms/maps.ts";
import { KvorumError } from "../../core/errors.ts";
import { keyOrderOf, shardOfKey } from "../../core/placement/layout.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { isMerging, promisesOf } from "../../core/replication/replications.ts";
import type { Caller } from "../calls/caller.ts";
import { checkOptions, type OptionNames } from "../calls/check-options.ts";
import type { Operation } from "../calls/operation.ts";
import {
  type ConditionalWriteOptions,
  LIFETIME_WORDS,
  READ_OPTIONS,
  type ReadOptions,
  WRITE_OPTIONS,
  type WriteOptions,
} from "../calls/options.ts";
import { accepted, exactNumber, numberOf } from "../calls/replies.ts";
import type { Values } from "../schema/values.ts";
import { addWithin, scoped, type Scoped, type TransactionScope, WITHIN } from "../transactions/scope.ts";
import { transact, TRANSACTION_OPTIONS } from "../transactions/transact.ts";
import type { Watch, WatchOptions } from "../watch/watch.ts";
import { checkedVersion } from "./batch.ts";
import { withValue } from "./encoded.ts";
import { KEY_READS, KEY_WRITES, Keyspace, KeyOperations, wholeMillis } from "./keyspace.ts";
import type { Names } from "../schema/names.ts";
import { type EntryPage, type PageOptions, type ScanOptions, scanned } from "./scan.ts";
import { untilSwapped, type UpdateOptions, type Updater } from "./update.ts";
import * as keyCalls from "../../api/types/key/calls.ts";
import * as stringCalls from "../../api/types/string/calls.ts";
import { currentRerun } from "../calls/rerun.ts";

/** The reads available in transactions. */
const READS = [...KEY_READS, "get"] as const;
const WRITES = [...KEY_WRITES, "set", "delete"] as const;

/** How a write sets the key's expiry. By default a new value never expires. */
export type Expiry =
  | {
      /** Milliseconds of the shard's time until the key expires. */
      readonly expiresIn?: Millis;
      readonly keepExpiry?: never;
    }
  | {
      /** Keeps the key's current expiry. */
      readonly keepExpiry: true;
      readonly expiresIn?: never;
    };

const EXPIRY: OptionNames<Expiry> = { expiresIn: LIFETIME_WORDS, keepExpiry: "keepTtl" };
const SET_OPTIONS: OptionNames<Expiry> = {
  ...EXPIRY,
  "add()": "nx ifNotExists ifAbsent",
  "compareAndSet()": "xx ifVersion ifMatch cas",
};

const UPDATE_OPTIONS: OptionNames<UpdateOptions> = { ...TRANSACTION_OPTIONS, expiresIn: LIFETIME_WORDS };

export interface Entry<T> {
  readonly value: T;
  /**
   * The version for `compareAndSet`. It changes with every change of the key, including creation and
   * deletion.
   */
  readonly version: number;
  /** Milliseconds until the key expires; null: never. */
  readonly expiresIn: Millis | null;
}

export type Swap =
  | { readonly swapped: true; /** The new value's. */ readonly version: number }
  | { readonly swapped: false };

/** Builds the operations of a `batch`, which do what the methods of `RegisterKeyspace` do. */
export class RegisterOperations<In, Out> extends KeyOperations {
  readonly #values: Values<In, Out>;

  constructor(names: Names, values: Values<In, Out>) {
    super(names);
    this.#values = values;
  }

  get(key: string): Operation<Out | undefined> {
    return this.read(key, stringCalls.get(), this.decoded);
  }

  set(key: string, value: In, expiry: Expiry = {}): Operation<void> {
    const options = setOptions(expiry);
    const bytes = this.#values.encode(value);
    // The usual case allocates no closure.
    const call =
      bytes instanceof Promise
        ? withValue(bytes, (ready) => stringCalls.set(ready, options))
        : stringCalls.set(bytes, options);
    return this.write(key, call).taking(expiry, SET_OPTIONS);
  }

  /** Sets the key only if it is missing. */
  add(key: string, value: In, expiry: Expiry = {}): Operation<boolean> {
    const options = setOptions(expiry);
    const call = withValue(this.#values.encode(value), (bytes) => stringCalls.add(bytes, options));
    return this.write(key, call).taking(expiry, EXPIRY);
  }

  delete(key: string): Operation<boolean> {
    return this.clear(key);
  }

  version(key: string): Operation<number> {
    return this.read(key, keyCalls.version());
  }

  entry(key: string): Operation<Entry<Out> | undefined> {
    return this.read(key, keyCalls.entry(), (entry) => {
      if (entry === null) return undefined;
      if (entry.type !== "string") throw new KvorumError("wrong-type");
      const expiresIn = entry.ttl < 0 ? null : exactNumber(entry.ttl);
      return { value: this.value(bytesOf(entry.value)), version: entry.version, expiresIn };
    });
  }

  /** @internal */
  readonly decoded = (bytes: Uint8Array | null): Out | undefined =>
    bytes === null ? undefined : this.#values.decode(bytes);

  /** @internal */
  value(bytes: Uint8Array): Out {
    return this.#values.decode(bytes);
  }
}

function setOptions({ expiresIn, keepExpiry }: Expiry): stringCalls.SetOptions | undefined {
  if (keepExpiry === true) return { keepttl: true };
  return expiresIn === undefined ? undefined : { px: wholeMillis(expiresIn) };
}

/** A larger MGET would delay other requests. */
const KEYS_PER_READ = 200;

/**
 * A keyspace of registers. `In` is the type written and `Out` the type read; they differ if the schema
 * transforms.
 */
export class RegisterKeyspace<In, Out = In, Choices = unknown> extends Keyspace<
  RegisterOperations<In, Out>,
  Choices
> {
  constructor(caller: Caller, names: Names, values: Values<In, Out>) {
    super(caller, new RegisterOperations(names, values), "string");
  }

  [WITHIN](scope: TransactionScope): Scoped<
    RegisterOperations<In, Out>,
    (typeof READS)[number],
    (typeof WRITES)[number]
  > & {
    /** Returns the values in the order of `keys`; undefined for missing keys. */
    readonly getMany: (keys: readonly string[]) => Promise<(Out | undefined)[]>;
    /** Sets the key only if it is missing. Returns false if it exists. */
    readonly add: (key: string, value: In, expiry?: Expiry) => Promise<boolean>;
  } {
    const at = this.operations;
    return Object.assign(scoped(at, scope, READS, WRITES), {
      async getMany(keys: readonly string[]) {
        const values: (Out | undefined)[] = [];
        const all = keys.map((key) => at.get(key));
        for (const reads of chunks(all, KEYS_PER_READ))
          values.push(...(await Promise.all(reads.map((read) => scope.read(read)))));
        return values;
      },
      add: (key: string, value: In, expiry?: Expiry) =>
        addWithin(scope, at.exists(key), at.add(key, value, expiry)),
    });
  }

  /** Returns the value, or undefined for a missing key. */
  get(key: string, options?: ReadOptions): Promise<Out | undefined> {
    return this.reading((at) => at.get(key), options);
  }

  /** Reads the value, its version and its expiry atomically. */
  getEntry(key: string, options?: ReadOptions): Promise<Entry<Out> | undefined> {
    return this.reading((at) => at.entry(key), options);
  }

  /**
   * Returns the values in the order of `keys`; undefined for missing keys. Up to 200 keys of one shard are
   * read atomically.
   */
  async getMany(keys: readonly string[], options?: ReadOptions): Promise<(Out | undefined)[]> {
    checkOptions(options, READ_OPTIONS);
    return this.#getMany(keys, options);
  }

  async #getMany(keys: readonly string[], options?: ReadOptions): Promise<(Out | undefined)[]> {
    if (this.info === undefined) return this.overShards(options, () => this.#getMany(keys, options));
    const placed = { ...this.info, shards: this.shards.length };
    const byShard = new Map<number, { readonly key: Uint8Array; readonly place: number }[]>();
    for (const [place, key] of keys.entries()) {
      const inside = this.operations.names.inside(key);
      const shard = shardOfKey(placed, inside);
      pushAt(byShard, shard, { key: inside, place });
    }
    const results: (Out | undefined)[] = keys.map(() => undefined);
    const reads = [...byShard.values()].flatMap((wanted) => chunks(wanted, KEYS_PER_READ));
    await Promise.all(
      reads.map(async (wanted) => {
        const args = wanted.map(({ key }) => key);
        const target = { kind: "keys", keyspace: this.name, keys: args } as const;
        const reply = await this.caller.read(target, { kind: "command", name: "mget", args }, options);
        for (const [i, value] of arrayOf(reply).entries())
          results[wanted[i]!.place] = this.operations.decoded(bytesOrNull(value));
      }),
    );
    return results;
  }

  /** Writes the value. With `expiresIn` the key expires; by default it never does. */
  set(key: string, value: In, options?: WriteOptions & Choices & Expiry): Promise<void> {
    return this.writing((at) => at.set(key, value, options), options);
  }

  /** Sets the key only if it is missing. Returns false if it exists. */
  async add(key: string, value: In, options?: ConditionalWriteOptions & Choices & Expiry): Promise<boolean> {
    return (await this.compareAndSet(key, null, value, options)).swapped;
  }

  /** Deletes the key. Returns whether it existed. */
  delete(key: string, options?: WriteOptions & Choices): Promise<boolean> {
    return this.writing((at) => at.delete(key), options);
  }

  /**
   * Writes only if the key still has this version (from `getEntry` or the last swap); null: only if it is
   * missing.
   */
  async compareAndSet(
    key: string,
    version: number | null,
    value: In,
    options?: ConditionalWriteOptions & Choices & Expiry,
  ): Promise<Swap> {
    checkOptions(options, EXPIRY, WRITE_OPTIONS);
    const at = this.operations;
    const write = version === null ? at.add(key, value, options) : at.set(key, value, options);
    return this.#swap(key, version, write, options);
  }

  async #swap(
    key: string,
    version: number | null,
    write: Operation<unknown>,
    options?: WriteOptions,
  ): Promise<Swap> {
    const at = this.operations;
    const watched = version === null ? [] : [{ key: write.key, version: checkedVersion(version) }];
    const replies = await this.transact([write, at.version(key)], watched, "conditional", options);
    if (replies === null || accepted(replies[0]!) === null) return { swapped: false };
    return { swapped: true, version: numberOf(accepted(replies[1]!)) };
  }

  /** Deletes only if the key still has this version. */
  async compareAndDelete(
    key: string,
    version: number,
    options?: ConditionalWriteOptions & Choices,
  ): Promise<boolean> {
    checkOptions(options, WRITE_OPTIONS);
    const operation = this.operations.delete(key);
    const watched = [{ key: operation.key, version: checkedVersion(version) }];
    const replies = await this.transact([operation], watched, "conditional", options);
    return replies !== null && isOne(accepted(replies[0]!));
  }

  /**
   * Atomically replaces the value by the result of `change`, exactly once, and returns the new value.
   * `change` gets undefined for a missing key, and deletes the key by returning undefined. It runs again if
   * the key has changed meanwhile, so it should have no other side effects.
   *
   * Throws the error of `change`, or `conflict` when attempts or time run out; nothing is written then.
   * Competing updates take turns; in `paxos` and `etcd` keyspaces they back off for a random time.
   */
  async update(key: string, change: Updater<In, Out>, options: UpdateOptions = {}): Promise<Out | undefined> {
    // Accept `keepExpiry`, as `set` does: it is the default here.
    checkOptions(options, UPDATE_OPTIONS, { keepExpiry: "" });
    currentRerun()?.refuse("update()", "Keep the value in an object, or set it through writes(db)");
    const { caller, operations: at } = this;
    const { expiresIn, fence } = options;
    const expiry: Expiry =
      expiresIn === undefined ? { keepExpiry: true } : expiresIn === null ? {} : { expiresIn };
    /** The result is decoded from what is written: a schema may have transformed it. */
    const changed = async (value: Out | undefined, how: "set" | "add") => {
      const next = await change(value);
      if (next === undefined)
        return { write: value === undefined ? null : at.delete(key), result: undefined };
      const write: Operation<unknown> = at[how](key, next, expiry);
      return { write, result: at.value((await write.rest)[0]!) };
    };
    const replication = this.info?.replication ?? "raft";
    if (isMerging(replication))
      throw new KvorumError(
        "contradiction",
        `"${this.name}" is replicated by ${replication}: update needs raft.`,
      );
    // Ordered keyspaces use a transaction, which queues with its competitors so that none starves.
    if (promisesOf(replication).ordered) {
      const body = async (_: unknown, scope: TransactionScope): Promise<Out | undefined> => {
        const { write, result } = await changed(await scope.read(at.get(key)), "set");
        if (write !== null) scope.write(write);
        return result;
      };
      return transact(caller, body, options, this.name);
    }
    return untilSwapped(caller, options, async (limits) => {
      const entry = await this.getEntry(key, { ...limits.bounds(), consistency: "linearizable" });
      const { write, result } = await limits.beforeCommit(
        changed(entry?.value, entry === undefined ? "add" : "set"),
      );
      if (write === null) return { result };
      limits.beginCommit();
      const how = { ...limits.bounds(), ...(fence && { fence }), delivery: "exactly-once" } as const;
      const { swapped } = await this.#swap(key, entry?.version ?? null, write, how);
      return swapped ? { result } : null;
    });
  }

  /** Watches for changes, from now or from an earlier revision. Each carries the new value. */
  watch(options?: WatchOptions): Watch<Out> {
    return this.watching((value) => this.operations.value(value), options);
  }

  /** Like `keys`, with the values. The values of each page of a shard are read atomically. */
  entries(options: ScanOptions = {}): AsyncGenerator<readonly [string, Out], void, undefined> {
    return scanned(options, (page) => this.entryPage(page).then(({ entries, cursor }) => [entries, cursor]));
  }

  /** Like `keyPage`, with the values. */
  async entryPage(options: PageOptions = {}): Promise<EntryPage<Out>> {
    if (this.info === undefined) return this.overShards(options, () => this.entryPage(options));
    if (keyOrderOf(this.info) !== undefined)
      return this.overShards(options, () =>
        this.orderedPage(options, (value) => this.operations.value(value)),
      );
    const { keys, cursor } = await this.keyPage(options);
    const values = await this.#getMany(keys, options);
    // Some may have been deleted meanwhile.
    return {
      entries: values.flatMap((value, i) => (value === undefined ? [] : [[keys[i]!, value] as const])),
      cursor,
    };
  }
}

function chunks<T>(items: readonly T[], size: number): T[][] {
  const parts: T[][] = [];
  for (let i = 0; i < items.length; i += size) parts.push(items.slice(i, i + size));
  return parts;
}
