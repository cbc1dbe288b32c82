/** A Bloom filter of 32-bit hashes. Each sets up to four bits of one word, so a test misses the processor's cache only once. */
import { avalanche } from "../../../core/encoding/hash64.ts";

function bitsOf(hash: number): number {
  const places = avalanche(hash);
  return (1 << places) | (1 << (places >>> 5)) | (1 << (places >>> 10)) | (1 << (places >>> 15));
}

export class BloomFilter {
  /** The hashes that have changed it. */
  added = 0;
  readonly #words: Int32Array;

  constructor(bytes: number) {
    this.#words = new Int32Array(Math.max(1, Math.floor(bytes / 4)));
  }

  /** It has a hash for each byte, and lets about one in twenty others pass. */
  get isFull(): boolean {
    return this.added > this.#words.byteLength;
  }

  mayHave(hash: number): boolean {
    return (bitsOf(hash) & ~this.#words[this.#placeOf(hash)]!) === 0;
  }

  add(hash: number): void {
    if (!this.mayHave(hash)) this.added++;
    this.#words[this.#placeOf(hash)]! |= bitsOf(hash);
  }

  #placeOf(hash: number): number {
    return (hash >>> 1) % this.#words.length;
  }
}
