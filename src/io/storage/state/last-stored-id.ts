/**
 * An upper bound on the ids that one space has in the store. Where ids count up, as those of a session's
 * replies do, a new record lies beyond it. Looking for that record then needs no read, and deleting it before
 * its first flush needs no write.
 */
import { ownString } from "../../../core/bytes.ts";
import type { ScanHost } from "./indexed-space.ts";
import { idOf, type KeyRange } from "./keys.ts";
import { readLastKey } from "./stored-spaces.ts";

/** Reading the bound costs about as much as this many look-ups. */
export const MISSES_FOR_A_READ = 32;
/** A longer id is no counter, and would take more memory than the cache accounts for. */
const MAX_ID_LENGTH = 32;

export class LastStoredId {
  /** Null once an id was too long. */
  #last: string | null = "";
  #isKnown = false;

  /** No flush of the space may be under way: the read could miss its records, and `note` too. */
  constructor(space: KeyRange, host: ScanHost) {
    readLastKey(space, host, (key) => {
      if (key !== undefined) this.note(idOf(key));
      this.#isKnown = true;
    });
  }

  /** The store has no later id. Null if that is unknown. */
  get bound(): string | null {
    return this.#isKnown ? this.#last : null;
  }

  /** Call before the record is written to the store. */
  note(id: string): void {
    if (this.#last !== null && id > this.#last) this.#last = id.length > MAX_ID_LENGTH ? null : ownString(id);
  }
}
