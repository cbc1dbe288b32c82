/**
 * Backfills the record index with records that predate this process. Until that is
 * done every new key costs a look-up, as only a complete index can prove a key absent.
 *
 * The backfill is driven by the look-ups that the index would have saved: one page is read for every few of
 * them, at about the same cost. So an unused space is never read, and no workload costs much more than twice
 * what it would without the index.
 */
import type { DiskError, Store, StorePage, StoreRange } from "../../../core/world.ts";
import { idOf, type KeyRange, spaceRange, successor } from "./keys.ts";
import type { RecordIndex } from "./record-index.ts";

export const LOOK_UPS_FOR_A_PAGE = 16;
export const PAGE_RECORDS = 256;
const PAGE_BYTES = 128 * 1024;

export interface ScanHost {
  readonly store: Store;
  readonly index: RecordIndex;
  /** The store is closing, so pending loads are no longer needed. */
  readonly closing: boolean;
  /** Adjusts the count of loads in flight, which keep the store open. */
  loading(by: 1 | -1): void;
  fail(error: DiskError): void;
}

interface Generation {
  readonly prefix: Uint8Array;
  readonly beganEmpty: boolean;
  readonly durableIndex: number;
}

/** Reads a range in the background, a page for every few look-ups. */
export class PacedScan {
  isComplete = false;
  #rest: KeyRange & Pick<StoreRange, "valueless">;
  readonly #lookUpsForAPage: number;
  #lookUps = 0;
  #reading = false;

  constructor(range: KeyRange & Pick<StoreRange, "valueless">, lookUpsForAPage = LOOK_UPS_FOR_A_PAGE) {
    this.#rest = range;
    this.#lookUpsForAPage = lookUpsForAPage;
  }

  /** If `take` returns false, its page is read again. */
  onLookUp(host: ScanHost, take: (entries: StorePage["entries"]) => boolean): void {
    if (this.isComplete || ++this.#lookUps < this.#lookUpsForAPage || this.#reading || host.closing) return;
    this.#lookUps = 0;
    this.#reading = true;
    host.loading(1);
    host.store.range({ ...this.#rest, limit: PAGE_RECORDS, limitBytes: PAGE_BYTES }, (error, page) => {
      this.#reading = false;
      host.loading(-1);
      if (error !== null) {
        if (!host.closing) host.fail(error);
        return;
      }
      const { entries, more } = page!;
      if (!take(entries)) return;
      if (more) this.#rest = { ...this.#rest, from: successor(entries.at(-1)!.key) };
      else this.isComplete = true;
    });
  }
}

/** One space of one generation of one group, in the index. */
export class IndexedSpace {
  readonly number: number;
  readonly #state: Generation;
  readonly #scan: PacedScan | null;

  constructor(space: string, state: Generation, number: number, isComplete = state.beganEmpty) {
    this.number = number;
    this.#state = state;
    this.#scan = isComplete ? null : new PacedScan(spaceRange(state.prefix, space));
  }

  /** The index has every stored record of this space. */
  get isComplete(): boolean {
    return this.#scan?.isComplete ?? true;
  }

  /** Called for a store look-up that a complete index would have avoided. */
  onLookUp(host: ScanHost): void {
    if (host.index.isOverfull) return;
    const { durableIndex } = this.#state;
    this.#scan?.onLookUp(host, (entries) => {
      // What a flush has told the index meanwhile may be newer than this page.
      if (this.#state.durableIndex !== durableIndex) return false;
      for (const { key, value } of entries) host.index.note(this.number, idOf(key), value);
      return true;
    });
  }
}
