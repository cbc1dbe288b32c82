/**
 * Commands that deal with many elements pause after some of them, so that their node can serve others in between. Nothing else is done
 * to the shard, and no write is seen there, until they are done: their pieces are one step all the same.
 */
import type { Reply } from "../core/reply.ts";
import type { LoadedRange, RangeRequest } from "../core/records.ts";

/** The host loads these from the shard's records, as they are now, and goes on with what it found, in that order. */
export interface LoadStep {
  readonly type: "load";
  readonly requests: readonly RangeRequest[];
}

/** There is more to do, in a later turn of the event loop: others may be served meanwhile. */
export interface PauseStep {
  readonly type: "pause";
}

export const PAUSE: PauseStep = { type: "pause" };

export type Work<T = Reply> = Generator<void, T, unknown>;

/** Work that may need ranges on its way: they are what a `load` step is answered with. */
export type Task<T> = Generator<LoadStep | PauseStep, T, readonly LoadedRange[] | undefined>;

/** Without pauses: for what is known to be small. */
export function atOnce<T>(work: Generator<void, T, unknown>): T {
  for (;;) {
    const { done, value } = work.next();
    if (done === true) return value;
  }
}

/** What a command has answered, or is still to answer. */
export function isWork(result: Reply | Work): result is Work {
  return typeof result === "object" && result !== null && "next" in result;
}

/** Elements between two pauses. Each may have to be read from the store: some milliseconds. */
export const PIECE = 1000;

/** The same for what goes through a string byte by byte. */
export const PIECE_BYTES = 1024 * 1024;

export function* inPieces<T>(
  items: readonly T[],
  use: (item: T, at: number) => void,
): Generator<void, void, unknown> {
  for (let at = 0; at < items.length; at++) {
    if (at > 0 && at % PIECE === 0) yield;
    use(items[at]!, at);
  }
}

export function* mapped<T, U>(items: readonly T[], map: (item: T) => U): Generator<void, U[], unknown> {
  const results: U[] = [];
  for (let at = 0; at < items.length; at++) {
    if (at > 0 && at % PIECE === 0) yield;
    results.push(map(items[at]!));
  }
  return results;
}

export function* filtered<T>(items: readonly T[], keep: (item: T) => boolean): Generator<void, T[], unknown> {
  const results: T[] = [];
  yield* inPieces(items, (item) => {
    if (keep(item)) results.push(item);
  });
  return results;
}

/** A stable merge sort. */
export function* sorted<T>(items: readonly T[], compare: (a: T, b: T) => number): Work<T[]> {
  if (items.length <= 4 * PIECE) return items.toSorted(compare);
  const left = yield* sorted(items.slice(0, items.length >> 1), compare);
  const right = yield* sorted(items.slice(left.length), compare);
  let i = 0;
  let j = 0;
  return yield* mapped(items, () =>
    j === right.length || (i < left.length && compare(left[i]!, right[j]!) <= 0) ? left[i++]! : right[j++]!,
  );
}
