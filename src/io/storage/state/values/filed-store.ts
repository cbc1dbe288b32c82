/**
 * A store wrapper that keeps large values in slots, so that LevelDB does not rewrite them in every compaction. This is
 * transparent to callers. `SPEC.md` has the rules.
 */
import { invariant } from "../../../../core/assert.ts";
import { binaryString } from "../../../../core/bytes.ts";
import { DiskError, type StorePage } from "../../../../core/world.ts";
import type {
  Clock,
  Done,
  Store,
  StoreEntry,
  StoreOperation,
  StoreRange,
  StoreSnapshot,
} from "../../../../core/world.ts";
import { type Operation, OperationQueue } from "../../disk/operation-queue.ts";
import { type Demand, Pacer } from "../../pacer.ts";
import { spaceOf, valueFileKey } from "../keys.ts";
import type { BackgroundHost } from "./background.ts";
import { chooseForSlots, putsFrom } from "./choice.ts";
import { Collector } from "./old-data/collector.ts";
import { isWhole } from "./old-data/file-list.ts";
import { FileRemoval } from "./old-data/file-removal.ts";
import type { SymbolTables } from "./old-data/symbol-tables.ts";
import { TableRemoval } from "./old-data/table-removal.ts";
import { PageReader } from "./page-reader.ts";
import { ListingWrite } from "./listing-write.ts";
import { ValueReaders } from "./value-readers.ts";
import { isSlot, type Reference, type References, type SlotReference } from "./reference.ts";
import { Shrinker } from "./shrinker.ts";
import { FIRST_SLOT_POSITION, type SlotFiles } from "./slot-files.ts";
import { placeOf, type ValueDisk, type ValueFolder } from "./value-folder.ts";
import type { ValueList } from "./value-list.ts";
import { ValueScrubber } from "./value-scrubber.ts";

export interface FiledStoreOptions {
  readonly store: Store;
  readonly disk: ValueDisk;
  readonly clock: Clock;
  readonly demand: Readonly<Demand>;
  readonly folder: ValueFolder;
  readonly references: References;
  readonly tables: SymbolTables;
  readonly slots: SlotFiles;
  readonly list: ValueList;
  /** Values from this size on get slots. */
  readonly minBytes: number;
  /** Smaller ones get slots only while the list has fewer entries, */
  readonly maxListed: number;
  /** and only in spaces whose records are looked up one by one. */
  readonly isReadAlone: (space: string) => boolean;
  /** Operations that must accompany the first write of a slot's reference; none if there has been one. */
  readonly announcement: readonly StoreOperation[];
  /** Files of earlier releases that nothing refers to. */
  readonly leftOver: readonly number[];
  /** The key at which the scrubber begins. */
  readonly scrubFrom: Uint8Array;
}

export interface Volume {
  /** Free bytes above the node's reserve; negative below it. */
  room(): number;
  /** Fails with `full` unless these may be written. They free space, so they count as a deletion. */
  admit(operations: readonly StoreOperation[], done: Done): void;
}

/** Listed records that are deleted by one step of `clear`. */
const CLEAR_FILES = 1024;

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
  readonly #options: FiledStoreOptions;
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #references: References;
  readonly #tables: SymbolTables;
  readonly #slots: SlotFiles;
  readonly #list: ValueList;
  readonly #readers = new ValueReaders((reference) => this.#release(reference));
  readonly #pages: PageReader;
  readonly #host: BackgroundHost;
  readonly #scrubber: ValueScrubber;
  readonly #shrinker: Shrinker;
  readonly #collector: Collector;
  readonly #fileRemoval: FileRemoval;
  #tableRemoval: TableRemoval | null = null;
  /** Null while its room is not known. */
  #volume: Volume | null = null;
  #usesSlots: boolean;
  /** The ranges that `clear` has begun and not finished: their starts by their ends. */
  readonly #clearing = new Map<string, string>();
  #announcement: readonly StoreOperation[];
  /** One at a time: which slots a write replaces depends on the ones before. */
  readonly #writes = new OperationQueue();
  #isWriting = false;
  /** Spreads the processing of a write's operations over several turns. */
  readonly #placing: Pacer;
  /** No record has a later serial, not even one of a write that is under way. */
  #lastSerial: number;
  #ranges = 0;
  #closing: Done | null = null;
  /** After a slot could not be written, as after a failed write to LevelDB, no further write is taken. */
  #failed: DiskError | null = null;
  #onDamaged: (error: DiskError) => void = () => undefined;

  /** Use `openFiledStore`. */
  constructor(options: FiledStoreOptions) {
    const { store, disk, clock, demand, folder, references, tables, slots, list } = options;
    this.#options = options;
    this.#store = store;
    this.#clock = clock;
    this.#placing = new Pacer(clock, { uses: 0 });
    this.#references = references;
    this.#tables = tables;
    this.#slots = slots;
    this.#list = list;
    this.#lastSerial = list.lastSerial;
    this.#announcement = options.announcement;
    this.#usesSlots = options.announcement.length === 0;
    const fail = (error: DiskError): void => this.#fail(error);
    const refusal = (): DiskError | null => (this.#closing === null ? null : closedError());
    this.#pages = new PageReader({ store, clock, folder, references, tables, refusal, fail });
    this.#host = {
      store,
      clock,
      folder,
      references,
      slots,
      list,
      readers: this.#readers,
      pages: this.#pages,
      room: () => this.#volume?.room() ?? Infinity,
      betweenWrites: (work, done) => this.#betweenWrites(work, done),
      move: (operations, isInPlace, done) => this.#move(operations, isInPlace, done),
      isBeingCleared: (key) => {
        const id = binaryString(key);
        return [...this.#clearing].some(([to, from]) => from <= id && id < to);
      },
      isStopped: () => this.#isStopped,
      failUnlessShort: (error) => {
        const isShort = error.kind === "full" || error.kind === "descriptors";
        if (!isShort && this.#closing === null && !this.isStuck) fail(error);
      },
    };
    this.#scrubber = new ValueScrubber(this.#host, options.scrubFrom);
    this.#shrinker = new Shrinker(this.#host, demand);
    this.#fileRemoval = new FileRemoval(clock, disk, fail, () => this.#collect());
    this.#collector = new Collector(this.#host, this.#fileRemoval, demand);
  }

  /** Begins to remove what is left over, and to look for damage. */
  start(): void {
    for (const file of this.#options.leftOver) this.#fileRemoval.add(file);
    this.#scrubber.start();
  }

  /** The bytes in the files of the generation with this prefix; null: of all. */
  fileBytes(prefix: Uint8Array | null): number {
    return prefix === null ? this.#list.bytes : this.#list.bytesOf(prefix);
  }

  /** See `Collector.neededBytes`. */
  get collectorBytes(): number {
    return this.#collector.neededBytes;
  }

  /** Gives large values slots from now on (VS8). A store that has had one does so from its start. */
  useSlots(): void {
    this.#usesSlots = true;
  }

  /** Call it periodically, so that the files follow the volume's room. */
  fitTo(volume: Volume): void {
    this.#volume = volume;
    if (this.#slots.bytesOf(({ free }) => free) > 0) this.#shrinker.wake();
    this.#collect();
  }

  #collect(): void {
    if (this.#volume !== null) this.#collector.wake();
  }

  /** See `FileSweep`. */
  sweepFile(below: number, done: Done<number | null>): void {
    this.#betweenWrites<number | null>(
      (swept) => {
        if (below > FIRST_SLOT_POSITION) this.#slots.sweep(below, swept);
        else if (this.#volume === null && this.collectorBytes > 0) swept(null, null);
        else this.#collector.sweep(below, swept);
      },
      (error, reached) => {
        if (error !== null) this.#host.failUnlessShort(error);
        this.#clock.defer(() => done(null, reached ?? null));
      },
    );
  }

  /** See `TableRemoval.resume`. Call it periodically. */
  removeTables(hasRoom: () => boolean): boolean {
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
      this.#options.demand,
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
    return reference === null ? value : this.#options.folder.readNow([placeOf(reference)])[0];
  }

  write(operations: readonly StoreOperation[], done: Done): void {
    const refusal = this.#closing === null ? this.#failed : closedError();
    if (refusal !== null) {
      this.#clock.defer(() => done(refusal));
      return;
    }
    this.#writes.run((next) => {
      this.#write(operations, this.#choose(operations), (error) => {
        if (error === null) this.#collect();
        else if (error.kind !== "full") this.#failed ??= error;
        next();
        done(error);
        this.#closeIfIdle();
      });
    });
  }

  #choose(operations: readonly StoreOperation[]): StoreEntry[] {
    if (!this.#usesSlots) return [];
    const { minBytes, maxListed, isReadAlone } = this.#options;
    const smallerBytes = this.#slots.bytesOf(({ slotBytes, count }) => (slotBytes <= minBytes ? count : 0));
    const hasRoom = this.#list.size < maxListed && (this.#volume?.room() ?? 0) > 2 * smallerBytes;
    return chooseForSlots(operations, minBytes, (key) => hasRoom && isReadAlone(spaceOf(key)));
  }

  #move(operations: readonly StoreOperation[], isInPlace: boolean, done: Done): void {
    // A value that moves into LevelDB starts compactions, whose need for space nothing bounds.
    const write = (): void => this.#write(operations, this.#usesSlots ? putsFrom(operations, 1) : [], done);
    if (this.#volume === null) return write();
    const added = isInPlace ? operations.map(({ key }) => ({ type: "delete", key }) as const) : operations;
    this.#volume.admit(added, (refusal) => (refusal === null ? write() : done(refusal)));
  }

  #betweenWrites<T>(work: (done: Done<T>) => void, done: Done<T>): void {
    this.#exclusively((next) => {
      const ended: Done<T> = (error, result) => {
        // Before the next write, so that a failure stops that one.
        if (error === null) done(null, result as T);
        else done(error);
        next();
      };
      if (this.#isStopped) this.#clock.defer(() => ended(this.#failed ?? closedError()));
      else work(ended);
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
    const reader = snapshot === null ? this.#readers.began() : null;
    snapshot?.use(1);
    const inner = snapshot === null ? range : { ...range, snapshot: snapshot.inner };
    this.#ranges++;
    const finish: Done<StorePage> = (error, page) => {
      this.#ranges--;
      snapshot?.use(-1);
      if (reader !== null) this.#readers.ended(reader);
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
    if (this.#list.size === 0) {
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
    const reader = this.#readers.began(this.#lastSerial);
    return new FiledSnapshot(this.#store.snapshot(), () => this.#readers.ended(reader));
  }

  close(done: Done): void {
    this.#closing = done;
    this.#scrubber.stop();
    this.#shrinker.stop();
    this.#closeIfIdle();
  }

  #closeIfIdle(): void {
    const closing = this.#closing;
    if (closing === null || !this.#writes.idle || this.#ranges > 0) return;
    this.#ranges = Number.POSITIVE_INFINITY;
    this.#fileRemoval.stop(() => this.#store.close(closing));
  }

  /** `large` are those of the operations that get slots, in the same order. */
  #write(operations: readonly StoreOperation[], large: readonly StoreEntry[], done: Done): void {
    invariant(!this.#isWriting, "VS6: one write runs at a time");
    if (large.length === 0 && this.#list.size === 0) return this.#store.write(operations, done);
    this.#isWriting = true;
    const ended: Done = (error) => {
      this.#isWriting = false;
      done(error);
    };
    if (large.length === 0) return this.#writeRecords(operations, large, [], ended);
    invariant(this.#usesSlots, "VS8: slots wait for the cluster version");
    const values = large.map(({ value }) => value);
    this.#slots.write(values, this.#lastSerial + 1, (error, slots) => {
      if (error !== null) return ended(error);
      this.#lastSerial++;
      this.#writeRecords(operations, large, slots!, ended);
    });
  }

  #writeRecords(
    operations: readonly StoreOperation[],
    large: readonly StoreEntry[],
    slots: readonly SlotReference[],
    done: Done,
  ): void {
    const listing = new ListingWrite(this.#list, this.#references);
    if (slots.length > 0) listing.operations.push(...this.#announcement);
    const written: Done = (error) => {
      if (error === null) {
        if (slots.length > 0) this.#announcement = [];
        this.#readers.retire(listing.commit());
      } else if (error.kind !== "full") {
        // It is unknown which slots the records refer to now; the next start decides.
        this.#failed ??= error;
      } else if (!this.isStuck) this.#readers.retire(slots);
      done(error);
    };
    let [at, placed] = [0, 0];
    const go = (): void =>
      this.#placing.run((finish, records) => {
        try {
          for (let left = records; left > 0 && at < operations.length; at++, left--) {
            const operation = operations[at]!;
            listing.add(operation, operation === large[placed] ? slots[placed++]! : null);
          }
        } catch (error) {
          if (!(error instanceof DiskError)) throw error;
          return this.#clock.defer(() => {
            this.#readers.retire(slots);
            done(error);
          });
        } finally {
          finish();
        }
        if (at < operations.length) go();
        else this.#store.write(listing.operations, written);
      });
    go();
  }

  /** No record has this reference, and no reader can see it. */
  #release(reference: Reference): void {
    if (isSlot(reference)) {
      this.#slots.fileOf(reference).release(reference.slot);
      this.#shrinker.wake();
    } else if (isWhole(reference)) this.#fileRemoval.add(reference.serial);
  }
}

const closedError = (): DiskError => new DiskError("io", "state", "the store is being closed");
