/**
 * Keeps one connection's pipelined reads of a shard from going back. They run together, and a later one may be served
 * first: by another replica, or while an earlier one waits or is retried. So replies are passed on in order, and a
 * read that shows less than its predecessor is repeated.
 */
import type { LogIndex } from "../../core/replication/machine.ts";
import type { Seen } from "../../core/replication/seen.ts";
import type { Reply } from "../../core/reply.ts";

/** For the reply of a read whose key has moved: it is neither before nor behind any position of this shard. */
export const ELSEWHERE: LogIndex = NaN;

type Answer = (reply: Reply, seen: Seen | null) => void;

interface Read {
  readonly send: (answer: Answer) => void;
  readonly done: Answer;
  /** The count of `#advances` when it was last sent. */
  sentAt: number;
  isRepeated: boolean;
  outcome: { readonly reply: Reply; readonly seen: Seen | null } | null;
  next: Read | null;
}

export class ReadOrder {
  readonly #onEmpty: (() => void) | undefined;
  #first: Read | null = null;
  #last: Read | null = null;
  /** The position of the last reply that was passed on. */
  #shown: LogIndex = 0;
  /** How often that has changed. */
  #advances = 0;
  #isDraining = false;

  constructor(onEmpty?: () => void) {
    this.#onEmpty = onEmpty;
  }

  /** `send` must ask for at least the positions of all replies so far. */
  add(send: Read["send"], done: Answer): void {
    const read: Read = { send, done, sentAt: 0, isRepeated: false, outcome: null, next: null };
    if (this.#last === null) this.#first = read;
    else this.#last.next = read;
    this.#last = read;
    this.#send(read);
  }

  #send(read: Read): void {
    read.outcome = null;
    read.sentAt = this.#advances;
    read.send((reply, seen) => {
      read.outcome = { reply, seen };
      if (!this.#isDraining) this.#drain();
    });
  }

  /** A read that asked for the position and still shows less has met a shard that lost the end of its log. */
  #goesBack({ outcome, sentAt }: Read): boolean {
    return typeof outcome?.seen === "number" && !(outcome.seen >= this.#shown) && sentAt < this.#advances;
  }

  #drain(): void {
    this.#isDraining = true;
    for (let first = this.#first; first !== null && first.outcome !== null; first = this.#first) {
      if (this.#goesBack(first)) {
        // All together, or each would be outdated by the repetition before it. But only once, which bounds the work.
        let read: Read | null = first;
        do {
          read.isRepeated = true;
          this.#send(read);
          read = read.next;
        } while (read !== null && read.outcome !== null && !read.isRepeated);
        continue;
      }
      const { reply, seen } = first.outcome;
      this.#first = first.next;
      if (this.#first === null) this.#last = null;
      if (typeof seen === "number" && seen !== this.#shown) {
        this.#shown = seen;
        this.#advances++;
      }
      first.done(reply, seen);
    }
    this.#isDraining = false;
    if (this.#first === null) this.#onEmpty?.();
  }
}
