/** The state of each slot of one file, in memory. `SPEC.md` has the transitions. */
import { invariant } from "../../../../core/assert.ts";

const FREE = 0;
/** Taken by a write, whose bytes may not be on the disk yet. */
const TAKEN = 1;
/** Durable, but without a record: that is yet to be stored, or has been replaced. */
const UNLISTED = 2;
/** A listed slot has the hash of its record's key, which is at least this. */
export const MIN_OWNER = 3;

const SIZES_PER_DOUBLING_LOG2 = 3;

/** The size of the slots for values of this length. */
export function slotBytesOf(length: number): number {
  const step = 2 ** Math.max(0, 31 - Math.clz32(length) - SIZES_PER_DOUBLING_LOG2);
  return Math.ceil(length / step) * step;
}

export class SlotFile {
  readonly slotBytes: number;
  /** The length of the file, in slots. */
  count: number;
  free: number;
  /** Slots that writes have taken since the shrinker last looked. */
  takenLately = 0;
  #states: Uint32Array;
  /** No earlier slot is free. */
  #firstFree = 0;

  /** All `count` slots begin free. */
  constructor(slotBytes: number, count: number) {
    this.slotBytes = slotBytes;
    this.count = this.free = count;
    this.#states = new Uint32Array(count);
  }

  /** The slots that are not free. A value at this number or later fits into an earlier slot. */
  get used(): number {
    return this.count - this.free;
  }

  /** The number after the last slot that is not free. */
  get end(): number {
    let end = this.count;
    while (end > 0 && this.#states[end - 1] === FREE) end--;
    return end;
  }

  get hasValuesToMove(): boolean {
    return this.#states.subarray(this.used, this.count).some((state) => state >= MIN_OWNER);
  }

  isFree(slot: number): boolean {
    return this.#states[slot] === FREE;
  }

  isListed(slot: number): boolean {
    return this.#states[slot]! >= MIN_OWNER;
  }

  isOwnedBy(slot: number, owner: number): boolean {
    return this.#states[slot] === owner;
  }

  /** At a start, for an entry of the list. False if the file has no such slot, or another entry has it. */
  restore(slot: number, owner: number): boolean {
    if (slot >= this.count || !this.isFree(slot)) return false;
    this.#states[slot] = owner;
    this.free--;
    return true;
  }

  /** The lowest free slot, or a new one at the end. */
  take(): number {
    if (this.free === 0) this.#append();
    const slot = this.#states.indexOf(FREE, this.#firstFree);
    this.#change(slot, FREE, TAKEN, "VS2: only a free slot is taken");
    this.#firstFree = slot + 1;
    this.free--;
    this.takenLately++;
    return slot;
  }

  /** The write has ended. If it has failed, `release` must follow. */
  written(slot: number): void {
    this.#change(slot, TAKEN, UNLISTED, "VS2: only a taken slot is written");
  }

  list(slot: number, owner: number): void {
    this.#change(slot, UNLISTED, owner, "VS1: a slot is listed once, after its sync");
  }

  retire(slot: number, owner: number): void {
    this.#change(slot, owner, UNLISTED, "VS2: only its own record retires a slot");
  }

  release(slot: number): void {
    this.#change(slot, UNLISTED, FREE, "VS3: a slot is freed once, when no record has it");
    this.#firstFree = Math.min(this.#firstFree, slot);
    this.free++;
  }

  cutTo(count: number): void {
    invariant(this.end <= count && count <= this.count, "VS4: only free slots are cut off");
    this.free -= this.count - count;
    this.count = count;
    this.#firstFree = Math.min(this.#firstFree, count);
    if (4 * count < this.#states.length) this.#states = this.#states.slice(0, count);
  }

  #append(): void {
    if (this.count === this.#states.length) {
      const states = new Uint32Array(2 * this.count + 1);
      states.set(this.#states);
      this.#states = states;
    }
    this.#firstFree = this.count++;
    this.free++;
  }

  #change(slot: number, from: number, to: number, rule: string): void {
    invariant(slot < this.count && this.#states[slot] === from, rule);
    this.#states[slot] = to;
  }
}
