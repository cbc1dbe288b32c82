/**
 * A Bloom filter of the ids that one space has in the store. Adding to a large collection first asks whether the element
 * is there, and the filter nearly always saves that look-up.
 *
 * Flushes add the new ids. A scan adds the older ones, at the pace of the look-ups that it would have saved, as in
 * `indexed-space.ts`. Ids cannot be taken out, so a filter that has become full is replaced.
 */
import { fnv1a } from "../../../core/encoding/fnv.ts";
import { avalanche } from "../../../core/encoding/hash64.ts";
import { PacedScan, type ScanHost } from "./indexed-space.ts";
import { idOf, type KeyRange } from "./keys.ts";

/** A space gets a filter after this many look-ups that found nothing. */
export const MISSES_FOR_A_FILTER = 512;
/** Fewer would make the scan dearer than the look-ups beside it. */
const MISSES_FOR_A_PAGE = 64;
export const FIRST_FILTER_BYTES = 8 * 1024;
/** The next filter has room for this many times the ids that are left. */
const GROWTH = 8;

/** An id sets up to four bits of one word, so that a test misses the processor's cache only once. */
function bitsOf(hash: number): number {
  const places = avalanche(hash);
  return (1 << places) | (1 << (places >>> 5)) | (1 << (places >>> 10)) | (1 << (places >>> 15));
}

export class StoredIds {
  /** With an id for each byte, it lets about one in twenty absent ids pass. */
  readonly bytes: number;
  readonly #words: Int32Array;
  readonly #scan: PacedScan;
  #added = 0;
  #deleted = 0;

  /** No flush of the space may be under way: the scan could miss its records, and `note` too. */
  constructor(space: KeyRange, bytes: number) {
    this.bytes = bytes;
    this.#words = new Int32Array(bytes >>> 2);
    this.#scan = new PacedScan({ ...space, valueless: true }, MISSES_FOR_A_PAGE);
  }

  get isFull(): boolean {
    return this.#added > this.bytes;
  }

  get nextBytes(): number {
    const left = this.#scan.isComplete ? this.#added - this.#deleted : this.#added;
    return Math.max(FIRST_FILTER_BYTES, GROWTH * left);
  }

  lacks(id: string): boolean {
    if (!this.#scan.isComplete) return false;
    const hash = fnv1a(id);
    return (bitsOf(hash) & ~this.#words[this.#placeOf(hash)]!) !== 0;
  }

  /** Call before the record is written to the store, or deleted there. */
  note(id: string, isDeleted: boolean): void {
    const hash = fnv1a(id);
    const at = this.#placeOf(hash);
    const unset = bitsOf(hash) & ~this.#words[at]!;
    if (isDeleted && unset === 0) this.#deleted++;
    if (isDeleted || unset === 0) return;
    this.#words[at]! |= unset;
    this.#added++;
  }

  onMiss(host: ScanHost): void {
    if (this.isFull) return;
    this.#scan.onLookUp(host, (entries) => {
      for (const { key } of entries) this.note(idOf(key), false);
      return true;
    });
  }

  #placeOf(hash: number): number {
    return (hash >>> 1) % this.#words.length;
  }
}
