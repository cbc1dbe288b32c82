/**
 * One command's changes to a hash without deadlines, packed or not. It unpacks a hash that outgrows its header
 * (data/RECORDS.md, "Packed hashes").
 */
import { TYPES } from "../../../api/types/table.ts";
import { SmallMap } from "../../../core/algorithms/small-map.ts";
import { invariant } from "../../../core/assert.ts";
import type { Binary } from "../../../core/bytes.ts";
import type { RecordWriter } from "../../../core/records.ts";
import { SINCE } from "../../../core/versions.ts";
import { forgetKey, storeCollection, storeKey, updateKey } from "../../engine/keys/keys.ts";
import {
  elementCount,
  elementSpace,
  type Header,
  isPacked,
  newElementSpace,
  newHashHeader,
} from "../../engine/records/header.ts";
import { packedFields, Packer } from "../../engine/records/packed-hash.ts";
import { copyOf } from "../../engine/records/slab.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { charge } from "../../engine/work.ts";
import { withFields } from "./field-order.ts";

export class FieldWriter {
  readonly #records: RecordWriter;
  readonly #context: ShardContext;
  readonly #key: string;
  readonly #old: Header | undefined;
  /** Holds the fields while they are packed. Otherwise they are records of `#space`. */
  #packer: Packer | null = null;
  #space = "";
  /** All fields of a space that this command creates, which spares it the look-ups on the disk. */
  #created: SmallMap<true> | null = null;
  readonly #added: string[] = [];
  readonly #removed: string[] = [];
  #isChanged = false;

  /** `save` ends its use. */
  constructor(records: RecordWriter, context: ShardContext, key: string, hash: Header | undefined) {
    this.#records = records;
    this.#context = context;
    this.#key = key;
    this.#old = hash;
    if (hash === undefined ? context.clusterVersion >= SINCE.packedHashes : isPacked(hash))
      this.#packer = Packer.open(hash);
    else if (hash === undefined) this.#createSpace();
    else this.#space = elementSpace(hash);
  }

  /** Stores a copy of the value, and returns whether the field is new. */
  set(field: string, value: Binary): boolean {
    this.#isChanged = true;
    const packer = this.#packer;
    if (packer !== null) {
      const { size } = packer;
      if (packer.set(field, value)) {
        charge(1);
        return packer.size > size;
      }
      this.#unpack(packer);
    }
    const isNew = !this.#hasRecord(field);
    if (isNew) this.#added.push(field);
    this.#created?.set(field, true);
    this.#records.put(this.#space, field, copyOf(value));
    return isNew;
  }

  /** Returns whether the field was there. */
  delete(field: string): boolean {
    invariant(this.#added.length === 0, "a command removes fields before it adds any");
    if (this.#packer !== null) {
      charge(1);
      if (!this.#packer.delete(field)) return false;
    } else {
      if (!this.#hasRecord(field)) return false;
      this.#records.delete(this.#space, field);
      this.#removed.push(field);
    }
    return (this.#isChanged = true);
  }

  /** Stores the header, if anything has changed. The key goes with its last field. */
  save(): void {
    const packer = this.#packer;
    if (this.#isChanged) {
      if (packer === null) this.#saveCollection();
      else this.#savePacked(packer);
    }
    if (packer !== null) Packer.close(packer);
  }

  #savePacked(packer: Packer): void {
    const records = this.#records;
    const context = this.#context;
    const old = this.#old;
    if (old === undefined) storeKey(records, context, this.#key, old, packer.header(context.version));
    else if (packer.size === 0) forgetKey(records, context, this.#key, old);
    else updateKey(records, context, this.#key, packer.header(context.version));
  }

  #saveCollection(): void {
    const records = this.#records;
    const context = this.#context;
    const old = this.#old;
    const added = this.#added;
    const ordered = (header: Header): Header =>
      withFields(header, context.clusterVersion >= SINCE.hashOrder ? added : [], this.#removed);
    if (old === undefined || isPacked(old))
      return storeKey(
        records,
        context,
        this.#key,
        old,
        ordered(newHashHeader(old, context.version, added.length)),
      );
    const count = elementCount(old) + added.length - this.#removed.length;
    storeCollection(records, context, this.#key, old, TYPES.hash.code, count, ordered);
  }

  #hasRecord(field: string): boolean {
    const created = this.#created;
    return (created === null ? this.#records.get(this.#space, field) : created.get(field)) !== undefined;
  }

  #createSpace(): void {
    this.#space = newElementSpace(this.#context.version);
    this.#created = new SmallMap();
  }

  #unpack(packer: Packer): void {
    const fields = packer.size === 0 ? [] : packedFields(packer.header(this.#context.version));
    Packer.close(packer);
    this.#packer = null;
    this.#createSpace();
    for (const { id, value } of fields) this.set(id, value);
  }
}
