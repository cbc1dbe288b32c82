/**
 * Numbers ids in the order of their arrival: a hash table with linear probing, without deletion.
 *
 * Every write looks up a new string here. A `Map` leaves JavaScript to hash it, and then reads each string of
 * its bucket. This table keeps the hashes in its slots, so it reads only the string that it finds.
 */
import { codeAt } from "../../../core/bytes.ts";

export const NO_NUMBER = -1;

/** Secret, so that clients cannot choose colliding ids. No result depends on it, so a simulation needs none. */
const SEED = globalThis.crypto?.getRandomValues(new Int32Array(1))[0] ?? 1;
/** A slot is a hash, and a number plus one; 0 there marks a free slot. */
const WORDS = 2;
/** V8 allocates an array of this size in its own heap. */
const FIRST_SLOTS = 8;

function hashOf(id: string): number {
  let hash = SEED;
  for (let at = 0; at < id.length; at++) {
    hash = Math.imul(hash ^ codeAt(id, at), 0x9e_37_79_b1 | 0);
    hash ^= hash >>> 15;
  }
  return hash;
}

export class IdTable {
  /** By number. */
  readonly ids: string[] = [];
  #slots = new Int32Array(FIRST_SLOTS * WORDS);
  #lastHash = 0;

  find(id: string): number {
    const slots = this.#slots;
    const mask = slots.length - WORDS;
    const hash = (this.#lastHash = hashOf(id));
    for (let at = hash & mask; ; at = (at + WORDS) & mask) {
      const number = slots[at + 1]! - 1;
      if (number === NO_NUMBER || (slots[at] === hash && this.ids[number] === id)) return number;
    }
  }

  /** Adds the id that the last `find` has missed, and returns its number. */
  addMissed(id: string): number {
    const count = this.ids.push(id);
    if (count * 2 * WORDS > this.#slots.length) this.#grow();
    this.#occupy(this.#lastHash, count);
    return count - 1;
  }

  #occupy(hash: number, word: number): void {
    const slots = this.#slots;
    const mask = slots.length - WORDS;
    let at = hash & mask;
    while (slots[at + 1] !== 0) at = (at + WORDS) & mask;
    slots[at] = hash;
    slots[at + 1] = word;
  }

  #grow(): void {
    const old = this.#slots;
    this.#slots = new Int32Array(old.length * 2);
    for (let at = 0; at < old.length; at += WORDS)
      if (old[at + 1] !== 0) this.#occupy(old[at]!, old[at + 1]!);
  }
}
