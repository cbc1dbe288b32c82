/**
 * Cooperative scheduling for long commands, which pause between pieces of work so that the node can serve
 * other requests. Until such a command finishes, nothing else is applied to its shard and no write is visible
 * there, so it is still atomic.
 */
import type { LoadedRange, RangeRequest } from "../../core/records.ts";
import type { Reply } from "../../core/reply.ts";

/** Asks the host to load these ranges from the current records and resume with the results, in order. */
export interface LoadStep {
  readonly type: "load";
  readonly requests: readonly RangeRequest[];
}

/** There is more to do, in a later turn of the event loop: others may be served meanwhile. */
export interface PauseStep {
  readonly type: "pause";
  /** From here on the work holds much memory, so the host may make it wait for other such work. */
  readonly isLarge?: true;
}

export const PAUSE: PauseStep = { type: "pause" };

export type Work<T = Reply> = Generator<void, T, unknown>;

/** Work that may need ranges on its way: they are what a `load` step is answered with. */
export type Task<T> = Generator<LoadStep | PauseStep, T, readonly LoadedRange[] | undefined>;

/** For `yield*`, in place of work that is done already. */
export const NO_PAUSES: Iterable<void, void> = [];

/** Runs work to completion without pausing; for work known to be small. */
export function atOnce<T>(work: Work<T>): T {
  for (;;) {
    const { done, value } = work.next();
    if (done === true) return value;
  }
}

/** Every generator is an instance of this. V8 tests that much faster than it finds `next` on many kinds. */
const AnyGenerator = Object.assign(function () {}, {
  prototype: (Object.getPrototypeOf(function* () {}) as { prototype: object }).prototype,
});

/** Whether a command returned unfinished work rather than a reply. */
export function isWork(result: Reply | Work): result is Work {
  return result instanceof AnyGenerator;
}

export function isTask(started: Reply | Task<Reply>): started is Task<Reply> {
  return started instanceof AnyGenerator;
}

/** Elements between two pauses. Each may have to be read from the store: some milliseconds. */
export const PIECE = 1000;

/** Bytes between two pauses, for work that goes through a string byte by byte. */
export const PIECE_BYTES = 1024 * 1024;

/** Steps (`cost.ts`) after which a piece ends, however few elements it had. */
export const PIECE_WORK = 4 * PIECE;

/** Cost in steps of reading, copying or writing this many bytes at once. */
export const stepsOfBytes = (bytes: number): number => bytes >>> 12;

/** Cost in steps of making a binary string of this length and looking it up. */
export const stepsOfName = (bytes: number): number => bytes >>> 9;

/** Accumulates the costs of the running command. The last three methods throw to reject the command. */
export interface Account {
  readonly isPieceFull: boolean;
  readonly maxElements: number;
  charge(steps: number): void;
  expect(steps: number): void;
  expectReply(bytes: number): void;
}

/**
 * Set by `meter.ts` while a piece runs. Null in scripts from before `SINCE.costs`: they are charged per
 * pause and access, so commands must make exactly the same ones as they did then.
 */
export const running: { account: Account | null } = { account: null };

export const isMetered = (): boolean => running.account !== null;

/** Whether the current piece has used its budget, so that the command should pause. */
export const isPieceFull = (): boolean => running.account?.isPieceFull === true;

/** Whether to pause after so many elements. */
export const endsPiece = (elements: number): boolean => elements % PIECE === 0 || isPieceFull();

/** Charges for computation. Record accesses are charged automatically. */
export const charge = (steps: number): void => running.account?.charge(steps);

/** Refuses the command now if so many further steps would be too many. */
export const expectWork = (steps: number): void => running.account?.expect(steps);

/** Announces a part of the reply, and refuses the command now if that gets too large. */
export const expectReply = (bytes: number): void => running.account?.expectReply(bytes);

export function* inPieces<T>(items: readonly T[], use: (item: T, at: number) => void): Work<void> {
  for (let at = 0; at < items.length; at++) {
    if (at > 0 && endsPiece(at)) yield;
    use(items[at]!, at);
  }
}

export function* mapped<T, U>(items: readonly T[], map: (item: T) => U): Work<U[]> {
  const results: U[] = [];
  for (let at = 0; at < items.length; at++) {
    if (at > 0 && endsPiece(at)) yield;
    results.push(map(items[at]!));
  }
  return results;
}

export function* filtered<T>(items: readonly T[], keep: (item: T) => boolean): Work<T[]> {
  const results: T[] = [];
  yield* inPieces(items, (item) => {
    if (keep(item)) results.push(item);
  });
  return results;
}

/**
 * Looks up a stored value for each item. All may name the same large value, so the reply size is checked as
 * it grows.
 */
export const valuesOf = <T, U extends Reply>(items: readonly T[], find: (item: T) => U): Work<U[]> =>
  mapped(items, (item) => {
    const value = find(item);
    if (value instanceof Uint8Array) expectReply(value.length);
    return value;
  });

/** The items that pass the test with every one of `others`. */
export function* filteredByAll<T, U>(
  items: readonly T[],
  others: readonly U[],
  passes: (item: T, other: U) => boolean,
): Work<T[]> {
  expectWork(items.length * others.length);
  const results: T[] = [];
  for (let at = 0; at < items.length; at++) {
    if (at > 0 && at % PIECE === 0) yield;
    let nth = 0;
    for (; nth < others.length; nth++) {
      if (isPieceFull()) yield;
      if (!passes(items[at]!, others[nth]!)) break;
    }
    if (nth === others.length) results.push(items[at]!);
  }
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
