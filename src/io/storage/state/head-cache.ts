/**
 * The first records of one group's spaces that are consumed from their start, such as the index of deadlines.
 * Reading such a space anew would step over all records that were deleted since LevelDB last compacted it.
 * Heads follow writes, and share the bound of the record cache.
 */
import { search } from "../../../core/algorithms/search.ts";
import { ownString } from "../../../core/bytes.ts";
import type { LoadedRange, LoadedRecord, RangeRequest } from "../../../core/records.ts";
import { Halves } from "./halves.ts";
import type { HeapBudget } from "./halves.ts";
import { SPACE_OVERHEAD } from "./layer.ts";
import { Result } from "./range-load.ts";

/** An object, a string and a typed array. */
const ENTRY_OVERHEAD = 250;
/** A head that writes have made larger is cut to half of this. */
const MAX_BYTES = 256 * 1024;
/** Records that a first load reads beyond its limit. Most spaces are consumed slowly. */
const FIRST_READ_AHEAD = 16;

interface Head {
  /** All records of the space before `end`, in order. */
  readonly entries: LoadedRecord[];
  /** Null: the space has no other records. */
  end: string | null;
  /** Deletions do not lower it, but leave `spare` bytes for later records. */
  bytes: number;
  spare: number;
}

/** A load of the records behind a head. */
interface Extension {
  readonly request: RangeRequest;
  /** Takes what was loaded, undefined after a failure, and answers the original request. */
  readonly complete: (loaded: LoadedRange | undefined) => LoadedRange | undefined;
}

export class HeadCache {
  readonly #heads: Halves<Head>;
  /** For each space, the load in flight that no write has invalidated. */
  readonly #loads = new Map<string, Extension>();

  constructor(budget: HeapBudget) {
    this.#heads = new Halves(budget);
  }

  /** What a load would answer, if the head is long enough to tell. */
  get({ space, limit }: RangeRequest, limitBytes: number): LoadedRange | undefined {
    const head = this.#heads.get(space);
    if (head === undefined || (head.end !== null && head.entries.length <= limit)) return undefined;
    return firstOf({ entries: head.entries, more: false }, limit, limitBytes);
  }

  /** Loads only what the head lacks, and some more for the next requests. */
  extend({ space, limit }: RangeRequest, limitBytes: number): Extension {
    const head = this.#heads.get(space);
    const known = head === undefined || head.end === null ? [] : head.entries.slice();
    const wanted = limit + (head === undefined ? FIRST_READ_AHEAD : limit);
    const extension: Extension = {
      request: { space, from: head?.end ?? "", limit: Math.max(1, wanted - known.length) },
      complete: (loaded) => {
        const isCurrent = this.#loads.get(space) === extension;
        if (isCurrent) this.drop(space);
        if (loaded === undefined) return undefined;
        const entries = known.concat(loaded.entries.map(({ id, value }) => toKeep(id, value)));
        if (isCurrent) {
          const bytes = entries.reduce((sum, entry) => sum + costOf(entry), SPACE_OVERHEAD);
          this.#heads.add(space, {
            entries,
            end: loaded.more ? `${entries.at(-1)!.id}\0` : null,
            bytes,
            spare: 0,
          });
        }
        return firstOf({ entries, more: loaded.more }, limit, limitBytes);
      },
    };
    this.#loads.set(space, extension);
    return extension;
  }

  onWrite(space: string, id: string, value: Uint8Array | null): void {
    if (this.#loads.size > 0) this.#loads.delete(space);
    const head = this.#heads.isEmpty ? undefined : this.#heads.get(space);
    if (head === undefined || (head.end !== null && id >= head.end)) return;
    const { entries } = head;
    const at = entries[0]?.id === id ? 0 : search(entries.length, (i) => entries[i]!.id >= id);
    if (entries[at]?.id === id) {
      head.spare += costOf(entries[at]);
      if (at === 0) entries.shift();
      else entries.splice(at, 1);
    }
    if (value === null) return;
    const entry = toKeep(id, value);
    entries.splice(at, 0, entry);
    head.spare -= costOf(entry);
    if (head.spare >= 0) return;
    this.#heads.take(space);
    head.bytes -= head.spare;
    head.spare = 0;
    if (head.bytes > MAX_BYTES) shorten(head);
    this.#heads.add(space, head);
  }

  drop(space: string): void {
    this.#loads.delete(space);
    this.#heads.take(space);
  }

  clear(): void {
    this.#loads.clear();
    this.#heads.clear();
  }

  age(): void {
    this.#heads.age();
  }
}

/** The value is copied, because a view would keep its whole slab alive. */
const toKeep = (id: string, value: Uint8Array): LoadedRecord => ({
  id: ownString(id),
  value: new Uint8Array(value),
});

const costOf = ({ id, value }: LoadedRecord): number => ENTRY_OVERHEAD + id.length + value.length;

function shorten(head: Head): void {
  const { entries } = head;
  let kept = 0;
  head.bytes = SPACE_OVERHEAD;
  while (kept < entries.length && head.bytes < MAX_BYTES / 2) head.bytes += costOf(entries[kept++]!);
  head.end = entries[kept]?.id ?? head.end;
  entries.length = kept;
}

function firstOf({ entries, more }: LoadedRange, limit: number, limitBytes: number): LoadedRange {
  const result = new Result(limit, limitBytes);
  for (let at = 0; at < entries.length && !result.more; at++) result.offer(entries[at]!);
  return { entries: result.entries, more: result.more || more };
}
