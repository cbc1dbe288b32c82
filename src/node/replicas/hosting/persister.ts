/**
 * Group commit: the records that all replicas of the node emit in one turn become one append to the shared
 * log, with one sync. Each replica is notified when its writes are durable.
 *
 * The log accepts writes faster than the state store does. Large ones are paced where they enter
 * (requests/write-pacing.ts). If the store falls far behind all the same, each append is followed by a pause
 * proportional to its size. This slows all clients down, instead of filling memory until writes are refused.
 */
import type { Bytes } from "../../../core/encoding/pieces.ts";
import type { GroupId, WriteId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Clock, DiskError, Logger } from "../../../core/world.ts";
import type { LogRecord } from "../../../io/storage/log/write-ahead-log.ts";

/** The part of the write-ahead log that the persister uses. */
export interface Appendable {
  append(records: readonly LogRecord<Bytes>[], done: (error: DiskError | null) => void): void;
}

export interface PersisterHost {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Does work as a part of a turn, which ends with `flush`. */
  turn(work: () => void): void;
  /** As `StateStore.lag`. */
  stateLag(): number;
  onFailed(error: DiskError): void;
}

export interface PersistSink {
  readonly group: GroupId;
  onPersisted(upTo: WriteId): void;
}

interface Write {
  readonly sink: PersistSink;
  readonly id: WriteId;
}

interface Batch {
  readonly records: LogRecord<Bytes>[];
  readonly writes: Write[];
  bytes: number;
}

const RETRY_FULL_MS = 250;
/** Up to this lag, pacing large writes is left to work alone. */
const TOLERATED_LAG = 1;
/** At a lag of 1 beyond that, the log takes 10 MiB a second. */
const PAUSE_PER_BYTE: Millis = 100 / (1024 * 1024);
/** Caps the pause, which delays votes and small writes too. */
const MAX_PAUSE_MS: Millis = 1000;
/** A flush that ends meanwhile shortens the pause. */
const PAUSE_STEP: Millis = 25;

/** An append that takes longer counts as a stalled disk. */
const STALLED_MS: Millis = 2000;

const emptyBatch = (): Batch => ({ records: [], writes: [], bytes: 0 });

export class Persister {
  /** Total size of all batches that have become durable. */
  appendedBytes = 0;
  readonly #log: Appendable;
  readonly #host: PersisterHost;
  #open: Batch = emptyBatch();
  /**
   * Only one append is in flight, and new records form the next batch, so a later batch never overtakes a
   * refused one.
   */
  #inFlight: Batch | null = null;
  #state: "healthy" | "full" | "failed" = "healthy";
  #appendedAt: Millis = 0;
  #isPaused = false;
  #isClosed = false;

  constructor(log: Appendable, host: PersisterHost) {
    this.#log = log;
    this.#host = host;
  }

  /** The log has no room: nothing new should be accepted until it has. */
  get full(): boolean {
    return this.#state === "full";
  }

  get isStalled(): boolean {
    return this.#inFlight !== null && this.#host.clock.now() - this.#appendedAt > STALLED_MS;
  }

  /** Bytes handed in and not yet durable. */
  get pendingBytes(): number {
    return this.#open.bytes + (this.#inFlight?.bytes ?? 0);
  }

  /** The groups with a checkpoint that is not durable yet. */
  pendingCheckpoints(): Set<GroupId> {
    const records = this.#open.records.concat(this.#inFlight?.records ?? []);
    return new Set(records.filter(({ checkpoint }) => checkpoint).map(({ group }) => group));
  }

  /** `checkpoint`: the records describe the group completely, and supersede all its earlier records. */
  add(sink: PersistSink, id: WriteId, records: readonly Bytes[], checkpoint = false): void {
    let first = checkpoint;
    for (const bytes of records) {
      this.#open.records.push({ group: sink.group, checkpoint: first, bytes });
      this.#open.bytes += bytes.length;
      first = false;
    }
    this.#open.writes.push({ sink, id });
  }

  /**
   * Ends the turn: everything added since the last append is written as one batch as soon as the log is free.
   */
  flush(): void {
    if (this.#inFlight !== null || this.#state !== "healthy" || this.#open.writes.length === 0) return;
    if (!this.#isPaused) this.#append();
  }

  /** Called before the log closes. Records not yet appended were never acknowledged. */
  close(): void {
    this.#isClosed = true;
  }

  #append(): void {
    if (this.#isClosed) return;
    const batch = this.#open;
    this.#open = emptyBatch();
    this.#inFlight = batch;
    this.#appendedAt = this.#host.clock.now();
    this.#log.append(batch.records, (error) => {
      this.#inFlight = null;
      if (error === null) this.#succeeded(batch);
      else if (error.kind === "full") this.#refused(batch, error);
      else {
        this.#state = "failed";
        this.#host.onFailed(error);
      }
    });
  }

  #succeeded(batch: Batch): void {
    if (this.#state === "full") this.#host.logger.info({}, "the disk has free space again: accepting writes");
    this.#state = "healthy";
    this.appendedBytes += batch.bytes;
    this.#pauseAfter(batch.bytes, this.#host.clock.now());
    // Release the effects that waited for this write. Newer records are appended at the end of the turn,
    // after its messages.
    this.#host.turn(() => {
      for (const { sink, id } of batch.writes) sink.onPersisted(id);
    });
  }

  #pauseAfter(bytes: number, since: Millis): void {
    const { clock } = this.#host;
    const lag = this.#host.stateLag() - TOLERATED_LAG;
    const left = since + Math.min(MAX_PAUSE_MS, bytes * PAUSE_PER_BYTE * lag) - clock.now();
    this.#isPaused = left >= 1;
    if (!this.#isPaused) return;
    clock.setTimer(Math.min(left, PAUSE_STEP), () => {
      this.#pauseAfter(bytes, since);
      this.flush();
    });
  }

  /** Nothing of the batch was written, so it is retried first, together with the records added since. */
  #refused(batch: Batch, error: DiskError): void {
    if (this.#state !== "full") {
      this.#host.logger.warn(
        { problem: error.message },
        "the disk is full: refusing writes until there is free space",
      );
    }
    this.#state = "full";
    for (const record of this.#open.records) batch.records.push(record);
    for (const write of this.#open.writes) batch.writes.push(write);
    batch.bytes += this.#open.bytes;
    this.#open = batch;
    this.#host.clock.setTimer(RETRY_FULL_MS, () => this.#append());
  }
}
