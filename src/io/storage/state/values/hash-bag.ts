/** A multiset of 32-bit hashes other than 0, outside the JavaScript heap: a table with linear probing. */
import { invariant } from "../../../../core/assert.ts";

const MIN_CELLS = 16;

export class HashBag {
  size = 0;
  /** At most half are in use. */
  #cells = new Uint32Array(MIN_CELLS);

  has(hash: number): boolean {
    return this.#cells[this.#find(hash, hash)] === hash;
  }

  add(hash: number): void {
    if (2 * ++this.size > this.#cells.length) this.#resize(2 * this.#cells.length);
    this.#cells[this.#find(hash, 0)] = hash;
  }

  /** Removes one occurrence. */
  delete(hash: number): void {
    const cells = this.#cells;
    const mask = cells.length - 1;
    let gap = this.#find(hash, hash);
    invariant(cells[gap] === hash, "the hash was added");
    // A search ends at an empty cell, so each later hash whose search passes the gap moves into it.
    for (let at = (gap + 1) & mask; cells[at] !== 0; at = (at + 1) & mask) {
      if (((at - cells[at]!) & mask) < ((at - gap) & mask)) continue;
      cells[gap] = cells[at]!;
      gap = at;
    }
    cells[gap] = 0;
    if (8 * --this.size < cells.length && cells.length > MIN_CELLS) this.#resize(cells.length / 2);
  }

  /** The first cell from the place of `hash` on that is empty or holds `wanted`. */
  #find(hash: number, wanted: number): number {
    const cells = this.#cells;
    const mask = cells.length - 1;
    let at = hash & mask;
    while (cells[at] !== 0 && cells[at] !== wanted) at = (at + 1) & mask;
    return at;
  }

  #resize(length: number): void {
    const before = this.#cells;
    this.#cells = new Uint32Array(length);
    for (const hash of before) if (hash !== 0) this.#cells[this.#find(hash, 0)] = hash;
  }
}
