/** The requests that read and write the keys of one object. */
import { oldKeysOf } from "../../../api/objects/old-data/reply-keys.ts";
import {
  type Kept,
  keptKey,
  latestKey,
  logKey,
  type LogSpan,
  REPLICATED_FORMAT,
  type ReplicatedSummary,
  replicatedSummary,
  snapshotKey,
  SUMMARY_FIELD,
  summaryOf,
} from "../../../api/objects/replicated.ts";
import type { ClientCommand, ClientOperation } from "../../../api/transport.ts";
import { type Call, call } from "../../../api/types/call.ts";
import * as hashCalls from "../../../api/types/hash/calls.ts";
import * as keyCalls from "../../../api/types/key/calls.ts";
import * as streamCalls from "../../../api/types/stream/calls.ts";
import { arrayOf, countOf } from "../../../api/types/replies.ts";
import {
  appendAfter,
  appendLinked,
  BEGINNING,
  linkedEntriesOf,
  type LinkedEntry,
  precedes,
} from "../../../api/types/stream/linked.ts";
import type { Caller } from "../../../client/calls/caller.ts";
import { nameText } from "../../../client/calls/name-text.ts";
import type { Names } from "../../../client/schema/names.ts";
import { binaryString } from "../../../core/bytes.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Reply } from "../../../core/reply.ts";
import { codeOf, damaged } from "../errors.ts";
import type { Appends } from "./appends.ts";
import type { StoredReplies } from "./replies.ts";
import type { StoredWriters } from "./writers.ts";

const PAGE_ENTRIES = 512;
const MAX_PIECE_BYTES = 1024 * 1024;
/** What a node stores with the value of an entry. */
const ENTRY_OVERHEAD_BYTES = 64;
const SNAPSHOT_TIMEOUT_MS = 30_000;
/** Before the numbers of the fields with the pieces of the extras. */
export const EXTRAS = "x";

export interface Extras {
  readonly replies: StoredReplies;
}

export interface Snapshot {
  /** The id of the last entry that it contains. */
  readonly entry: string;
  readonly version: number;
  readonly calls: number;
  /** The digest after the last call; undefined before the first. */
  readonly digest: number | undefined;
  readonly writers: StoredWriters;
  readonly state: string;
  /** Null if none are stored. Loading then recovers them. */
  readonly extras: Extras | null;
}

/** An encoded entry. */
export interface Outgoing {
  readonly value: Uint8Array;
  readonly traceparent?: string | undefined;
}

export interface Page {
  readonly entries: readonly LinkedEntry[];
  readonly isLast: boolean;
}

/** The stored snapshot that a new one replaces. */
export interface Replaced {
  /** The version of its key. */
  readonly version: number;
  readonly summary: ReplicatedSummary | null;
}

/** What a new snapshot does with the earlier ones. */
export type Keeping = { readonly sinceKept: LogSpan } & (
  | { readonly kind: "advance" | "compact" }
  | { readonly kind: "stay"; readonly discarded: readonly Kept[] }
);

export const isConflict = (error: unknown): boolean => codeOf(error) === "conflict";

/** For the error of a write. Its values fit their limit, so it is the keyspace that has no room. */
export const isFull = (error: unknown): boolean => codeOf(error) === "too-large";

export function checkedName(given: string): string {
  const name = nameText(given, "The name of an object");
  // The name is the hash tag that keeps the object's keys in one shard, and an empty tag is none.
  if (name === "" || name.startsWith("}"))
    throw new KvorumError("bad-request", 'The name of an object cannot be empty, or begin with "}".');
  return name;
}

export class LogStore {
  readonly name: string;
  readonly appends: Appends;
  /** Full keys. */
  readonly log: Uint8Array;
  readonly latest: Uint8Array;
  readonly oldKeys: readonly [replies: Uint8Array, receipts: Uint8Array];
  readonly #snapshot: Uint8Array;
  readonly #kept: Readonly<Record<Kept, Uint8Array>>;
  readonly #caller: Caller;
  readonly #keyspace: string;

  constructor(caller: Caller, names: Names, appends: Appends, given: string) {
    this.appends = appends;
    const name = (this.name = checkedName(given));
    this.log = names.inside(logKey(name));
    this.latest = names.inside(latestKey(name));
    this.#snapshot = names.inside(snapshotKey(name));
    const [replies, receipts] = oldKeysOf(name);
    this.oldKeys = [names.inside(replies), names.inside(receipts)];
    this.#kept = { older: names.inside(keptKey(name, "older")), newer: names.inside(keptKey(name, "newer")) };
    this.#caller = caller;
    this.#keyspace = names.keyspace;
  }

  get maxEntryBytes(): number {
    return this.#maxValueBytes - ENTRY_OVERHEAD_BYTES;
  }

  get #maxValueBytes(): number {
    return this.#caller.driver.keyspace(this.#keyspace)?.limits.maxValueBytes ?? MAX_PIECE_BYTES;
  }

  exists(): Promise<boolean> {
    return this.#read(this.log, keyCalls.exists());
  }

  async delete(): Promise<boolean> {
    const { older, newer } = this.#kept;
    const args = [this.log, this.latest, this.#snapshot, ...this.oldKeys, older, newer];
    return countOf(await this.write({ kind: "command", name: "del", args })) > 0;
  }

  /**
   * Reads entries after `id`. Returns null if the log lacks that entry: it was trimmed, or the object was
   * deleted or restored.
   */
  async entriesAfter(id: string): Promise<Page | null> {
    const { entries, isLast } = await this.page(this.log, id);
    if (id !== BEGINNING) return entries[0]?.id === id ? { entries: entries.slice(1), isLast } : null;
    // Only a snapshot trims the log. If there is none now, the read began at the first entry.
    return entries.length > 0 && (await this.summary()) !== null ? null : { entries, isLast };
  }

  async page(key: Uint8Array, start: string, count = PAGE_ENTRIES): Promise<Page> {
    try {
      const entries = await this.#read(key, call("xrange", [start, "+", "count", count], linkedEntriesOf));
      return { entries, isLast: entries.length < count };
    } catch (error) {
      // The limit of a reply is in bytes, which only the node knows.
      if (codeOf(error) !== "too-large" || count <= 2) throw error;
      return this.page(key, start, count / 4);
    }
  }

  /** The object's first entry; null if the log was trimmed. */
  async firstEntry(): Promise<LinkedEntry | null> {
    const [first] = await this.#read(this.log, call("xrange", ["-", "+", "count", 1], linkedEntriesOf));
    return first?.previous === BEGINNING ? first : null;
  }

  length(): Promise<number> {
    return this.#read(this.log, streamCalls.size());
  }

  /**
   * Returns all entries after `after`, up to the new one. Throws `conflict` if the writer must read first.
   * An entry that `isForced` is taken by a full keyspace too.
   */
  async append(after: string, { value, traceparent }: Outgoing, isForced: boolean): Promise<LinkedEntry[]> {
    try {
      const { name, args, decode } = appendLinked(this.log, this.latest, after, value);
      return decode(await this.appends.add({ name, args }, traceparent));
    } catch (error) {
      if (!isForced || !isFull(error)) throw error;
      const { name, args, decode } = appendAfter(this.log, this.latest, after, value);
      const calls = [this.#makingRoom, { name, args }];
      return decode(
        arrayOf(await this.write({ kind: "transaction", mode: "atomic", watched: [], calls })).at(-1)!,
      );
    }
  }

  get #makingRoom(): ClientCommand {
    return { name: ".making-room", args: [this.log] };
  }

  summary(): Promise<ReplicatedSummary | null> {
    return this.#read(this.#snapshot, replicatedSummary());
  }

  async snapshot(kept?: Kept): Promise<Snapshot | null> {
    const fields = await this.fields(kept === undefined ? this.#snapshot : this.#kept[kept]);
    return snapshotIn(this.name, fields);
  }

  async fields(key: Uint8Array): Promise<Fields> {
    const pairs = await this.#read(key, hashCalls.getAll());
    return new Map(pairs.map(([field, value]) => [binaryString(field), value]));
  }

  async replaced(): Promise<Replaced> {
    const version = await this.#read(this.#snapshot, keyCalls.version());
    return { version, summary: await this.summary() };
  }

  /**
   * Stores a snapshot, appends `marker` and trims the log, all or nothing. Throws `conflict` if the stored
   * snapshot has changed, or if the log lacks the entry `after`.
   */
  async replace(
    replaced: Replaced,
    snapshot: Snapshot,
    after: string,
    marker: Uint8Array,
    keeping: Keeping,
  ): Promise<void> {
    const { entry, version, calls, digest, writers, state, extras } = snapshot;
    const head = new TextEncoder().encode(`${JSON.stringify(writers)}\n`).length;
    const bytes = new TextEncoder().encode(`${JSON.stringify(writers)}\n${state}`);
    const size = bytes.length - head;
    const summary: ReplicatedSummary = {
      format: REPLICATED_FORMAT,
      version,
      size,
      calls,
      entry,
      digest,
      sinceKept: keeping.sinceKept,
    };
    const length = Math.min(MAX_PIECE_BYTES, this.#maxValueBytes);
    const fields = [
      [SUMMARY_FIELD, JSON.stringify(summary)] as const,
      ...piecesOf(new TextEncoder().encode(JSON.stringify(extras)), EXTRAS, length),
      ...piecesOf(bytes, "", length),
    ];
    const { name, args } = appendAfter(this.log, this.latest, after, marker);
    const commands = [
      ...(await this.#keep(replaced, keeping, entry)),
      commandOf(this.#snapshot, keyCalls.remove()),
      commandOf(this.#snapshot, hashCalls.set(fields)),
      // The new snapshot has all replies.
      ...this.oldKeys.map((key) => commandOf(key, keyCalls.remove())),
      { name, args },
    ];
    const watched = [{ key: this.#snapshot, version: replaced.version }];
    await this.write({ kind: "transaction", mode: "atomic", watched, calls: commands }, SNAPSHOT_TIMEOUT_MS);
  }

  /** The commands that move or delete kept snapshots, and trim the log to the older one. */
  async #keep({ summary }: Replaced, keeping: Keeping, entry: string): Promise<ClientCommand[]> {
    if (keeping.kind === "compact") {
      const discard: ClientCommand = { name: "del", args: [this.#kept.older, this.#kept.newer] };
      return [this.#makingRoom, discard, commandOf(this.log, streamCalls.removeBefore(entry))];
    }
    if (keeping.kind === "stay")
      return keeping.discarded.map((kept) => commandOf(this.#kept[kept], keyCalls.remove()));
    if (summary === null) return [];
    const { older, newer } = this.#kept;
    const keepReplaced: ClientCommand = { name: "rename", args: [this.#snapshot, newer] };
    const kept = await this.#read(newer, replicatedSummary()).catch((error: unknown) => {
      // A damaged kept snapshot is replaced. Otherwise no snapshot could be written again.
      if (error instanceof KvorumError && error.code === "invalid-value") return null;
      throw error;
    });
    // A restore may leave a kept snapshot of a later time. Trimming to it would remove calls that are needed.
    if (kept === null || !precedes(kept.entry, summary.entry)) return [keepReplaced];
    const trim = commandOf(this.log, streamCalls.removeBefore(kept.entry));
    return [{ name: "rename", args: [newer, older] }, keepReplaced, trim];
  }

  async #read<R>(key: Uint8Array, read: Call<R>): Promise<R> {
    const target = { kind: "keys", keyspace: this.#keyspace, keys: [key] } as const;
    const operation = { kind: "command", ...commandOf(key, read) } as const;
    return read.decode(await this.#caller.read(target, operation, { consistency: "linearizable" }));
  }

  /** All keys have one tag, so the log's shard is that of the others. */
  write(operation: ClientOperation, timeout = this.#caller.defaultTimeout): Promise<Reply> {
    const target = { kind: "keys", keyspace: this.#keyspace, keys: [this.log] } as const;
    return this.#caller.write(target, operation, "conditional", { delivery: "exactly-once", timeout });
  }
}

export function snapshotIn(name: string, fields: Fields): Snapshot | null {
  if (fields.size === 0) return null;
  const { entry, version, calls, digest } = summaryOf(fields.get(SUMMARY_FIELD) ?? new Uint8Array());
  try {
    const text = joined(fields, "");
    const end = text.indexOf("\n");
    const writers = [...new Map(JSON.parse(text.slice(0, end)) as Snapshot["writers"])];
    return { entry, version, calls, digest, writers, state: text.slice(end + 1), extras: extrasOf(fields) };
  } catch {
    throw damaged(name, "its snapshot is malformed");
  }
}

export const extrasOf = (fields: Fields): Extras | null =>
  JSON.parse(joined(fields, EXTRAS) || "null") as Extras | null;

const commandOf = (key: Uint8Array, { name, rest }: Call<unknown>): ClientCommand => ({
  name,
  args: [key, ...rest],
});

type Fields = ReadonlyMap<string, Uint8Array>;

/** Splits text over the numbered fields of a hash, since it may exceed the limit of a value. */
export const piecesOf = (
  bytes: Uint8Array,
  prefix: string,
  length: number,
): (readonly [string, Uint8Array])[] =>
  Array.from({ length: Math.ceil(bytes.length / length) }, (_, at) => [
    prefix + at,
    bytes.subarray(at * length, (at + 1) * length),
  ]);

function joined(fields: Fields, prefix: string): string {
  const decoder = new TextDecoder("utf-8", { fatal: true });
  let text = "";
  for (let at = 0; fields.has(prefix + at); at++)
    text += decoder.decode(fields.get(prefix + at), { stream: true });
  return text;
}
