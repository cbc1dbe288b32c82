/**
 * Buffers one command's changes to a key's element space. They are applied atomically, or discarded after a
 * failure or a read.
 */
import { SmallMap } from "../../../core/algorithms/small-map.ts";
import type { RecordReader, RecordWriter } from "../../../core/records.ts";
import { endsPiece, NO_PAUSES, PIECE, type Work } from "../work.ts";
import { present } from "./damage.ts";

/** A record that may change several times in a command and is encoded once. */
interface Encodable {
  encode(): Uint8Array;
}

type Value = Uint8Array | Encodable;

export class Draft {
  /**
   * Number of records in the space. Callers say whether a record is new, which saves a disk look-up for each.
   */
  size: number;
  readonly #records: RecordReader;
  readonly #space: string;
  /** Made by the first change, as most drafts are only read. */
  #changes: SmallMap<Value | null> | undefined;
  readonly #isNew: boolean;

  constructor(records: RecordReader, space: string, size: number) {
    this.#records = records;
    this.#space = space;
    this.size = size;
    this.#isNew = size === 0;
  }

  get changed(): boolean {
    return this.#changes !== undefined;
  }

  find(id: string): Uint8Array | undefined {
    const value = this.#changes?.get(id);
    if (value === undefined) return this.#isNew ? undefined : this.#records.get(this.#space, id);
    return value === null ? undefined : bytesOf(value);
  }

  /** What this draft will write there, if anything. */
  written(id: string): Value | null | undefined {
    return this.#changes?.get(id);
  }

  get(id: string): Uint8Array {
    return present(this.find(id));
  }

  create(id: string, value: Value): void {
    this.size++;
    this.#set(id, value);
  }

  update(id: string, value: Value): void {
    this.#set(id, value);
  }

  delete(id: string): void {
    this.size--;
    this.#set(id, null);
  }

  #set(id: string, value: Value | null): void {
    (this.#changes ??= new SmallMap()).set(id, value);
  }

  writeTo(records: RecordWriter): void {
    for (let change = this.#changes?.first ?? null; change !== null; change = change.next)
      this.#write(records, change.key, change.value);
  }

  /** Most drafts are written at once, which spares a generator. */
  writeInPieces(records: RecordWriter): Iterable<void, void> {
    if (this.#changes !== undefined && this.#changes.size > PIECE)
      return this.#writeMany(records, this.#changes);
    this.writeTo(records);
    return NO_PAUSES;
  }

  *#writeMany(records: RecordWriter, { first }: SmallMap<Value | null>): Work<void> {
    let written = 0;
    for (let change = first; change !== null; change = change.next) {
      this.#write(records, change.key, change.value);
      if (endsPiece(++written)) yield;
    }
  }

  #write(records: RecordWriter, id: string, value: Value | null): void {
    if (value === null) records.delete(this.#space, id);
    else records.put(this.#space, id, bytesOf(value));
  }
}

const bytesOf = (value: Value): Uint8Array => (value instanceof Uint8Array ? value : value.encode());
