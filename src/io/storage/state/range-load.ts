/**
 * Loads a range of a space as of the call, by merging the layers over a snapshot of the store. The result
 * depends only on the state, never on how much has been flushed, because all replicas must execute commands
 * identically.
 */
import type { LoadedRange, LoadedRecord, RangeRequest } from "../../../core/records.ts";
import type { Clock, DiskError, Done, Store, StoreEntry, StoreSnapshot } from "../../../core/world.ts";
import { idOf, recordKey, spaceRange } from "./keys.ts";
import { lowerBound } from "./layer.ts";
import type { Layer, SpaceView } from "./layer.ts";
import type { RankIndexes, Scan } from "./rank-index.ts";

/** Entries read from the store at once. */
const PAGE = 1024;

/** Records that are merged in one turn of the event loop. */
const PIECE = 5000;

/** Collects entries in order until the request is met. `more` is exact, which takes one extra entry. */
export class Result {
  readonly entries: LoadedRecord[] = [];
  more = false;
  readonly #limit: number;
  readonly #limitBytes: number;
  #bytes = 0;

  constructor(limit: number, limitBytes: number) {
    this.#limit = limit;
    this.#limitBytes = limitBytes;
  }

  get full(): boolean {
    return this.entries.length >= this.#limit || this.#bytes > this.#limitBytes;
  }

  get missing(): number {
    return Math.max(0, this.#limit - this.entries.length);
  }

  get missingBytes(): number {
    return Math.max(0, this.#limitBytes - this.#bytes);
  }

  offer(entry: LoadedRecord): void {
    if (this.full) {
      this.more = true;
      return;
    }
    this.entries.push(entry);
    this.#bytes += entry.id.length + entry.value.length;
  }
}

/** Passes the ids on instead of keeping the records. */
class Visits {
  readonly missingBytes = Number.MAX_SAFE_INTEGER;
  more = false;
  missing: number;
  readonly #visit: (id: string) => void;

  constructor(limit: number, visit: (id: string) => void) {
    this.missing = limit;
    this.#visit = visit;
  }

  offer({ id }: LoadedRecord): void {
    this.#visit(id);
    this.more = --this.missing === 0;
  }
}

const viewsOf = (layers: readonly (Layer | null)[], space: string): SpaceView[] =>
  layers.flatMap((layer) => layer?.spaces.get(space)?.view() ?? []);

const precedes = ({ reverse }: RangeRequest, a: string, b: string): boolean =>
  reverse === true ? a > b : a < b;

/** The changes of both layers within the request, the newer one first. */
class Changes {
  readonly #sources: { readonly view: SpaceView; at: number }[] = [];
  /** The next changed id, or null at the end. */
  id: string | null = null;
  readonly #request: RangeRequest;

  constructor(views: readonly SpaceView[], request: RangeRequest) {
    const { from, to, reverse } = request;
    this.#request = request;
    for (const view of views) {
      const end = to === undefined ? view.ids.length : lowerBound(view.ids, to);
      this.#sources.push({ view, at: reverse === true ? end - 1 : lowerBound(view.ids, from) });
    }
    this.#find();
  }

  /** Returns the next change's value (null for a deletion) and advances. */
  take(): Uint8Array | null {
    const id = this.id!;
    let value: Uint8Array | null | undefined;
    for (const source of this.#sources) {
      if (source.view.ids[source.at] !== id) continue;
      if (value === undefined) value = source.view.valueOf(id);
      source.at += this.#request.reverse === true ? -1 : 1;
    }
    this.#find();
    return value ?? null;
  }

  #find(): void {
    const { from, to } = this.#request;
    let first: string | null = null;
    for (const { view, at } of this.#sources) {
      const id = view.ids[at];
      if (id === undefined || id < from || (to !== undefined && id >= to)) continue;
      if (first === null || precedes(this.#request, id, first)) first = id;
    }
    this.id = first;
  }
}

/** What a load reads from. */
export interface Source {
  readonly store: Pick<Store, "range">;
  readonly clock: Clock;
  /** Taken with the call. */
  readonly snapshot: StoreSnapshot;
  /** Of the generation. */
  readonly prefix: Uint8Array;
  /** The newer one first. */
  readonly layers: readonly (Layer | null)[];
}

export function loadRange(
  source: Source,
  request: RangeRequest,
  limitBytes: number,
  done: Done<LoadedRange>,
): void {
  const views = viewsOf(source.layers, request.space);
  const result = new Result(request.limit, limitBytes);
  readRange(source, views, request, result, (error) => {
    for (const view of views) view.release();
    if (error === null) done(null, { entries: result.entries, more: result.more });
    else done(error);
  });
}

/** Loads a request with `ranks`. */
export function loadRanks(
  source: Source,
  indexes: RankIndexes,
  request: RangeRequest,
  limitBytes: number,
  done: Done<LoadedRange>,
): void {
  const { space } = request;
  const views = viewsOf(source.layers, space);
  const scan: Scan = (span, visit, finish) =>
    readRange(source, views, { ...span, space, valueless: true }, new Visits(span.limit, visit), finish);
  indexes.load(request, limitBytes, scan, (error, range) => {
    for (const view of views) view.release();
    source.clock.defer(() => (error === null ? done(null, range!) : done(error)));
  });
}

function readRange(
  { store, clock, snapshot, prefix }: Source,
  views: readonly SpaceView[],
  request: RangeRequest,
  result: Result | Visits,
  finish: (error: DiskError | null) => void,
): void {
  const changes = new Changes(views, request);
  const { space, reverse = false } = request;
  let size = 0;

  /**
   * Merges a page with the changes in its range, and after the last page all remaining ones. One piece per
   * turn.
   */
  const merge = (entries: readonly StoreEntry[], isLast: boolean, merged: () => void): void => {
    let at = 0;
    const go = (): void => {
      for (let left = PIECE; left > 0; left--) {
        const entry = entries[at];
        const stored = entry === undefined ? null : idOf(entry.key);
        const changed = changes.id;
        if (result.more || (stored === null && (changed === null || !isLast))) {
          merged();
          return;
        }
        if (changed !== null && (stored === null || !precedes(request, stored, changed))) {
          const value = changes.take();
          if (value !== null) result.offer({ id: changed, value });
          if (changed === stored) at++;
        } else {
          result.offer({ id: stored!, value: entry!.value });
          at++;
        }
      }
      clock.defer(go);
    };
    go();
  };
  const read = (from: string, to: string | undefined): void => {
    // Deleted records do not count towards the result, so enlarge the next page.
    size = Math.min(PAGE, Math.max(result.missing + 1, 2 * size));
    store.range(
      {
        from: recordKey(prefix, space, from),
        to: to === undefined ? spaceRange(prefix, space).to : recordKey(prefix, space, to),
        reverse,
        limit: size,
        limitBytes: result.missingBytes,
        valueless: request.valueless === true,
        snapshot,
      },
      (error: DiskError | null, page) => {
        if (error !== null || page === undefined) {
          finish(error);
          return;
        }
        const last = page.entries.at(-1);
        const isLast = !page.more || last === undefined;
        merge(page.entries, isLast, () => {
          if (isLast || result.more) finish(null);
          else if (reverse) read(from, idOf(last.key));
          else read(`${idOf(last.key)}\0`, to);
        });
      },
    );
  };
  read(request.from, request.to);
}
