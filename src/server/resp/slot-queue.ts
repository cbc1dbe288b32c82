/** The replies that a connection owes, in the order of their requests: a linked list. */
import { BlockingOperation } from "./blocking-operation.ts";
import type { Slot } from "./slots.ts";

export class SlotQueue {
  /** The latest blocking command. While there is none, a push needs no search. */
  lastBlocker: Slot | null = null;
  #first: Slot | undefined = undefined;
  #last: Slot | undefined = undefined;
  #length = 0;

  get length(): number {
    return this.#length;
  }

  get first(): Slot | undefined {
    return this.#first;
  }

  get last(): Slot | undefined {
    return this.#last;
  }

  get hasUnanswered(): boolean {
    return this.#before(({ answered }) => !answered).count < this.#length;
  }

  push(slot: Slot): void {
    this.#insert(slot, this.#last);
  }

  /** A command that blocks may never answer, and nothing behind it has started. */
  pushBeforeBlocked(slot: Slot): void {
    if (this.lastBlocker?.answered !== false) this.push(slot);
    else this.#insert(slot, this.#before((each) => !each.answered && each instanceof BlockingOperation).last);
  }

  shift(): void {
    const sent = this.#first;
    if (sent === undefined) return;
    this.#first = sent.nextSlot;
    sent.nextSlot = undefined;
    if (--this.#length === 0) this.clear();
  }

  has(slot: Slot): boolean {
    return this.#before((each) => each === slot).count < this.#length;
  }

  dropFrom(slot: Slot): void {
    const { last, count } = this.#before((each) => each === slot);
    if (last === undefined) this.#first = undefined;
    else last.nextSlot = undefined;
    this.#last = last;
    this.#length = count;
  }

  clear(): void {
    this.#first = this.#last = undefined;
    this.#length = 0;
    this.lastBlocker = null;
  }

  #insert(slot: Slot, after: Slot | undefined): void {
    slot.nextSlot = after === undefined ? this.#first : after.nextSlot;
    if (after === undefined) this.#first = slot;
    else after.nextSlot = slot;
    if (after === this.#last) this.#last = slot;
    this.#length++;
  }

  /** The slots before the first that matches, or all. */
  #before(matches: (slot: Slot) => boolean): { readonly last: Slot | undefined; readonly count: number } {
    let last: Slot | undefined;
    let count = 0;
    for (let slot = this.#first; slot !== undefined && !matches(slot); slot = slot.nextSlot) {
      last = slot;
      count++;
    }
    return { last, count };
  }
}
