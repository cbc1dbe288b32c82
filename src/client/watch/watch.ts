/** The changes of a keyspace as a resumable async iterator with a bounded buffer. */
import type { ShardInfo } from "../../api/keyspaces.ts";
import { bytesOrNull } from "../../api/types/replies.ts";
import type { WatchedChange, WatchEvent } from "../../api/watch.ts";
import { reasonOfWatchEnd } from "../../core/reasons.ts";
import { KvorumError } from "../../core/errors.ts";
import { following, type Layout } from "../../core/placement/layout.ts";
import { MERGED_REVISIONS } from "../../core/replication/crossings.ts";
import type { Reply } from "../../core/reply.ts";
import { abortError, type AbortSignalLike, onAbort } from "../calls/abort-signal.ts";
import type { OptionNames } from "../calls/check-options.ts";
import { BOUNDS } from "../calls/options.ts";
import type { ClientDriver } from "../driver.ts";
import { closedError, CompactedError, invalidValue, InvalidValueError } from "../errors.ts";
import type { Names } from "../schema/names.ts";
import { logError, notify } from "../user-code.ts";
import {
  clusterTagFor,
  decodeRevision,
  encodeRevision,
  hasMoreShards,
  isOfAnotherCluster,
} from "./revision.ts";
import { ShardWatch } from "./shard-watch.ts";
import type { LiveStatus } from "./status.ts";
import { isTransient } from "./waiting.ts";

export interface WatchOptions {
  /** Only keys with this prefix. Flushes are always reported. */
  readonly prefix?: string;
  /** A `revision` of an earlier watch with the same prefix: changes begin after it. Default: the present. */
  readonly from?: string;
  /**
   * Ends the watch with `no-leader` once all reachable nodes have been cut off from a shard for about ten
   * seconds. Default: waits until one serves again, and misses nothing.
   */
  readonly requireLeader?: boolean;
  /** Ends the watch: a definite `aborted`. */
  readonly signal?: AbortSignalLike;
  /**
   * Approximate limit on buffered changes, in bytes; beyond it the cluster is asked to pause. A reader that
   * falls behind the cluster's retained history gets `compacted`. Default 1 MiB.
   */
  readonly bufferBytes?: number;
}

export const WATCH_OPTIONS: OptionNames<WatchOptions> = {
  prefix: "match pattern startsWith key",
  from: "revision since after startRevision",
  requireLeader: "",
  signal: BOUNDS.signal,
  bufferBytes: "bufferSize",
};

export type Change<T> =
  | {
      readonly kind: "set";
      readonly key: string;
      /** The new value. Undefined only for collections, and with `invalid`. */
      readonly value: T | undefined;
      /** Set if another client wrote a value that this keyspace cannot decode, or a key that is not text. */
      readonly invalid?: InvalidValueError;
      /**
       * The value had over 64 KiB, so the watch has read the key, and may show a later change early. If the key was gone
       * by then, the change is a `delete`.
       */
      readonly reread?: true;
    }
  /** `expire`: the key's time to live ran out. */
  | {
      readonly kind: "delete" | "expire";
      readonly key: string;
      readonly invalid?: InvalidValueError;
      readonly reread?: true;
    }
  /** Every key of the shard with this number is gone. */
  | { readonly kind: "flush"; readonly shard: number };

interface Values<T> {
  readonly decode: (value: Uint8Array) => T;
  /** Reads a value that was too large for its change. Null for collections, whose changes carry none. */
  readonly get: ((key: Uint8Array) => Promise<Reply>) | null;
}

interface Waiting<T> {
  change: Change<T>;
  /** The key whose value has to be read before the change is delivered. */
  unread: Uint8Array | null;
  readonly shard: number;
  /** The shard's position once this change is consumed; null if more changes of the same event follow. */
  readonly position: number | null;
  readonly bytes: number;
}

interface Waiter<Value> {
  readonly resolve: (value: Value) => void;
  readonly reject: (error: KvorumError) => void;
}

/**
 * Returns mutually consistent start revisions. Where keys move, shards cannot each start at their own current
 * one.
 */
type Present = () => Promise<readonly number[]>;

export interface Placement {
  readonly shards: readonly ShardInfo[];
  readonly layout?: Layout | undefined;
  readonly present: Present | undefined;
}

type Step<T> = IteratorResult<Change<T>, undefined>;

const DEFAULT_BUFFER_BYTES = 1024 * 1024;
/** Bytes charged per change, besides key and value. */
const CHANGE_BYTES = 128;
const RETRY_MS = 100;
const DONE = { done: true, value: undefined } as const;

/**
 * A watch of a keyspace. Each shard's changes arrive in order and exactly once, across failovers. There is no
 * order between shards, except for a key that moves. The watch begins with the first `next` (of `for await`)
 * or `started`, and reconnects until a signal, `return` or the client's `close` ends it. It ends with
 * `compacted` if another cluster answers.
 */
export class Watch<T> implements AsyncIterableIterator<Change<T>, undefined, undefined> {
  readonly #driver: ClientDriver;
  readonly #names: Names;
  #shards: readonly ShardInfo[] = [];
  readonly #options: WatchOptions;
  #present: Present | undefined;
  /** Fetches the keyspace's current shards. */
  readonly #relocate: () => Promise<Placement>;
  /** It switches to a keyspace that has replaced its original one at most once. */
  #hasRelocated = false;
  readonly #values: Values<T>;
  #isReading = false;
  #watches: readonly ShardWatch[] = [];
  /** Per shard: the number of buffered changes, and the position that has been consumed. */
  #waiting: number[] = [];
  #taken: (number | null)[] = [];
  readonly #buffer: Waiting<T>[] = [];
  /** The cluster of these positions; undefined for a keyspace in etcd. */
  #cluster: number | undefined;
  /**
   * Set if `from` belongs to another cluster, or was merged for a client before 0.4.0. The watch then only
   * fetches the current revision for its error.
   */
  #isForeign = false;
  #bytes = 0;
  #notStarted = 0;
  #state: "new" | "open" | "over" = "new";
  /** Thrown once, after the buffered changes. */
  #error: KvorumError | null = null;
  readonly #nexts: Waiter<Step<T>>[] = [];
  #starters: Waiter<string>[] = [];
  #status: LiveStatus = "connecting";
  readonly #statusListeners = new Set<(status: LiveStatus) => void>();
  #release: () => void = () => undefined;

  /**
   * `placement` comes from the client's topology, and is null if that lacks the keyspace. `relocate` asks the
   * cluster, for a keyspace created or restored since. Throws a definite `bad-request` if `from` belongs to
   * another keyspace.
   */
  constructor(
    driver: ClientDriver,
    names: Names,
    placement: Placement | null,
    values: Values<T>,
    options: WatchOptions,
    relocate: () => Promise<Placement>,
  ) {
    this.#driver = driver;
    this.#names = names;
    this.#values = values;
    this.#options = options;
    this.#relocate = relocate;
    const isOutdated = placement !== null && hasMoreShards(placement.shards, options.from ?? "");
    if (placement !== null && !isOutdated) this.#place(placement);
  }

  #place(placement: Placement): void {
    const { shards, layout, present } = placement;
    const options = this.#options;
    this.#cluster = clusterTagFor(this.#driver.topology, shards);
    this.#isForeign = options.from !== undefined && isOfAnotherCluster(options.from, this.#cluster);
    const given =
      options.from === undefined || this.#isForeign
        ? null
        : decodeRevision(shards, options.from, layout?.homes);
    // The merged revisions that clients before 0.4.0 have stored say nothing of single shards.
    this.#isForeign ||= given?.some((position) => position >= MERGED_REVISIONS) === true;
    const from = this.#isForeign ? null : given;
    this.#present = from === null ? present : undefined;
    this.#taken = shards.map((_, i) => from?.[i] ?? null);
    this.#waiting = shards.map(() => 0);
    this.#follow(placement, this.#taken);
  }

  #follow({ shards, layout }: Placement, from: readonly (number | null)[]): void {
    const [driver, names, options] = [this.#driver, this.#names, this.#options];
    const known = following({ shardList: shards, ...(layout && { layout }) });
    this.#shards = shards;
    this.#notStarted = shards.length;
    const prefix = names.inside(options.prefix ?? "", "A prefix");
    this.#watches = shards.map(
      (shard, i) =>
        new ShardWatch(
          driver,
          { group: shard.group, following: known, requireLeader: options.requireLeader ?? false },
          prefix,
          from[i]!,
          {
            onStart: () => this.#onStart(i),
            onStatus: () => this.#onShardStatus(),
            onEvents: (events) => this.#onEvents(i, events),
            positionOf: (group) =>
              this.#watches[shards.findIndex((other) => other.group === group)]?.position ?? 0,
            onFailed: (error, resumeFrom) => this.#onFailed(i, error, resumeFrom),
          },
        ),
    );
  }

  /**
   * The revision up to which all changes were consumed, for `from` of a later watch; undefined before the
   * start. The changes of an atomic batch share a revision, which advances with the last of them.
   */
  get revision(): string | undefined {
    if (this.#isForeign || this.#shards.length === 0) return this.#options.from;
    return this.#encode(
      this.#watches.map(({ position }, i) => (this.#waiting[i] === 0 ? position : this.#taken[i]!)),
    );
  }

  /** `live` while the changes of every shard are arriving. */
  get status(): LiveStatus {
    return this.#status;
  }

  /** Calls `listener` whenever `status` has changed. Returns the function that ends it. */
  readonly onStatus = (listener: (status: LiveStatus) => void): (() => void) => {
    this.#statusListeners.add(listener);
    return () => void this.#statusListeners.delete(listener);
  };

  #onShardStatus(): void {
    if (this.#watches.some(({ status }) => status === "offline")) this.#become("offline");
    else if (this.#watches.every(({ status }) => status === "live")) this.#become("live");
  }

  #become(status: LiveStatus): void {
    if (status === this.#status || this.#status === "closed") return;
    this.#status = status;
    // Later, so that a listener that ends the watch does not interrupt it halfway.
    for (const listener of this.#statusListeners)
      queueMicrotask(() => notify(() => listener(status), logError));
  }

  #encode(positions: readonly (number | null)[]): string | undefined {
    const areKnown = positions.every((position) => position !== null);
    return areKnown ? encodeRevision(this.#shards, positions, this.#cluster) : undefined;
  }

  /**
   * Starts the watch, and resolves to the revision after which every change is delivered. Reading the current
   * state after this, and then the changes, misses nothing.
   */
  started(): Promise<string> {
    this.#begin();
    return new Promise((resolve, reject) => {
      const { revision } = this;
      if (this.#state === "over") reject(this.#error ?? new KvorumError("aborted", "The watch is over."));
      else if (this.#shards.length > 0 && this.#notStarted === 0 && revision !== undefined) resolve(revision);
      else this.#starters.push({ resolve, reject });
    });
  }

  next(): Promise<Step<T>> {
    this.#begin();
    return new Promise((resolve, reject) => {
      this.#nexts.push({ resolve, reject });
      this.#serve();
    });
  }

  return(): Promise<Step<T>> {
    this.#end(null);
    return Promise.resolve(DONE);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  #begin(): void {
    if (this.#state !== "new") return;
    const { signal } = this.#options;
    if (this.#driver.closed) this.#end(closedError());
    else if (signal?.aborted === true) this.#end(abortError(signal));
    else {
      this.#state = "open";
      const unlisten = onAbort(signal, () => this.#end(abortError(signal!)));
      const stop = this.#driver.onClose(() => this.#end(closedError()));
      const stopFollowing = this.#driver.onTopology((topology) =>
        this.#onCluster(clusterTagFor(topology, this.#shards)),
      );
      this.#release = () => {
        stop();
        stopFollowing();
        unlisten();
      };
      if (this.#shards.length > 0) this.#onCluster(clusterTagFor(this.#driver.topology, this.#shards));
      else void this.#startAnew();
      if (this.#state === "open" && this.#shards.length > 0) void this.#startShards();
    }
  }

  /** A watch without a position can switch to a keyspace that has replaced its original one. */
  get #mayStartAnew(): boolean {
    return this.#isUntouched && !this.#hasRelocated;
  }

  get #isUntouched(): boolean {
    return this.#taken.every((position) => position === null) && this.#options.from === undefined;
  }

  async #startAnew(): Promise<void> {
    this.#hasRelocated = true;
    for (const watch of this.#watches) watch.close();
    this.#shards = [];
    this.#watches = [];
    let placement = await this.#relocated();
    if (placement !== null && hasMoreShards(placement.shards, this.#options.from ?? ""))
      placement = await this.#refreshed();
    if (placement === null) return;
    try {
      this.#place(placement);
    } catch (error) {
      if (!(error instanceof KvorumError)) throw error;
      return this.#end(error);
    }
    await this.#startShards();
  }

  /** Goes on where it was, and in the shards that resharding has added from their beginning. */
  async #followNewShards(): Promise<void> {
    const before = this.#watches;
    for (const watch of before) watch.close();
    const placement = await this.#refreshed();
    // It may have started anew meanwhile, in another cluster.
    if (placement === null || before !== this.#watches) return;
    const { shards } = placement;
    if (this.#isUntouched) this.#place(placement);
    else if (shards[0]!.group !== this.#shards[0]!.group)
      return this.#end(new KvorumError("unknown-keyspace"));
    // A node that lags may have told of fewer shards.
    else if (shards.length < before.length) return this.#followNewShards();
    else {
      this.#present = undefined;
      this.#taken = shards.map((_, i) => (i < before.length ? this.#taken[i]! : 0));
      this.#waiting = shards.map((_, i) => this.#waiting[i] ?? 0);
      this.#follow(
        placement,
        shards.map((_, i) => (i < before.length ? before[i]!.position : 0)),
      );
      if (this.#bytes > this.#limit) for (const watch of this.#watches) watch.pause();
    }
    await this.#startShards();
  }

  /** The shards by a topology that was asked for now. Null: the watch is over. */
  async #refreshed(): Promise<Placement | null> {
    this.#driver.transport.refresh();
    await this.#driver.sleep(RETRY_MS);
    return this.#relocated();
  }

  /** Null: the watch is over. */
  async #relocated(): Promise<Placement | null> {
    while (this.#state === "open") {
      try {
        const placement = await this.#relocate();
        return this.#state === "open" ? placement : null;
      } catch (error) {
        if (!(error instanceof KvorumError)) throw error;
        if (isTransient(error)) {
          this.#become("offline");
          await this.#driver.sleep(RETRY_MS);
        } else this.#end(error);
      }
    }
    return null;
  }

  #onCluster(cluster: number | undefined): void {
    if (this.#shards.length === 0) return;
    this.#cluster ??= cluster;
    if (cluster === undefined || cluster === this.#cluster) return;
    if (this.#mayStartAnew) return void this.#startAnew();
    this.#stop(
      new CompactedError("Another cluster has taken the place of the one that was watched.", undefined),
    );
    this.#serve();
  }

  async #startShards(): Promise<void> {
    const watches = this.#watches;
    const isCurrent = (): boolean => this.#state === "open" && watches === this.#watches;
    try {
      const from = this.#present && (await this.#present());
      for (const [i, watch] of watches.entries()) if (isCurrent()) watch.start(from?.[i]);
    } catch (error) {
      if (!(error instanceof KvorumError)) throw error;
      if (!isCurrent()) return;
      if (error.code === "wrong-shard" && this.#mayStartAnew) await this.#startAnew();
      else if (isTransient(error)) {
        this.#become("offline");
        this.#driver.clock.setTimer(RETRY_MS, () => void (isCurrent() && this.#startShards()));
      } else this.#end(error);
    }
  }

  #onStart(shard: number): void {
    this.#taken[shard] ??= this.#watches[shard]!.position;
    if (--this.#notStarted > 0) return;
    if (this.#isForeign) {
      const present = this.#encode(this.#watches.map(({ position }) => position));
      this.#end(
        new CompactedError(
          `"${this.#options.from}" is a revision of another cluster, or of an older client.`,
          present,
        ),
      );
      return;
    }
    const { revision } = this;
    for (const { resolve } of this.#starters) resolve(revision!);
    this.#starters = [];
  }

  #onEvents(shard: number, events: readonly WatchEvent[]): void {
    if (this.#isForeign) return;
    for (const { revision, changes } of events) {
      for (const [i, change] of changes.entries()) {
        const bytes = CHANGE_BYTES + (change.kind === "flush" ? 0 : change.key.length) + valueBytes(change);
        this.#bytes += bytes;
        this.#waiting[shard]!++;
        const position = i === changes.length - 1 ? revision : null;
        const unread = change.kind === "set" && change.value === null && this.#values.get ? change.key : null;
        this.#buffer.push({ change: this.#outside(shard, change), unread, shard, position, bytes });
      }
    }
    if (this.#bytes > this.#limit) for (const watch of this.#watches) watch.pause();
    this.#serve();
  }

  #onFailed(shard: number, error: KvorumError, resumeFrom: number | null): void {
    if (error.code === "unknown-keyspace" && this.#mayStartAnew) return void this.#startAnew();
    if (reasonOfWatchEnd(error.code, error.message) === "resharded") return void this.#followNewShards();
    let told = error;
    if (error.code === "compacted") {
      const positions = this.#watches.map(({ position }, i) => (i === shard ? resumeFrom : position));
      told = new CompactedError(error.message, this.#encode(positions));
    }
    this.#stop(told);
    this.#serve();
  }

  get #limit(): number {
    return this.#options.bufferBytes ?? DEFAULT_BUFFER_BYTES;
  }

  /** Delivers buffered changes to waiting readers. */
  #serve(): void {
    while (this.#nexts.length > 0) {
      if (this.#buffer[0]?.unread) {
        if (!this.#isReading) void this.#read(this.#buffer[0]);
        break;
      }
      const waiting = this.#buffer.shift();
      if (waiting !== undefined) {
        this.#bytes -= waiting.bytes;
        this.#waiting[waiting.shard]!--;
        if (waiting.position !== null) this.#taken[waiting.shard] = waiting.position;
        this.#nexts.shift()!.resolve({ done: false, value: waiting.change });
      } else if (this.#state === "over") {
        const error = this.#error;
        this.#error = null;
        if (error === null) this.#nexts.shift()!.resolve(DONE);
        else this.#nexts.shift()!.reject(error);
      } else break;
    }
    if (this.#state === "open" && this.#bytes <= this.#limit / 2)
      for (const watch of this.#watches) watch.resume();
  }

  /** Only for a change that a reader is waiting for, so that large values do not pile up. */
  async #read(waiting: Waiting<T>): Promise<void> {
    const key = waiting.unread!;
    this.#isReading = true;
    try {
      const value = bytesOrNull(await this.#values.get!(key));
      waiting.change = {
        ...this.#outside(waiting.shard, { kind: value ? "set" : "delete", key, value }),
        reread: true,
      } as Change<T>;
      waiting.unread = null;
    } catch (error) {
      if (!(error instanceof KvorumError)) throw error;
      if (error.code === "wrong-type") {
        Object.assign(waiting.change, { invalid: invalidValue(error.message) });
        waiting.unread = null;
      } else if (isTransient(error) && this.#state === "open") await this.#driver.sleep(RETRY_MS);
      else {
        // `revision` stays before this change, so a later watch begins with it.
        this.#buffer.length = 0;
        this.#stop(error);
      }
    }
    this.#isReading = false;
    this.#serve();
  }

  /** Ends the watch at once, dropping buffered changes. */
  #end(error: KvorumError | null): void {
    if (this.#state === "over") return;
    this.#buffer.length = 0;
    this.#stop(error);
    this.#serve();
  }

  #stop(error: KvorumError | null): void {
    if (this.#state === "over") return;
    this.#state = "over";
    this.#error = error;
    this.#become("closed");
    this.#release();
    for (const watch of this.#watches) watch.close();
    const starters = this.#starters;
    this.#starters = [];
    for (const { reject } of starters) reject(error ?? new KvorumError("aborted", "The watch is over."));
  }

  #outside(shard: number, change: WatchedChange): Change<T> {
    if (change.kind === "flush") return { kind: "flush", shard };
    // Report invalid data as a change and continue: an error would recur on every resume.
    const key = attempted(() => this.#names.outside(change.key));
    if (key instanceof InvalidValueError) {
      const similar = { key: this.#names.similar(change.key), invalid: key };
      return change.kind === "set"
        ? { kind: "set", value: undefined, ...similar }
        : { kind: change.kind, ...similar };
    }
    if (change.kind !== "set") return { kind: change.kind, key };
    const stored = change.value;
    const value = stored === null ? undefined : attempted(() => this.#values.decode(stored));
    return value instanceof InvalidValueError
      ? { kind: "set", key, value: undefined, invalid: value }
      : { kind: "set", key, value };
  }
}

function attempted<R>(run: () => R): R | InvalidValueError {
  try {
    return run();
  } catch (error) {
    if (error instanceof InvalidValueError) return error;
    throw error;
  }
}

const valueBytes = (change: WatchedChange): number =>
  change.kind === "set" && change.value !== null ? change.value.length : 0;
