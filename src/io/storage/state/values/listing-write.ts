/** Rewrites the operations of a write, so that they refer to its slots and keep the list equal to the records (VS5). */
import { binaryString } from "../../../../core/bytes.ts";
import type { StoreOperation } from "../../../../core/world.ts";
import { isListKey, valueFileKey } from "../keys.ts";
import type { Reference, References, SlotReference } from "./reference.ts";
import type { ValueList } from "./value-list.ts";

interface Change {
  readonly key: Uint8Array;
  readonly hash: number;
  readonly before: Reference | null;
  after: SlotReference | null;
}

export class ListingWrite {
  readonly operations: StoreOperation[] = [];
  readonly #list: ValueList;
  readonly #references: References;
  /** Changes to the list, by key, and the hashes of those keys. */
  readonly #changes = new Map<string, Change>();
  readonly #hashes = new Set<number>();
  /** Slots whose records a later operation of the same write replaces. */
  readonly #superseded: SlotReference[] = [];

  constructor(list: ValueList, references: References) {
    this.#list = list;
    this.#references = references;
  }

  /** `slot` has the value of a put. Throws `DiskError`. */
  add(operation: StoreOperation, slot: SlotReference | null): void {
    if (slot === null) return this.#addPlain(operation);
    const { key } = operation;
    const value = this.#references.encode(slot);
    this.#change(key, this.#list.hashOf(key), slot);
    this.operations.push({ type: "put", key, value }, { type: "put", key: valueFileKey(key), value });
  }

  /** Call it once the operations are durable. Returns the references that no record has any more. */
  commit(): Reference[] {
    const retired: Reference[] = this.#superseded;
    for (const { key, hash, before, after } of this.#changes.values()) {
      if (after !== null) this.#list.add(key, hash, after);
      if (before === null) continue;
      this.#list.remove(key, hash, before);
      retired.push(before);
    }
    return retired;
  }

  #addPlain(operation: StoreOperation): void {
    // The collector of old files deletes entries that have no record.
    const isEntry = isListKey(operation.key);
    const key = isEntry ? operation.key.subarray(1) : operation.key;
    const hash = this.#list.hashOf(key);
    if (!isEntry) this.operations.push(operation);
    if (!this.#list.mayHave(hash) && !this.#hashes.has(hash)) return;
    this.#change(key, hash, null);
    this.operations.push({ type: "delete", key: valueFileKey(key) });
  }

  #change(key: Uint8Array, hash: number, after: SlotReference | null): void {
    const id = binaryString(key);
    const earlier = this.#changes.get(id);
    if (earlier === undefined) {
      const before = this.#list.mayHave(hash) ? this.#list.get(key, hash) : null;
      this.#changes.set(id, { key, hash, before, after });
      this.#hashes.add(hash);
      return;
    }
    if (earlier.after !== null) this.#superseded.push(earlier.after);
    earlier.after = after;
  }
}
