import { expect, onTestFinished, test, vi } from "vitest";
import type { RecordTap } from "../../../core/records.ts";
import { keySpaceOf, newCollectionHeader, newElementSpace } from "../../../data/engine/records/header.ts";
import { SET } from "../../../data/types/set/sets.ts";
import { decodeChanges } from "../changes.ts";
import { AT_SNAPSHOT, ChangeJournal, newBudget } from "./journal.ts";
import { hiddenChunks, type Ranges } from "./snapshot-chunks.ts";

const KEYS = keySpaceOf(0);

function followed({ isStandby = false, budget = { ...newBudget(), bytes: 10_000 } } = {}) {
  const taps = new Set<RecordTap>();
  const records = {
    meta: new Uint8Array(0),
    appliedIndex: 0,
    isAtRest: true,
    generation: 1,
    tap(tap: RecordTap) {
      taps.add(tap);
      return () => void taps.delete(tap);
    },
  };
  const write = (key: string, bytes = 1): void => {
    records.appliedIndex++;
    taps.forEach((tap) => tap(KEYS, key, new Uint8Array(bytes)));
  };
  return { records, budget, taps, write, journal: new ChangeJournal(() => records, budget, isStandby) };
}

test("a mark covers whole log entries, and nothing written after them", async () => {
  const { records, write, journal } = followed();
  write("earlier");
  await journal.mark();
  records.isAtRest = false;
  write("first half");
  const marked = journal.mark();
  write("second half");
  records.isAtRest = true;
  await marked;
  write("later");
  expect([...journal.read([AT_SNAPSHOT, 3])].map(([, key]) => key)).toEqual([
    "earlier",
    "first half",
    "second half",
  ]);
});

test("a journal continues only from what it still has, and in a new history only from what it supplied", async () => {
  const { budget, write, journal } = followed();
  for (const key of ["a", "b", "c", "d"]) {
    write(key);
    await journal.mark();
  }
  for (const _ of [1, 2]) expect([...journal.read([1, 3])].map(([, key]) => key)).toEqual(["b", "c"]);
  journal.trim(2);
  expect([1, 2, 3].map((index) => journal.continues(index, true))).toEqual([false, true, true]);
  expect([1, 2, 3].map((index) => journal.continues(index, false))).toEqual([false, false, true]);
  journal.trim(4);
  expect(budget.bytes).toBe(10_000);
});

test("a standby supplies every write after a cursor or refuses, wherever it was marked and trimmed", async () => {
  const indexes = [1, 2, 3, 4, 5];
  for (let marks = 0; marks < 16; marks++)
    for (const stored of indexes) {
      const { write, journal } = followed({ isStandby: true });
      const marked = indexes.filter((index) => index === 5 || (marks & (1 << (index - 1))) !== 0);
      for (const index of indexes) {
        write(String(index));
        if (marked.includes(index)) await journal.mark();
      }
      journal.trim(stored);
      const first = Math.max(stored, marked[0]!);
      const read = (after: number): number[] => [...journal.read([after, 5])].map(([, key]) => Number(key));
      for (let after = AT_SNAPSHOT; after < first; after++) expect(() => read(after)).toThrow("are gone");
      for (let after = first; after <= 5; after++)
        expect(read(after).filter((index) => index > after)).toEqual(indexes.slice(after));
      journal.release();
    }
});

test("a standby frees its memory two minutes after its follower has vanished, though writes go on", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { budget, taps, write, journal } = followed({ isStandby: true });
  write("marked");
  await journal.mark();
  vi.advanceTimersByTime(119_000);
  write("open");
  expect(journal.continues(1, true)).toBe(true);
  vi.advanceTimersByTime(1000);
  expect([journal.continues(1, true), budget.bytes, taps.size]).toEqual([false, 10_000, 0]);
});

test.each(["waiting", "replaced"])("a journal fails after a gap, and frees its memory: %s", async (why) => {
  const { records, budget, taps, write, journal } = followed();
  write("a", why === "waiting" ? 20_000 : 1);
  if (why === "replaced") records.generation++;
  await expect(journal.mark()).rejects.toThrow(why);
  expect(() => journal.read([AT_SNAPSHOT, 1])).toThrow("gone");
  expect([budget.bytes, taps.size]).toEqual([10_000, 0]);
});

test("when the memory is used up, the largest journal fails, and not the one that was written last", async () => {
  const { budget, write, journal } = followed();
  const other = followed({ budget });
  write("piled up", 9000);
  await journal.mark();
  other.write("small", 1500);
  expect([journal.isWorking, other.journal.isWorking]).toEqual([false, true]);
});

test("the base copy of a backup log includes a key range that is moving in, with its elements", async () => {
  const spaces = {
    [KEYS]: ["a", "b", "c"],
    [newElementSpace(7)]: ["member"],
    [newElementSpace(8)]: ["ahead"],
  };
  const value = newCollectionHeader(SET, 7, 1);
  const ranges: Ranges = async ({ space, from }) => ({
    entries: (spaces[space] ?? []).filter((id) => id >= from).map((id) => ({ id, value })),
    more: false,
  });
  const ids: string[] = [];
  for await (const chunk of hiddenChunks(
    ranges,
    1,
    {
      type: "origin",
      space: KEYS,
      arriving: { from: "b", to: "c" },
    },
    [newElementSpace(8)],
  ))
    ids.push(...decodeChanges(chunk).map(([, id]) => id));
  expect(ids).toEqual(["ahead", "b", "member"]);
});
