/**
 * Decides when the place of a replaced value may be given up. A snapshot or a scan sees an older state of the store, so
 * that happens only after the readers that can see the value have finished (VS4).
 */
import type { Reference } from "./reference.ts";

/** A logical time. */
type Moment = number;

interface Reader {
  readonly began: Moment;
  readonly lastSerial: number;
  /** The values that wait for it. */
  readonly held: Retired[];
}

interface Retired {
  readonly reference: Reference;
  readonly since: Moment;
}

export class ValueReaders {
  readonly #release: (reference: Reference) => void;
  /** Rises whenever values are retired. */
  #now: Moment = 0;
  readonly #readers = new Set<Reader>();

  constructor(release: (reference: Reference) => void) {
    this.#release = release;
  }

  /** Registers a reader of the current state, until `ended` is called. It sees no value after `lastSerial`. */
  began(lastSerial = Infinity): Reader {
    const reader = { began: this.#now, lastSerial, held: [] };
    this.#readers.add(reader);
    return reader;
  }

  ended(reader: Reader): void {
    this.#readers.delete(reader);
    this.#holdOrRelease(reader.held);
  }

  /** Values up to this serial would wait for a reader. A scan is brief, and counts only once it holds up others. */
  get heldUpTo(): number {
    let last = 0;
    for (const { held, lastSerial } of this.#readers)
      if (lastSerial < Infinity || held.length > 0) last = Math.max(last, lastSerial);
    return last;
  }

  /** No record refers to these any more. */
  retire(references: readonly Reference[]): void {
    const since = ++this.#now;
    this.#holdOrRelease(references.map((reference) => ({ reference, since })));
  }

  #holdOrRelease(retired: readonly Retired[]): void {
    if (retired.length === 0) return;
    const readers = [...this.#readers];
    for (const each of retired) {
      const { reference, since } = each;
      const reader = readers.find(({ began, lastSerial }) => began < since && reference.serial <= lastSerial);
      if (reader === undefined) this.#release(reference);
      else reader.held.push(each);
    }
  }
}
