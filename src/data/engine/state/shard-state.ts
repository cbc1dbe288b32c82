/**
 * The state of a shard's state machine besides its records. It changes only when batches are applied, so it
 * is equal on all replicas. The host stores it with the applied index (data/RECORDS.md, "The meta").
 */
import { ByteReader, ByteWriter, CodecError } from "../../../core/bytes.ts";
import { fnv1a } from "../../../core/encoding/fnv.ts";
import type { RecordReader } from "../../../core/records.ts";
import type { Failure } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import type { CommandContext } from "../contract.ts";
import { ExpiringKeys } from "./expiring-keys.ts";
import { keySpaceOf, expirySpaceOf } from "../records/header.ts";
import { KeyUses } from "./key-uses.ts";
import { OfferedKeys } from "./offered-keys.ts";
import { Bound } from "../limits/bound.ts";
import type { Meter } from "../limits/meter.ts";
import { NodeSessions } from "./node-sessions.ts";
import { OpenTransactions } from "../transactions/open-transactions.ts";
import { History, type HistoryLimits } from "./history.ts";
import { Ownership } from "./ownership.ts";
import { Prefixes } from "./prefixes.ts";
import { type Messages, NOT_PUBLISHED, Publications } from "./publications.ts";
import { countedFrom, decodeRewinds, encodeRewinds, FIXED_DEADLINE, type Rewind } from "./rewinds.ts";
import type { Scope } from "./scope.ts";
import { Timeline } from "./timeline.ts";

export class KeyCounts {
  hits = 0;
  misses = 0;
  expired = 0;
  evicted = 0;
}

/**
 * Format 1 had no removals, format 2 no sessions or idempotency keys. Format 3 has no transactions, and is
 * written while there are none so that older nodes can read it. Format 5 is for shards whose keys move.
 */
const RANGES_FORMAT = 5;
/** For shards with sessions of nodes, or with a floor. */
const SESSIONS_FORMAT = 6;
/** For shards that have taken part in the hand-over of a prefix. */
const META_FORMAT = 7;

/** Added to the format while rewinds are in effect, which then end the meta. */
const HAS_REWINDS = 128;
/** Added to the format once the shard has had a size limit or a policy, which precede the rewinds. */
const HAS_BOUND = 64;
/** Added to the format once the shard has published. Its last number precedes the size limit. */
const HAS_PUBLISHED = 32;

const REMOVAL_CLASSES = 64;

const NO_ORIGIN = new Uint8Array(0);

/** A flushed epoch whose collections have not all been dropped yet. */
export interface Garbage {
  readonly epoch: number;
  collections: number;
  /** Headers before this key have been dealt with. */
  from: string;
}

export class ShardState {
  /** Wall-clock milliseconds; goes back only by `.rewind`. */
  logTime = 0;
  /** Rewinds whose `from` the log time has not reached again, oldest first. */
  rewinds: readonly Rewind[] = [];
  /**
   * The timestamp of the batch being applied, and whether its version records the origin of deadlines. Not
   * part of the meta.
   */
  stamp = 0;
  notesOrigins = false;
  /** Whether the keys of served objects get special treatment, as from cluster version 6 on. */
  knowsObjects = false;
  /**
   * Lists and sorted sets whose waiters may be served once the current operation ends. Not part of the meta.
   * Null where nobody serves waiters: in trial runs, and before all nodes are upgraded.
   */
  stockedKeys: Set<string> | null = null;
  /** Not part of the meta. It has no keys where nobody serves waiters. */
  readonly offered = new OfferedKeys();
  /** The keys, as text, that the current batch has refused as damaged, also in trial runs. Not part of the meta. */
  refusals: string[] = [];
  /** Number of the last command. */
  version = 0;
  /**
   * Identifies the shard's current history, whose command numbers are above it (data/shard/new-history.ts); 0
   * for the first.
   */
  floor = 0;
  /** Headers in the key space, due ones included. */
  keys = 0;
  /** How many of the headers belong to collections. */
  collections = 0;
  /** Open sessions. */
  sessions = 0;
  /** Number of stored idempotency keys. */
  idempotencyKeys = 0;
  readonly nodeSessions = new NodeSessions();
  garbage: Garbage[] = [];
  readonly transactions = new OpenTransactions();
  /** Null: no key has ever moved here or away. */
  ownership: Ownership | null = null;
  /** Null if the shard has not taken part in the hand-over of a prefix. */
  prefixes: Prefixes | null = null;
  /** Null if the keyspace has never had a size limit or an eviction policy. */
  bound: Bound | null = null;
  readonly publications = new Publications();
  /** These three are not part of the meta. */
  expiring = new ExpiringKeys();
  readonly uses = new KeyUses();
  counts = new KeyCounts();
  /** By name, the scripts that were lately not short, and how many calls they skip. Affects no result. */
  readonly longScripts = new Map<string, { left: number; skipped: number }>();
  /** Hears of reads outside the log, which only this replica sees, if eviction depends on them. */
  onServed: ((key: string) => void) | undefined;
  #scratch: ShardState | null = null;
  #isScratch = false;
  /** For each class of keys: the number of the command that last removed one of them. */
  readonly #removals = new Float64Array(REMOVAL_CLASSES);
  #epoch = 0;
  /** For watchers; not part of the meta. */
  readonly history: History;
  /** Not part of the meta either. */
  readonly timeline: Timeline;
  #keySpace = keySpaceOf(0);
  #expirySpace = expirySpaceOf(0);

  constructor(limits?: HistoryLimits, timeline = new Timeline()) {
    this.history = new History(limits);
    this.timeline = timeline;
  }

  /** A copy for trial runs; valid until the next call. */
  scratch(): ShardState {
    const copy = (this.#scratch ??= new ShardState({ bytes: 0, changes: 0 }, this.timeline));
    copy.#isScratch = true;
    copy.logTime = this.logTime;
    copy.rewinds = this.rewinds;
    copy.refusals = this.refusals;
    copy.knowsObjects = this.knowsObjects;
    copy.notesOrigins = this.notesOrigins;
    copy.version = this.version;
    copy.floor = this.floor;
    copy.keys = this.keys;
    copy.collections = this.collections;
    copy.sessions = this.sessions;
    if (copy.garbage.length > 0) copy.garbage = [];
    copy.ownership = this.ownership;
    copy.prefixes = this.prefixes;
    copy.bound = this.bound;
    copy.#removals.set(this.#removals);
    if (copy.epoch !== this.epoch) copy.epoch = this.epoch;
    return copy;
  }

  /**
   * Gives the current command this number instead of its own. The skipped numbers belong to other histories.
   */
  leapTo(version: number): void {
    this.history.noteGap(this.version - 1, version);
    this.version = version;
  }

  /** Publishes for the current command, which can no longer be undone. Returns the number of the messages. */
  publish(messages: Messages): number {
    return this.#isScratch ? NOT_PUBLISHED : this.publications.add(messages, this.version, this.stamp);
  }

  /** Before each batch. */
  advance(stamp: number, clusterVersion: number): void {
    this.stamp = stamp;
    if (this.refusals.length > 0) this.refusals = [];
    if (this.publications.ofBatch.length > 0) this.publications.take();
    this.notesOrigins = clusterVersion >= SINCE.rewinding;
    this.knowsObjects = clusterVersion >= SINCE.keptObjects;
    this.logTime = Math.max(this.logTime, stamp);
    // If it was the leader's clock that was behind, stored deadlines are right again now.
    if (this.rewinds.length > 0) this.rewinds = this.rewinds.filter(({ from }) => from > this.logTime);
    this.timeline.note(this.version, this.logTime);
  }

  /**
   * Builds the index record of a deadline. `start` is the time it was counted from; null for an absolute
   * deadline.
   */
  originOf(start: number | null): Uint8Array {
    if (!this.notesOrigins) return NO_ORIGIN;
    return start === null ? FIXED_DEADLINE : countedFrom(start);
  }

  get epoch(): number {
    return this.#epoch;
  }

  set epoch(epoch: number) {
    this.#epoch = epoch;
    this.#keySpace = keySpaceOf(epoch);
    this.#expirySpace = expirySpaceOf(epoch);
  }

  /**
   * The number of the last command that removed this key or another in its class. An absent key has no record
   * of its own to show that it once existed.
   */
  lastRemoval(key: string): number {
    return this.#removals[classOf(key)]!;
  }

  noteRemoval(key: string): void {
    this.#removals[classOf(key)] = this.version;
  }

  noteUse(key: string, time: number): void {
    this.uses.note(key, this.version, time, this.keys);
  }

  noteRemovalOfAll(): void {
    this.#removals.fill(this.version);
  }

  get removals(): Float64Array {
    return this.#removals;
  }

  get keySpace(): string {
    return this.#keySpace;
  }

  get expirySpace(): string {
    return this.#expirySpace;
  }
}

const classOf = (key: string): number => fnv1a(key) % REMOVAL_CLASSES;

/** The context that commands receive: `CommandContext` plus the shard that they run in. */
export interface ShardContext extends CommandContext {
  readonly shard: ShardState;
  /** As in `BatchHeader`. */
  readonly clusterVersion: number;
  /** For a command that needs more numbers than its own: the shard counts on above `last`. */
  takeNumbersUpTo(last: number): void;
  /**
   * The highest number that this operation has taken so. It can exceed `version` in a transaction, whose
   * commands are numbered beforehand.
   */
  readonly lastTaken: number;
  /** Runs the commands of the operation, and adds up their costs. */
  readonly meter: Meter;
  /**
   * The keys that the command may read without declaring them. Null unless the operation claims its whole
   * shard.
   */
  readonly scope: Scope | null;
  /** The log time or, in a read, the caller's later clock, because log time stands still without writes. */
  readonly clock: number;
  /**
   * Whether a key with this expiry (0: none) counts as absent. In a read the caller's clock decides, and the
   * read then waits for the log.
   */
  isDue(expiry: number): boolean;
  /** How often the running command has looked for a key in vain. */
  misses: number;
  /** Null if the key, whose type has this code, may be replaced or removed. */
  whyKeyStays(records: RecordReader, key: string, type: number): Failure | null;
}

export function encodeShardState(state: ShardState): Uint8Array {
  const writer = new ByteWriter(48);
  const { transactions, ownership, nodeSessions, prefixes } = state;
  const olderFormat = ownership !== null ? RANGES_FORMAT : transactions.isBlank ? 3 : 4;
  const format =
    prefixes !== null
      ? META_FORMAT
      : nodeSessions.size > 0 || state.floor > 0
        ? SESSIONS_FORMAT
        : olderFormat;
  const hasPublished = state.publications.last.number !== NOT_PUBLISHED;
  writer.u8(
    format +
      (state.rewinds.length > 0 ? HAS_REWINDS : 0) +
      (state.bound === null ? 0 : HAS_BOUND) +
      (hasPublished ? HAS_PUBLISHED : 0),
  );
  writer.varint(state.logTime);
  writer.varint(state.version);
  writer.u32(state.epoch);
  // Removing a record that was never counted, which is damage, can take a total below zero.
  const writeTotal = (total: number): void => writer.varint(Math.max(0, total));
  writeTotal(state.keys);
  writeTotal(state.collections);
  writer.varint(state.garbage.length);
  for (const { epoch, collections, from } of state.garbage) {
    writer.u32(epoch);
    writeTotal(collections);
    writer.binary(from);
  }
  // Most shards have removed few keys: pairs of those classes that have.
  const removed = [...state.removals.keys()].filter((index) => state.removals[index] !== 0);
  writer.varint(removed.length);
  for (const index of removed) {
    writer.u8(index);
    writer.varint(state.removals[index]!);
  }
  writeTotal(state.sessions);
  writeTotal(state.idempotencyKeys);
  if (format >= 4) transactions.encodeMeta(writer);
  if (format >= 6) {
    writer.varint(state.floor);
    nodeSessions.encode(writer);
    writer.u8(ownership === null ? 0 : 1);
  }
  ownership?.encode(writer);
  prefixes?.encode(writer);
  if (hasPublished) state.publications.encode(writer);
  state.bound?.encode(writer);
  if (state.rewinds.length > 0) encodeRewinds(writer, state.rewinds);
  return writer.finish();
}

/** Throws `CodecError` on anything that `encodeShardState` did not write. */
export function decodeShardState(
  bytes: Uint8Array,
  records: RecordReader,
  limits?: HistoryLimits,
): ShardState {
  const reader = new ByteReader(bytes);
  const first = reader.u8();
  const format = first % HAS_PUBLISHED;
  if (format < 1 || format > META_FORMAT)
    throw new CodecError(`shard meta has format ${first}, this version knows 1 to ${META_FORMAT}`);
  const state = new ShardState(limits);
  state.logTime = reader.varint();
  state.version = reader.varint();
  state.epoch = reader.u32();
  state.keys = reader.varint();
  state.collections = reader.varint();
  if (state.keys > 0) state.expiring.unread = "";
  for (let left = reader.varint(); left > 0; left--) {
    state.garbage.push({ epoch: reader.u32(), collections: reader.varint(), from: reader.binary() });
  }
  for (let left = format === 1 ? 0 : reader.varint(); left > 0; left--) {
    const index = reader.u8();
    if (index >= REMOVAL_CLASSES) throw new CodecError(`shard meta has a class of keys numbered ${index}`);
    state.removals[index] = reader.varint();
  }
  if (format >= 3) {
    state.sessions = reader.varint();
    state.idempotencyKeys = reader.varint();
  }
  if (format >= 4) state.transactions.decodeMeta(reader, records);
  if (format >= 6) state.floor = reader.varint();
  if (format >= 6) state.nodeSessions.decode(reader);
  if (format >= 6 ? reader.u8() === 1 : format === RANGES_FORMAT) state.ownership = Ownership.decode(reader);
  if (format >= 7) state.prefixes = Prefixes.decode(reader);
  if ((first & HAS_PUBLISHED) !== 0) state.publications.decode(reader);
  if ((first & HAS_BOUND) !== 0) state.bound = Bound.decode(reader);
  if (first >= HAS_REWINDS) state.rewinds = decodeRewinds(reader);
  reader.end();
  state.transactions.partners.isComplete = false;
  state.history.begin(state.version);
  state.timeline.note(state.version, state.logTime);
  return state;
}
