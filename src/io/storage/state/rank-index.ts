/**
 * Finds records by their rank, for random draws. An index divides a span of ids into blocks and counts the
 * records of each, so a draw reads one block. It is built by one scan when the span is first drawn from,
 * follows writes, and lives in memory only. Results never depend on it, so replicas agree.
 */
import { search } from "../../../core/algorithms/search.ts";
import { ownString } from "../../../core/bytes.ts";
import type { LoadedRange, LoadedRecord, RangeRequest } from "../../../core/records.ts";
import type { DiskError, Done } from "../../../core/world.ts";

/** Records in a new block. One that has grown beyond the maximum is split by the next draw from it. */
const BLOCK = 128;
const MAX_BLOCK = 4 * BLOCK;
/** Splitting a larger block takes so long that a shard should not wait for it. */
const MAX_QUICK_BLOCK = 10_000;
/** Writes that are remembered during a scan. With more, the index serves only the draws that wait for it. */
const MAX_WRITES_DURING_SCAN = 1_000_000;
/** Blocks that one draw reads at a time. */
const PARALLEL_READS = 4;
/** An index is given up after so many writes without a draw, or as many as it has records. */
const MIN_UNREAD_WRITES = 10_000;
/** Bounds for one group; the index that was used last always stays. */
const MAX_INDEXES = 256;
const MAX_BYTES = 16 * 1024 * 1024;
const BLOCK_OVERHEAD = 48;

const NO_VALUE = new Uint8Array(0);

/** Visits up to `limit` ids in order, as they were at the moment of one request. */
export type Scan = (
  span: Pick<RangeRequest, "from" | "to" | "limit">,
  visit: (id: string) => void,
  done: (error: DiskError | null) => void,
) => void;

interface Draw {
  readonly ranks: readonly number[];
  readonly limitBytes: number;
  readonly scan: Scan;
  readonly done: Done<LoadedRange>;
}

/** The ranks of a draw from `first` up to `end` lie in this block, which begins at rank `start`. */
interface Read {
  readonly block: number;
  readonly span: Pick<RangeRequest, "from" | "to">;
  readonly start: number;
  readonly first: number;
  readonly end: number;
}

class RankIndex {
  bytes = 0;
  /** Writes that may still come before the next draw. */
  writesLeft = MIN_UNREAD_WRITES;
  readonly #from: string;
  readonly #to: string | undefined;
  /** Where each block begins, and how many records it has. */
  #fences: string[];
  #counts = [Number.POSITIVE_INFINITY];
  /** While a block is scanned: the writes and draws that have come since, in order. */
  #waiting: (() => void)[] | null = null;
  #failure: DiskError | null = null;

  constructor({ from, to }: RangeRequest) {
    this.#from = from;
    this.#to = to;
    this.#fences = [from];
  }

  get hasFailed(): boolean {
    return this.#failure !== null;
  }

  get isQuick(): boolean {
    return this.#counts.every((count) => count <= MAX_QUICK_BLOCK);
  }

  covers(id: string): boolean {
    return id >= this.#from && (this.#to === undefined || id < this.#to);
  }

  count(id: string, change: number): void {
    if (this.#waiting !== null) return void this.#waiting.push(() => this.count(id, change));
    const fences = this.#fences;
    this.#counts[search(fences.length, (at) => fences[at]! > id) - 1]! += change;
  }

  draw(draw: Draw): void {
    if (this.#waiting !== null) return void this.#waiting.push(() => this.draw(draw));
    if (this.#failure !== null) return draw.done(this.#failure);
    this.writesLeft = Math.max(MIN_UNREAD_WRITES, BLOCK * this.#counts.length);
    const reads = this.#readsOf(draw.ranks);
    // After any draw, the next ones are quick wherever they fall.
    const large =
      reads.find(({ block }) => this.#counts[block]! > MAX_BLOCK)?.block ??
      this.#counts.findIndex((count) => count > MAX_QUICK_BLOCK);
    if (large < 0) readBlocks(draw, reads);
    else this.#split(large, draw);
  }

  #spanOf(block: number): Read["span"] {
    const [from, to] = [this.#fences[block]!, this.#fences[block + 1] ?? this.#to];
    return to === undefined ? { from } : { from, to };
  }

  #readsOf(ranks: readonly number[]): Read[] {
    const reads: Read[] = [];
    const counts = this.#counts;
    for (
      let block = 0, start = 0, end = 0;
      block < counts.length && end < ranks.length;
      start += counts[block++]!
    ) {
      const first = end;
      while (end < ranks.length && ranks[end]! < start + counts[block]!) end++;
      if (end > first) reads.push({ block, span: this.#spanOf(block), start, first, end });
    }
    return reads;
  }

  #split(block: number, draw: Draw): void {
    const span = this.#spanOf(block);
    this.writesLeft = MAX_WRITES_DURING_SCAN;
    const waiting = [() => this.draw(draw)];
    this.#waiting = waiting;
    const fences = [span.from];
    const counts = [0];
    let previous = "";
    const visit = (id: string): void => {
      if (counts.at(-1) === BLOCK) {
        fences.push(shortestAfter(previous, id));
        counts.push(0);
      }
      counts[counts.length - 1]!++;
      previous = id;
    };
    draw.scan({ ...span, limit: Number.POSITIVE_INFINITY }, visit, (error) => {
      this.#failure = error;
      this.#setBlocks(
        this.#fences.slice(0, block).concat(fences, this.#fences.slice(block + 1)),
        this.#counts.slice(0, block).concat(counts, this.#counts.slice(block + 1)),
      );
      this.#waiting = null;
      // If one of them begins another scan, the rest wait again, in the same order.
      for (const resume of waiting) resume();
    });
  }

  /** An empty block joins the one before it. Otherwise ids that ascend would leave ever more of them behind. */
  #setBlocks(fences: readonly string[], counts: readonly number[]): void {
    const stays = (_: unknown, block: number): boolean => block === 0 || counts[block]! > 0;
    this.#fences = fences.filter(stays);
    this.#counts = counts.filter(stays);
    this.bytes = this.#fences.reduce((sum, { length }) => sum + BLOCK_OVERHEAD + length, 0);
  }
}

/** The shortest prefix of `id` that sorts after `previous`. */
function shortestAfter(previous: string, id: string): string {
  let same = 0;
  while (same < previous.length && previous[same] === id[same]) same++;
  return ownString(id.slice(0, same + 1));
}

/** The result ends with the id that exceeds the limit of bytes, wherever the blocks begin. */
function readBlocks({ ranks, limitBytes, scan, done }: Draw, reads: readonly Read[]): void {
  const entries: LoadedRecord[] = [];
  let bytes = 0;
  const next = (from: number): void => {
    const group = reads.slice(from, from + PARALLEL_READS);
    if (group.length === 0) return done(null, { entries, more: false });
    const found = group.map((): string[] => []);
    let left = group.length;
    let failure: DiskError | null = null;
    const arrive = (error: DiskError | null): void => {
      failure ??= error;
      if (--left > 0) return;
      if (failure !== null) return done(failure);
      for (const id of found.flat()) {
        if (bytes > limitBytes) return done(null, { entries, more: true });
        bytes += id.length;
        entries.push({ id, value: NO_VALUE });
      }
      next(from + PARALLEL_READS);
    };
    group.forEach(({ span, start, first, end }, nth) => {
      const ids = found[nth]!;
      let rank = start;
      const visit = (id: string): void => {
        if (rank++ === ranks[first + ids.length]) ids.push(id);
      };
      scan({ ...span, limit: ranks[end - 1]! - start + 1 }, visit, arrive);
    });
  };
  next(0);
}

/** The indexes of one group, by space and by the start of their span. */
export class RankIndexes {
  readonly #spaces = new Map<string, Map<string, RankIndex>>();
  /** The least recently used first. */
  readonly #used = new Map<RankIndex, RangeRequest>();

  /** Whether `onWrite` needs to hear of writes to this space. */
  has(space: string): boolean {
    return this.#spaces.size > 0 && this.#spaces.has(space);
  }

  /** `change`: 1 for a new record, -1 for a deleted one, else 0. */
  onWrite(space: string, id: string, change: number): void {
    for (const index of this.#spaces.get(space)?.values() ?? []) {
      if (change !== 0 && index.covers(id)) index.count(id, change);
      if (--index.writesLeft === 0) this.#remove(index);
    }
  }

  /** Whether loading the request would first have to count its records. */
  needsCounting({ space, from, ranks }: RangeRequest): boolean {
    return ranks !== undefined && this.#spaces.get(space)?.get(from)?.isQuick !== true;
  }

  /** Loads the `ranks` of the request. May call back before it returns. */
  load(request: RangeRequest, limitBytes: number, scan: Scan, done: Done<LoadedRange>): void {
    const { space, from, ranks = [] } = request;
    const known = this.#spaces.get(space)?.get(from);
    if (known !== undefined) this.#remove(known);
    const index = known?.hasFailed === false ? known : new RankIndex(request);
    let bytes = index.bytes;
    for (const other of this.#used.keys()) bytes += other.bytes;
    for (const oldest of this.#used.keys()) {
      if (this.#used.size < MAX_INDEXES && bytes <= MAX_BYTES) break;
      bytes -= oldest.bytes;
      this.#remove(oldest);
    }
    this.#spaces.set(space, (this.#spaces.get(space) ?? new Map<string, RankIndex>()).set(from, index));
    this.#used.set(index, { space, from, limit: 0 });
    index.draw({ ranks, limitBytes, scan, done });
  }

  drop(space: string): void {
    for (const index of this.#spaces.get(space)?.values() ?? []) this.#remove(index);
  }

  clear(): void {
    this.#spaces.clear();
    this.#used.clear();
  }

  #remove(index: RankIndex): void {
    const { space, from } = this.#used.get(index)!;
    const spans = this.#spaces.get(space)!;
    this.#used.delete(index);
    spans.delete(from);
    if (spans.size === 0) this.#spaces.delete(space);
  }
}
