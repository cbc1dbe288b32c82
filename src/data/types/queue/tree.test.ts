import { expect, test } from "vitest";
import { ByteReader, ByteWriter } from "../../../core/bytes.ts";
import { MapRecords } from "../../data.testkit.ts";
import { Draft } from "../../engine/keys/draft.ts";
import { SeededRandom } from "../../engine/state/random.ts";
import { BEFORE_ALL, type Entry, JobTree } from "./tree.ts";

const RANKS: Record<string, (nth: number, chance: number) => number> = {
  rising: (nth) => nth,
  falling: (nth) => 2 ** 50 - nth,
  few: (_nth, chance) => Math.floor(chance * 3),
  random: (_nth, chance) => Math.floor(chance * 2 ** 51),
};

test.each(Object.entries(RANKS))(
  "a tree is a sorted list while it grows and shrinks: %s ranks",
  (_name, rankOf) => {
    const random = new SeededRandom();
    const records = new MapRecords();
    const model: Entry[] = [];
    let summary: ByteReader | undefined;
    let size = 0;
    let number = 0;
    for (let round = 0; round < 40 || model.length > 0; round++) {
      const before = records.dump();
      const draft = new Draft(records, "e", size);
      const tree = new JobTree(draft, "T", summary);
      for (let step = 0; step < 100; step++) {
        if (random.next() < (round < 40 ? 0.8 : 0.1)) {
          const rank = rankOf(++number, random.next());
          model.splice(model.findLastIndex((entry) => entry.rank <= rank) + 1, 0, { rank, number });
          tree.insert(rank, number);
        } else if (model.length > 0) {
          const [gone] = model.splice(step % 2 === 0 ? 0 : Math.floor(random.next() * model.length), 1);
          tree.remove(gone!.rank, gone!.number);
        }
      }
      const middle = model.length >> 1;
      expect(JSON.stringify(tree.after(BEFORE_ALL, Infinity))).toBe(JSON.stringify(model));
      expect(tree.after(model[middle] ?? BEFORE_ALL, 40)).toEqual(model.slice(middle + 1, middle + 41));
      expect(tree.least).toBe(model[0]?.rank ?? Infinity);
      expect(records.dump(), "no record is changed in place").toEqual(before);
      const writer = new ByteWriter();
      tree.summarize(writer);
      summary = new ByteReader(writer.finish());
      draft.writeTo(records);
      size = draft.size;
      expect(records.spaces.get("e")?.size ?? 0).toBe(size);
    }
    expect(size).toBe(0);
  },
);
