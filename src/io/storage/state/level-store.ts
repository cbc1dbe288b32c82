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
import { dirname, join } from "node:path";
import { ClassicLevel } from "classic-level";
import type { Snapshot } from "classic-level";
import { DiskError, type StorePage } from "../../../core/world.ts";
import type {
  Done,
  Store,
  StoreEntry,
  StoreOperation,
  StoreRange,
  StoreSnapshot,
} from "../../../core/world.ts";
import { demandDescriptors, descriptorLimit } from "../descriptors.ts";
import { openTablesUnder } from "../leveldb/open-tables.ts";
import { Scrubber } from "../leveldb/scrubber.ts";
import { TableWatch } from "../leveldb/table-watch.ts";
import { findDamage, findTornList, noteDamage, tablesInUse } from "../leveldb/verify.ts";
import type { FileDamage } from "../leveldb/verify.ts";
import { Pacer, weightOf } from "../pacer.ts";
import { NodeClock } from "../../world/node-clock.ts";
import { LEVELDB_FLUSHES_DRIVE } from "../../world/platform/files.ts";
import { volumeOf } from "../../world/platform/volume.ts";
import { restrictFolder } from "../private.ts";
import { EMPTY } from "./group-state.ts";
import { successor } from "./keys.ts";

export interface LevelOptions {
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
  onUnwatched: () => undefined,
};

/** Entries taken from an iterator at once. */
const PAGE = 1024;
/** Each step of clearing costs a sync and a pause. Its deletions are fed in pieces, as those of any write. */
const CLEAR_PAGE = 8192;
/** How many records, and bytes with their values, one step of reclaiming spans. */
const RECLAIM = { records: 10_000, bytes: 2 * 1024 * 1024 };
/** Sorts after every key. */
const END = new Uint8Array(8).fill(0xff);
/**
 * The write buffer is at most 1/128 of a small volume, since up to twelve tables of its size are compacted at
 * once.
 */
const BUFFER_SHARE = 128;

/** More than LevelDB and the write-ahead log open together. */
const OPENING_DESCRIPTORS = 16;

interface Span {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
}

type Level = ClassicLevel<Uint8Array, Uint8Array>;

interface QueuedWrite {
  readonly operations: readonly StoreOperation[];
  readonly done: Done;
}

/**
 * Opens, or creates, the store in `path` and recovers it, after all that is in it was verified. Errors:
 * `locked` when another process has it open, `corrupt`, `full`, `io`.
 */
export function openLevelStore(path: string, done: Done<Store>, options: Partial<LevelOptions> = {}): void {
  void settle(openWatched(path, { ...LEVEL_DEFAULTS, ...options }), path, done);
}

async function openWatched(path: string, options: LevelOptions): Promise<Store> {
  const tables = new TableWatch(path, options.onUnwatched);
  let db: Level | null = null;
  let folder: FileHandle | null = null;
  try {
    db = await openVerified(path, options, tables);
    if (!options.flushesDrive) folder = await open(path, "r");
    // What was recovered counts as durable from now on, also a write whose process died before it flushed the
    // drive.
    await folder?.sync();
    return new LevelStore(db, path, tables, folder);
  } catch (error) {
    tables.close();
    // Report the first error, which is the cause.
    await Promise.allSettled([db?.close(), folder?.close()]);
    throw error;
  }
}

async function openVerified(path: string, options: LevelOptions, tables: TableWatch): Promise<Level> {
  const damage = await findDamage(path);
  if (damage === null) tables.forgetAllBut((await tablesInUse(path)) ?? []);
  const { totalBytes } = await volumeOf(dirname(path));
  // LevelDB skips a log that it cannot open, and then deletes it.
  await demandDescriptors(dirname(path), OPENING_DESCRIPTORS);
  // Constructed only now, because it opens automatically.
  const db: Level = new ClassicLevel<Uint8Array, Uint8Array>(path, {
    keyEncoding: "view",
    valueEncoding: "view",
    cacheSize: options.cacheBytes,
    writeBufferSize: Math.min(options.writeBufferBytes, Math.ceil(totalBytes / BUFFER_SHARE)),
    maxFileSize: options.maxFileBytes,
    maxOpenFiles: openTablesUnder(descriptorLimit()),
    // Apparent corruption may be another process writing. LevelDB takes its lock before rejecting an existing
    // store, and changes nothing.
    ...(damage === null ? {} : { createIfMissing: false, errorIfExists: true }),
  });
  try {
    await db.open();
  } catch (error) {
    const { kind } = diskError(error, path);
    const torn = damage === null && kind === "corrupt" ? await findTornList(path) : null;
    if (torn !== null) throw errorOf(path, torn);
    if (damage === null || kind === "locked") throw error;
  }
  if (damage !== null) throw errorOf(path, damage);
  await restrictFolder(path);
  return db;
}

const errorOf = (path: string, { file, offset, why }: FileDamage): DiskError =>
  new DiskError("corrupt", join(path, file), `offset ${offset}: ${why}`);

class LevelSnapshot implements StoreSnapshot {
  readonly level: Snapshot;
  readonly #path: string;

  constructor(level: Snapshot, path: string) {
    this.level = level;
    this.#path = path;
  }

  release(): void {
    void settle(this.level.close(), this.#path, rethrow);
  }
}

class LevelStore implements Store {
  readonly #db: Level;
  readonly #path: string;
  /** Queued writes. LevelDB's worker threads run batches in any order, so it is given one at a time. */
  readonly #writes: QueuedWrite[] = [];
  #writing = false;
  /** This pacer never pauses, because other writes wait for the one being fed. */
  readonly #feeding = new Pacer(new NodeClock(), { uses: 0 });
  /** Iterators that are open: the store is not closed under them. */
  #reading = 0;
  #closing: Done | null = null;
  /**
   * After a failed write the end of LevelDB's own log is unknown, and another write could make what it has
   * unreadable. Only opening the store anew helps, also when the disk was full and is not any more
   * (`isStuck`).
   */
  #failed: DiskError | null = null;
  /** The range that is being cleared, step by step. */
  #clearing: Span | null = null;
  /**
   * The span with deleted records whose space was not reclaimed. Initially everything: earlier deletions are
   * unknown.
   */
  #deleted: Span | null = { from: Uint8Array.of(0), to: END };
  #reclaiming = false;
  /** Corruption found while the store is open. No read can be trusted afterwards. */
  #damage: DiskError | null = null;
  #onDamaged: ((error: DiskError) => void) | null = null;
  readonly #tables: TableWatch;
  readonly #scrubber: Scrubber;
  /**
   * Synced to flush the drive; null where LevelDB does that. Kept open, so that no write fails for lack of a
   * descriptor.
   */
  readonly #folder: FileHandle | null;

  constructor(db: Level, path: string, tables: TableWatch, folder: FileHandle | null) {
    this.#folder = folder;
    this.#db = db;
    this.#path = path;
    this.#tables = tables;
    const damaged = (damage: FileDamage): void => this.#damaged(damage);
    this.#scrubber = new Scrubber(path, damaged, (error) => this.#unreadable(diskError(error, path)));
    tables.onDamage(damaged);
  }

  onDamaged(listener: (error: DiskError) => void): void {
    this.#onDamaged = listener;
    const damage = this.#damage;
    if (damage !== null) setImmediate(() => listener(damage));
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
    this.#failed ??= error;
    this.#onDamaged?.(error);
  }

  get isStuck(): boolean {
    return this.#failed?.kind === "full";
  }

  get(key: Uint8Array): Uint8Array | undefined {
    if (this.#damage !== null) throw this.#damage;
    try {
      return this.#db.getSync(key);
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
    void settle(this.#reclaim(), this.#path, done);
  }

  sizeOf(from: Uint8Array, to: Uint8Array, done: Done<number>): void {
    void settle(this.#db.approximateSize(from, to), this.#path, done);
  }

  snapshot(): StoreSnapshot {
    return new LevelSnapshot(this.#db.snapshot(), this.#path);
  }

  close(done: Done): void {
    this.#closing = done;
    this.#closeIfIdle();
  }

  #closeIfIdle(): void {
    if (this.#closing !== null && !this.#writing && this.#reading === 0) this.#closeNow(this.#closing);
  }

  #closeNow(done: Done): void {
    this.#scrubber.stop();
    this.#tables.close();
    this.#closing = null;
    this.#failed ??= new DiskError("io", this.#path, "the store is closed");
    const closed = this.#db.close().finally(() => this.#folder?.close());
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
    const failed = this.#failed;
    if (failed !== null) {
      setImmediate(() => finish(failed));
      return;
    }
    void settle(this.#feed(write.operations), this.#path, (error) => {
      if (error !== null) this.#failed = error;
      finish(error);
    });
  }

  /**
   * A chained batch costs a tenth of the array form per operation, and can be filled over several turns of
   * the event loop.
   */
  async #feed(operations: readonly StoreOperation[]): Promise<void> {
    const batch = this.#db.batch();
    for (let at = 0; at < operations.length;) {
      const { finish, records } = await this.#nextPiece();
      for (let left = records; left > 0 && at < operations.length; at++) {
        const operation = operations[at]!;
        if (operation.type === "put") {
          // Read once: a `CheckedPut` computes its value.
          const { key, value } = operation;
          batch.put(key, value);
          left -= weightOf(value);
        } else {
          batch.del(operation.key);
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
    if (span === null || this.#reclaiming || this.#failed !== null) return;
    this.#reclaiming = true;
    this.#deleted = null;
    const { from, to } = span;
    try {
      const { entries, more } = await this.#range({
        from,
        to,
        limit: RECLAIM.records,
        limitBytes: RECLAIM.bytes,
      });
      const last = more ? entries.at(-1)!.key : to;
      // LevelDB picks the levels to compact before it flushes its buffers, whose tables may land deeper. So
      // flush first.
      await this.#db.compactRange(from, from);
      await this.#db.compactRange(from, last);
      if (more) for (const key of [last, to]) this.#noteDeleted(key);
    } finally {
      this.#reclaiming = false;
    }
  }

  async #range(range: StoreRange): Promise<StorePage> {
    const found = await this.#read(range);
    // Yield, so that any file change during LevelDB's read has been reported.
    await nextTurn();
    if (this.#damage !== null) throw this.#damage;
    return found;
  }

  async #read(range: StoreRange): Promise<StorePage> {
    if (this.#damage !== null) throw this.#damage;
    this.#refuseIfClosing();
    const iterator = this.#db.iterator({
      gte: range.from,
      lt: range.to,
      reverse: range.reverse === true,
      values: range.valueless !== true,
      highWaterMarkBytes: Math.min(range.limitBytes, 0x7fffffff),
      ...(range.snapshot instanceof LevelSnapshot ? { snapshot: range.snapshot.level } : {}),
    });
    this.#reading++;
    const entries: StoreEntry[] = [];
    let bytes = 0;
    try {
      for (;;) {
        this.#refuseIfClosing();
        // One more than the limit tells whether the range goes on, without another round trip.
        const full = entries.length >= range.limit || bytes > range.limitBytes;
        const size = full ? 1 : Math.min(range.limit - entries.length + 1, PAGE);
        const page = await iterator.nextv(size);
        if (page.length === 0) return { entries, more: false };
        if (full) return { entries, more: true };
        for (const [key, value = EMPTY] of page) {
          if (entries.length >= range.limit || bytes > range.limitBytes) return { entries, more: true };
          entries.push({ key, value });
          bytes += key.length + value.length;
        }
        // Fewer than asked for, although the limit of bytes was not met: LevelDB has come to the end.
        if (page.length < size && bytes <= range.limitBytes) return { entries, more: false };
      }
    } finally {
      await iterator.close();
      this.#ended();
    }
  }

  #refuseIfClosing(): void {
    if (this.#closing !== null) throw new DiskError("io", this.#path, "the store is being closed");
  }

  #ended(): void {
    this.#reading--;
    this.#closeIfIdle();
  }

  /**
   * Resumes after the previous deletion, since restarting would have to skip all its tombstones. Deletes with
   * an ordinary synced write, so that anything missing between two writes is corruption.
   */
  async #clear(from: Uint8Array, to: Uint8Array): Promise<Uint8Array | null> {
    this.#refuseIfClosing();
    const iterator = this.#db.keys({ gte: from, lt: to, highWaterMarkBytes: 1024 * 1024 });
    this.#reading++;
    const keys = await iterator
      .nextv(CLEAR_PAGE)
      .finally(() => iterator.close())
      .finally(() => this.#ended());
    const last = keys.at(-1);
    if (this.#clearing === null || !Buffer.from(to).equals(this.#clearing.to)) this.#clearing = { from, to };
    if (last === undefined) {
      // Deleted records occupy space until their tables are compacted, which LevelDB may never do.
      const { from: start } = this.#clearing;
      this.#clearing = null;
      if (!Buffer.from(from).equals(start)) await this.#db.compactRange(start, to);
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

/**
 * classic-level wraps the reason of a failed open in a `cause`; LevelDB has a code for some kinds and words
 * for the others.
 */
function diskError(error: unknown, path: string): DiskError {
  if (error instanceof DiskError) return error;
  const parts: string[] = [];
  let code = "";
  let rest: unknown = error;
  while (rest instanceof Error) {
    parts.push(rest.message);
    if ("code" in rest && typeof rest.code === "string") code = rest.code;
    rest = rest.cause;
  }
  const text = parts.join(": ");
  return new DiskError(kindOf(code, text), path, text);
}

function kindOf(code: string, text: string): DiskError["kind"] {
  if (code === "LEVEL_LOCKED") return "locked";
  if (code === "LEVEL_CORRUPTION") return "corrupt";
  if (/No space left on device|ENOSPC|Disk quota exceeded|EDQUOT/.test(text)) return "full";
  if (/too many open files|file table overflow|No file descriptors available/i.test(text))
    return "descriptors";
  return "io";
}
