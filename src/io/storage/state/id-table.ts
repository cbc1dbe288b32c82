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
/** So many ids are searched one by one. Most spaces are small collections, for which slots would cost more. */
const SEARCHED_IDS = 16;
const FIRST_SLOTS = 4 * SEARCHED_IDS;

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
  #slots: Int32Array | null = null;
  #lastHash = 0;

  find(id: string): number {
    const slots = this.#slots;
    if (slots === null) return this.ids.indexOf(id);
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
    if (this.#slots !== null) {
      if (count * 2 * WORDS > this.#slots.length) this.#slots = doubled(this.#slots);
      occupy(this.#slots, this.#lastHash, count);
    } else if (count > SEARCHED_IDS) {
      const slots = (this.#slots = new Int32Array(FIRST_SLOTS * WORDS));
      this.ids.forEach((each, number) => occupy(slots, hashOf(each), number + 1));
    }
    return count - 1;
  }
}

function occupy(slots: Int32Array, hash: number, word: number): void {
  const mask = slots.length - WORDS;
  let at = hash & mask;
  while (slots[at + 1] !== 0) at = (at + WORDS) & mask;
  slots[at] = hash;
  slots[at + 1] = word;
}

function doubled(old: Int32Array): Int32Array {
  const slots = new Int32Array(old.length * 2);
  for (let at = 0; at < old.length; at += WORDS) if (old[at + 1] !== 0) occupy(slots, old[at]!, old[at + 1]!);
  return slots;
}
