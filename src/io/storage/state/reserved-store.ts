/**
 * A store wrapper that rejects writes as `full` before the volume is. LevelDB handles a full disk badly: a
 * partial write leaves the end of its log unknown, and it must be reopened.
 */
import { DiskError, type StorePage } from "../../../core/world.ts";
import type { Done, Store, StoreOperation, StoreRange, StoreSnapshot } from "../../../core/world.ts";
import { isRecordKey } from "./keys.ts";

interface QueuedWrite {
  readonly operations: readonly StoreOperation[];
  readonly done: Done;
}

/**
 * A write goes through LevelDB's log and, later, its tables. A value in a slot is written once.
 */
const COPIES = 2;
/** Enough to record a group's applied index; writes that grow the store are mostly larger. */
const SMALL_BYTES = 8 * 1024;

export class ReservedStore implements Store {
  readonly #store: Store;
  readonly #free: (done: Done<number>) => void;
  readonly #reserveBytes: number;
  readonly #fileBytes: number;
  /** Checked one at a time, so that writes keep their order. */
  readonly #writes: QueuedWrite[] = [];
  #checking = false;
  #closing: Done | null = null;

  /**
   * `reserveBytes` are left to compaction. Deletions, which make room in the end, may use three quarters of
   * them, together with whatever has to be stored in the same write.
   */
  constructor(store: Store, free: (done: Done<number>) => void, reserveBytes: number, fileBytes: number) {
    this.#store = store;
    this.#free = free;
    this.#reserveBytes = reserveBytes;
    this.#fileBytes = fileBytes;
  }

  get isStuck(): boolean {
    return this.#store.isStuck === true;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    return this.#store.get(key);
  }

  write(operations: readonly StoreOperation[], done: Done): void {
    this.#writes.push({ operations, done });
    if (this.#checking) return;
    this.#checking = true;
    this.#checkNext();
  }

  range(range: StoreRange, done: Done<StorePage>): void {
    this.#store.range(range, done);
  }

  clear(from: Uint8Array, to: Uint8Array, done: Done<Uint8Array | null>): void {
    this.#store.clear(from, to, done);
  }

  /**
   * Compaction uses space before it frees any. Meanwhile a quarter of the reserve is enough for deletions.
   */
  reclaim(done: Done): void {
    this.#free((error, available = 0) => {
      if (error !== null) done(error);
      else if (available < (this.#reserveBytes * 3) / 4 || this.#store.reclaim === undefined) done(null);
      else this.#store.reclaim(done);
    });
  }

  snapshot(): StoreSnapshot {
    return this.#store.snapshot();
  }

  /** Closes after all writes have completed. */
  close(done: Done): void {
    if (!this.#checking) this.#store.close(done);
    else this.#closing = done;
  }

  #checkNext(): void {
    const write = this.#writes.shift();
    if (write === undefined) {
      this.#checking = false;
      const closing = this.#closing;
      this.#closing = null;
      if (closing !== null) this.#store.close(closing);
      return;
    }
    this.admit(write.operations, false, (error) => {
      if (error === null) this.#store.write(write.operations, write.done);
      else write.done(error);
      this.#checkNext();
    });
  }

  /** Also for writes below this wrapper. `freesSpace`: it counts as a deletion. */
  admit(operations: readonly StoreOperation[], freesSpace: boolean, done: Done): void {
    this.#free((error, available = 0) => {
      const needed = this.#needs(operations, freesSpace);
      if (error !== null || available >= needed) done(error);
      else done(new DiskError("full", "state", `${available} bytes free, ${needed} needed`));
    });
  }

  #needs(operations: readonly StoreOperation[], freesSpace: boolean): number {
    let bytes = 0;
    let put = 0;
    let deletes = freesSpace;
    for (const operation of operations) {
      bytes += operation.key.length * COPIES;
      if (operation.type === "delete") deletes = true;
      else {
        const { key, value } = operation;
        put += key.length + value.length;
        bytes += value.length * (value.length >= this.#fileBytes ? 1 : COPIES);
        // Such a mark lists a dropped space for the purger.
        deletes ||= value.length === 0 && !isRecordKey(key);
      }
    }
    return bytes + (put > SMALL_BYTES && !deletes ? this.#reserveBytes : this.#reserveBytes / 4);
  }
}
