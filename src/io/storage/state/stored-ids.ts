/**
 * A Bloom filter of the ids that one space has in the store. Adding to a large collection first asks whether the element
 * is there, and the filter nearly always saves that look-up.
 *
 * Flushes add the new ids. A scan adds the older ones, at the pace of the look-ups that it would have saved, as in
 * `indexed-space.ts`. Ids cannot be taken out, so a filter that has become full is replaced.
 */
import { fnv1a } from "../../../core/encoding/fnv.ts";
import { BloomFilter } from "./bloom-filter.ts";
import { PacedScan, type ScanHost } from "./indexed-space.ts";
import { idOf, type KeyRange } from "./keys.ts";

/** A space gets a filter after this many look-ups that found nothing. */
export const MISSES_FOR_A_FILTER = 512;
/** Fewer would make the scan dearer than the look-ups beside it. */
const MISSES_FOR_A_PAGE = 64;
export const FIRST_FILTER_BYTES = 8 * 1024;
/** The next filter has room for this many times the ids that are left. */
const GROWTH = 8;

export class StoredIds {
  readonly bytes: number;
  readonly #filter: BloomFilter;
  readonly #scan: PacedScan;
  #deleted = 0;

  /** No flush of the space may be under way: the scan could miss its records, and `note` too. */
  constructor(space: KeyRange, bytes: number) {
    this.bytes = bytes;
    this.#filter = new BloomFilter(bytes);
    this.#scan = new PacedScan({ ...space, valueless: true }, MISSES_FOR_A_PAGE);
  }

  get isFull(): boolean {
    return this.#filter.isFull;
  }

  get nextBytes(): number {
    const left = this.#filter.added - (this.#scan.isComplete ? this.#deleted : 0);
    return Math.max(FIRST_FILTER_BYTES, GROWTH * left);
  }

  lacks(id: string): boolean {
    return this.#scan.isComplete && !this.#filter.mayHave(fnv1a(id));
  }

  /** Call before the record is written to the store, or deleted there. */
  note(id: string, isDeleted: boolean): void {
    if (!isDeleted) this.#filter.add(fnv1a(id));
    else if (this.#filter.mayHave(fnv1a(id))) this.#deleted++;
  }

  onMiss(host: ScanHost): void {
    if (this.isFull) return;
    this.#scan.onLookUp(host, (entries) => {
      for (const { key } of entries) this.note(idOf(key), false);
      return true;
    });
  }
}
