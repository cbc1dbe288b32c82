/** A list is one tree without keys (../../engine/tree/RECORDS.md), named `l`, in its key's element space. */
import { TYPES } from "../../../api/types/table.ts";
import type { Binary } from "../../../core/bytes.ts";
import type { RecordReader, RecordWriter } from "../../../core/records.ts";
import { Failure } from "../../../core/reply.ts";
import { COUNT_TOO_LARGE } from "../../engine/failures.ts";
import type { Draft } from "../../engine/keys/draft.ts";
import { openDraftOf, findCollection, maxElements } from "../../engine/keys/elements.ts";
import type { Header } from "../../engine/records/header.ts";
import { findKeyToWrite, storeCollection } from "../../engine/keys/keys.ts";
import { idOf } from "../../engine/records/record-ids.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { Tree } from "../../engine/tree/tree.ts";
import { endsPiece, isPieceFull, PIECE, type Work } from "../../engine/work.ts";

export const LIST = TYPES.list.code;

export type End = "left" | "right";

/** Size limit of one reply, as for other collections. */
const MAX_BYTES = 64 * 1024 * 1024;

/** One command's view of a list. Nothing is written before `save`. */
export class List {
  readonly elements: Tree;
  readonly #key: string;
  readonly #header: Header | undefined;
  readonly #draft: Draft;

  constructor(records: RecordReader, context: ShardContext, key: string, header: Header | undefined) {
    this.#key = key;
    this.#header = header;
    this.#draft = openDraftOf(records, context, header);
    this.elements = (this.#draft.decoded ??= new Tree(this.#draft, "l")) as Tree;
  }

  get size(): number {
    return this.elements.size;
  }

  push(end: End, element: Binary): void {
    this.elements.insertAt(end === "left" ? 0 : this.size, element);
  }

  /** Removes elements from an end, and returns them outermost first. */
  *pop(end: End, wanted: number): Work<Uint8Array[] | Failure> {
    const count = Math.min(wanted, this.size);
    const from = end === "left" ? 0 : this.size - count;
    const taken = yield* this.slice(from, count);
    if (taken instanceof Failure) return taken;
    yield* this.elements.removeInPieces(from, count);
    return end === "left" ? taken : taken.reverse();
  }

  *slice(from: number, count: number): Work<Uint8Array[] | Failure> {
    if (count > maxElements()) return COUNT_TOO_LARGE;
    const found: Uint8Array[] = [];
    let bytes = 0;
    for (const place = this.elements.at(from); found.length < count; place.move(1)) {
      const element = place.value();
      bytes += element.length;
      if (bytes > MAX_BYTES) return COUNT_TOO_LARGE;
      if (endsPiece(found.push(element))) yield;
    }
    return found;
  }

  /** The indexes of the first `most` elements that are equal, among the `within` nearest to that end. */
  *find(element: Uint8Array, end: End, most: number, within = Infinity): Work<number[]> {
    const [first, step] = end === "left" ? ([0, 1] as const) : ([this.size - 1, -1] as const);
    const place = this.elements.at(first);
    const found: number[] = [];
    for (let seen = 0; place.valid && seen < within && found.length < most; place.move(step)) {
      // Scripts are charged for pauses, so skipping must not move one.
      const run = isPieceFull() ? 1 : Math.min(within - seen, PIECE - (seen % PIECE));
      seen += place.skipUnlike(element, step, run - 1);
      if (place.hasValue(element)) found.push(first + step * seen);
      if (endsPiece(++seen)) yield;
    }
    return found;
  }

  *save(records: RecordWriter, context: ShardContext): Work<void> {
    if (!this.#draft.changed) return;
    // A key that is due may still be there.
    const old = this.#header ?? findKeyToWrite(records, context, this.#key);
    yield* this.#draft.writeInPieces(records);
    storeCollection(records, context, this.#key, old, LIST, this.#draft.size);
  }

  /** Ends one of several commands on a list that existed and is not empty. `saveElements` follows the last. */
  saveHeader(records: RecordWriter, context: ShardContext): void {
    storeCollection(records, context, this.#key, this.#header, LIST, this.#draft.size);
  }

  /** The list as it was opened, while `saveElements` has not been called. */
  reopened(records: RecordReader, context: ShardContext): List {
    return new List(records, context, this.#key, this.#header);
  }

  saveElements(records: RecordWriter): void {
    this.#draft.writeTo(records);
  }
}

/** A missing key is an empty list. */
export function openList(records: RecordReader, context: ShardContext, key: Binary): List | Failure {
  const name = idOf(key);
  const header = findCollection(records, context, name, LIST);
  return header instanceof Failure ? header : new List(records, context, name, header);
}
