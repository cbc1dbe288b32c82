/** What all keyspaces have in common, whatever type their data is of. */
import { hasRevisions } from "../../core/replications.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/machine.ts";
import { NullArray, type Reply } from "../../core/reply.ts";
import type { CommandName, ReadName, WriteName } from "../../api/command-ids.ts";
import type { WatchedKey } from "../../data/engine/contract.ts";
import { type KeyspaceInfo, type ShardInfo } from "../../node/api.ts";
import { InvalidValueError } from "../errors.ts";
import { type Args, commandsOf, Operation, word } from "../calls/operation.ts";
import {
  type ConditionalWriteOptions,
  NO_LIFETIME,
  READ_OPTIONS,
  type ReadOptions,
  WRITE_OPTIONS,
  type WriteOptions,
} from "../calls/options.ts";
import type { Caller, WriteKind } from "../calls/caller.ts";
import { noWatching } from "../calls/merging.ts";
import { arrayOf, isOne, numberOf } from "../calls/replies.ts";
import { type BatchOptions, type BatchResults, batchResults, watchedBy } from "./batch.ts";
import { type Placement, Watch, WATCH_OPTIONS, type WatchOptions } from "../watch/watch.ts";
import type { Names } from "./names.ts";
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
import { type AnyOptionNames, checkOptions, type OptionNames } from "../calls/check-options.ts";

/** Operations that every type of data has. */
export class KeyOperations {
  readonly names: Names;

  constructor(names: Names) {
    this.names = names;
  }

  exists(key: string): Operation<boolean> {
    return this.read("exists", key, [], isOne);
  }

  clear(key: string): Operation<boolean> {
    return this.write("del", key, [], isOne);
  }

  expire(key: string, after: Millis): Operation<boolean> {
    return this.write("pexpire", key, [word(wholeMillis(after))], isOne);
  }

  persist(key: string): Operation<boolean> {
    return this.write("persist", key, [], isOne);
  }

  expiresIn(key: string): Operation<Millis | null | undefined> {
    return this.read("pttl", key, [], (reply) => {
      const left = numberOf(reply);
      if (left >= 0) return left;
      return left === -1 ? null : undefined;
    });
  }

  protected read<R>(
    name: ReadName,
    key: string,
    rest: Args | Promise<Args>,
    decode: (reply: Reply) => R,
  ): Operation<R> {
    return new Operation("read", name, this.names.inside(key), rest, decode);
  }

  protected write<R>(
    name: WriteName,
    key: string,
    rest: Args | Promise<Args>,
    decode: (reply: Reply) => R,
  ): Operation<R> {
    return new Operation("write", name, this.names.inside(key), rest, decode);
  }
}

/** Those of them that transactions have. */
export const KEY_READS = ["exists", "expiresIn"] as const;
export const KEY_WRITES = ["expire", "persist"] as const;

/** Of a write that takes no lifetime. */
export const KEY_WRITE_OPTIONS = { ...WRITE_OPTIONS, ...NO_LIFETIME };

const BATCH_OPTIONS: OptionNames<BatchOptions> = { ifVersions: "versions watch" };

/** Milliseconds for Kvorum. Throws a definite `bad-request` for what is no duration. */
export function wholeMillis(duration: Millis): number {
  const whole = Math.ceil(duration);
  if (Number.isSafeInteger(whole) && whole > 0) return whole;
  throw new KvorumError(
    "bad-request",
    `${duration} is not a duration: give a number of milliseconds above 0.`,
  );
}

/** For watches of keyspaces whose values are collections: another client has put a string there. */
export function notAString(): never {
  throw new InvalidValueError([{ path: [], message: "The key holds another type." }]);
}

/** A string of the type of data that the keyspace holds, as `.scan` wants it. */
export type StoredType = "string" | "list" | "set" | "zset" | "stream" | "hash" | "lock" | "ledger";

/** `Choices`: what its writes can choose besides what all can. */
export abstract class Keyspace<Ops extends KeyOperations, Choices = unknown> {
  readonly #caller: Caller;
  readonly #operations: Ops;
  readonly #type: StoredType;

  constructor(caller: Caller, operations: Ops, type: StoredType) {
    this.#caller = caller;
    this.#operations = operations;
    this.#type = type;
  }

  /** As it is called in the catalog. */
  get name(): string {
    return this.#operations.names.keyspace;
  }

  /** Whether the key is there. */
  exists(key: string, options?: ReadOptions): Promise<boolean> {
    return this.reading((at) => at.exists(key), options);
  }

  /** The key expires after so many milliseconds of its shard's time. False: it is not there. */
  expire(key: string, after: Millis, options?: WriteOptions & Choices): Promise<boolean> {
    return this.writing((at) => at.expire(key, after), options);
  }

  /** The key does not expire any more. False: it is not there, or never would have. */
  persist(key: string, options?: WriteOptions & Choices): Promise<boolean> {
    return this.writing((at) => at.persist(key), options);
  }

  /** Milliseconds; null: never. Undefined: the key is not there. */
  expiresIn(key: string, options?: ReadOptions): Promise<Millis | null | undefined> {
    return this.reading((at) => at.expiresIn(key), options);
  }

  /**
   * All keys that begin with `prefix`, in byte order: with placement `range` all of them, else within each shard. A key that is there from the beginning to the end comes
   * exactly once; one that comes or goes meanwhile may or may not. Many keys are fetched at a time.
   */
  keys(options: ScanOptions = {}): AsyncGenerator<string, void, undefined> {
    return scanned(options, (page) => this.keyPage(page).then(({ keys, cursor }) => [keys, cursor]));
  }

  /** The same by hand: some keys, and the cursor to go on with, which stays good across clients and failovers. */
  async keyPage(options: PageOptions = {}): Promise<KeyPage> {
    checkOptions(options, PAGE_OPTIONS, READ_OPTIONS);
    return this.overShards(options, () => this.#keyPage(options));
  }

  async #keyPage(options: PageOptions): Promise<KeyPage> {
    if (this.info?.layout === undefined && !asksForOrder(options))
      return readPage(this.#caller, this.#operations.names, this.#type, this.shards, options);
    const { entries, cursor } = await this.orderedPage(options);
    return { keys: entries.map(([key]) => key), cursor };
  }

  protected async orderedPage<T>(
    options: PageOptions,
    decode?: (value: Uint8Array) => T,
  ): Promise<EntryPage<T>> {
    checkOptions(options, PAGE_OPTIONS, READ_OPTIONS);
    if (this.info?.layout === undefined)
      throw new KvorumError(
        "contradiction",
        `The keys of "${this.name}" are in no order: this needs placement range.`,
      );
    return readOrderedPage(this.#caller, this.#operations.names, this.#type, options, decode);
  }

  /** How many keys there are: each shard's own count, taken one after another. Keys that expired lately may still count. */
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
   * Several operations in one atomic step: nobody sees some of them without the others. Their keys must lie in one shard (give
   * them a common `{tag}`) or be placed by range, else a definite `cross-shard`. An operation that is refused (a key of another type, say) leaves the
   * others done: `batch-partly-refused`, a `BatchError` with all results; if all are refused, the first one's error.
   *
   * With `ifVersions`, nothing is done unless these keys still have these versions (null: are absent); the result is null then.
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
    const watched = await watchedBy(this.#caller, this.#operations.names, ifVersions, options);
    if (watched === null) return null;
    const kind = watched.length > 0 ? "conditional" : "plain";
    const replies = await this.transact(operations, watched, kind, options);
    return replies === null ? null : batchResults(operations, replies);
  }

  protected watching<T>(decode: (value: Uint8Array) => T, options: WatchOptions = {}): Watch<T> {
    checkOptions(options, WATCH_OPTIONS);
    const placement = this.info === undefined ? null : this.#placement();
    return new Watch(this.#caller.driver, this.#operations.names, placement, decode, options, async () => {
      await this.#updateTopology();
      return this.#placement();
    });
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
    return { shards, present: info?.layout && present };
  }

  /** For reads that go by the list of shards, which is outdated once the keyspace has been created anew or restored. */
  protected async overShards<R>(options: ReadOptions | undefined, read: () => Promise<R>): Promise<R> {
    try {
      if (this.info !== undefined) return await read();
    } catch (error) {
      if (!(error instanceof KvorumError) || error.code !== "wrong-shard") throw error;
    }
    await this.#updateTopology(options);
    return read();
  }

  /** A call by key is repeated until the topology fits the cluster. Rejects with `unknown-keyspace`. */
  async #updateTopology({ timeout, signal }: ReadOptions = {}): Promise<void> {
    const keys = [this.#operations.names.inside("-")];
    await this.#caller.read(
      { kind: "keys", keyspace: this.name, keys },
      { kind: "command", name: "exists", args: keys },
      { ...(timeout !== undefined && { timeout }), ...(signal !== undefined && { signal }) },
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
    return this.#single(make, options, WRITE_OPTIONS, (target, command) =>
      this.#caller.write(target, command, kind, options),
    );
  }

  /** What is not waiting for a schema is sent before this returns: calls leave in the order in which they are made. */
  #single<R>(
    make: (at: Ops) => Operation<R>,
    options: object | undefined,
    known: AnyOptionNames,
    send: (target: KeyTarget, command: Command) => Promise<Reply>,
  ): Promise<R> {
    try {
      const operation = make(this.#operations);
      if (options) checkOptions(options, operation.known, operation.stores ? KEY_WRITE_OPTIONS : known);
      const { key, name, rest, decode } = operation;
      const target: KeyTarget = { kind: "keys", keyspace: this.name, keys: [key] };
      const sent =
        rest instanceof Promise
          ? rest.then((args) => send(target, { kind: "command", name, args: [key, ...args] }))
          : send(target, { kind: "command", name, args: [key, ...rest] });
      return sent.then(decode);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Null: a watched key has another version. */
  protected async transact(
    operations: readonly Operation<unknown>[],
    watched: readonly WatchedKey[],
    kind: Exclude<WriteKind, "harmless">,
    options?: WriteOptions,
  ): Promise<readonly Reply[] | null> {
    const calls = await commandsOf(operations);
    const keys = [...operations, ...watched].map(({ key }) => key);
    const isHarmless = operations.every(({ write }) => !write);
    const reply = await this.#caller.write(
      { kind: "keys", keyspace: this.name, keys },
      { kind: "transaction", watched, calls },
      isHarmless ? "harmless" : kind,
      options,
    );
    return reply instanceof NullArray ? null : arrayOf(reply);
  }

  protected get operations(): Ops {
    return this.#operations;
  }

  protected get caller(): Caller {
    return this.#caller;
  }

  /** In order. Definite `no-leader` while some are missing in the topology: the keyspace is being made, or moved. */
  protected get shards(): readonly ShardInfo[] {
    const { info } = this;
    const shards = [...(info?.shardList ?? [])].sort((a, b) => a.shard - b.shard);
    if (info === undefined) throw new KvorumError("unknown-keyspace", `There is no keyspace "${this.name}".`);
    if (shards.length < info.shards)
      throw new KvorumError("no-leader", `"${this.name}" has ${shards.length} of its ${info.shards} shards.`);
    return shards;
  }

  protected get info(): KeyspaceInfo | undefined {
    return this.#caller.driver.topology?.keyspaces.find(({ name }) => name === this.name);
  }
}

interface KeyTarget {
  readonly kind: "keys";
  readonly keyspace: string;
  readonly keys: readonly Uint8Array[];
}

interface Command {
  readonly kind: "command";
  readonly name: CommandName;
  readonly args: Args;
}
