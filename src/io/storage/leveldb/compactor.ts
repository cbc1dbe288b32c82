/**
 * Compacts ranges of deleted records, which LevelDB may never do: it goes by the sizes of its levels alone.
 * Until then the records take space, and scans step over each of them. Even the smallest compaction flushes
 * the write buffer and rewrites tables on every level, so one begins only where it gains about what it costs.
 */
import type { StoreRange } from "../../../core/world.ts";
import type { Database } from "./database.ts";
import { ALL_KEYS, readPage } from "./reads.ts";

export type Scan = Pick<StoreRange, "from" | "to" | "reverse">;

export interface Span {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
}

/** A compaction for space frees at least this much, and rewrites at most `MAX_SPAN_RATIO` times as much. */
const MIN_FREED_BYTES = 2 * 1024 * 1024;
const MAX_SPAN_RATIO = 4;
/** Small cleared ranges are sampled: one stands for this many bytes. */
const CLEARED_SAMPLE_BYTES = 64 * 1024;
/** Beyond this many, the oldest are left to LevelDB. */
const MAX_CLEARED = 8192;

/** So many tables are inspected in one search for replaced values, and about so much is compacted at once. */
const DRAWN_TABLES = 8;
const MAX_REPLACED_BYTES = 16 * 1024 * 1024;

/** On average, one of this many written keys is remembered while it may be in the write buffer. */
const WRITES_PER_SAMPLE = 256;
/** What the write buffer needs for a record, besides its key and value. */
const ENTRY_BYTES = 32;
/** A scan may step over this many dead records in the write buffer, which takes about a millisecond. */
const MAX_DEAD_RECORDS = 4096;
/** The same for tables. It exceeds a table's index and filter, which count for a range that spans its end. */
const MAX_DEAD_BYTES = 256 * 1024;
const MAX_INSPECTED = { records: 1024, bytes: 1024 * 1024 };

export class Compactor {
  readonly #database: Database;
  readonly #bufferBytes: number;
  /** Oldest first. */
  #cleared: (Span & { readonly bytes: number })[] = [];
  #unsampledBytes = 0;
  #newlyClearedBytes = 0;
  /** Oldest first; `at` is in terms of `#writtenBytes`. */
  readonly #samples: { readonly key: Buffer; readonly at: number }[] = [];
  #writtenBytes = 0;
  #untilSample = 0;

  constructor(database: Database, writeBufferBytes: number) {
    this.#database = database;
    this.#bufferBytes = writeBufferBytes;
  }

  /** Call for each put and deletion. Sizes on disk say nothing of the write buffer, so it is sampled. */
  written(key: Uint8Array, valueBytes: number): void {
    this.#writtenBytes += key.length + valueBytes + ENTRY_BYTES;
    if (--this.#untilSample > 0) return;
    // A fixed step could keep missing one part of regular writes.
    this.#untilSample = WRITES_PER_SAMPLE * (0.5 + Math.random());
    // A copy of its own, so that it keeps no shared slab alive.
    this.#samples.push({ key: Buffer.from(new Uint8Array(key).buffer), at: this.#writtenBytes });
    while (this.#samples[0]!.at < this.#writtenBytes - this.#bufferBytes) this.#samples.shift();
  }

  /** Notes a range without records, which takes `bytes` on disk. */
  cleared({ from, to }: Span, bytes: number): void {
    this.#unsampledBytes += bytes;
    if (this.#unsampledBytes < CLEARED_SAMPLE_BYTES) return;
    const range = { from: new Uint8Array(from), to: new Uint8Array(to), bytes: this.#unsampledBytes };
    this.#unsampledBytes = 0;
    this.#cleared.push(range);
    if (this.#cleared.length > MAX_CLEARED) this.#cleared.shift();
    this.#newlyClearedBytes += range.bytes;
  }

  /** Compacts where enough cleared ranges lie close together. */
  async freeCleared(): Promise<void> {
    const database = this.#database;
    if (this.#newlyClearedBytes < MIN_FREED_BYTES) return;
    const sorted = this.#cleared.toSorted((a, b) => Buffer.compare(a.from, b.from));
    this.#newlyClearedBytes = 0;
    let first = 0;
    let bytes = 0;
    for (const [last, range] of sorted.entries()) {
      if (!database.isWorking) return;
      bytes += range.bytes;
      if (bytes < MIN_FREED_BYTES) continue;
      while (bytes - sorted[first]!.bytes >= MIN_FREED_BYTES) bytes -= sorted[first++]!.bytes;
      const span = { from: sorted[first]!.from, to: range.to };
      if ((await database.level.approximateSize(span.from, span.to)) <= MAX_SPAN_RATIO * bytes) {
        if (!(await database.hasWorkingSpace())) return;
        await this.compact(span);
        const freed = new Set(sorted.slice(first, last + 1));
        this.#cleared = this.#cleared.filter((each) => !freed.has(each));
      }
      first = last + 1;
      bytes = 0;
    }
  }

  /**
   * Compacts one span that takes over twice its live size. When deletions or references to value files replace
   * large values, too little is written for LevelDB to compact by itself. Tables are drawn at random, which also
   * finds what an earlier process has left. Returns whether it pays to go on.
   */
  async freeReplaced(): Promise<boolean> {
    const database = this.#database;
    const sizeOf = ({ from, to }: Span): Promise<number> => database.level.approximateSize(from, to);
    const written = this.#writtenBytes;
    const manifest = await database.manifest();
    for (let i = 0; i < DRAWN_TABLES && database.isWorking; i++) {
      const from = manifest.drawKey(MIN_FREED_BYTES / 2);
      if (from === null) break;
      const span = { from, to: from };
      let bytes = 0;
      while (bytes < MAX_REPLACED_BYTES) {
        const dead = await this.deadSpanOf({ from: span.to, to: ALL_KEYS.to }, Infinity);
        if (dead === null) break;
        span.to = dead.to;
        bytes = await sizeOf(span);
      }
      if (bytes < MIN_FREED_BYTES) continue;
      if (!(await database.hasWorkingSpace())) break;
      await this.compact(span);
      const freed = bytes - (await sizeOf(span));
      // Where writes replace values as fast as this frees them, they make LevelDB compact anyway.
      return freed > 4 * (this.#writtenBytes - written);
    }
    return false;
  }

  /** Repeats a scan that found `count` records. Returns the keys that it passes, if most of them are dead. */
  async deadSpanOf({ from, to, reverse = false }: Scan, count: number): Promise<Span | null> {
    const { level } = this.#database;
    // LevelDB knows no bounds: it stops at the first live record beyond the range. A scan looks two ahead.
    const limit = Math.min(count + 2, MAX_INSPECTED.records);
    const open = reverse ? { ...ALL_KEYS, to } : { ...ALL_KEYS, from };
    const { entries: live, more } = await readPage(level, {
      ...open,
      reverse,
      limit,
      limitBytes: MAX_INSPECTED.bytes,
    });
    const liveBytes = live.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
    const last = more ? live.at(-1)!.key : undefined;
    // A scan downwards first seeks upwards.
    const above = { ...ALL_KEYS, from: to, limit: 1, limitBytes: 0, valueless: true };
    const upper = reverse ? (await readPage(level, above)).entries[0]?.key : last;
    const span = { from: reverse ? (last ?? ALL_KEYS.from) : from, to: upper ?? ALL_KEYS.to };
    const sampled = this.#samples.filter(
      ({ key }) => key.compare(span.from) >= 0 && key.compare(span.to) < 0,
    );
    const isDead =
      sampled.length * WRITES_PER_SAMPLE > 2 * live.length + MAX_DEAD_RECORDS ||
      (await level.approximateSize(span.from, span.to)) > 2 * liveBytes + MAX_DEAD_BYTES;
    return isDead ? span : null;
  }

  /**
   * LevelDB rewrites a table of the deepest level only to merge another into it, and the write buffer may be
   * flushed straight to that level. So the buffer is flushed first, and then a table is made that spans the
   * range: it deletes an absent key at each end. Those deletions may be dropped on their way down, so a table is
   * sure to be rewritten only if it has one of the `touched` keys, which are written again as they are.
   */
  async compact({ from, to }: Span, touched: readonly Uint8Array[] = []): Promise<void> {
    const database = this.#database;
    this.#samples.length = 0;
    await database.flush();
    await database.write((level) => {
      const batch = level.batch();
      for (let key of [from, to]) {
        while (level.getSync(key) !== undefined) key = Buffer.concat([key, Uint8Array.of(0)]);
        batch.del(key);
      }
      for (const key of touched) {
        const value = level.getSync(key);
        if (value === undefined) batch.del(key);
        else batch.put(key, value);
      }
      return batch.write({ sync: true });
    });
    await database.compactRange(from, to);
    // Replaced tables that a scan was still reading are removed only with the next flush.
    await database.drain();
    if (database.isWorking) await database.flush();
  }
}
