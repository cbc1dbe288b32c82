/**
 * A store wrapper that keeps large values in separate files, so that LevelDB does not rewrite them in every
 * compaction. This is transparent to callers.
 *
 *     write:  value -> synced file -> atomic batch (record refers to file, file is listed) -> done
 *     change: atomic batch (record replaced or deleted, file unlisted) -> done
 *             -> last reader ends -> file removed
 *
 * So a record never refers to an incomplete file. Files left by a crash are not listed, and are removed at
 * the next start.
 */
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
import { OperationQueue } from "../../disk/operation-queue.ts";
import { Pacer } from "../../pacer.ts";
import { isRecordKey, RECORD_PREFIX_LENGTH, valueFileKey } from "../keys.ts";

import type { Reference, References } from "./reference.ts";
import { UnneededFiles } from "./unneeded-files.ts";
import type { Moment } from "./unneeded-files.ts";
import type { ValueFolder } from "./value-folder.ts";
import { ValueScrubber } from "./value-scrubber.ts";

export interface FiledStoreOptions {
  readonly store: Store;
  readonly clock: Clock;
  readonly folder: ValueFolder;
  readonly references: References;
  /** Values from this size on are in files. */
  readonly minBytes: number;
  /** The files in use, by the keys of their records as binary strings. */
  readonly files: Map<string, Reference>;
  /** Operations that must accompany the first write of a reference. */
  readonly announcement: readonly StoreOperation[];
  /** Files that nothing refers to. */
  readonly leftOver: readonly number[];
}

type StorePut = Extract<StoreOperation, { type: "put" }>;

/** Records with files that are deleted by one step of `clear`. */
const CLEAR_FILES = 64;

/** A write, rewritten so that its large values are references to files. */
class Placement {
  readonly operations: StoreOperation[] = [];
  /** Changes to the list of files; null removes an entry. */
  readonly changes = new Map<string, Reference | null>();
  /** Files of records that it changes. */
  readonly replaced: number[] = [];
}

class FiledSnapshot implements StoreSnapshot {
  readonly inner: StoreSnapshot;
  readonly moment: Moment;
  readonly #ended: () => void;
  #released = false;

  constructor(inner: StoreSnapshot, moment: Moment, ended: () => void) {
    this.inner = inner;
    this.moment = moment;
    this.#ended = ended;
  }

  release(): void {
    if (this.#released) return;
    this.#released = true;
    this.inner.release();
    this.#ended();
  }
}

export class FiledStore implements Store {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #folder: ValueFolder;
  readonly #references: References;
  readonly #minBytes: number;
  readonly #files: Map<string, Reference>;
  /** The bytes of those files, by the prefix of their generation. */
  readonly #fileBytes = new Map<string, number>();
  #announcement: readonly StoreOperation[];
  readonly #unneeded: UnneededFiles;
  readonly #scrubber: ValueScrubber;
  readonly #leftOver: readonly number[];
  /** One at a time: which files a write replaces depends on the ones before. */
  readonly #writes = new OperationQueue();
  /** Spreads the processing of a write's operations over several turns. */
  readonly #placing: Pacer;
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
    this.#minBytes = options.minBytes;
    this.#files = options.files;
    for (const [id, { length }] of this.#files) this.#count(id, length);
    this.#announcement = options.announcement;
    const fail = (error: DiskError): void => {
      this.#failed ??= error;
      this.#onDamaged(error);
    };
    this.#unneeded = new UnneededFiles(this.#clock, (file, done) => this.#folder.remove(file, done), fail);
    this.#scrubber = new ValueScrubber(this.#clock, this.#folder, this.#files, this.#unneeded, fail);
    this.#leftOver = options.leftOver;
  }

  /** Begins to remove what is left over, and to look for damage. */
  start(): void {
    this.#unneeded.add(this.#leftOver);
    this.#scrubber.start();
  }

  /** The bytes in the files of the generation with this prefix; null: of all. */
  fileBytes(prefix: Uint8Array | null): number {
    if (prefix !== null) return this.#fileBytes.get(binaryString(prefix)) ?? 0;
    return [...this.#fileBytes.values()].reduce((sum, bytes) => sum + bytes, 0);
  }

  #count(id: string, added: number): void {
    const prefix = id.slice(0, RECORD_PREFIX_LENGTH);
    const bytes = (this.#fileBytes.get(prefix) ?? 0) + added;
    if (bytes === 0) this.#fileBytes.delete(prefix);
    else this.#fileBytes.set(prefix, bytes);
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
    const reference = value === undefined ? null : this.#references.decode(value);
    return reference === null ? value : this.#folder.readNow(reference);
  }

  write(operations: readonly StoreOperation[], done: Done): void {
    const refusal = this.#closing === null ? this.#failed : closedError();
    if (refusal !== null) {
      this.#clock.defer(() => done(refusal));
      return;
    }
    this.#writes.run((next) => {
      const finish: Done = (error) => {
        next();
        done(error);
        this.#closeIfIdle();
      };
      const large = operations.filter((operation) => this.#isLarge(operation)) as readonly StorePut[];
      if (large.length > 0) this.#writeLarge(operations, large, finish);
      else this.#writeRecords(operations, [], finish);
    });
  }

  range(range: StoreRange, done: Done<StorePage>): void {
    if (this.#closing !== null) {
      this.#clock.defer(() => done(closedError()));
      return;
    }
    const { snapshot } = range;
    const moment = this.#unneeded.began(snapshot instanceof FiledSnapshot ? snapshot.moment : undefined);
    const inner = snapshot instanceof FiledSnapshot ? { ...range, snapshot: snapshot.inner } : range;
    this.#ranges++;
    const finish: Done<StorePage> = (error, page) => {
      this.#ranges--;
      this.#unneeded.ended(moment);
      if (error === null) done(null, page!);
      else done(error);
      this.#closeIfIdle();
    };
    this.#store.range(inner, (error, page) => {
      if (error !== null || range.valueless === true) finish(error, page);
      else this.#fill(range, page!, finish);
    });
  }

  /**
   * Deletes records with files through ordinary writes, which release the files, and then all other records.
   */
  clear(from: Uint8Array, to: Uint8Array, done: Done<Uint8Array | null>): void {
    if (this.#files.size === 0) {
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
    const moment = this.#unneeded.began();
    return new FiledSnapshot(this.#store.snapshot(), moment, () => this.#unneeded.ended(moment));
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

  #isLarge(operation: StoreOperation): boolean {
    return operation.type === "put" && operation.value.length >= this.#minBytes && isRecordKey(operation.key);
  }

  #writeLarge(operations: readonly StoreOperation[], large: readonly StorePut[], done: Done): void {
    const values = large.map(({ value }) => value);
    this.#folder.write(values, (error, references) => {
      if (error === null) this.#writeRecords(operations, references!, done);
      else {
        if (error.kind !== "full") this.#failed ??= error;
        done(error);
      }
    });
  }

  /** `made`: the files of the large values, in their order. */
  #writeRecords(operations: readonly StoreOperation[], made: readonly Reference[], done: Done): void {
    if (this.#files.size === 0 && made.length === 0) {
      this.#store.write(operations, done);
      return;
    }
    const placement = new Placement();
    let at = 0;
    let large = 0;
    const go = (): void =>
      this.#placing.run((finish, records) => {
        for (const end = Math.min(at + records, operations.length); at < end; at++) {
          const operation = operations[at]!;
          const reference = this.#isLarge(operation) ? made[large++]! : null;
          if (reference === null) placement.operations.push(operation);
          this.#refer(placement, operation.key, reference);
        }
        finish();
        if (at < operations.length) {
          go();
          return;
        }
        this.#store.write(placement.operations, (error) => {
          this.#written(placement, made, error);
          done(error);
        });
      });
    go();
  }

  /** The record has its value in that file from now on, or (null) in none. */
  #refer({ operations, changes, replaced }: Placement, key: Uint8Array, reference: Reference | null): void {
    const id = binaryString(key);
    const changed = changes.get(id);
    const before = changed === undefined ? this.#files.get(id) : changed;
    if (before !== undefined && before !== null) replaced.push(before.file);
    else if (reference === null) return;
    changes.set(id, reference);
    const listed = valueFileKey(key);
    if (reference === null) {
      operations.push({ type: "delete", key: listed });
      return;
    }
    const value = this.#references.encode(reference);
    operations.push(...this.#announcement, { type: "put", key, value }, { type: "put", key: listed, value });
  }

  #written({ changes, replaced }: Placement, made: readonly Reference[], error: DiskError | null): void {
    if (error !== null) {
      // After any other error it is unknown whether records refer to the files; the next start decides.
      if (error.kind === "full" && !this.isStuck) this.#unneeded.add(made.map(({ file }) => file));
      return;
    }
    if (made.length > 0) this.#announcement = [];
    for (const [id, reference] of changes) {
      this.#count(id, (reference?.length ?? 0) - (this.#files.get(id)?.length ?? 0));
      if (reference === null) this.#files.delete(id);
      else this.#files.set(id, reference);
    }
    this.#unneeded.add(replaced);
  }

  /**
   * Replaces references by their values. The page is cut short if the values make it exceed the byte limit.
   */
  #fill({ limitBytes }: StoreRange, page: StorePage, done: Done<StorePage>): void {
    const { entries, more } = page;
    if (!entries.some(({ value }) => this.#references.decode(value) !== null)) {
      done(null, page);
      return;
    }
    const filled: StoreEntry[] = [];
    let bytes = 0;
    const add = (key: Uint8Array, value: Uint8Array): void => {
      filled.push({ key, value });
      bytes += key.length + value.length;
    };
    const go = (): void => {
      for (const { key, value } of entries.slice(filled.length)) {
        if (bytes > limitBytes) {
          done(null, { entries: filled, more: true });
          return;
        }
        const reference = this.#references.decode(value);
        if (reference !== null) {
          this.#readInto(reference, done, (content) => {
            add(key, content);
            go();
          });
          return;
        }
        add(key, value);
      }
      done(null, { entries: filled, more });
    };
    go();
  }

  #readInto(reference: Reference, failed: Done<StorePage>, then: (value: Uint8Array) => void): void {
    if (this.#closing !== null) {
      failed(closedError());
      return;
    }
    this.#folder.read(reference, (error, value) => {
      if (error === null) then(value!);
      else failed(error);
    });
  }
}

const closedError = (): DiskError => new DiskError("io", "state", "the store is being closed");
