/**
 * Finds the collections whose count and records disagree, in bounded memory. A first scan adds the counts to
 * buckets and subtracts the records. Only for buckets that do not end at zero does a second scan count each
 * collection. The first scan also checks trees.
 */
import { binaryBytes } from "../../../core/bytes.ts";
import { hash64 } from "../../../core/encoding/hash64.ts";
import {
  elementCount,
  elementSpace,
  headerType,
  headerVersion,
  isCollection,
  isElementSpace,
} from "../../../data/engine/records/header.ts";
import { type Collection, MAX_SUSPECTS } from "./messages.ts";
import { TreeCheck } from "./tree-check.ts";

const BUCKETS = 2 ** 18;
const MAX_COUNTED = 500_000;
const MAX_INT32 = 2 ** 31 - 1;

interface Counted {
  readonly headers: {
    readonly key: string;
    readonly count: number;
    readonly version: number;
    readonly type: number;
  }[];
  records: number;
}

export class CountCheck {
  /** False if there were more collections to count or to report than the limits allow. */
  isComplete = true;
  readonly #keySpace: string;
  /** Only the buckets that are not zero. */
  readonly #sums = new Map<number, number>();
  readonly #counted = new Map<string, Counted>();
  /** The spaces that are damaged if their collection has this type. */
  readonly #brokenTrees = new Map<string, number>();
  #tree = { space: "", check: new TreeCheck() };
  #last = { space: "", bucket: 0, weight: 0 };

  constructor(keySpace: string) {
    this.#keySpace = keySpace;
  }

  /** After the first scan. Elements that have no header yet, or no longer, also upset the balance. */
  get isBalanced(): boolean {
    this.#beginTree("");
    return this.#sums.size + this.#brokenTrees.size === 0;
  }

  /** The first scan. */
  add(space: string, id: string, value: Uint8Array): void {
    if (isElementSpace(space)) {
      this.#add(space, -1);
      if (space !== this.#tree.space) this.#beginTree(space);
      this.#tree.check.add(id, value);
    } else if (space === this.#keySpace && isCollection(value))
      this.#add(elementSpace(value), Math.min(elementCount(value), MAX_INT32));
  }

  /** The second scan, in which headers precede elements. It also finds the keys of the `wanted` spaces. */
  recount(space: string, id: string, value: Uint8Array, wanted: ReadonlySet<string>): void {
    const counted = this.#counted.get(space);
    if (counted !== undefined) counted.records++;
    if (space !== this.#keySpace || !isCollection(value)) return;
    const elements = elementSpace(value);
    if (!wanted.has(elements) && !this.#counted.has(elements)) {
      if (
        !this.#sums.has(this.#hash(elements).bucket) &&
        this.#brokenTrees.get(elements) !== headerType(value)
      )
        return;
      this.isComplete &&= this.#counted.size < MAX_COUNTED;
      if (!this.isComplete) return;
    }
    const { headers = [] } = this.#counted.get(elements) ?? {};
    headers.push({
      key: id,
      count: elementCount(value),
      version: headerVersion(value),
      type: headerType(value),
    });
    this.#counted.set(elements, { headers, records: 0 });
  }

  /** After the second scan: the collections that are wanted or damaged. */
  collections(wanted: ReadonlySet<string>): Collection[] {
    const found: Collection[] = [];
    for (const [space, { headers, records }] of this.#counted) {
      const newest = Math.max(...headers.map(({ version }) => version));
      for (const { key, count, version, type } of headers) {
        const renamedAfter = version < newest ? version : null;
        const hasBrokenTree = this.#brokenTrees.get(space) === type;
        const isDamaged = hasBrokenTree || count !== records || renamedAfter !== null;
        if (wanted.has(space) || (isDamaged && found.length < MAX_SUSPECTS))
          found.push({ key, space, renamedAfter, isDamaged, hasBrokenTree });
        else if (isDamaged) this.isComplete = false;
      }
    }
    return found;
  }

  #beginTree(next: string): void {
    const { space, check } = this.#tree;
    if (this.#brokenTrees.size < MAX_COUNTED && check.isBroken()) this.#brokenTrees.set(space, check.type!);
    this.#tree = { space: next, check: new TreeCheck() };
  }

  #add(space: string, count: number): void {
    const { bucket, weight } = this.#hash(space);
    const sum = ((this.#sums.get(bucket) ?? 0) + Math.imul(weight, count)) | 0;
    if (sum === 0) this.#sums.delete(bucket);
    else this.#sums.set(bucket, sum);
  }

  /** The weight keeps one collection's surplus from cancelling another's deficit. */
  #hash(space: string): { readonly bucket: number; readonly weight: number } {
    if (space === this.#last.space) return this.#last;
    const { high, low } = hash64(binaryBytes(space));
    this.#last = { space, bucket: high & (BUCKETS - 1), weight: low | 1 };
    return this.#last;
  }
}
