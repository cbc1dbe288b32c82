/**
 * Knows roughly what LevelDB's write buffer holds, and decides how large it gets.
 *
 * With a large buffer, compactions rewrite each value less often. But it takes memory, a start has to replay it, and
 * its tables need more free space to be compacted. LevelDB cannot resize the buffer while it is open. So it is opened
 * with the large size, and this class flushes at the small size unless the large one pays.
 */
import type { Database } from "./database.ts";
import { ALL_KEYS } from "./reads.ts";

/** On average, one of this many written keys is remembered while it may be in the buffer. */
const WRITES_PER_SAMPLE = 256;
/** What the buffer needs for a record, besides its key and value. */
const ENTRY_BYTES = 32;
/** Smaller records gain nothing from a large buffer, and replaying so many of them would delay a start. */
const MIN_MEAN_RECORD_BYTES = 512;

export class WriteBuffer {
  readonly #database: Database;
  readonly #onFailed: (error: Error) => void;
  /** Oldest first; `at` is in terms of `#writtenBytes`. */
  readonly #samples: { readonly key: Buffer; readonly at: number }[] = [];
  #untilSample = 0;
  #writtenBytes = 0;
  /** What was written since the last flush, or the last decision against one. */
  #recent = { bytes: 0, records: 0 };
  #flushed: Promise<void> = Promise.resolve();
  /** The buffer, or a table of level 0, may exceed the small size. An earlier process may have left such a table. */
  #mayBeLarge: boolean;

  /** `onFailed` is called if the buffer could not be flushed early. LevelDB then does so at the large size. */
  constructor(database: Database, onFailed: (error: Error) => void) {
    this.#database = database;
    this.#onFailed = onFailed;
    this.#mayBeLarge = database.settings.writeBufferSize > database.settings.smallBufferSize;
  }

  /** The total since the store was opened. */
  get writtenBytes(): number {
    return this.#writtenBytes;
  }

  /** Resolves when the flush that `makeRoom` began last has ended. */
  get flushed(): Promise<void> {
    return this.#flushed;
  }

  /** Call for each put and deletion. Sizes on disk say nothing of the buffer, so it is sampled. */
  written(key: Uint8Array, valueBytes: number): void {
    const bytes = key.length + valueBytes + ENTRY_BYTES;
    this.#writtenBytes += bytes;
    this.#recent.bytes += bytes;
    this.#recent.records++;
    if (--this.#untilSample > 0) return;
    // A fixed step could keep missing one part of regular writes.
    this.#untilSample = WRITES_PER_SAMPLE * (0.5 + Math.random());
    // A copy of its own, so that it keeps no shared slab alive.
    this.#samples.push({ key: Buffer.from(new Uint8Array(key).buffer), at: this.#writtenBytes });
    const oldest = this.#writtenBytes - this.#database.settings.writeBufferSize;
    while (this.#samples[0]!.at < oldest) this.#samples.shift();
  }

  /** Estimates how many puts and deletions the buffer holds in a range. */
  recordsBetween(from: Uint8Array, to: Uint8Array): number {
    const sampled = this.#samples.filter(({ key }) => key.compare(from) >= 0 && key.compare(to) < 0);
    return sampled.length * WRITES_PER_SAMPLE;
  }

  /** Moves the buffer into a table. */
  flush(): Promise<void> {
    this.#samples.length = 0;
    this.#recent = { bytes: 0, records: 0 };
    return this.#database.flush();
  }

  /** Await this before each write. Begins a flush if one is due, and never rejects. */
  async makeRoom(): Promise<void> {
    const { smallBufferSize, writeBufferSize } = this.#database.settings;
    if (this.#recent.bytes < smallBufferSize || smallBufferSize === writeBufferSize) return;
    // One at a time, because a flush occupies a thread of the pool until LevelDB's present compaction has ended.
    await this.#flushed;
    // The small size is always safe, so it also applies if the store or its volume cannot be measured.
    if (await this.#mayGrow().catch(() => false)) {
      this.#recent = { bytes: 0, records: 0 };
      this.#mayBeLarge = true;
    } else this.#flushed = this.flush().catch(this.#onFailed);
  }

  /**
   * Compacts what a large buffer has left as soon as space gets short. Value files or other programs may fill the disk
   * while LevelDB rests, and the node's reserve only suffices to compact tables of the small size.
   */
  async shrinkIfShort(): Promise<void> {
    const database = this.#database;
    const { smallBufferSize, writeBufferSize } = database.settings;
    if (!this.#mayBeLarge || (await database.hasWorkingSpace(writeBufferSize))) return;
    if (!(await database.hasWorkingSpace())) return;
    await this.flush();
    const tables = [...(await database.manifest()).tables.values()];
    for (const { number, first } of tables.filter(({ size }) => size > smallBufferSize)) {
      if ((await database.manifest()).tables.get(number)?.level !== 0) continue;
      const key = Buffer.from(first, "latin1");
      await database.compactRange(key, key);
    }
    this.#mayBeLarge = false;
  }

  /** A store that is smaller than the large buffer has little to compact. */
  async #mayGrow(): Promise<boolean> {
    const database = this.#database;
    const { writeBufferSize } = database.settings;
    return (
      this.#recent.bytes >= MIN_MEAN_RECORD_BYTES * this.#recent.records &&
      (await database.level.approximateSize(ALL_KEYS.from, ALL_KEYS.to)) >= writeBufferSize &&
      (await database.hasWorkingSpace(writeBufferSize))
    );
  }
}
