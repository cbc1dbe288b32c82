import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { SeededRandom } from "../../../core/seeded-random.testkit.ts";
import type { StoreOperation } from "../../../core/world.ts";
import { keyOf, TestStore } from "./level.testkit.ts";

let now = 0;
const OPTIONS = { now: () => now, historyCheckMs: 10 };

/** Lets a day pass, calls `meanwhile` until the sweep has finished, and closes the store. */
async function sweep(level: TestStore, meanwhile = async (): Promise<void> => undefined): Promise<void> {
  level.store.startSweeping!((_below, done) => done(null, 0));
  const progress = (): string => readFileSync(join(level.folder, "SWEPT"), "utf8");
  const before = await vi.waitFor(progress, 20_000);
  now += 24 * 3_600_000;
  while (progress() === before || !progress().includes("finished")) {
    await meanwhile();
    await sleep(20);
  }
  await level.close();
}

function storedAmong(level: TestStore, values: readonly Uint8Array[]): number {
  const files = readdirSync(level.folder).map((name) => readFileSync(join(level.folder, name)));
  return values.filter((value) => files.some((file) => file.includes(Buffer.from(value.subarray(8, 24)))))
    .length;
}

test("a table of the deepest level is rewritten if only its last key has a dead version", async () => {
  const level = new TestStore();
  const random = new SeededRandom(1);
  const values = [random.bytes(100), random.bytes(100)];
  await level.open(OPTIONS);
  for (const value of values) await level.write([{ type: "put", key: keyOf(1), value }]);
  await sweep(level);
  expect(values.map((value) => storedAmong(level, [value]))).toEqual([0, 1]);
}, 60_000);

test("a sweep over several spans and levels erases all that was dead, and loses no write beside it", async () => {
  const level = new TestStore();
  const random = new SeededRandom(2);
  const live = new Map<number, Uint8Array>();
  const dead: Uint8Array[] = [];
  const change = (i: number, isDeleted = false): StoreOperation => {
    if (live.has(i)) dead.push(live.get(i)!);
    live.delete(i);
    if (isDeleted) return { type: "delete", key: keyOf(i) };
    live.set(i, random.bytes(8000));
    return { type: "put", key: keyOf(i), value: live.get(i)! };
  };
  const changeAny = (): Promise<void> =>
    level.write([change(Math.floor(random.next() * 1500), random.next() < 0.5)]);
  await level.open(OPTIONS);
  for (let i = 0; i < 1500; i += 50) await level.write(Array.from({ length: 50 }, (_, j) => change(i + j)));
  for (let i = 0; i < 100; i++) await changeAny();
  const deadBefore = [...dead];
  expect(storedAmong(level, deadBefore)).toBeGreaterThan(0);
  await sweep(level, changeAny);
  expect(storedAmong(level, deadBefore)).toBe(0);
  await level.open();
  const wrong = Array.from({ length: 1500 }, (_, i) => i).filter(
    (i) => !Buffer.from(level.store.get(keyOf(i)) ?? []).equals(live.get(i) ?? new Uint8Array()),
  );
  expect(wrong).toEqual([]);
}, 120_000);
