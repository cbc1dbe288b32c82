/**
 * Checks the main tree of a list, sorted set or stream (TR2 and TR3 of data/engine/tree/RECORDS.md). An older page leaves
 * the number of records as it is, but contradicts its parent, its children, or a sorted set's member records.
 */
import { TYPES } from "../../../api/types/table.ts";
import { binaryBytes } from "../../../core/bytes.ts";
import { hash64 } from "../../../core/encoding/hash64.ts";
import {
  INLINE_KEY,
  KEY_OUTSIDE,
  NUMBER_BYTES,
  Page,
  readU48,
  VALUE_OUTSIDE,
} from "../../../data/engine/tree/page.ts";
import { decodeScore, encodeScore } from "../../../data/types/sorted-set/scores.ts";
import { MEMBER } from "../../../data/types/sorted-set/sorted-set.ts";

const TYPE_OF_TREE: Readonly<Record<string, number>> = {
  l: TYPES.list.code,
  T: TYPES.zset.code,
  E: TYPES.stream.code,
};
/** The number of a tree's first record. Without it, an id is just the name of a field or member. */
const ROOT = "\0".repeat(NUMBER_BYTES);
/** Bounds memory and the time of `isBroken`. A larger tree is not checked. */
const MAX_RECORDS = 200_000;

interface Summary {
  readonly entries: number;
  readonly children: readonly (readonly [number: number, entries: number])[];
  /** The records of long keys and values. */
  readonly outside: readonly number[];
  /** The sum of the hashes of a sorted set's leaf keys. */
  readonly keys: number;
}

const hashOf = (key: Uint8Array): number => hash64(key.subarray(0, INLINE_KEY)).low;

/** Takes the records of one element space. The scan does not know its type, so the result holds only for `type`. */
export class TreeCheck {
  type: number | undefined;
  /** Null: the record is no page. One that only looks like a page does no harm, as no branch refers to it. */
  readonly #records = new Map<number, Summary | null>();
  #members: number | null = null;

  add(id: string, value: Uint8Array): void {
    if (this.#records.size > MAX_RECORDS) return;
    const type =
      id.length === 1 + NUMBER_BYTES && (this.type !== undefined || id.endsWith(ROOT))
        ? TYPE_OF_TREE[id[0]!]
        : undefined;
    if (type !== undefined && type === (this.type ??= type))
      this.#records.set(readU48(binaryBytes(id), 1), this.#summarize(value));
    else if (this.type === TYPES.zset.code && id.startsWith(MEMBER)) {
      const key = encodeScore(decodeScore(value), binaryBytes(id.slice(MEMBER.length, INLINE_KEY)));
      this.#members = ((this.#members ?? 0) + hashOf(key)) | 0;
    }
  }

  /** Call once, after the last record. */
  isBroken(): boolean {
    const unvisited = this.#records;
    if (unvisited.size === 0 || unvisited.size > MAX_RECORDS) return false;
    let keys = 0;
    const pending: (readonly [number, number | undefined])[] = [[0, unvisited.get(0)?.entries]];
    for (const [number, entries] of pending) {
      const page = unvisited.get(number);
      if (!page || page.entries !== entries) return true;
      if (![number, ...page.outside].every((each) => unvisited.delete(each))) return true;
      pending.push(...page.children);
      keys = (keys + page.keys) | 0;
    }
    return unvisited.size > 0 || (this.#members ?? keys) !== keys;
  }

  #summarize(bytes: Uint8Array): Summary | null {
    const page = new Page(0, "", bytes);
    if (page.length !== bytes.length) return null;
    const children: [number, number][] = [];
    const outside: number[] = [];
    let keys = 0;
    for (let at = 0; at < page.size; at++) {
      if (page.flags(at) & KEY_OUTSIDE) outside.push(page.keyNumber(at));
      if (page.flags(at) & VALUE_OUTSIDE) outside.push(page.valueNumber(at));
      if (!page.isLeaf) children.push([page.valueNumber(at), page.count(at)]);
      else if (this.type === TYPES.zset.code)
        keys += hashOf(bytes.subarray(page.keyStart(at), page.keyEnd(at)));
    }
    return { entries: page.countBefore(page.size), children, outside, keys };
  }
}
