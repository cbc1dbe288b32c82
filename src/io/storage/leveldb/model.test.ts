/** The real LevelDB beside a model, with enough data for compactions on several levels. */
import { expect, test } from "vitest";
import { extent, seeds } from "../../../../test/extent.ts";
import { SeededRandom } from "../../../core/seeded-random.testkit.ts";
import type { StoreOperation } from "../../../core/world.ts";
import { keyOf, TestStore, valueOf } from "./level.testkit.ts";

const ROUNDS = extent({ gate: 2, soak: 6 });
/** Each round has its own keys, which lie between those of the others. Writing a wrong key again would hide it. */
const KEYS_PER_ROUND = 200;
const KEYS = (ROUNDS + 1) * KEYS_PER_ROUND;
const VALUE_BYTES = 40_000;
const RECORD_BYTES = keyOf(0).length + VALUE_BYTES;

test.each(seeds(extent({ gate: 1, soak: 8 })))(
  "what is overwritten or deleted beside long and short readers stays so (seed %i)",
  async (seed) => {
    const random = new SeededRandom(seed);
    const below = (count: number): number => Math.floor(random.next() * count);
    const [level, model] = [new TestStore(), new Map<number, number>()];
    const sorted = (): [number, number][] => [...model].sort(([a], [b]) => a - b);
    let version = 0;

    const change = (round: number): StoreOperation => {
      const i = below(KEYS_PER_ROUND) * (ROUNDS + 1) + round;
      if (below(4) === 0 && model.delete(i)) return { type: "delete", key: keyOf(i) };
      model.set(i, ++version);
      return { type: "put", key: keyOf(i), value: valueOf(version, VALUE_BYTES) };
    };
    const newReader = () => ({ snapshot: level.store.snapshot(), records: sorted() });
    const readPage = async ({ snapshot, records }: ReturnType<typeof newReader>): Promise<void> => {
      const [from, reverse, isAfter] = [below(KEYS), below(3) === 0, below(2)];
      const [to, limit, limitBytes] = [from + below(200), [1, 3, 100][below(3)]!, below(20) * 30_000];
      const within = records.filter(([i]) => i >= from + isAfter && i < to);
      const count = Math.min(limit, Math.floor(limitBytes / RECORD_BYTES) + 1);
      const keys = { from: Buffer.concat([keyOf(from), Buffer.alloc(isAfter)]), to: keyOf(to) };
      expect(await level.scan({ ...keys, limit, limitBytes, reverse, snapshot })).toEqual({
        found: (reverse ? within.reverse() : within).slice(0, count),
        more: within.length > count,
      });
    };

    let hasEverSplit = false;
    await level.open();
    for (let round = 0; round <= ROUNDS; round++) {
      const long = newReader();
      const readers = [long];
      for (let step = 0; step < 40; step++) {
        readers.push(newReader());
        const written = level.write(Array.from({ length: 20 }, () => change(round)));
        await Promise.all([
          written,
          ...readers.map(readPage),
          round === ROUNDS && step === 30 ? level.reclaim() : written,
        ]);
        for (const { snapshot } of readers.splice(1 + below(8))) snapshot.release();
      }
      expect((await level.scan({ snapshot: long.snapshot })).found).toEqual(long.records);
      for (const { snapshot } of readers) snapshot.release();
      hasEverSplit ||= (await level.manifest()).hasEverSplit;
      await level.open();
      expect((await level.scan()).found).toEqual(sorted());
      const all = Array.from({ length: KEYS }, (_, i) => i);
      expect(all.filter((i) => level.get(i) !== model.get(i))).toEqual([]);
    }
    expect(hasEverSplit).toBe(false);
  },
);
