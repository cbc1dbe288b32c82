/**
 * A layer holds changes that are not in the store yet: a map from space and id to the value, or to null for a
 * deletion. One layer takes writes; another may be being flushed, and changes only if the disk rejects it.
 */
import { search } from "../../../core/algorithms/search.ts";
import { IdTable, NO_NUMBER } from "./id-table.ts";
import { firstByteOf } from "./record-index.ts";

/**
 * What a record costs in memory besides its id and value: two map slots, a string header, a view. An
 * estimate.
 */
const RECORD_OVERHEAD = 96;
export const SPACE_OVERHEAD = 256;

export function recordCost(id: string, value: Uint8Array | null): number {
  return RECORD_OVERHEAD + id.length + (value === null ? 0 : value.length);
}

/** A snapshot of one space's changes. */
export interface SpaceView {
  /** In byte order. */
  readonly ids: readonly string[];
  valueOf(id: string): Uint8Array | null;
  /** Releases the view. */
  release(): void;
}

/** A record's cells: its value, then the value's first byte and length. */
const FIRST_BYTE = 1;
const LENGTH = 2;
const CELLS = 3;
const NOWHERE = NO_NUMBER * CELLS;

/**
 * An overwrite needs the first byte and the length of the old value. They are kept beside it, because reading
 * them from the value would miss the processor's cache twice.
 */
export class SpaceChanges {
  readonly #table = new IdTable();
  readonly #cells: (Uint8Array | null | number)[] = [];
  /** The last look-up: a write usually follows a read of the same record. */
  #lastId: string | null = null;
  #lastPlace = NOWHERE;
  /** For each open view: the values overwritten since it was taken. */
  #views: Set<Map<string, Uint8Array | null>> | undefined;
  bytes = SPACE_OVERHEAD;
  /** Sorted ids, computed on demand. Ids added since then are in `#fresh`. */
  #sorted: string[] | null = null;
  #fresh: string[] = [];

  get size(): number {
    return this.#table.ids.length;
  }

  /** In the order of their first changes. */
  get ids(): readonly string[] {
    return this.#table.ids;
  }

  /** The value of `ids[at]`. */
  valueOfNth(at: number): Uint8Array | null {
    return this.#valueAt(at * CELLS);
  }

  get(id: string): Uint8Array | null | undefined {
    const place = this.#find(id);
    return place === NOWHERE ? undefined : this.#valueAt(place);
  }

  firstByte(id: string): number | undefined {
    const place = this.#find(id);
    return place === NOWHERE ? undefined : (this.#cells[place + FIRST_BYTE] as number);
  }

  /** Returns by how many bytes the layer grew. */
  set(id: string, value: Uint8Array | null): number {
    const cells = this.#cells;
    const place = id === this.#lastId ? this.#lastPlace : this.#find(id);
    const length = value === null ? 0 : value.length;
    let grown: number;
    if (place === NOWHERE) {
      grown = recordCost(id, value);
      if (this.#sorted !== null) this.#fresh.push(id);
      this.#lastPlace = this.#table.addMissed(id) * CELLS;
      cells.push(value, firstByteOf(value), length);
    } else {
      grown = length - (cells[place + LENGTH] as number);
      if (this.#views !== undefined) this.#keep(id, this.#valueAt(place));
      cells[place] = value;
      cells[place + FIRST_BYTE] = firstByteOf(value);
      cells[place + LENGTH] = length;
    }
    this.bytes += grown;
    return grown;
  }

  #find(id: string): number {
    this.#lastId = id;
    return (this.#lastPlace = this.#table.find(id) * CELLS);
  }

  #valueAt(place: number): Uint8Array | null {
    return this.#cells[place] as Uint8Array | null;
  }

  #keep(id: string, before: Uint8Array | null): void {
    for (const overwritten of this.#views ?? []) if (!overwritten.has(id)) overwritten.set(id, before);
  }

  view(): SpaceView {
    const overwritten = new Map<string, Uint8Array | null>();
    const views = (this.#views ??= new Set()).add(overwritten);
    return {
      ids: this.#sortedIds(),
      valueOf: (id) => (overwritten.has(id) ? overwritten.get(id)! : this.get(id)!),
      release: () => views.delete(overwritten),
    };
  }

  /** All ids in byte order. Sorting is paid for once; later only what is new is sorted and merged in. */
  #sortedIds(): readonly string[] {
    if (this.#sorted === null) {
      this.#sorted = this.#table.ids.toSorted(byteOrder);
    } else if (this.#fresh.length > 0) {
      this.#sorted = mergeSorted(this.#sorted, this.#fresh.sort(byteOrder));
      this.#fresh = [];
    }
    return this.#sorted;
  }
}

export class Layer {
  readonly spaces = new Map<string, SpaceChanges>();
  /** Spaces dropped in this layer. None of them has records in it. */
  readonly dropped = new Set<string>();
  bytes = 0;
  records = 0;
  /** The cost of the changes that replaced an earlier one, and so saved a write to the store. */
  overwrittenBytes = 0;
  /** The space that was asked for last, and its entry in `spaces`: most accesses in a row go to one. */
  #lastSpace = "";
  #lastChanges: SpaceChanges | undefined;

  get empty(): boolean {
    return this.spaces.size === 0 && this.dropped.size === 0;
  }

  get(space: string, id: string): Uint8Array | null | undefined {
    return this.#changesOf(space)?.get(id);
  }

  firstByte(space: string, id: string): number | undefined {
    return this.#changesOf(space)?.firstByte(id);
  }

  #changesOf(space: string): SpaceChanges | undefined {
    if (space !== this.#lastSpace) {
      this.#lastSpace = space;
      this.#lastChanges = this.spaces.get(space);
    }
    return this.#lastChanges;
  }

  /** Returns by how many bytes the layer grew. */
  set(space: string, id: string, value: Uint8Array | null): number {
    let grown = 0;
    let changes = this.#changesOf(space);
    if (changes === undefined) {
      changes = this.#lastChanges = new SpaceChanges();
      this.spaces.set(space, changes);
      grown = changes.bytes;
    }
    const records = changes.size;
    grown += changes.set(id, value);
    if (changes.size > records) this.records++;
    else this.overwrittenBytes += recordCost(id, value);
    this.bytes += grown;
    return grown;
  }

  /** Returns the layer's growth in bytes, which is negative if the space had records in it. */
  drop(space: string): number {
    let grown = SPACE_OVERHEAD + space.length;
    const changes = this.#changesOf(space);
    if (changes !== undefined) {
      this.spaces.delete(space);
      this.#lastChanges = undefined;
      this.records -= changes.size;
      grown -= changes.bytes;
    }
    this.dropped.add(space);
    this.bytes += grown;
    return grown;
  }

  /** Takes over the changes of a layer that came after this one. */
  absorb(later: Layer): void {
    for (const space of later.dropped) this.drop(space);
    for (const [space, changes] of later.spaces)
      changes.ids.forEach((id, at) => this.set(space, id, changes.valueOfNth(at)));
  }
}

/** Binary strings compare like their bytes. */
function byteOrder(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

function mergeSorted(a: readonly string[], b: readonly string[]): string[] {
  const out: string[] = [];
  let j = 0;
  for (const id of a) {
    while (j < b.length && b[j]! < id) out.push(b[j++]!);
    out.push(id);
  }
  while (j < b.length) out.push(b[j++]!);
  return out;
}

/** The first position in `ids` that is not before `id`. */
export function lowerBound(ids: readonly string[], id: string): number {
  return search(ids.length, (at) => ids[at]! >= id);
}
