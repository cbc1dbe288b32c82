/**
 * All range reads of LevelDB. classic-level bundles LevelDB 1.20, which needs two rules:
 *
 * 1. **No snapshot is open when a later write leaves the write buffer.** A compaction would then keep several
 *    versions of a key, and could split them over two tables of a level. The next one can move the newer version
 *    below the older, which brings deleted data back (google/leveldb#320). An iterator needs no snapshot once it
 *    exists, because it *pins* the tables that it reads. So lasting views are made of iterators.
 * 2. **A page is returned only after its iterator has run to an end.** An iterator skips a table that it cannot
 *    read, and classic-level asks for the error only there.
 *
 * Both need classic-level's `_nextv`: the public `nextv` refuses once the snapshot is closed, and stops short of the
 * end that `limit` sets. `reads.test.ts` checks these assumptions, and both packages have exact versions.
 */
import { isUtf8 } from "node:buffer";
import type { ClassicLevel, IteratorOptions, Snapshot } from "classic-level";
import { invariant } from "../../../core/assert.ts";
import type { StoreEntry, StorePage, StoreRange } from "../../../core/world.ts";
import { reportAbandoned } from "./native-memory.ts";

type Engine = ClassicLevel<Uint8Array, Uint8Array>;

/** LevelDB without the methods that take a snapshot, as iterators and asynchronous look-ups do by themselves. */
export type Level = Pick<Engine, "open" | "close" | "getSync" | "batch" | "approximateSize" | "compactRange">;

/** Sort before and after every key. */
export const ALL_KEYS = { from: Uint8Array.of(0), to: new Uint8Array(8).fill(0xff) } as const;
/** Seeking outside its bounds moves an iterator to its end. */
const OUT_OF_BOUNDS = new Uint8Array(9).fill(0xff);

const MAX_INT32 = 0x7fffffff;
/** A step is one trip to LevelDB's threads. */
const MAX_STEP_RECORDS = 16_384;
/** Usually holds the record after a full page, which tells that the range goes on. */
const LOOK_AHEAD_BYTES = 4096;
const PINNED_STEP_BYTES = 1024 * 1024 + LOOK_AHEAD_BYTES;
/** So many reads of a pinned view run at once. A backup reads many small collections side by side. */
const PINNED_ITERATORS = { forward: 32, reverse: 2, text: 2 };
type Kind = keyof typeof PINNED_ITERATORS;
/** A page of this size is worth the risk of being read twice, if its keys turn out to be no text. */
const MIN_TEXT_RECORDS = 128;

interface RawIterator {
  seek(key: Uint8Array): void;
  /** Closing the iterator or LevelDB while this runs would crash the process. */
  _nextv(size: number): Promise<[key: Buffer, value: Buffer][]>;
  close(): Promise<void>;
}

const iteratorOf = (
  level: Level,
  options: IteratorOptions<Uint8Array, Uint8Array> & { snapshot: Snapshot },
): RawIterator => (level as Engine).iterator(options) as unknown as RawIterator;

/** The binding makes a string much faster than a buffer. Bounds and targets of seeks stay bytes. */
const KEYS_AS_TEXT = {
  name: "keys as text",
  format: "utf8",
  encode: (key: Uint8Array) => key as unknown as string,
  decode: (key: string) => Buffer.from(key),
} as const;

/** The binding has replaced bytes of a key that are no UTF-8, or the key has that character itself. */
class NoText extends Error {}

/** For an iterator with `KEYS_AS_TEXT`. Its steps may fail with `NoText`. */
const fromText = (iterator: RawIterator): RawIterator => ({
  seek: (key) => iterator.seek(key),
  close: () => iterator.close(),
  async _nextv(size) {
    const step = await iterator["_nextv"](size);
    for (const record of step) {
      const key = record[0] as unknown as string;
      if (key.includes("\ufffd")) throw new NoText();
      record[0] = KEYS_AS_TEXT.decode(key);
    }
    return step;
  },
});

/** Reads a page of the present state. */
export async function readPage(level: Level, range: StoreRange): Promise<StorePage> {
  const snapshot = (level as Engine).snapshot();
  // Both take effect before they return.
  const [page] = await Promise.all([readSnapshot(level, snapshot, range), snapshot.close()]);
  return page;
}

/** The snapshot may be closed as soon as this has been called. */
async function readSnapshot(level: Level, snapshot: Snapshot, range: StoreRange): Promise<StorePage> {
  const stepBytes = Math.min(range.limitBytes + LOOK_AHEAD_BYTES, MAX_INT32);
  const iterator = iteratorOf(level, {
    gte: range.from,
    lt: range.to,
    reverse: range.reverse === true,
    values: range.valueless !== true,
    limit: Math.min(range.limit + 1, MAX_INT32),
    highWaterMarkBytes: stepBytes,
    snapshot,
  });
  try {
    // Asking for more than the iterator's limit makes it end in the same step.
    const page = await fillPage(iterator, range, range.limit + 2, stepBytes);
    reportAbandoned(page);
    return page;
  } finally {
    await iterator.close();
  }
}

/** The iterator may begin one record before the range, and go on beyond it. */
async function fillPage(
  iterator: RawIterator,
  { from, to, limit, limitBytes, valueless }: StoreRange,
  firstStep: number,
  stepBytes: number,
): Promise<StorePage> {
  const isOutside = ([key]: [Buffer, Buffer]): boolean => key.compare(from) < 0 || key.compare(to) >= 0;
  const entries: StoreEntry[] = [];
  let bytes = 0;
  for (let wanted = firstStep, isFirst = true; ; isFirst = false) {
    const size = Math.min(Math.ceil(wanted), MAX_STEP_RECORDS);
    const step = await iterator["_nextv"](size);
    const hasEnded =
      step.length < size &&
      step.reduce((sum, [key, value]) => sum + key.length + value.length, 0) <= stepBytes;
    let at = isFirst && step.length > 0 && isOutside(step[0]!) ? 1 : 0;
    let end = step.length;
    while (end > at && isOutside(step[end - 1]!)) end--;
    for (; at < end && entries.length < limit && bytes <= limitBytes; at++) {
      const [key, value] = step[at]!;
      entries.push({ key, value });
      bytes += key.length + (valueless === true ? 0 : value.length);
    }
    if (hasEnded) return { entries, more: at < end };
    if (at < step.length) {
      iterator.seek(OUT_OF_BOUNDS);
      invariant((await iterator["_nextv"](1)).length === 0, "an iterator ends outside its bounds");
      return { entries, more: at < end };
    }
    const fitting = (entries.length * Math.max(0, limitBytes - bytes)) / (bytes + 1) || 0;
    wanted = Math.min(limit - entries.length, fitting, 8 * size) + 2;
  }
}

/** Iterators over all keys in one direction, which reads take turns to use. */
class PinnedIterators {
  readonly #idle: RawIterator[];
  readonly #waiting: ((iterator: RawIterator) => void)[] = [];
  /** These iterators do not stop where a page does, so the last page is taken as a guess for one like it. */
  #last = { limit: 0, found: 0 };

  constructor(level: Level, snapshot: Snapshot, kind: Kind) {
    const reverse = kind === "reverse";
    const options = { lte: ALL_KEYS.to, reverse, highWaterMarkBytes: PINNED_STEP_BYTES, snapshot };
    this.#idle = Array.from({ length: PINNED_ITERATORS[kind] }, () =>
      kind === "text"
        ? fromText(iteratorOf(level, { ...options, keyEncoding: KEYS_AS_TEXT }))
        : iteratorOf(level, options),
    );
  }

  get isBusy(): boolean {
    return this.#idle.length === 0;
  }

  async read(range: StoreRange): Promise<StorePage> {
    const { from, to, limit, reverse } = range;
    const iterator = this.#idle.pop() ?? (await new Promise<RawIterator>((take) => this.#waiting.push(take)));
    try {
      // A seek steps over deleted records on the event loop. So a further page begins at the last key before it.
      iterator.seek(reverse === true ? to : from.at(-1) === 0 ? from.subarray(0, -1) : from);
      const expected = limit === this.#last.limit ? Math.min(limit, 1.05 * this.#last.found) : limit;
      const page = await fillPage(iterator, range, expected + 2, PINNED_STEP_BYTES);
      this.#last = { limit, found: page.entries.length };
      return page;
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#idle.push(iterator);
      else next(iterator);
    }
  }

  close(): Promise<unknown> {
    return Promise.all(this.#idle.map((iterator) => iterator.close()));
  }
}

/** One state of the store, for all readers that began between two writes. Most end before it has to be pinned. */
export class LevelView {
  readonly level: Level;
  readonly #snapshot: Snapshot;
  readonly #onClosed: (pinnedMs: number) => void;
  #pinned: (Record<Kind, PinnedIterators> & { since: number }) | null = null;
  #users = 0;

  constructor(level: Level, onClosed: (pinnedMs: number) => void) {
    this.level = level;
    this.#snapshot = (level as Engine).snapshot();
    this.#onClosed = onClosed;
  }

  acquire(): this {
    this.#users++;
    return this;
  }

  /** The caller's reads must have ended. */
  async release(): Promise<void> {
    if (--this.#users > 0) return;
    const pinned = this.#pinned;
    const iterators = [pinned?.forward, pinned?.reverse, pinned?.text];
    const closed = Promise.all([this.#snapshot.close(), ...iterators.map((each) => each?.close())]);
    this.#onClosed(pinned === null ? 0 : performance.now() - pinned.since);
    await closed;
  }

  read(range: StoreRange): Promise<StorePage> {
    invariant(this.#users > 0, "a released view is not read");
    if (this.#pinned === null) return readSnapshot(this.level, this.#snapshot, range);
    const { forward, reverse, text } = this.#pinned;
    if (range.reverse === true) return reverse.read(range);
    // Keys mostly look like the one before them.
    if (range.limit < MIN_TEXT_RECORDS || text.isBusy || !isUtf8(range.from)) return forward.read(range);
    return text.read(range).catch((error: unknown) => {
      if (error instanceof NoText) return forward.read(range);
      throw error;
    });
  }

  /** Exchanges the snapshot for iterators. */
  pin(): Promise<void> {
    this.#pinned = {
      forward: new PinnedIterators(this.level, this.#snapshot, "forward"),
      reverse: new PinnedIterators(this.level, this.#snapshot, "reverse"),
      text: new PinnedIterators(this.level, this.#snapshot, "text"),
      since: performance.now(),
    };
    return this.#snapshot.close();
  }
}

/** A view that is pinned more briefly keeps few replaced tables. */
const LONG_PIN_MS = 1000;

/** Keeps the first rule for the views of one store. */
export class LevelViews {
  /** Called when a view that was pinned for long has ended. */
  onUnpinned: () => void = () => undefined;
  readonly #pinnedAt = new Map<LevelView, number>();
  readonly #unpinned = new Set<LevelView>();
  /** The view that no finished write has outdated. */
  #current: LevelView | null = null;

  get isPinnedLong(): boolean {
    return [...this.#pinnedAt.values()].some((at) => performance.now() - at >= LONG_PIN_MS);
  }

  /** The caller releases it. */
  acquire(level: Level): LevelView {
    if (this.#current?.level === level) return this.#current.acquire();
    const view = new LevelView(level, (pinnedMs) => {
      if (this.#current === view) this.#current = null;
      this.#pinnedAt.delete(view);
      if (!this.#unpinned.delete(view) && pinnedMs >= LONG_PIN_MS) this.onUnpinned();
    });
    this.#unpinned.add(view);
    return (this.#current = view).acquire();
  }

  /**
   * Runs a write, or the start of a compaction; the caller runs one at a time. LevelDB replaces its write buffer only
   * as one of these begins, so a snapshot may outlast one of them, but must not see the next.
   */
  async change(work: () => Promise<void>): Promise<void> {
    const outdated = [...this.#unpinned].filter((view) => view !== this.#current);
    for (const view of outdated) {
      this.#unpinned.delete(view);
      this.#pinnedAt.set(view, performance.now());
    }
    await Promise.all(outdated.map((view) => view.pin()));
    await work().finally(() => (this.#current = null));
  }
}
