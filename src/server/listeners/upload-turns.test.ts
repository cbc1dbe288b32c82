import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { type UploadTurn, UploadTurns } from "./upload-turns.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** There is room for 100 bytes. `begun` lists those that have waited, by their position. */
function join(...sizes: readonly number[]): { turns: UploadTurn[]; begun: number[] } {
  const uploads = new UploadTurns(100);
  const begun: number[] = [];
  return { turns: sizes.map((bytes, at) => uploads.join(bytes, () => begun.push(at))), begun };
}

test("uploads begin in order as there is room, and one that is too large begins alone", () => {
  const { turns, begun } = join(50, 50, 500, 10);
  expect(turns.map(({ isWaiting }) => isWaiting)).toEqual([false, false, true, true]);
  turns[0]!.end();
  turns[0]!.end();
  expect(begun).toEqual([]);
  turns[1]!.end();
  expect(begun).toEqual([2]);
  turns[2]!.end();
  expect(begun).toEqual([2, 3]);
});

test("a sender that leaves while it waits makes way", () => {
  const { turns, begun } = join(50, 100, 50);
  turns[1]!.end();
  vi.runAllTimers();
  expect(begun).toEqual([2]);
});

test("a stalled sender delays the next by a second, and a long queue never begins at once", () => {
  const { begun } = join(...Array<number>(100).fill(100));
  vi.advanceTimersByTime(1000);
  expect(begun).toEqual([1]);
  vi.advanceTimersByTime(59_000);
  expect(begun).toHaveLength(60);
});

test("a sender that cannot wait is refused for the uploads of others, but not for its own", () => {
  const uploads = new UploadTurns(100);
  const first = uploads.tryJoin(90, 0)!;
  expect(uploads.tryJoin(20, 0)).toBeNull();
  expect(uploads.tryJoin(100, 90)).not.toBeNull();
  first.end();
  expect(uploads.tryJoin(1, 0)).toBeNull();
  vi.advanceTimersByTime(1000);
  expect(uploads.tryJoin(500, 0)).not.toBeNull();
});
