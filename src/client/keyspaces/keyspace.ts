/** The base class of keyspaces: the methods that all data types share. */
import type { ReadName, WriteName } from "../../api/command-ids.ts";
import type { KeyspaceInfo, ShardInfo } from "../../api/keyspaces.ts";
import type { WatchedKey } from "../../api/operation.ts";
import type { ClientOperation } from "../../api/transport.ts";
import * as keyCalls from "../../api/types/key/calls.ts";
import { arrayOf } from "../../api/types/replies.ts";
import type { TypeName } from "../../api/types/table.ts";
import { KvorumError } from "../../core/errors.ts";
import { keyGroupOf } from "../../core/placement/hash-slot.ts";
import { keyOrderOf } from "../../core/placement/layout.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { hasRevisions } from "../../core/replication/replications.ts";
import { NullArray, type Reply } from "../../core/reply.ts";
import type { Caller } from "../calls/caller.ts";
import { type AnyOptionNames, checkOptions, type OptionNames } from "../calls/check-options.ts";
import { noWatching } from "../calls/merging.ts";
import { commandsOf, Operation, type PendingCall } from "../calls/operation.ts";
import {
  type ConditionalWriteOptions,
  definedOf,
  NO_LIFETIME,
  READ_OPTIONS,
  type ReadOptions,
  WRITE_OPTIONS,
  type WriteOptions,
  type WriteKind,
} from "../calls/options.ts";
import { exactNumber, numberOf } from "../calls/replies.ts";
import { invalidValue } from "../errors.ts";
import type { Target } from "../machine/call.ts";
import { type Placement, Watch, WATCH_OPTIONS, type WatchOptions } from "../watch/watch.ts";
import { type BatchOptions, type BatchResults, batchResults, watchedBy } from "./batch.ts";
import type { Names } from "../schema/names.ts";
import {
  asksForOrder,
  type EntryPage,
  type KeyPage,
  PAGE_OPTIONS,
  type PageOptions,
  readOrderedPage,
  readPage,
  scanned,
  type ScanOptions,
} from "./scan.ts";
import { currentRerun } from "../calls/rerun.ts";

/** Operations that every type of data has. */
export class KeyOperations {
  /** @internal */
  readonly names: Names;

  constructor(names: Names) {
    this.names = names;
  }

  exists(key: string): Operation<boolean> {
    return this.read(key, keyCalls.exists());
  }

  clear(key: string): Operation<boolean> {
    return this.write(key, keyCalls.remove());
  }

  expire(key: string, after: Millis): Operation<boolean> {
    return this.write(key, keyCalls.expire(wholeMillis(after)));
  }

  persist(key: string): Operation<boolean> {
    return this.write(key, keyCalls.persist());
  }

  expiresIn(key: string): Operation<Millis | null | undefined> {
    return this.read(key, keyCalls.ttl(), (left) => {
      if (left >= 0) return exactNumber(left);
      return left === -1n ? null : undefined;
    });
  }

  /** `convert` turns what the call answers into the application's types. */
  protected read<R>(key: string, call: PendingCall<R, ReadName>): Operation<R>;
  protected read<T, R>(key: string, call: PendingCall<T, ReadName>, convert: (raw: T) => R): Operation<R>;
  protected read<T>(key: string, call: PendingCall<T, ReadName>, convert?: (raw: T) => unknown) {
    return new Operation("read", call.name, this.names.inside(key), call.rest, chained(call.decode, convert));
  }

  protected write<R>(key: string, call: PendingCall<R, WriteName>): Operation<R>;
  protected write<T, R>(key: string, call: PendingCall<T, WriteName>, convert: (raw: T) => R): Operation<R>;
  protected write<T>(key: string, call: PendingCall<T, WriteName>, convert?: (raw: T) => unknown) {
    const { name, rest, decode } = call;
    return new Operation("write", name, this.names.inside(key), rest, chained(decode, convert));
  }
}

const chained = <T>(
  decode: (reply: Reply) => T,
  convert?: (raw: T) => unknown,
): ((reply: Reply) => unknown) => (convert === undefined ? decode : (reply) => convert(decode(reply)));

/** For a call on one element that counts the elements it has changed. */
export const isOneElement = (count: number): boolean => count === 1;

/** The typed client returns undefined for what is missing, where calls return null. */
export const orUndefined = <T>(found: T | null): T | undefined => found ?? undefined;

/** The methods of `KeyOperations` that transactions offer. */
export const KEY_READS = ["exists", "expiresIn"] as const;
export const KEY_WRITES = ["expire", "persist"] as const;

/** The options of a write that takes no expiry. */
export const KEY_WRITE_OPTIONS = { ...WRITE_OPTIONS, ...NO_LIFETIME };

const BATCH_OPTIONS: OptionNames<BatchOptions> = { ifVersions: "versions watch" };

/** Converts a duration to whole milliseconds. Throws a definite `bad-request` for an invalid one. */
export function wholeMillis(duration: Millis): number {
  const whole = Math.ceil(duration);
  if (Number.isSafeInteger(whole) && whole > 0) return whole;
  throw new KvorumError(
    "bad-request",
    `${duration} is not a duration: give a number of milliseconds above 0.`,
  );
}

/** Thrown in a watch of a collection keyspace when another client has stored a string there. */
export function notAString(): never {
  throw invalidValue("The key holds another type.");
}

/** `Choices` is the extra options of its writes. */
export abstract class Keyspace<Ops extends KeyOperations, Choices = unknown> {
  readonly #caller: Caller;
  readonly #operations: Ops;
  readonly #type: TypeName;

  constructor(caller: Caller, operations: Ops, type: TypeName) {
    this.#caller = caller;
    this.#operations = operations;
    this.#type = type;
  }

  /** The keyspace's name in the catalog. */
  get name(): string {
    return this.#operations.names.keyspace;
  }

  /** Returns whether the key exists. */
  exists(key: string, options?: ReadOptions): Promise<boolean> {
    return this.reading((at) => at.exists(key), options);
  }

  /** Expires the key after `after` milliseconds of its shard's time. Returns false if the key is missing. */
  expire(key: string, after: Millis, options?: WriteOptions & Choices): Promise<boolean> {
    return this.writing((at) => at.expire(key, after), options);
  }

  /** Removes the key's expiry. Returns false if the key is missing or had none. */
  persist(key: string, options?: WriteOptions & Choices): Promise<boolean> {
    return this.writing((at) => at.persist(key), options);
  }

  /** Returns the milliseconds until the key expires; null if it never does, undefined if it is missing. */
  expiresIn(key: string, options?: ReadOptions): Promise<Millis | null | undefined> {
    return this.reading((at) => at.expiresIn(key), options);
  }

  /**
   * Iterates over the keys that begin with `prefix`, in byte order: globally with placement `range`, else
   * within each shard. A key that exists throughout is returned exactly once; one created or deleted
   * meanwhile may or may not be. Keys are fetched in pages.
   */
  keys(options: ScanOptions = {}): AsyncGenerator<string, void, undefined> {
    return scanned(options, (page) => this.keyPage(page).then(({ keys, cursor }) => [keys, cursor]));
  }

  /** Returns one page of `keys`, and a cursor for the next that stays valid across clients and failovers. */
  async keyPage(options: PageOptions = {}): Promise<KeyPage> {
    checkOptions(options, PAGE_OPTIONS, READ_OPTIONS);
    return this.overShards(options, () => this.#keyPage(options));
  }

  async #keyPage(options: PageOptions): Promise<KeyPage> {
    if (keyOrderOf(this.info) === undefined && !asksForOrder(options))
      return readPage(this.#caller, this.#operations.names, this.#type, this.shards, options);
    const { entries, cursor } = await this.orderedPage(options);
    return { keys: entries.map(([key]) => key), cursor };
  }

  protected async orderedPage<T>(
    options: PageOptions,
    decode?: (value: Uint8Array) => T,
  ): Promise<EntryPage<T>> {
    checkOptions(options, PAGE_OPTIONS, READ_OPTIONS);
    if (keyOrderOf(this.info) === undefined)
      throw new KvorumError(
        "contradiction",
        `The keys of "${this.name}" are in no order: this needs placement range.`,
      );
    return readOrderedPage(this.#caller, this.#operations.names, this.#type, options, decode);
  }

  /**
   * Counts the keys by summing the shards' counts, read one after another. Recently expired keys may be
   * included.
   */
  async count(options?: ReadOptions): Promise<number> {
    checkOptions(options, READ_OPTIONS);
    const counts = await this.overShards(options, () =>
      Promise.all(
        this.shards.map(({ group }) =>
          this.#caller.read(
            { kind: "group", group },
            { kind: "command", name: ".dbsize", args: [] },
            options,
          ),
        ),
      ),
    );
    return counts.reduce((sum: number, count) => sum + numberOf(count), 0);
  }

  /**
   * Runs several operations atomically. Their keys must be in one shard (give them a common `{tag}`) or be
   * placed by range, else a definite `cross-shard`. If one operation is refused (for a key of another type,
   * say), the others are still applied, and a `BatchError` (`batch-partly-refused`) has all results. If all
   * are refused, the first one's error is thrown.
   *
   * With `ifVersions`, the batch runs only if these keys still have these versions (null: are absent);
   * otherwise the result is null.
   */
  batch<const Batch extends readonly Operation<unknown>[]>(
    operations: (at: Ops) => Batch,
  ): Promise<BatchResults<Batch>>;
  batch<const Batch extends readonly Operation<unknown>[]>(
    operations: (at: Ops) => Batch,
    options: WriteOptions & Choices & { readonly ifVersions?: never },
  ): Promise<BatchResults<Batch>>;
  batch<const Batch extends readonly Operation<unknown>[]>(
    operations: (at: Ops) => Batch,
    options: ConditionalWriteOptions & Choices & BatchOptions,
  ): Promise<BatchResults<Batch> | null>;
  async batch<const Batch extends readonly Operation<unknown>[]>(
    build: (at: Ops) => Batch,
    { ifVersions, ...options }: WriteOptions & Partial<BatchOptions> = {},
  ): Promise<BatchResults<Batch> | null> {
    checkOptions(options, BATCH_OPTIONS, KEY_WRITE_OPTIONS);
    const operations = build(this.#operations);
    for (const operation of operations) operation.checkAsPart();
    if (operations.length === 0) return batchResults(operations, []);
    const watched = ifVersions
      ? await watchedBy(this.#caller, this.#operations.names, ifVersions, options)
      : [];
    if (watched === null) return null;
    // Keys of several groups may share a shard here, and not in a larger cluster.
    if (
      this.info?.hasKeyGroups &&
      new Set([...operations, ...watched].map(({ key }) => keyGroupOf(key))).size > 1
    ) {
      // Nodes do not announce that a keyspace has lost its key groups.
      this.#caller.driver.transport.refresh();
      throw new KvorumError("cross-shard");
    }
    const kind = watched.length > 0 ? "conditional" : "plain";
    const replies = await this.transact(operations, watched, kind, options);
    return replies === null ? null : batchResults(operations, replies);
  }

  protected watching<T>(decode: (value: Uint8Array) => T, options: WatchOptions = {}): Watch<T> {
    checkOptions(options, WATCH_OPTIONS);
    const placement = this.info === undefined ? null : this.#placement();
    const relocate = async (): Promise<Placement> => {
      await this.#updateTopology();
      return this.#placement();
    };
    const get = (key: Uint8Array): Promise<Reply> =>
      this.#caller.read(
        { kind: "keys", keyspace: this.name, keys: [key] },
        { kind: "command", name: "get", args: [key] },
        { consistency: "linearizable" },
      );
    const values = { decode, get: decode === notAString ? null : get };
    return new Watch(this.#caller.driver, this.#operations.names, placement, values, options, relocate);
  }

  #placement(): Placement {
    const { info } = this;
    if (info !== undefined && !hasRevisions(info.replication))
      throw new KvorumError("contradiction", noWatching(info));
    const { shards } = this;
    const present = async (): Promise<number[]> =>
      arrayOf(
        await this.#caller.read(
          { kind: "group", group: shards[0]!.group },
          { kind: "command", name: ".range-revisions", args: [] },
        ),
      ).map(numberOf);
    return { shards, layout: info?.layout, present: info?.layout && present };
  }

  /**
   * Runs a read that depends on the list of shards, which goes stale if the keyspace is recreated or
   * restored.
   */
  protected async overShards<R>(options: ReadOptions | undefined, read: () => Promise<R>): Promise<R> {
    try {
      if (this.info !== undefined) return await read();
    } catch (error) {
      if (!(error instanceof KvorumError) || error.code !== "wrong-shard") throw error;
    }
    await this.#updateTopology(options);
    return read();
  }

  /** Uses a call by key, which is retried until the topology is current. Rejects with `unknown-keyspace`. */
  async #updateTopology({ timeout, signal }: ReadOptions = {}): Promise<void> {
    const keys = [this.#operations.names.inside("-")];
    await this.#caller.read(
      { kind: "keys", keyspace: this.name, keys },
      { kind: "command", name: "exists", args: keys },
      definedOf({ timeout, signal }),
    );
  }

  protected reading<R>(make: (at: Ops) => Operation<R>, options?: ReadOptions): Promise<R> {
    return this.#single(make, options, READ_OPTIONS, (target, command) =>
      this.#caller.read(target, command, options),
    );
  }

  protected writing<R>(
    make: (at: Ops) => Operation<R>,
    options?: WriteOptions,
    kind: WriteKind = "plain",
  ): Promise<R> {
    const rerun = currentRerun();
    return this.#single(make, options, WRITE_OPTIONS, (target, command) =>
      this.#caller.writeOnce(target, command, kind, options, rerun),
    );
  }

  /** Sends synchronously unless a schema is asynchronous, so that calls leave in the order they were made. */
  #single<R>(
    make: (at: Ops) => Operation<R>,
    options: object | undefined,
    known: AnyOptionNames,
    send: (target: Target, command: ClientOperation) => Promise<Reply>,
  ): Promise<R> {
    try {
      const operation = make(this.#operations);
      if (options) checkOptions(options, operation.known, operation.stores ? KEY_WRITE_OPTIONS : known);
      const { key, name, rest, decode } = operation;
      const target: Target = { kind: "keys", keyspace: this.name, keys: [key] };
      const sent =
        rest instanceof Promise
          ? rest.then((args) => send(target, { kind: "command", name, args: [key, ...args] }))
          : send(target, { kind: "command", name, args: [key, ...rest] });
      return sent.then(decode);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Returns null if a watched key has another version. */
  protected async transact(
    operations: readonly Operation<unknown>[],
    watched: readonly WatchedKey[],
    kind: Exclude<WriteKind, "harmless">,
    options?: WriteOptions,
  ): Promise<readonly Reply[] | null> {
    const rerun = currentRerun();
    const calls = await commandsOf(operations);
    const keys = [...operations, ...watched].map(({ key }) => key);
    const isHarmless = operations.every(({ write }) => !write);
    const reply = await this.#caller.writeOnce(
      { kind: "keys", keyspace: this.name, keys },
      { kind: "transaction", watched, calls },
      isHarmless ? "harmless" : kind,
      options,
      rerun,
    );
    return reply instanceof NullArray ? null : arrayOf(reply);
  }

  protected get operations(): Ops {
    return this.#operations;
  }

  protected get caller(): Caller {
    return this.#caller;
  }

  /**
   * The shards, in order. Throws a definite `no-leader` while the topology lacks some, as when the keyspace
   * is being created or moved.
   */
  protected get shards(): readonly ShardInfo[] {
    const { info } = this;
    const shards = [...(info?.shardList ?? [])].sort((a, b) => a.shard - b.shard);
    if (info === undefined) throw new KvorumError("unknown-keyspace", `There is no keyspace "${this.name}".`);
    if (shards.length < info.shards)
      throw new KvorumError("no-leader", `"${this.name}" has ${shards.length} of its ${info.shards} shards.`);
    return shards;
  }

  protected get info(): KeyspaceInfo | undefined {
    return this.#caller.driver.keyspace(this.name);
  }
}
