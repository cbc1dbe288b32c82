/** The list of the values that are in files: its entries in LevelDB, and what memory keeps of them. */
import { binaryString, binaryStringOfPart } from "../../../../core/bytes.ts";
import { DiskError } from "../../../../core/world.ts";
import type { Done, Store } from "../../../../core/world.ts";
import { KeyedHash } from "../keyed-hash.ts";
import { isRecordKey, RECORD_PREFIX_LENGTH, successor, VALUE_FILES_RANGE, valueFileKey } from "../keys.ts";
import { HashBag } from "./hash-bag.ts";
import { FileList } from "./old-data/file-list.ts";
import { isSlot, type Reference, type References } from "./reference.ts";
import { MIN_OWNER } from "./slot-file.ts";
import type { SlotFiles } from "./slot-files.ts";
import { damageAt, MISSING, placeOf } from "./value-folder.ts";

export interface Listed {
  /** The key of the record. */
  readonly key: Uint8Array;
  readonly reference: Reference;
}

export interface ListPage {
  readonly entries: readonly Listed[];
  /** The key from which the list goes on; null at its end. */
  readonly next: Uint8Array | null;
}

export const LIST_START = new Uint8Array(0);

const notAnEntry = (): DiskError =>
  new DiskError("corrupt", "state", "the list of values has an entry that is none");

export class ValueList {
  readonly oldFiles = new FileList();
  /** The highest serial that any entry has had since the start. */
  lastSerial = 0;
  readonly #store: Store;
  readonly #references: References;
  readonly #slots: SlotFiles;
  readonly #keyed: KeyedHash;
  readonly #hashes = new HashBag();
  readonly #bytesByGeneration = new Map<string, number>();

  /** `secret`: 16 bytes, without which nobody can choose keys whose hashes collide. */
  constructor(store: Store, references: References, slots: SlotFiles, secret: Uint8Array) {
    this.#store = store;
    this.#references = references;
    this.#slots = slots;
    this.#keyed = new KeyedHash(secret);
  }

  get size(): number {
    return this.#hashes.size;
  }

  /** The size of all files. */
  get bytes(): number {
    return this.#slots.bytesOf(({ count }) => count) + this.oldFiles.bytes;
  }

  /** The bytes that the generation with this prefix uses. */
  bytesOf(prefix: Uint8Array): number {
    return this.#bytesByGeneration.get(binaryString(prefix)) ?? 0;
  }

  hashOf(key: Uint8Array): number {
    this.#keyed.hash(0, binaryString(key));
    return Math.max(MIN_OWNER, this.#keyed.first >>> 0);
  }

  mayHave(hash: number): boolean {
    return this.#hashes.has(hash);
  }

  /** Throws `DiskError`. */
  get(key: Uint8Array, hash: number): Reference | null {
    const stored = this.#store.get(valueFileKey(key));
    if (stored === undefined) return null;
    const reference = this.#references.decode(stored);
    if (reference === null) throw notAnEntry();
    // A damaged key makes LevelDB return an older version, whose slot may hold another record's value by now.
    if (isSlot(reference) && !this.#slots.fileOf(reference).isOwnedBy(reference.slot, hash))
      throw damageAt(placeOf(reference), "the list gives this slot to a record that does not have it");
    return reference;
  }

  read(from: Uint8Array, limit: number, done: Done<ListPage>): void {
    const range = { from: valueFileKey(from), to: VALUE_FILES_RANGE.to, limit, limitBytes: 1024 * 1024 };
    this.#store.range(range, (error, page) => {
      if (error !== null) return done(error);
      const entries: Listed[] = [];
      for (const { key, value } of page!.entries) {
        const reference = this.#references.decode(value);
        if (reference === null) return done(notAnEntry());
        entries.push({ key: key.subarray(1), reference });
      }
      done(null, { entries, next: page!.more ? successor(entries.at(-1)!.key) : null });
    });
  }

  /** Notes an entry that a start has read. Returns the damage if its slot is missing, or has another entry. */
  restore({ key, reference }: Listed): DiskError | null {
    const hash = this.hashOf(key);
    if (isSlot(reference)) {
      const file = this.#slots.fileOf(reference);
      if (!file.restore(reference.slot, hash)) {
        const why =
          reference.slot < file.count ? "two records have this slot" : "the file ends before this slot";
        return damageAt(placeOf(reference), file.count === 0 ? MISSING : why);
      }
    }
    this.#count(key, hash, reference, 1);
    return null;
  }

  /** Notes an entry that has become durable. */
  add(key: Uint8Array, hash: number, reference: Reference): void {
    if (isSlot(reference)) this.#slots.fileOf(reference).list(reference.slot, hash);
    this.#count(key, hash, reference, 1);
  }

  /** Notes that an entry is durably gone. */
  remove(key: Uint8Array, hash: number, reference: Reference): void {
    if (isSlot(reference)) this.#slots.fileOf(reference).retire(reference.slot, hash);
    this.#count(key, hash, reference, -1);
  }

  #count(key: Uint8Array, hash: number, reference: Reference, sign: 1 | -1): void {
    if (sign > 0) this.#hashes.add(hash);
    else this.#hashes.delete(hash);
    this.lastSerial = Math.max(this.lastSerial, reference.serial);
    if (!isSlot(reference)) this.oldFiles.count(key, reference, sign);
    if (!isRecordKey(key)) return;
    const generation = binaryStringOfPart(key, 0, RECORD_PREFIX_LENGTH);
    const added = isSlot(reference) ? this.#slots.fileOf(reference).slotBytes : reference.weight;
    const bytes = (this.#bytesByGeneration.get(generation) ?? 0) + sign * added;
    if (bytes === 0) this.#bytesByGeneration.delete(generation);
    else this.#bytesByGeneration.set(generation, bytes);
  }
}
