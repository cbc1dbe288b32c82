/**
 * The writes that this process has multicast as a front end, kept until it applies them or knows that it
 * never will. All belong to one term.
 */
import type { RequestId } from "../../core/ids.ts";

interface Open {
  readonly id: RequestId;
  readonly bytes: number;
  isAnswered: boolean;
}

export class OpenRequests {
  term = 0;
  bytes = 0;
  readonly #open = new Map<number, Open>();
  #last = 0;

  get size(): number {
    return this.#open.size;
  }

  /** Registers a request and returns its number. */
  add(term: number, id: RequestId, bytes: number): number {
    this.term = term;
    this.bytes += bytes;
    this.#open.set(++this.#last, { id, bytes, isAnswered: false });
    return this.#last;
  }

  /** Returns the request on its first answer, and null on later ones. */
  answer(number: number): RequestId | null {
    const open = this.#open.get(number);
    if (open === undefined || open.isAnswered) return null;
    open.isAnswered = true;
    return open.id;
  }

  take(number: number): RequestId | null {
    const open = this.#open.get(number);
    if (open === undefined) return null;
    this.#open.delete(number);
    this.bytes -= open.bytes;
    return open.id;
  }

  takeAfter(number: number): readonly RequestId[] {
    return [...this.#open.keys()].filter((each) => each > number).map((each) => this.take(each)!);
  }
}
