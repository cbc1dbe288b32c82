/**
 * The state store on LevelDB (classic-level). This is the only place where its promises become callbacks.
 *
 * Why LevelDB, measured with 10^7 records overwritten at random: LMDB looks up in a third of the time and
 * needs no compaction, but writes a 4 KiB page per record (18 to 30 KiB an operation; LevelDB 2.3 to 7), uses
 * as much CPU in total, and aborts the process on a disk error. Of the RocksDB packages, one reads only
 * asynchronously and the other needs a newer Node.
 *
 * The remaining cost is compaction, mostly caused by look-ups (see `LEVEL_DEFAULTS`). At 10,000 overwrites a
 * second, each costs 6 us of compaction without look-ups, and 52 us with as many look-ups, which takes a core
 * at full load. Write buffers of 32 and 64 MiB and tables of 32 MiB did not reduce that; a 4 MiB buffer and a
 * lower thread priority did not improve latencies.
 */
import { type FileHandle, open } from "node:fs/promises";
import { dirname } from "node:path";
import { DiskError, type StorePage } from "../../../core/world.ts";
import type {
  Done,
  FileSweep,
  Store,
  StoreOperation,
  StoreRange,
  StoreSnapshot,
  Verification,
} from "../../../core/world.ts";
import { descriptorLimit } from "../descriptors.ts";
import { Compactor, type Span } from "../leveldb/compactor.ts";
import { Database, type OpeningReports } from "../leveldb/database.ts";
import { diskError, errorOf, type FileDamage } from "../leveldb/errors.ts";
import { Maintenance, type MaintenanceOptions } from "../leveldb/maintenance.ts";
import { openTablesUnder } from "../leveldb/open-tables.ts";
import { ALL_KEYS, type Level, readPage, type LevelView } from "../leveldb/reads.ts";
import { TableChecks } from "../leveldb/table-checks.ts";
import { noteDamage } from "../leveldb/verify.ts";
import { Pacer, weightOf } from "../pacer.ts";
import { NodeClock } from "../../world/node-clock.ts";
import { LEVELDB_FLUSHES_DRIVE } from "../../world/platform/files.ts";
import { volumeOf } from "../../world/platform/volume.ts";
import { successor } from "./keys.ts";

export interface LevelOptions extends MaintenanceOptions, OpeningReports {
  /** Uncompressed blocks kept in memory. */
  readonly cacheBytes: number;
  /** LevelDB's write buffer; up to two of them are in memory. Larger ones make fewer, larger tables. */
  readonly writeBufferBytes: number;
  readonly maxFileBytes: number;
  /**
   * False: LevelDB's sync leaves data in the drive's cache, so the store flushes the drive after each write.
   */
  readonly flushesDrive: boolean;
  /**
   * Called if the system cannot report table changes. Only the scrubber then finds corruption while the store
   * is open.
   */
  readonly onUnwatched: (error: Error) => void;
  /** Opening verifies all tables unless the unchanged ones take more than this, and likewise all value files. */
  readonly alwaysVerifiedBytes: number;
}

/**
 * Fit for some ten million records, with a block cache that is not the whole memory.
 *
 * Files are small, because each is synced as a whole and the log's next sync waits behind it. The write
 * buffer is not: LevelDB counts every look-up that passes by a table without a hit, and soon merges that
 * table downwards ("seek compaction", which cannot be turned off), so what leaves the buffer is merged all
 * the way down while records are looked up. A larger buffer leaves less often.
 */
export const LEVEL_DEFAULTS: LevelOptions = {
  cacheBytes: 32 * 1024 * 1024,
  writeBufferBytes: 16 * 1024 * 1024,
  maxFileBytes: 2 * 1024 * 1024,
  flushesDrive: LEVELDB_FLUSHES_DRIVE,
  maxHistoryBytes: 4 * 1024 * 1024,
  historyCheckMs: 30_000,
  now: () => Date.now(),
  alwaysVerifiedBytes: 32 * 1024 * 1024,
  onProgress: () => undefined,
  onRewritten: () => undefined,
  onUnwatched: () => undefined,
  onMaintenanceFailed: () => undefined,
};

/** Each step of clearing costs a sync and a pause. Its deletions are fed in pieces, as those of any write. */
const CLEAR_PAGE = { limit: 8192, limitBytes: 1024 * 1024, valueless: true };
/** How many records, and bytes with their values, one step of reclaiming spans. */
const RECLAIM = { records: 10_000, bytes: 2 * 1024 * 1024 };
/**
 * The write buffer is at most 1/128 of a small volume, since up to twelve tables of its size are compacted at
 * once.
 */
const BUFFER_SHARE = 128;

const SPLIT_KEY =
  "LevelDB has split a key over two tables, which could bring deleted data back. " +
  "The next start repairs that. Run `kvorum verify` afterwards, and report this as a bug.";

interface QueuedWrite {
  readonly operations: readonly StoreOperation[];
  readonly done: Done;
}

/**
 * Opens, or creates, the store in `path` and recovers it, after verifying it (`table-checks.ts`). Errors:
 * `locked` when another process has it open, `corrupt`, `full`, `io`.
 */
export function openLevelStore(path: string, done: Done<Store>, options: Partial<LevelOptions> = {}): void {
  void settle(openWatched(path, { ...LEVEL_DEFAULTS, ...options }), path, done);
}

async function openWatched(path: string, options: LevelOptions): Promise<Store> {
  const checks = await TableChecks.begin(path, options.alwaysVerifiedBytes, options.onUnwatched);
  let db: Database | null = null;
  let folder: FileHandle | null = null;
  try {
    const { totalBytes } = await volumeOf(dirname(path));
    const writeBufferBytes = Math.min(options.writeBufferBytes, Math.ceil(totalBytes / BUFFER_SHARE));
    const settings = {
      cacheSize: options.cacheBytes,
      writeBufferSize: writeBufferBytes,
      maxFileSize: options.maxFileBytes,
      maxOpenFiles: openTablesUnder(descriptorLimit()),
    };
    db = await Database.open(path, settings, checks.watch, checks.skipped(), options);
    await checks.opened();
    if (!options.flushesDrive) folder = await open(path, "r");
    // What was recovered counts as durable from now on, also a write whose process died before it flushed the
    // drive.
    await folder?.sync();
    return new LevelStore(db, path, checks, folder, { ...options, writeBufferBytes });
  } catch (error) {
    if (diskError(error, path).kind === "corrupt") checks.distrust();
    // Report the first error, which is the cause.
    await Promise.allSettled([checks.close(), db?.close(), folder?.close()]);
    throw error;
  }
}

class LevelSnapshot implements StoreSnapshot {
  readonly #view: LevelView;
  readonly #ended: () => void;
  /** Its owner, and the reads that are under way. */
  #users = 1;
  #isReleased = false;
  readonly #path: string;

  constructor(db: Database, path: string) {
    this.#view = db.views.acquire(db.level);
    this.#ended = db.keepOpen();
    this.#path = path;
  }

  async read(range: StoreRange): Promise<StorePage> {
    if (this.#isReleased) throw new DiskError("io", this.#path, "the snapshot has been released");
    this.#users++;
    try {
      return await this.#view.read(range);
    } finally {
      this.#leave();
    }
  }

  release(): void {
    if (!this.#isReleased) this.#leave();
    this.#isReleased = true;
  }

  #leave(): void {
    if (--this.#users === 0) void settle(this.#view.release().finally(this.#ended), this.#path, rethrow);
  }
}

class LevelStore implements Store {
  readonly #db: Database;
  readonly #path: string;
  readonly #compactor: Compactor;
  readonly #maintenance: Maintenance;
  readonly #writes: QueuedWrite[] = [];
  #writing = false;
  /** This pacer never pauses, because other writes wait for the one being fed. */
  readonly #feeding = new Pacer(new NodeClock(), { uses: 0 });
  /** Iterators that are open: the store is not closed under them. */
  #reading = 0;
  #closing: Done | null = null;
  #isClosed = false;
  /** The range that is being cleared, step by step. */
  #clearing: Span | null = null;
  /**
   * The span with deleted records whose space was not reclaimed. Initially everything: earlier deletions are
   * unknown.
   */
  #deleted: Span | null = ALL_KEYS;
  /** Corruption found while the store is open. No read can be trusted afterwards. */
  #damage: DiskError | null = null;
  #onDamaged: ((error: DiskError) => void) | null = null;
  readonly #checks: TableChecks;
  /**
   * Synced to flush the drive; null where LevelDB does that. Kept open, so that no write fails for lack of a
   * descriptor.
   */
  readonly #folder: FileHandle | null;

  constructor(
    db: Database,
    path: string,
    checks: TableChecks,
    folder: FileHandle | null,
    options: LevelOptions,
  ) {
    this.#compactor = new Compactor(db, options.writeBufferBytes);
    this.#maintenance = new Maintenance(db, this.#compactor, options, () =>
      this.#unreadable(new DiskError("io", path, SPLIT_KEY)),
    );
    this.#folder = folder;
    this.#db = db;
    this.#path = path;
    this.#checks = checks;
    checks.start(
      (damage) => this.#damaged(damage),
      (error) => this.#unreadable(diskError(error, path)),
    );
  }

  get verification(): Verification {
    return this.#checks;
  }

  onDamaged(listener: (error: DiskError) => void): void {
    this.#onDamaged = listener;
    const damage = this.#damage;
    if (damage !== null) setImmediate(() => listener(damage));
  }

  startSweeping(sweepFile: FileSweep): void {
    this.#maintenance.sweeper.sweepFile = sweepFile;
  }

  #damaged(damage: FileDamage): void {
    if (this.#damage !== null) return;
    let { why } = damage;
    try {
      noteDamage(this.#path, damage);
    } catch (error) {
      why += ` (this could not be noted for the next start: ${(error as Error).message})`;
    }
    this.#unreadable(errorOf(this.#path, { ...damage, why }));
  }

  #unreadable(error: DiskError): void {
    this.#damage = error;
    this.#checks.distrust();
    this.#db.failure ??= error;
    this.#onDamaged?.(error);
  }

  get isStuck(): boolean {
    return this.#db.failure?.kind === "full";
  }

  get(key: Uint8Array): Uint8Array | undefined {
    if (this.#damage !== null) throw this.#damage;
    try {
      return this.#db.level.getSync(key);
    } catch (error) {
      throw diskError(error, this.#path);
    }
  }

  write(operations: readonly StoreOperation[], done: Done): void {
    this.#writes.push({ operations, done });
    if (this.#writing) return;
    this.#writing = true;
    setImmediate(() => this.#startWrite());
  }

  range(range: StoreRange, done: Done<StorePage>): void {
    void settle(this.#range(range), this.#path, done);
  }

  clear(from: Uint8Array, to: Uint8Array, done: Done<Uint8Array | null>): void {
    void settle(this.#clear(from, to), this.#path, done);
  }

  /** Reclaims one piece per call. */
  reclaim(done: Done): void {
    void settle(
      this.#maintenance.run("reclaim", () => this.#reclaim()),
      this.#path,
      done,
    );
  }

  compact(from: Uint8Array, to: Uint8Array, done: Done): void {
    let compaction: Promise<void> | undefined;
    // Maintenance only logs a failure, and skips a task once the store has stopped.
    const ended = this.#maintenance
      .run("range", () => (compaction = this.#compactor.compact({ from, to })))
      .then(() => compaction ?? Promise.reject(new DiskError("io", this.#path, "the store has stopped")));
    void settle(ended, this.#path, done);
  }

  sizeOf(from: Uint8Array, to: Uint8Array, done: Done<number>): void {
    void settle(this.#db.level.approximateSize(from, to), this.#path, done);
  }

  snapshot(): StoreSnapshot {
    return new LevelSnapshot(this.#db, this.#path);
  }

  close(done: Done): void {
    this.#closing = done;
    this.#closeIfIdle();
  }

  #closeIfIdle(): void {
    if (this.#closing !== null && !this.#writing && this.#reading === 0) this.#closeNow(this.#closing);
  }

  #closeNow(done: Done): void {
    this.#closing = null;
    const closed = Promise.all([this.#checks.close(), this.#maintenance.stop()])
      .then(() => this.#db.close())
      .finally(() => this.#folder?.close());
    this.#db.failure ??= new DiskError("io", this.#path, "the store is closed");
    this.#isClosed = true;
    void settle(closed, this.#path, done);
  }

  #startWrite(): void {
    const write = this.#writes.shift();
    if (write === undefined) {
      this.#writing = false;
      this.#closeIfIdle();
      return;
    }
    const finish = (error: DiskError | null): void => {
      write.done(error);
      this.#startWrite();
    };
    const failed = this.#db.failure;
    if (failed !== null) {
      setImmediate(() => finish(failed));
      return;
    }
    const written = this.#db.write((level) => this.#feed(level, write.operations));
    void settle(written, this.#path, finish);
  }

  /**
   * A chained batch costs a tenth of the array form per operation, and can be filled over several turns of
   * the event loop.
   */
  async #feed(level: Level, operations: readonly StoreOperation[]): Promise<void> {
    const batch = level.batch();
    for (let at = 0; at < operations.length;) {
      const { finish, records } = await this.#nextPiece();
      for (let left = records; left > 0 && at < operations.length; at++) {
        const operation = operations[at]!;
        if (operation.type === "put") {
          // Read once: a `CheckedPut` computes its value.
          const { key, value } = operation;
          batch.put(key, value);
          this.#compactor.written(key, value.length);
          left -= weightOf(value);
        } else {
          batch.del(operation.key);
          this.#compactor.written(operation.key, 0);
          this.#noteDeleted(operation.key);
          left--;
        }
      }
      finish();
    }
    await batch.write({ sync: true });
    // Once the write is reported, the node frees the part of its log from which it could be repeated.
    if (this.#folder !== null) await this.#folder.sync();
  }

  #nextPiece(): Promise<{ readonly finish: () => void; readonly records: number }> {
    return new Promise((resolve) => {
      this.#feeding.run((finish, records) => resolve({ finish, records }));
    });
  }

  #noteDeleted(key: Uint8Array): void {
    const { from, to } = this.#deleted ?? { from: key, to: key };
    if (this.#deleted !== null && Buffer.compare(from, key) <= 0 && Buffer.compare(key, to) <= 0) return;
    this.#deleted = {
      from: Buffer.compare(key, from) < 0 ? key : from,
      to: Buffer.compare(key, to) > 0 ? key : to,
    };
  }

  async #reclaim(): Promise<void> {
    const span = this.#deleted;
    if (span === null) return;
    this.#deleted = null;
    const { from, to } = span;
    const { entries, more } = await this.#range({
      from,
      to,
      limit: RECLAIM.records,
      limitBytes: RECLAIM.bytes,
    });
    const last = more ? entries.at(-1)!.key : to;
    await this.#compactor.compact({ from, to: last });
    if (more) for (const key of [last, to]) this.#noteDeleted(key);
  }

  async #range(range: StoreRange): Promise<StorePage> {
    const began = performance.now();
    const found = await this.#read(range);
    this.#maintenance.scanned(range, found.entries.length, performance.now() - began);
    // Yield, so that any file change during LevelDB's read has been reported.
    await nextTurn();
    if (this.#damage !== null) throw this.#damage;
    return found;
  }

  async #read(range: StoreRange): Promise<StorePage> {
    if (this.#damage !== null) throw this.#damage;
    if (this.#closing !== null || this.#isClosed)
      throw new DiskError("io", this.#path, "the store is being closed");
    const { snapshot } = range;
    const ended = this.#db.keepOpen();
    this.#reading++;
    try {
      return await (snapshot instanceof LevelSnapshot
        ? snapshot.read(range)
        : readPage(this.#db.level, range));
    } finally {
      ended();
      this.#reading--;
      this.#closeIfIdle();
    }
  }

  /**
   * Resumes after the previous deletion, since restarting would have to skip all its tombstones. Deletes with
   * an ordinary synced write, so that anything missing between two writes is corruption.
   */
  async #clear(from: Uint8Array, to: Uint8Array): Promise<Uint8Array | null> {
    const began = performance.now();
    const keys = (await this.#read({ from, to, ...CLEAR_PAGE })).entries.map(({ key }) => key);
    const last = keys.at(-1);
    if (this.#clearing === null || !Buffer.from(to).equals(this.#clearing.to)) this.#clearing = { from, to };
    if (last === undefined) {
      // This step went on through the deleted ranges that follow.
      this.#maintenance.scanned({ from, to }, 0, performance.now() - began);
      const span = this.#clearing;
      this.#clearing = null;
      this.#compactor.cleared(span, await this.#db.level.approximateSize(span.from, span.to));
      this.#maintenance.freeCleared();
      return null;
    }
    const operations = keys.map((key) => ({ type: "delete", key }) as const);
    await new Promise<void>((resolve, reject) => {
      this.write(operations, (error) => (error === null ? resolve() : reject(error)));
    });
    return successor(last);
  }
}

function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/**
 * Calls `done` from a microtask of its own, so that what it throws is the process' uncaught exception and not
 * a rejection.
 */
async function settle<T>(promise: Promise<T>, path: string, done: Done<T>): Promise<void> {
  let answer: () => void;
  try {
    const value = await promise;
    answer = () => done(null, value);
  } catch (error) {
    answer = () => done(diskError(error, path));
  }
  queueMicrotask(answer);
}

function rethrow(error: DiskError | null): void {
  if (error !== null) throw error;
}
