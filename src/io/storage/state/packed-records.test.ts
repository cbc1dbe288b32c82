import { expect, test } from "vitest";
import { SeededRandom } from "../../../core/seeded-random.testkit.ts";
import { hashOf, PackedRecords } from "./packed-records.ts";
import { bytes, text as textOf } from "./world.testkit.ts";

const MiB = 1024 * 1024;

const text = (value: Uint8Array | null | undefined): string | null | undefined => value && textOf(value);

test.each([
  { limit: 2000, ids: 40, longest: 100 },
  { limit: 40_000, ids: 2000, longest: 4 },
  { limit: 400_000, ids: 300, longest: 4000 },
  { limit: 40_000_000, ids: 1000, longest: 400 },
])("a look-up finds the latest value, within $limit bytes", ({ limit, ids, longest }) => {
  const random = new SeededRandom(limit);
  const below = (end: number): number => Math.floor(random.next() * end);
  const packed = new PackedRecords(limit);
  const model = new Map<string, string>();
  const wrong: number[] = [];
  let hits = 0;
  for (let step = 0; step < 30_000; step++) {
    const space = [1, 2, 2 ** 32 + 1][below(3)]!;
    const id = "\xff".repeat(below(2)) + below(ids);
    const kind = below(10);
    if (kind === 0) {
      packed.delete(space, id);
      model.delete(`${space} ${id}`);
    } else if (kind < 5) {
      const value = `${step}`.repeat(longest).slice(0, below(longest + 1));
      packed.set(space, id, bytes(value));
      model.set(`${space} ${id}`, value);
    } else {
      const found = text(packed.get(space, id));
      if (found === undefined) continue;
      hits++;
      if (found !== model.get(`${space} ${id}`)) wrong.push(step);
    }
  }
  expect(wrong).toEqual([]);
  expect(hits).toBeGreaterThan(500);
  expect(packed.bytes).toBeLessThanOrEqual(limit);
});

test("what fits stays, and overwriting takes no more memory", () => {
  const packed = new PackedRecords(16 * MiB);
  const ids = Array.from({ length: 30_000 }, (_, i) => `key:${i}`);
  for (const id of ids) packed.set(1, id, bytes(`old ${id}`));
  const taken = packed.bytes;
  const before = packed.get(1, "key:7");
  for (const id of ids) packed.set(1, id, bytes(`new ${id}`));
  expect(packed.bytes).toBe(taken);
  expect(ids.filter((id) => text(packed.get(1, id)) !== `new ${id}`)).toEqual([]);
  expect(text(before)).toBe("old key:7");
});

test.each([
  { what: "deleted", remove: (packed: PackedRecords, space: number) => packed.delete(space, "id") },
  { what: "dropped with their spaces", remove: (packed: PackedRecords, space: number) => packed.drop(space) },
  {
    what: "outgrown",
    remove(packed: PackedRecords, space: number) {
      packed.set(space, "id", new Uint8Array(400));
      packed.delete(space, "id");
    },
  },
])("the room of records that were $what is used again, and the others stay", ({ remove }) => {
  const packed = new PackedRecords(64 * MiB);
  const lasting: string[] = [];
  const addLasting = (): void => {
    lasting.push(`key:${lasting.length}`);
    packed.set(1, lasting.at(-1)!, bytes(lasting.at(-1)!.padEnd(200)));
  };
  for (let i = 0; i < 8000; i++) addLasting();
  const taken = packed.bytes;
  for (let space = 2; space < 50_000; space++) {
    packed.set(space, "id", new Uint8Array(200));
    if (space > 100) remove(packed, space - 99);
    if (space % 100 === 0) addLasting();
  }
  expect(packed.bytes).toBeLessThan(1.3 * taken);
  expect(lasting.filter((id) => text(packed.get(1, id)) !== id.padEnd(200))).toEqual([]);
});

test("records that have grown by a few bytes take little more memory", () => {
  const packed = new PackedRecords(64 * MiB);
  const [before, after] = [2000, 2010].map((length) => {
    for (let i = 0; i < 2000; i++) packed.set(1, `key:${i}`, new Uint8Array(length));
    return packed.bytes;
  });
  expect(after).toBeLessThan(1.3 * before!);
});

test("records that are read are evicted later than those that are only written", () => {
  const packed = new PackedRecords(100_000);
  const value = new Uint8Array(100);
  packed.set(1, "unread", value);
  packed.set(1, "read", bytes("kept"));
  for (let i = 0; i < 5000; i++) {
    packed.set(1, `key:${i}`, value);
    if (i % 100 === 0) packed.get(1, "read");
  }
  expect(text(packed.get(1, "read"))).toBe("kept");
  expect(packed.get(1, "unread")).toBeUndefined();
});

test("ids with the same hash are not taken for each other", () => {
  const random = new SeededRandom(1);
  const seen = new Map<number, string>();
  let id = "";
  while (!seen.has(hashOf(1, id))) {
    seen.set(hashOf(1, id), id);
    id = String.fromCharCode(...random.bytes(8));
  }
  const other = seen.get(hashOf(1, id))!;
  const packed = new PackedRecords(MiB);
  packed.set(1, other, bytes("other"));
  expect(packed.get(1, id)).toBeUndefined();
  packed.set(1, id, bytes("this"));
  expect([text(packed.get(1, id)), text(packed.get(1, other))]).toEqual(["this", undefined]);
});

test("it takes no memory until it is used, and none at all without a limit", () => {
  expect(new PackedRecords(256 * MiB).bytes).toBe(0);
  const none = new PackedRecords(0);
  expect(none.admits("", new Uint8Array(0))).toBe(false);
  none.delete(1, "a");
  expect(none.get(1, "a")).toBeUndefined();
});
