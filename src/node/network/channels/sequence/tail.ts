/** The latest entries of the sequence, in memory. */
import type { Millis } from "../../../../core/replication/machine.ts";
import type { Entry } from "./messages.ts";

/** What a node keeps for one that is behind. */
const KEPT_BYTES = 32 << 20;
const KEPT_MS = 30_000;
/** The objects of an entry. */
const ENTRY_BYTES = 512;

interface Kept {
  readonly entry: Entry;
  readonly since: Millis;
  /** The bytes of all entries up to this one. */
  readonly offset: number;
}

export class Tail {
  /** The index before the first entry. */
  #base: number;
  #baseTerm: number;
  #baseOffset = 0;
  readonly #kept = new Map<number, Kept>();

  constructor(index: number, term: number) {
    this.#base = index;
    this.#baseTerm = term;
  }

  get last(): number {
    return this.#base + this.#kept.size;
  }

  at(index: number): Entry {
    return this.#kept.get(index)!.entry;
  }

  /** Undefined outside the tail. */
  termAt(index: number): number | undefined {
    return index === this.#base ? this.#baseTerm : this.#kept.get(index)?.entry.term;
  }

  /** Of the entries after `from` up to `to`, as far as they are kept. */
  bytes(from: number, to = this.last): number {
    return this.#offsetAt(to) - this.#offsetAt(from);
  }

  add(entry: Entry, now: Millis): void {
    // A view would keep alive all that was read from the socket with it.
    const isSliver = 2 * entry.body.length < entry.body.buffer.byteLength;
    this.#kept.set(this.last + 1, {
      entry: isSliver ? { ...entry, body: new Uint8Array(entry.body) } : entry,
      since: now,
      offset: this.#offsetAt(this.last) + ENTRY_BYTES + entry.body.length,
    });
  }

  dropFrom(index: number): void {
    while (this.last >= index) this.#kept.delete(this.last);
  }

  /** Forgets what is old or too much, up to `limit`. */
  trim(limit: number, now: Millis): void {
    while (this.#base < limit) {
      const { entry, since, offset } = this.#kept.get(this.#base + 1)!;
      if (now - since < KEPT_MS && this.bytes(this.#base + 1) < KEPT_BYTES) return;
      this.#kept.delete(++this.#base);
      this.#baseTerm = entry.term;
      this.#baseOffset = offset;
    }
  }

  #offsetAt(index: number): number {
    return this.#kept.get(index)?.offset ?? this.#baseOffset;
  }
}
