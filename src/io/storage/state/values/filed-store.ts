/**
 * A store wrapper that keeps large values in separate files, so that LevelDB does not rewrite them in every
 * compaction. This is transparent to callers.
 *
 *     write:  value -> synced file -> atomic batch (record refers to file, file is listed) -> done
 *     change: atomic batch (record replaced or deleted, file unlisted) -> done
 *             -> last reader ends -> file removed
 *
 * So a record never refers to an incomplete file. Files left by a crash are not listed, and are removed at
 * the next start. A file that several values share is unlisted by the collector instead.
 */
import { binaryString } from "../../../../core/bytes.ts";
import { DiskError, type StorePage } from "../../../../core/world.ts";
import type {
  Clock,
  Done,
  Store,
  StoreOperation,
  StoreRange,
  StoreSnapshot,
} from "../../../../core/world.ts";
import { type Operation, OperationQueue } from "../../disk/operation-queue.ts";
import { type Demand, Pacer } from "../../pacer.ts";
import { isRecordKey, sharedFileKey, spaceOf, valueFileKey } from "../keys.ts";
import { Collector, type Volume } from "./collector.ts";
import type { FileList } from "./file-list.ts";
import type { SymbolTables } from "./old-data/symbol-tables.ts";
import { TableRemoval } from "./old-data/table-removal.ts";
import { PageReader } from "./page-reader.ts";
import { isWhole, type Reference, type References } from "./reference.ts";
import { intoFiles, MAX_SHARED_FILE_BYTES, minFiledBytes, type Sharing } from "./shared-file.ts";
import { UnneededFiles } from "./unneeded-files.ts";
import type { ValueFolder, WrittenFiles } from "./value-folder.ts";
import { ValueScrubber } from "./value-scrubber.ts";

export interface FiledStoreOptions {
  readonly store: Store;
  readonly clock: Clock;
  readonly folder: ValueFolder;
  readonly references: References;
  readonly tables: SymbolTables;
  /** Values from this size on are in files. */
  readonly minBytes: number;
  /**
   * Spaces whose records are looked up one by one. Only their values share files: the elements of a collection are
   * read together, which LevelDB does faster.
   */
  readonly isReadAlone: (space: string) => boolean;
  readonly list: FileList;
  /** Operations that must accompany the first write of a reference. */
  readonly announcement: readonly StoreOperation[];
  /** Files that nothing refers to. */
  readonly leftOver: readonly number[];
}

type StorePut = Extract<StoreOperation, { type: "put" }>;

/** Listed records that are deleted by one step of `clear`. */
const CLEAR_FILES = 1024;

/** A write, rewritten so that its large values are references to files. */
class Placement {
  readonly operations: StoreOperation[] = [];
  /** Changes to the list of files; null removes an entry. */
  readonly changes = new Map<string, Reference | null>();
  /** Files that it unlists. */
  readonly replaced: number[] = [];
}

class FiledSnapshot implements StoreSnapshot {
  readonly inner: StoreSnapshot;
  readonly #ended: () => void;
  #released = false;
  /** Its owner, and the reads that are under way. */
  #users = 1;

  constructor(inner: StoreSnapshot, ended: () => void) {
    this.inner = inner;
    this.#ended = ended;
  }

  release(): void {
    if (this.#released) return;
    this.#released = true;
    this.use(-1);
  }

  use(by: 1 | -1): void {
    if (this.#users === 0) return;
    this.#users += by;
    if (this.#users > 0) return;
    this.inner.release();
    this.#ended();
  }
}

export class FiledStore implements Store {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #folder: ValueFolder;
  readonly #references: References;
  readonly #tables: SymbolTables;
  #tableRemoval: TableRemoval | null = null;
  readonly #minBytes: number;
  readonly #isReadAlone: (key: Uint8Array) => boolean;
  readonly #list: FileList;
  /** Null until values may share files. */
  #collector: Collector | null = null;
  #maxListBytes = 0;
  /** The ranges that `clear` has begun and not finished: their starts by their ends. */
  readonly #clearing = new Map<string, string>();
  #announcement: readonly StoreOperation[];
  readonly #unneeded: UnneededFiles;
  readonly #pages: PageReader;
  readonly #scrubber: ValueScrubber;
  readonly #leftOver: readonly number[];
  /** One at a time: which files a write replaces depends on the ones before. */
  readonly #writes = new OperationQueue();
  /** Spreads the processing of a write's operations over several turns. */
  readonly #placing: Pacer;
  /** No record refers to a later file, not even one of a write that is under way. */
  #lastFile: number;
  #ranges = 0;
  #closing: Done | null = null;
  /** After a file could not be written, as after a failed write to LevelDB, no further write is taken. */
  #failed: DiskError | null = null;
  #onDamaged: (error: DiskError) => void = () => undefined;

  /** Use `openFiledStore`. */
  constructor(options: FiledStoreOptions) {
    this.#store = options.store;
    this.#clock = options.clock;
    this.#placing = new Pacer(this.#clock, { uses: 0 });
    this.#folder = options.folder;
    this.#references = options.references;
    this.#tables = options.tables;
    this.#minBytes = options.minBytes;
    this.#isReadAlone = (key) => options.isReadAlone(spaceOf(key));
    this.#list = options.list;
    this.#lastFile = [...this.#list.files.keys()].reduce((last, file) => Math.max(last, file), 0);
    this.#announcement = options.announcement;
    const fail = (error: DiskError): void => this.#fail(error);
    this.#unneeded = new UnneededFiles(
      this.#clock,
      (file, done) => this.#folder.remove(file, done),
      fail,
      () => this.#collector?.onRemoved(),
    );
    this.#scrubber = new ValueScrubber(this.#clock, this.#folder, this.#list.files, this.#unneeded, fail);
    const { store, clock, folder, references, tables } = options;
    const refusal = (): DiskError | null => (this.#closing === null ? null : closedError());
    this.#pages = new PageReader({ store, clock, folder, references, tables, refusal, fail });
    this.#leftOver = options.leftOver;
  }

  /** Begins to remove what is left over, and to look for damage. */
  start(): void {
    this.#unneeded.add(this.#leftOver);
    this.#scrubber.start();
  }

  /** The bytes in the files of the generation with this prefix; null: of all. */
  fileBytes(prefix: Uint8Array | null): number {
    return this.#list.bytesOf(prefix);
  }

  /** The free space that the collector needs to copy one file. */
  get collectorBytes(): number {
    return Math.min(this.#list.sharedBytes, MAX_SHARED_FILE_BYTES);
  }

  /**
   * Lets values share files from now on, while the list of files takes less memory than `maxListBytes`. Call it
   * periodically, so that collecting follows the volume's room.
   */
  share(volume: Volume, demand: Readonly<Demand>, maxListBytes: number): void {
    this.#maxListBytes = maxListBytes;
    this.#collector ??= new Collector(
      {
        store: this.#store,
        clock: this.#clock,
        folder: this.#folder,
        references: this.#references,
        list: this.#list,
        unneeded: this.#unneeded,
        exclusively: (operation) => this.#exclusively(operation),
        write: ({ operations, unlisted }, sharing, done) => this.#write(operations, unlisted, sharing, done),
        isBeingCleared: (id) => [...this.#clearing].some(([to, from]) => from <= id && id < to),
        isStopped: () => this.#isStopped,
        fail: (error) => this.#fail(error),
      },
      volume,
      demand,
    );
    this.#collector.wake();
  }

  /** See `FileSweep`. */
  sweepFile(below: number, done: Done<number | null>): void {
    if (this.#collector !== null && !this.#isStopped) this.#collector.sweep(below, done);
    else this.#clock.defer(() => done(null, this.#list.sharedBytes === 0 ? 0 : null));
  }

  /** See `TableRemoval.resume`. Call it periodically. */
  removeTables(hasRoom: () => boolean, demand: Readonly<Demand>): boolean {
    if (this.#tables.keys.length === 0) return true;
    this.#tableRemoval ??= new TableRemoval(
      {
        store: this.#store,
        clock: this.#clock,
        references: this.#references,
        tables: this.#tables,
        exclusively: this.#exclusively.bind(this),
        clearing: this.#clearing,
        isStopped: () => this.#isStopped,
        fail: (error) => this.#fail(error),
      },
      demand,
    );
    return this.#tableRemoval.resume(() => !this.#isStopped && hasRoom());
  }

  get #isStopped(): boolean {
    return this.#closing !== null || this.#failed !== null || this.isStuck;
  }

  #fail(error: DiskError): void {
    this.#failed ??= error;
    this.#onDamaged(error);
  }

  get isStuck(): boolean {
    return this.#store.isStuck === true;
  }

  onDamaged(listener: (error: DiskError) => void): void {
    this.#onDamaged = listener;
    this.#store.onDamaged?.(listener);
  }

  get(key: Uint8Array): Uint8Array | undefined {
    const value = this.#store.get(key);
    if (value === undefined) return undefined;
    const compressed = this.#references.decodeCompressed(value);
    if (compressed !== null) return this.#tables.decompress(compressed);
    const reference = this.#references.decode(value);
    return reference === null ? value : this.#folder.readNow(reference);
  }

  write(operations: readonly StoreOperation[], done: Done): void {
    const refusal = this.#closing === null ? this.#failed : closedError();
    if (refusal !== null) {
      this.#clock.defer(() => done(refusal));
      return;
    }
    this.#writes.run((next) => {
      const { sharedBytes, memoryBytes } = this.#list;
      const shares = memoryBytes < this.#maxListBytes && this.#collector?.hasRoomToShare === true;
      this.#write(operations, [], shares ? "suitable" : "none", (error) => {
        if (error === null) this.#collector?.onWritten(this.#list.sharedBytes - sharedBytes);
        else if (error.kind !== "full") this.#failed ??= error;
        next();
        done(error);
        this.#closeIfIdle();
      });
    });
  }

  #exclusively(operation: Operation): void {
    this.#writes.run((next) =>
      operation(() => {
        next();
        this.#closeIfIdle();
      }),
    );
  }

  range(range: StoreRange, done: Done<StorePage>): void {
    if (this.#closing !== null) {
      this.#clock.defer(() => done(closedError()));
      return;
    }
    const snapshot = range.snapshot instanceof FiledSnapshot ? range.snapshot : null;
    const reader = snapshot === null ? this.#unneeded.began() : null;
    snapshot?.use(1);
    const inner = snapshot === null ? range : { ...range, snapshot: snapshot.inner };
    this.#ranges++;
    const finish: Done<StorePage> = (error, page) => {
      this.#ranges--;
      snapshot?.use(-1);
      if (reader !== null) this.#unneeded.ended(reader);
      if (error === null) done(null, page!);
      else done(error);
      this.#closeIfIdle();
    };
    this.#pages.read(inner, finish);
  }

  /** Until it answers null or fails, the collector may also delete records of the range. */
  clear(from: Uint8Array, to: Uint8Array, done: Done<Uint8Array | null>): void {
    this.#exclusively((next) => {
      this.#clearing.set(binaryString(to), binaryString(from));
      this.#clear(from, to, (error, rest) => {
        if (error !== null || rest === null) this.#clearing.delete(binaryString(to));
        done(error, rest);
      });
      next();
    });
  }

  /** Deletes listed records through ordinary writes, which unlist them, and then all other records. */
  #clear(from: Uint8Array, to: Uint8Array, done: Done<Uint8Array | null>): void {
    if (this.#list.files.size === 0) {
      this.#store.clear(from, to, done);
      return;
    }
    const listed = {
      from: valueFileKey(from),
      to: valueFileKey(to),
      limit: CLEAR_FILES,
      limitBytes: Number.MAX_SAFE_INTEGER,
      valueless: true,
    };
    this.#store.range(listed, (error, page) => {
      if (error !== null) done(error);
      else if (page!.entries.length === 0) this.#store.clear(from, to, done);
      else {
        const operations = page!.entries.map(({ key }) => ({ type: "delete", key: key.slice(1) }) as const);
        this.write(operations, (failure) => {
          if (failure === null) done(null, from);
          else done(failure);
        });
      }
    });
  }

  reclaim(done: Done): void {
    if (this.#store.reclaim === undefined) this.#clock.defer(() => done(null));
    else this.#store.reclaim(done);
  }

  snapshot(): StoreSnapshot {
    const reader = this.#unneeded.began(this.#lastFile);
    return new FiledSnapshot(this.#store.snapshot(), () => this.#unneeded.ended(reader));
  }

  close(done: Done): void {
    this.#closing = done;
    this.#scrubber.stop();
    this.#closeIfIdle();
  }

  #closeIfIdle(): void {
    const closing = this.#closing;
    if (closing === null || !this.#writes.idle || this.#ranges > 0) return;
    this.#ranges = Number.POSITIVE_INFINITY;
    this.#unneeded.stop(() => this.#store.close(closing));
  }

  #write(
    operations: readonly StoreOperation[],
    unlisted: readonly Uint8Array[],
    sharing: Sharing,
    done: Done,
  ): void {
    const minBytes = minFiledBytes(this.#minBytes, sharing);
    const large = operations.filter(
      (each): each is StorePut =>
        each.type === "put" && each.value.length >= minBytes && isRecordKey(each.key),
    );
    const files = intoFiles(large, this.#minBytes, sharing, this.#isReadAlone);
    this.#folder.write(files, this.#minBytes, (error, made) => {
      if (error === null) this.#writeRecords(operations, unlisted, made!, done);
      else done(error);
    });
  }

  #writeRecords(
    operations: readonly StoreOperation[],
    unlisted: readonly Uint8Array[],
    made: WrittenFiles,
    done: Done,
  ): void {
    if (this.#list.files.size === 0 && made.files.length === 0) {
      this.#store.write(operations, done);
      return;
    }
    this.#lastFile = made.files.at(-1) ?? this.#lastFile;
    const placement = new Placement();
    const announces = made.files.length > 0;
    if (announces) placement.operations.push(...this.#announcement);
    for (const key of unlisted) this.#relist(placement, key, null);
    for (const whole of made.shared) this.#relist(placement, sharedFileKey(whole.file), whole);
    let at = 0;
    const go = (): void =>
      this.#placing.run((finish, records) => {
        for (let left = records; left > 0 && at < operations.length; at++, left--) {
          const operation = operations[at]!;
          const { key } = operation;
          const reference = operation.type === "put" ? made.references.get(operation) : undefined;
          if (reference !== undefined)
            placement.operations.push({ type: "put", key, value: this.#references.encode(reference) });
          else placement.operations.push(operation);
          this.#relist(placement, key, reference !== undefined && reference.weight > 0 ? reference : null);
        }
        finish();
        if (at < operations.length) {
          go();
          return;
        }
        this.#store.write(placement.operations, (error) => {
          if (error === null && announces) this.#announcement = [];
          this.#written(placement, made, error);
          done(error);
        });
      });
    go();
  }

  /** Sets an entry of the list of files, or (null) removes it. */
  #relist({ operations, changes, replaced }: Placement, key: Uint8Array, reference: Reference | null): void {
    const id = binaryString(key);
    const changed = changes.get(id);
    const before = changed === undefined ? this.#list.get(id) : changed;
    if (before === undefined || before === null) {
      if (reference === null) return;
    } else if (isWhole(before)) replaced.push(before.file);
    changes.set(id, reference);
    const listed = valueFileKey(key);
    if (reference === null) {
      operations.push({ type: "delete", key: listed });
      return;
    }
    operations.push({ type: "put", key: listed, value: this.#references.encode(reference) });
  }

  #written({ changes, replaced }: Placement, made: WrittenFiles, error: DiskError | null): void {
    if (error !== null) {
      // After any other error it is unknown whether records refer to the files; the next start decides.
      if (error.kind === "full" && !this.isStuck) this.#unneeded.add(made.files);
      else if (error.kind !== "full") this.#failed ??= error;
      return;
    }
    for (const [id, reference] of changes) this.#list.set(id, reference);
    this.#unneeded.add(replaced);
  }
}

const closedError = (): DiskError => new DiskError("io", "state", "the store is being closed");
