/** What `FiledStore` offers to its background tasks. */
import type { Clock, DiskError, Done, Store, StoreOperation } from "../../../../core/world.ts";
import type { PageReader } from "./page-reader.ts";
import type { ValueReaders } from "./value-readers.ts";
import type { References } from "./reference.ts";
import type { SlotFiles } from "./slot-files.ts";
import type { ValueFolder } from "./value-folder.ts";
import type { ValueList } from "./value-list.ts";

export interface BackgroundHost {
  readonly store: Store;
  readonly clock: Clock;
  readonly folder: ValueFolder;
  readonly references: References;
  readonly slots: SlotFiles;
  readonly list: ValueList;
  readonly readers: ValueReaders;
  readonly pages: PageReader;
  /** Free bytes above the node's reserve; negative below it. */
  room(): number;
  /** No other write runs until `work` is done (VS6). Fails without running it once the store has stopped. */
  betweenWrites<T = void>(work: (done: Done<T>) => void, done: Done<T>): void;
  /**
   * Writes values anew, within `betweenWrites`. That frees space, so it counts as a deletion on a full disk.
   * `isInPlace`: they fit into free slots.
   */
  move(operations: readonly StoreOperation[], isInPlace: boolean, done: Done): void;
  /** Whether `clear` has begun, and not finished, a range with this key. */
  isBeingCleared(key: Uint8Array): boolean;
  isStopped(): boolean;
  /** Stops the store, unless it has only lacked space or descriptors, or is closing. */
  failUnlessShort(error: DiskError): void;
}
