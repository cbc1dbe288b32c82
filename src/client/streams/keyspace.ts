/** A keyspace with a stream for each key. */
import * as streamCalls from "../../api/types/stream/calls.ts";
import type { PendingEntry, StreamGroup } from "../../api/types/stream/replies.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Caller } from "../calls/caller.ts";
import { checkOptions, type OptionNames } from "../calls/check-options.ts";
import {
  BOUNDS,
  type Bounds,
  READ_OPTIONS,
  type ReadOptions,
  WRITE_OPTIONS,
  type WriteOptions,
} from "../calls/options.ts";
import { KEY_READS, KEY_WRITES, Keyspace, notAString, wholeMillis } from "../keyspaces/keyspace.ts";
import type { Names } from "../schema/names.ts";
import { decodeText } from "../calls/utf8.ts";
import type { Values } from "../schema/values.ts";
import { type Scoped, scoped, type TransactionScope, WITHIN } from "../transactions/scope.ts";
import { waitFor } from "../watch/waiting.ts";
import type { Watch, WatchOptions } from "../watch/watch.ts";
import {
  type AppendOptions,
  type Claimed,
  DEFAULT_LIMIT,
  type GroupMember,
  MEMBER,
  memberOf,
  type Retention,
  type StreamClaim,
  type StreamEntry,
  StreamOperations,
  type StreamQuery,
  type StreamRange,
} from "./operations.ts";
import { currentRerun } from "../calls/rerun.ts";

/** The reads available in transactions. */
const READS = [...KEY_READS, "size", "range", "pending"] as const;
const WRITES = [...KEY_WRITES, "append", "remove", "trim", "ack", "clear"] as const;

export interface StreamStart {
  /** An id, or `"now"` for new entries only. Default: from the oldest entry on. */
  readonly after?: string;
}

export interface FollowOptions extends StreamStart, Bounds {
  /** Entries that are fetched at a time. Default 100. */
  readonly pageSize?: number;
}

export interface StreamTake extends GroupMember, Bounds {
  /** How long to wait for an entry; may be `Infinity`. `timeout` bounds each attempt. Default 0. */
  readonly wait?: Millis;
}

const START: OptionNames<StreamStart> = { after: "from start since id" };
const FOLLOW: OptionNames<FollowOptions> = { ...START, ...BOUNDS, pageSize: "count batchSize" };
const TAKE: OptionNames<StreamTake> = { ...MEMBER, ...BOUNDS, wait: "block blocking" };

const found = <T>(entries: T[]) => (entries.length > 0 ? { value: entries } : { retryAfter: null });

function atATime(count = DEFAULT_LIMIT): number {
  if (Number.isSafeInteger(count) && count > 0) return count;
  throw new KvorumError("bad-request", `${count} is not a number of entries: give a whole number above 0.`);
}

export class StreamKeyspace<In, Out = In, Choices = unknown> extends Keyspace<
  StreamOperations<In, Out>,
  Choices
> {
  constructor(caller: Caller, names: Names, values: Values<In, Out>) {
    super(caller, new StreamOperations(names, values), "stream");
  }

  [WITHIN](
    scope: TransactionScope,
  ): Scoped<StreamOperations<In, Out>, (typeof READS)[number], (typeof WRITES)[number]> {
    return scoped(this.operations, scope, READS, WRITES);
  }

  /** Appends an entry. Returns its id. Other clients see the value as its field `value`. */
  append(key: string, value: In, options?: AppendOptions & WriteOptions & Choices): Promise<string> {
    return this.writing((at) => at.append(key, value, options), options);
  }

  /** Removes entries, and returns how many existed. An emptied stream keeps its last id and its groups. */
  remove(key: string, ids: string | readonly string[], options?: WriteOptions & Choices): Promise<number> {
    return this.writing((at) => at.remove(key, ids), options);
  }

  /** Keeps the `keep` newest entries, or removes those `before` an id. Returns how many were removed. */
  trim(key: string, options: Retention & WriteOptions & Choices): Promise<number> {
    return this.writing((at) => at.trim(key, options), options);
  }

  /** Deletes the stream with its groups. Returns whether it existed. */
  clear(key: string, options?: WriteOptions & Choices): Promise<boolean> {
    return this.writing((at) => at.clear(key), options);
  }

  /** Returns the number of entries. */
  size(key: string, options?: ReadOptions): Promise<number> {
    return this.reading((at) => at.size(key), options);
  }

  /** Reads entries in order, atomically: at most a million and 64 MiB. */
  range(key: string, options?: StreamQuery & ReadOptions): Promise<StreamEntry<Out>[]> {
    return this.reading((at) => at.range(key, options), options);
  }

  /**
   * Yields every entry once and in order, unless it is removed first; then waits for more, across failovers.
   * Throws `aborted` if the signal aborts or the client closes.
   */
  async *follow(
    key: string,
    { after = "0", pageSize, ...bounds }: FollowOptions = {},
  ): AsyncGenerator<StreamEntry<Out>, void, undefined> {
    checkOptions(bounds, FOLLOW);
    const options = { ...bounds, consistency: "linearizable", limit: atATime(pageSize) } as const;
    const waiting = { key: this.operations.names.inside(key), signal: bounds.signal };
    let last = after;
    if (after === "now")
      last = (await this.range(key, { ...options, reverse: true, limit: 1 }))[0]?.id ?? "0";
    for (;;) {
      const query = { ...options, after: last };
      const entries = await waitFor<StreamEntry<Out>[]>(
        this.caller.driver,
        { ...waiting, line: `after ${last}` },
        () => this.range(key, query).then(found),
      );
      last = entries!.at(-1)!.id;
      yield* entries!;
    }
  }

  /**
   * Creates a consumer group, and the stream if needed. Returns false, changing nothing, if the group exists.
   */
  createGroup(key: string, group: string, options?: StreamStart & WriteOptions & Choices): Promise<boolean> {
    return this.writing(
      (at) => at.createGroup(key, group, options?.after).taking<StreamStart>(options ?? {}, START),
      options,
    );
  }

  /** Removes a consumer group. Returns whether it existed. The stream must exist. */
  removeGroup(key: string, group: string, options?: WriteOptions & Choices): Promise<boolean> {
    return this.writing((at) => at.removeGroup(key, group), options);
  }

  /** Removes a consumer. Returns the number of its pending entries, which can no longer be claimed. */
  removeConsumer(key: string, options: GroupMember & WriteOptions & Choices): Promise<number> {
    return this.writing((at) => at.removeConsumer(key, options), options);
  }

  /**
   * Takes entries not yet delivered to the group. They are pending until `ack`, and may be so after an
   * indefinite error.
   */
  async take(key: string, options: StreamTake & Choices): Promise<StreamEntry<Out>[]> {
    checkOptions(options, TAKE, WRITE_OPTIONS);
    const { group, limit, signal, wait = 0 } = options;
    const inside = this.operations.names.inside(key);
    const { name, args, decode } = streamCalls.take(inside, memberOf(options), atATime(limit));
    const once = (): Promise<StreamEntry<Out>[]> =>
      this.caller
        .writeOnce(this.#target(inside), { kind: "command", name, args }, "conditional", options)
        .then((reply) => this.operations.decoded(decode(reply)));
    if (wait === 0) return once();
    currentRerun()?.refuse("A take that waits", "Leave wait out");
    const waiting = {
      key: inside,
      line: `group ${group}`,
      timeout: wait === Infinity ? wait : wholeMillis(wait),
      signal,
    };
    const result = await waitFor<StreamEntry<Out>[] | KvorumError>(this.caller.driver, waiting, () =>
      once().then(found, (error: unknown) => {
        // Another attempt would hide that entries may be pending.
        if (error instanceof KvorumError && !error.definite) return { value: error };
        throw error;
      }),
    );
    if (result instanceof KvorumError) throw result;
    return result ?? [];
  }

  /** Acknowledges entries. Returns how many were pending. */
  ack(
    key: string,
    group: string,
    ids: string | readonly string[],
    options?: WriteOptions & Choices,
  ): Promise<number> {
    return this.writing((at) => at.ack(key, group, ids), options);
  }

  /**
   * Takes over entries pending for at least `idle`. One call examines ten times `limit` entries: continue
   * while it returns a cursor.
   */
  claim(key: string, options: StreamClaim & WriteOptions & Choices): Promise<Claimed<Out>> {
    return this.writing((at) => at.claim(key, options), options);
  }

  /** Lists the entries that were delivered to a group and not acknowledged. */
  pending(key: string, group: string, options?: StreamRange & ReadOptions): Promise<PendingEntry[]> {
    return this.reading((at) => at.pending(key, group, options), options);
  }

  /** Lists the consumer groups. The stream must exist. */
  async groups(key: string, options?: ReadOptions): Promise<StreamGroup[]> {
    checkOptions(options, READ_OPTIONS);
    const inside = this.operations.names.inside(key);
    const { name, args, decode } = streamCalls.groups(inside, decodeText);
    return decode(await this.caller.read(this.#target(inside), { kind: "command", name, args }, options));
  }

  /**
   * Watches for keys whose entries, groups or consumers change. Deliveries and acknowledgements do not count.
   */
  watch(options?: WatchOptions): Watch<never> {
    return this.watching(notAString, options);
  }

  #target(key: Uint8Array) {
    return { kind: "keys", keyspace: this.name, keys: [key] } as const;
  }
}
