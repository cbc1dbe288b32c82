/**
 * The node's single point of durability: a segmented, preallocated, checksummed log shared by all groups.
 * FORMAT.md describes the on-disk format, and recovery.ts the recovery after a crash.
 *
 *   append ──> queue ──(nothing in flight)──> one batch, one write, one sync ──> callbacks, in order
 *                             │ segment full: continue in the next one, prepared in the background
 *                             │ `full`: all waiting appends fail, definitely; later ones may succeed
 *                             └ any other error: the log fails permanently
 */
import type { Bytes } from "../../../core/encoding/pieces.ts";
import type { GroupId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { DiskError } from "../../../core/world.ts";
import type { Clock, Disk, Done, TimerHandle } from "../../../core/world.ts";
import { writeDurably } from "../disk/durable-file.ts";
import { Latency } from "../latency.ts";
import {
  BATCH_HEADER_BYTES,
  SEGMENT_HEADER_BYTES,
  batchBytes,
  checksumSeed,
  encodeBatch,
  encodeEndMark,
  encodeSegmentHeader,
} from "./format.ts";
import type { LogRecord } from "./format.ts";
import { writeReached } from "./reached.ts";
import { recoverLog } from "./recovery.ts";
import type { RecoveredLog } from "./recovery.ts";
import { Retention } from "./retention.ts";
import { createSegment, segmentPath } from "./segment.ts";
import type { OpenSegment, SegmentInfo } from "./segment.ts";

export type { LogRecord } from "./format.ts";

export interface LogOptions {
  readonly clock: Clock;
  /** The identity of the data directory, 32 hex digits. Segments of another one are refused. */
  readonly instance: string;
  /**
   * Size to which segments are preallocated. A batch that does not fit into an empty one makes it larger.
   * Default 16 MiB.
   */
  readonly segmentBytes?: number;
  /** Total size above which the oldest segments should go. Default 256 MiB. */
  readonly retainBytes?: number;
  /**
   * The log is over `retainBytes`, and these groups' newest checkpoints keep the oldest segments: append new
   * checkpoints for them, or drop them. Called once a segment while that is so, never within `append`.
   */
  readonly onPressure: (groups: readonly GroupId[]) => void;
}

export interface LogStats {
  /** Sizes of all segments, the prepared one included. */
  readonly bytes: number;
  readonly segments: number;
  readonly oldestSegment: number;
  /** Appends that were acknowledged. */
  readonly appends: number;
  /** Batches written, each with one sync. */
  readonly syncs: number;
  /** The error that has failed the log permanently; null while it accepts appends. */
  readonly failed: DiskError | null;
}

const DEFAULT_SEGMENT_BYTES = 16 * 1024 * 1024;
const DEFAULT_RETAIN_BYTES = 256 * 1024 * 1024;
/** Appends are batched up to this size, which bounds the wait of the first one. */
const MAX_COALESCED_BYTES = 4 * 1024 * 1024;
/**
 * The next segment is prepared when this share of the current one is used: early enough to be ready, and
 * never by an idle node.
 */
const PREPARE_AT = 0.25;
const ERASE_RETRY_MS = 1000;
/** Under load the next batch arrives within this time, even at a deferred follower. */
const MARK_AFTER_MS = 15;

interface Append {
  readonly records: readonly LogRecord<Bytes>[];
  readonly done: Done;
}

/** The segment after the current one. `wanted`: a batch waits for it. */
type NextSegment =
  | { readonly type: "none" }
  | { readonly type: "preparing"; wanted: Done<OpenSegment> | null }
  | { readonly type: "ready"; readonly segment: OpenSegment };

/**
 * Opens the log in `folder`, making it if there is none. `visit` gets all records that survived, in their
 * order; on a record with `checkpoint` the caller forgets what it has of that group. Their bytes are views
 * into whole segments: copy what is kept for long. If `done` gets an error, what was visited means nothing.
 */
export function openLog(
  disk: Disk,
  folder: string,
  options: LogOptions,
  visit: (record: LogRecord) => void,
  done: Done<WriteAheadLog>,
): void {
  const retention = new Retention();
  const visitAndNote = (record: LogRecord, segment: number): void => {
    retention.note(record.group, record.checkpoint, segment);
    visit(record);
  };
  recoverLog(disk, folder, options.instance, visitAndNote, (error, recovered) => {
    if (error !== null) {
      done(error);
      return;
    }
    const open = (current: OpenSegment): void => {
      done(null, new WriteAheadLog(disk, folder, options, retention, recovered!, current));
    };
    const { tail, nextNumber } = recovered!;
    if (tail !== null) open(tail);
    else {
      const bytes = options.segmentBytes ?? DEFAULT_SEGMENT_BYTES;
      createSegment(disk, folder, nextNumber, options.instance, bytes, (createError, segment) => {
        if (createError !== null) done(createError);
        else open(segment!);
      });
    }
  });
}

/** A log that takes 8 MiB a second is busy, not slow. */
const BYTES_PER_MS = 8 * 1024;

export class WriteAheadLog {
  /** Of writing and syncing a batch. */
  readonly latency: Latency;
  /** What `latency` allows for the batch in flight; null if there is none. */
  #allowance: Millis | null = null;
  readonly #disk: Disk;
  readonly #folder: string;
  readonly #options: LogOptions;
  readonly #segmentBytes: number;
  readonly #retainBytes: number;
  readonly #seed: number;
  readonly #retention: Retention;
  /** Full segments that are still needed, oldest first. */
  readonly #closed: SegmentInfo[];
  #current: OpenSegment;
  #next: NextSegment = { type: "none" };
  /** Preparing the next segment failed, so it is retried only when a batch needs it. */
  #prepareRefused = false;
  /** Segments up to this one are left as soon as the next is ready, full or not. */
  #retired = 0;
  /** The newest segment that may have records of a dropped group. */
  #droppedIn = 0;
  /** Groups dropped while records of them may be under way. */
  readonly #dropped = new Set<GroupId>();
  /** The groups that have a checkpoint in the last batch. */
  #fresh: readonly GroupId[] = [];
  #freshSegment = 0;
  #sequence: number;
  /** The last batch is not followed by an end mark yet. */
  #unmarked: boolean;
  #markTimer: TimerHandle | null = null;
  #lastBatchAt: Millis = -Infinity;
  /** The newest segment in which a batch was acknowledged, and the one that `newest.json` names, or will. */
  #newest: number;
  #reached: number;
  #noting = false;
  #queue: Append[] = [];
  /** A batch, a change of segments, or the callbacks of a batch are under way. */
  #busy = false;
  #removing = false;
  /** The batch in flight has opened a new segment. */
  #entered = false;
  /** The oldest segment at the time of the last `onPressure` call. */
  #reported = 0;
  #failure: DiskError | null = null;
  #closing: Done | null = null;
  #appends = 0;
  #syncs = 0;

  /** Use `openLog`. */
  constructor(
    disk: Disk,
    folder: string,
    options: LogOptions,
    retention: Retention,
    recovered: RecoveredLog,
    current: OpenSegment,
  ) {
    this.latency = new Latency(options.clock);
    this.#disk = disk;
    this.#folder = folder;
    this.#options = options;
    this.#segmentBytes = options.segmentBytes ?? DEFAULT_SEGMENT_BYTES;
    this.#retainBytes = options.retainBytes ?? DEFAULT_RETAIN_BYTES;
    this.#seed = checksumSeed(options.instance);
    this.#retention = retention;
    this.#closed = [...recovered.closed];
    this.#current = current;
    this.#sequence = recovered.nextSequence;
    this.#unmarked = recovered.tail !== null;
    this.#newest = recovered.tail?.number ?? 0;
    this.#reached = recovered.reached;
    if (recovered.tail !== null) {
      this.#noteReached();
      options.clock.defer(() => this.#work());
    }
  }

  /**
   * Appends `records` as a unit: after a crash all of them are there or none. `done` without an error: they
   * are durable. With `full`: nothing of them was written, nor of any append that waited behind; the same may
   * be tried again. With anything else: it is unknown whether they will be there, and the log has failed for
   * good. Callbacks come in the order of the appends. The bytes must not change until then.
   */
  append(records: readonly LogRecord<Bytes>[], done: Done): void {
    if (this.#failure !== null || this.#closing !== null) {
      const error = this.#failure ?? new DiskError("io", this.#folder, "the log is closed");
      this.#options.clock.defer(() => done(error));
      return;
    }
    this.#queue.push({ records, done });
    this.#work();
  }

  /**
   * Marks the group as deleted: from the next append on, its records retain no segment. They may still be
   * visited when the log is reopened.
   */
  drop(group: GroupId): void {
    if (this.#busy) this.#dropped.add(group);
    this.#fresh = this.#fresh.filter((other) => other !== group);
    this.#retention.drop(group);
    this.#droppedIn = this.#current.number;
  }

  /**
   * Call when space is short. Requests new checkpoints from all groups that retain full segments, whatever
   * the log's size. A checkpoint counts only once a batch follows it, so call again while space stays short.
   */
  relieve(): void {
    const newest = this.#closed.at(-1);
    if (newest !== undefined) this.#press(this.#retention.startingUpTo(newest.number));
  }

  get hasDroppedRecords(): boolean {
    return (this.#closed[0] ?? this.#current).number <= this.#droppedIn;
  }

  get currentSegment(): number {
    return this.#current.number;
  }

  /**
   * Frees the segments up to `last`, which may be the current one, whatever the log's size. Each call requests the
   * checkpoints that free the oldest, so call again until it returns true. No append waits or fails because of it.
   */
  retire(last: number): boolean {
    const oldest = (this.#closed[0] ?? this.#current).number;
    if (oldest > last) return true;
    this.#retired = last;
    if (this.#closing === null) this.#prepareEarly();
    if (this.#current.number > last || this.#next.type === "ready")
      this.#press(this.#retention.startingUpTo(oldest));
    return false;
  }

  /** Updates `latency` while there are no appends, by writing the end mark durably. */
  probe(): void {
    if (this.#busy || this.#failure !== null || this.#closing !== null) return;
    const { file, position } = this.#current;
    this.#busy = true;
    this.latency.begin(0);
    writeDurably(file, [this.#endMark()], position, (error) => {
      this.latency.end(0);
      if (error !== null && error.kind !== "full") this.#fail(error);
      this.#busy = false;
      this.#work();
    });
  }

  stats(): LogStats {
    const prepared = this.#next.type === "ready" ? this.#next.segment.bytes : 0;
    return {
      bytes: this.#usedBytes() + prepared,
      segments: this.#closed.length + (prepared > 0 ? 2 : 1),
      oldestSegment: this.#closed[0]?.number ?? this.#current.number,
      appends: this.#appends,
      syncs: this.#syncs,
      failed: this.#failure,
    };
  }

  /** Finishes what was appended, then closes the files. */
  close(done: Done): void {
    this.#closing = done;
    if (!this.#busy) this.#options.clock.defer(() => this.#work());
  }

  // --- One batch at a time ---

  #work(): void {
    if (this.#busy) return;
    if (this.#failure !== null) {
      this.#busy = true;
      this.#answer(this.#queue.splice(0), this.#failure);
      this.#busy = false;
    }
    if (this.#queue.length > 0) {
      this.#busy = true;
      const batch = this.#takeBatch();
      const records = batch.length === 1 ? batch[0]!.records : batch.flatMap((append) => append.records);
      if (records.length === 0) this.#options.clock.defer(() => this.#succeeded(batch));
      else this.#place(batch, records);
      return;
    }
    if (this.#dropped.size > 0) this.#dropped.clear();
    if (this.#closing !== null) {
      this.#markEnd();
      this.#closeFiles(this.#closing);
    } else if (this.#unmarked && this.#markTimer === null) {
      this.#markWhenQuiet(MARK_AFTER_MS);
    }
  }

  /** Writes the end mark once batches pause. The timer is re-armed, not reset for each batch. */
  #markWhenQuiet(delay: Millis): void {
    const { clock } = this.#options;
    this.#markTimer = clock.setTimer(delay, () => {
      this.#markTimer = null;
      if (this.#busy) return;
      const left = this.#lastBatchAt + MARK_AFTER_MS - clock.now();
      if (left >= 1) this.#markWhenQuiet(left);
      else this.#markEnd();
    });
  }

  /**
   * Writes an end mark, so that corruption of the last batch is not mistaken for a torn write. The next batch
   * serves the same purpose, so a mark is written only if none follows soon. It is not synced: it survives a
   * process crash at once, and a power failure after some seconds.
   */
  #markEnd(): void {
    this.#markTimer?.cancel();
    this.#markTimer = null;
    if (!this.#unmarked || this.#failure !== null) return;
    this.#unmarked = false;
    const { file, position } = this.#current;
    file.write([this.#endMark()], position, (error) => {
      if (error !== null && error.kind !== "full") this.#fail(error);
    });
  }

  #endMark(): Uint8Array {
    const { number, position } = this.#current;
    return encodeEndMark(this.#seed, { segment: number, offset: position, sequence: this.#sequence });
  }

  /** Appends that come while a write is under way share the next one. */
  #takeBatch(): Append[] {
    let bytes = 0;
    let count = 0;
    while (count < this.#queue.length) {
      for (const record of this.#queue[count]!.records) bytes += record.bytes.length;
      if (count > 0 && bytes > MAX_COALESCED_BYTES) break;
      count++;
    }
    if (count < this.#queue.length) return this.#queue.splice(0, count);
    const all = this.#queue;
    this.#queue = [];
    return all;
  }

  #place(batch: readonly Append[], records: readonly LogRecord<Bytes>[]): void {
    const { position } = this.#current;
    const bytes = batchBytes(records);
    this.#allowance = Math.floor(bytes / BYTES_PER_MS);
    this.latency.begin(this.#allowance);
    // Use up a segment created under a larger size setting: on a full disk there may be no other.
    const fits = position + bytes <= Math.max(this.#segmentBytes, this.#current.bytes);
    const leaves = this.#current.number <= this.#retired && this.#next.type === "ready";
    // An empty segment takes a batch of any size: its file grows.
    if ((fits && !leaves) || position === SEGMENT_HEADER_BYTES) {
      this.#write(batch, records, bytes);
      return;
    }
    this.#withNext((error, next) => {
      if (error === null) {
        this.#goOnIn(next!);
        this.#write(batch, records, bytes);
      } else if (error.kind === "full") this.#refuse(batch, error);
      else this.#failed(batch, error);
    });
  }

  #write(batch: readonly Append[], records: readonly LogRecord<Bytes>[], bytes: number): void {
    const segment = this.#current;
    const offset = segment.position;
    const place = { segment: segment.number, offset, sequence: this.#sequence };
    const pieces = encodeBatch(this.#seed, place, records);
    const succeed = (): void => {
      segment.position = offset + bytes;
      segment.bytes = Math.max(segment.bytes, segment.position);
      this.#sequence++;
      this.#syncs++;
      this.#unmarked = true;
      this.#lastBatchAt = this.#options.clock.now();
      this.#noteRecords(records, segment.number);
      this.#newest = segment.number;
      this.#noteReached();
      this.#succeeded(batch);
    };
    writeDurably(segment.file, pieces, offset, (error) => {
      if (error === null) {
        if (offset + bytes <= segment.bytes) succeed();
        else this.#noteGrowth(batch, offset + bytes, succeed);
      } else if (error.kind === "full") this.#erase(batch, error);
      else this.#failed(batch, error);
    });
  }

  /** Records that the file has grown beyond its preallocated size, so that later truncation is detected. */
  #noteGrowth(batch: readonly Append[], bytes: number, succeed: () => void): void {
    const { file, number } = this.#current;
    const header = encodeSegmentHeader(number, this.#options.instance, bytes);
    writeDurably(file, [header], 0, (error) => {
      // On a full copy-on-write disk the header keeps the size that it had: the batch is durable all the
      // same.
      if (error === null || error.kind === "full") succeed();
      else this.#failed(batch, error);
    });
  }

  /** Updates `newest.json` in the background. On a full disk the update is left to the next segment. */
  #noteReached(): void {
    const segment = this.#newest;
    if (segment <= this.#reached || this.#noting) return;
    this.#reached = segment;
    this.#noting = true;
    writeReached(this.#disk, this.#folder, segment, (error) => {
      this.#noting = false;
      if (error !== null && error.kind !== "full") this.#fail(error);
      else {
        // Another segment may have been entered meanwhile.
        this.#noteReached();
        if (!this.#busy) this.#work();
      }
    });
  }

  /**
   * A checkpoint counts only once another batch follows it. Corruption of the log's last batch may go
   * undetected, so the records that it supersedes must be kept until then.
   */
  #noteRecords(records: readonly LogRecord<Bytes>[], segment: number): void {
    for (const group of this.#fresh) {
      if (!this.#dropped.has(group)) this.#retention.note(group, true, this.#freshSegment);
    }
    const fresh: GroupId[] = [];
    for (const { group, checkpoint } of records) {
      if (this.#dropped.has(group)) continue;
      this.#retention.note(group, false, segment);
      if (checkpoint) fresh.push(group);
    }
    this.#fresh = fresh;
    this.#freshSegment = segment;
  }

  /**
   * Handles a disk that filled up within a segment, because the batch exceeded an empty one or the file
   * system is copy-on-write. The batch may be on disk although its callers will be told that it is not, so an
   * end mark first overwrites its header. The callers wait until that has succeeded.
   */
  #erase(batch: readonly Append[], reason: DiskError): void {
    const { file, position, bytes } = this.#current;
    const finish: Done = (error) => {
      if (error === null) this.#refuse(batch, reason);
      else if (error.kind !== "full") this.#failed(batch, error);
      else if (this.#closing === null) {
        this.#options.clock.setTimer(ERASE_RETRY_MS, () => this.#erase(batch, reason));
      } else {
        const detail = "the disk is full; whether the last append will be there is unknown";
        this.#failed(batch, new DiskError("io", error.path, detail));
      }
    };
    file.truncate(Math.max(bytes, position + BATCH_HEADER_BYTES), (error) => {
      if (error !== null) finish(error);
      else writeDurably(file, [this.#endMark()], position, finish);
    });
  }

  // --- Outcomes ---

  #succeeded(batch: readonly Append[]): void {
    this.#appends += batch.length;
    this.#answer(batch, null);
    this.#removeOld();
    if (this.#entered) this.#reportPressure();
    this.#prepareEarly();
    this.#proceed();
  }

  /** Also rejects the queued appends: writing them could make one group's records durable out of order. */
  #refuse(batch: readonly Append[], error: DiskError): void {
    this.#answer([...batch, ...this.#queue.splice(0)], error);
    this.#proceed();
  }

  #failed(batch: readonly Append[], error: DiskError): void {
    this.#failure ??= error;
    this.#answer(batch, this.#failure);
    this.#proceed();
  }

  #proceed(): void {
    this.#busy = false;
    this.#work();
  }

  #answer(appends: readonly Append[], error: DiskError | null): void {
    if (this.#allowance !== null) this.latency.end(this.#allowance);
    this.#allowance = null;
    for (const { done } of appends) done(error);
  }

  // --- Segments ---

  #goOnIn(next: OpenSegment): void {
    const { number, bytes, file } = this.#current;
    this.#closed.push({ number, bytes });
    this.#current = next;
    this.#next = { type: "none" };
    this.#prepareRefused = false;
    file.close((error) => {
      if (error !== null) this.#fail(error);
    });
    this.#entered = true;
  }

  #prepareEarly(): void {
    if (this.#next.type !== "none" || this.#prepareRefused || this.#failure !== null) return;
    const { number, position } = this.#current;
    if (position >= this.#segmentBytes * PREPARE_AT || number <= this.#retired) this.#prepare(null);
  }

  #withNext(wanted: Done<OpenSegment>): void {
    if (this.#next.type === "ready") wanted(null, this.#next.segment);
    else if (this.#next.type === "preparing") this.#next.wanted = wanted;
    else this.#prepare(wanted);
  }

  #prepare(wanted: Done<OpenSegment> | null): void {
    const preparing: NextSegment = { type: "preparing", wanted };
    this.#next = preparing;
    const number = this.#current.number + 1;
    const { instance } = this.#options;
    createSegment(this.#disk, this.#folder, number, instance, this.#segmentBytes, (error, segment) => {
      this.#next = error === null ? { type: "ready", segment: segment! } : { type: "none" };
      this.#prepareRefused = error !== null;
      if (preparing.wanted !== null) {
        if (error === null) preparing.wanted(null, segment!);
        else preparing.wanted(error);
        return;
      }
      if (error !== null && error.kind !== "full") this.#fail(error);
      else if (!this.#busy) this.#work();
    });
  }

  /** Oldest first and one after another, so that a crash in between leaves no gap. */
  #removeOld(): void {
    const oldest = this.#closed[0];
    if (oldest === undefined || this.#removing || this.#failure !== null) return;
    if (this.#retention.pins(oldest.number)) return;
    this.#removing = true;
    this.#disk.remove(segmentPath(this.#folder, oldest.number), (error) => {
      this.#removing = false;
      if (error === null) {
        this.#closed.shift();
        this.#removeOld();
        this.#work();
      } else if (error.kind === "full") this.#work();
      else this.#fail(error);
    });
  }

  #reportPressure(): void {
    this.#entered = false;
    let over = this.#usedBytes() - this.#retainBytes;
    const oldest = this.#closed[0]?.number;
    if (over <= 0 || oldest === undefined) return;
    let last = oldest;
    // While the oldest segment stays, checkpoints of others would free nothing and only make the log longer.
    if (oldest !== this.#reported) {
      for (const { number, bytes } of this.#closed) {
        if (over <= 0) break;
        over -= bytes;
        last = number;
      }
    }
    this.#reported = oldest;
    const fresh = new Set(this.#fresh);
    this.#press(this.#retention.startingUpTo(last).filter((group) => !fresh.has(group)));
  }

  #press(groups: readonly GroupId[]): void {
    if (groups.length === 0) return;
    this.#options.clock.defer(() => {
      if (this.#failure === null && this.#closing === null) this.#options.onPressure(groups);
    });
  }

  /** Handles a failure outside an append. A batch in flight may still succeed, and gets its own result. */
  #fail(error: DiskError): void {
    this.#failure ??= error;
    this.#work();
  }

  #usedBytes(): number {
    let bytes = this.#current.bytes;
    for (const segment of this.#closed) bytes += segment.bytes;
    return bytes;
  }

  #closeFiles(done: Done): void {
    if (this.#next.type === "preparing" || this.#removing || this.#noting) return;
    this.#busy = true;
    const next = this.#next;
    this.#current.file.close((error) => {
      if (next.type === "ready") next.segment.file.close((nextError) => done(error ?? nextError));
      else done(error);
    });
  }
}
