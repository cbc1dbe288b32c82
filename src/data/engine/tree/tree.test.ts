import { expect, test, vi } from "vitest";
import { invariant } from "../../../core/assert.ts";
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { MapRecords } from "../../data.testkit.ts";
import { Draft } from "../keys/draft.ts";
import { SeededRandom } from "../state/random.ts";
import { atOnce } from "../work.ts";
import { Pages } from "./pages.ts";
import { Tree } from "./tree.ts";

type Entry = readonly [key: string, value: string];
type Below = (bound: number) => number;

const recordCount = (records: MapRecords): number => records.spaces.get("e")?.size ?? 0;

function command(records: MapRecords, change: (tree: Tree) => void, name = "T"): void {
  const old = [...(records.spaces.get("e")?.values() ?? [])];
  const before = Buffer.concat(old);
  const draft = new Draft(records, "e", old.length);
  change(new Tree(draft, name));
  Array.from(draft.writeInPieces(records));
  expect(Buffer.concat(old).equals(before), "no record is changed in place").toBe(true);
  expect(draft.size).toBe(recordCount(records));
}

function entries(tree: Tree, step: 1 | -1): string {
  const found: Entry[] = [];
  for (const at = tree.at(step === 1 ? 0 : tree.size - 1); at.valid; at.move(step))
    found.push([binaryString(at.key()), binaryString(at.value())]);
  return (step === 1 ? found : found.reverse()).join();
}

/** Grows a tree beside an array, and shrinks it to nothing. */
function story(add: (tree: Tree, model: Entry[], value: string, below: Below) => void): void {
  const random = new SeededRandom();
  const below: Below = (bound) => Math.floor(random.next() * bound);
  const records = new MapRecords();
  const model: Entry[] = [];
  for (let round = 0; round < 12 || model.length > 0; round++) {
    command(records, (tree) => {
      for (let step = 0; step < 300; step++) {
        const value = `${round}.${step}`.padEnd([0, 0, 100, 320, 321][below(5)]!, "v");
        const rank = below(model.length);
        const [key, old] = model[rank] ?? [];
        if (below(10) < (round < 12 ? 8 : 2)) add(tree, model, value, below);
        else if (key === undefined) return;
        else if (step % 3 === 0) {
          const read = tree.at(rank).value();
          tree.replaceAt(rank, binaryBytes(value));
          model[rank] = [key, value];
          invariant(binaryString(read) === old, "what was read stays as it was");
        } else if (step % 3 === 1 && key !== "") {
          invariant(tree.delete(binaryBytes(key)) && !tree.delete(binaryBytes(key)), "a key is deleted once");
          model.splice(rank, 1);
        } else tree.removeAt(rank, model.splice(rank, below(20) === 0 ? below(80) : 1).length);
      }
    });
    command(records, (tree) => expect(entries(tree, round % 2 === 0 ? 1 : -1)).toBe(model.join()));
  }
  expect(recordCount(records)).toBe(0);
}

test.each<[string, (nth: number, below: Below) => string]>([
  ["rising", (nth) => String(1e6 + nth)],
  ["falling", (nth) => String(9e6 - nth)],
  ["random", (_nth, below) => String(below(5000))],
  ["long", (_nth, below) => "k".repeat(122 + below(12)) + below(1000)],
])("a tree is a sorted map: %s keys", (_name, keyOf) => {
  let nth = 0;
  story((tree, model, value, below) => {
    const key = keyOf(nth++, below);
    const bytes = binaryBytes(key);
    const rank = model.findLastIndex((entry) => entry[0] < key) + 1;
    const isNew = model[rank]?.[0] !== key;
    const at = tree.seek(bytes);
    expect([
      tree.rank(bytes),
      at.rank,
      at.valid && binaryString(at.key()),
      at.move(-1) && binaryString(at.key()),
      tree.get(bytes) === undefined,
      tree.set(bytes, binaryBytes(value)),
    ]).toEqual([rank, rank, model[rank]?.[0] ?? false, model[rank - 1]?.[0] ?? false, isNew, isNew]);
    model.splice(rank, isNew ? 0 : 1, [key, value]);
  });
});

test("a tree without keys is a sequence", () => {
  story((tree, model, value, below) => {
    const rank = [0, model.length, below(model.length)][below(3)]!;
    tree.insertAt(rank, binaryBytes(value));
    model.splice(rank, 0, ["", value]);
    expect(tree.size).toBe(model.length);
  });
});

test("a change touches one path, and a shrinking tree frees its pages", () => {
  const records = new MapRecords();
  command(records, (tree) => {
    for (let i = 0; i < 50_000; i++) tree.insertAt(i, binaryBytes(String(i)));
  });
  const [get, put] = [vi.spyOn(records, "get"), vi.spyOn(records, "put")];
  command(records, (tree) => tree.removeAt(25_000));
  expect([get.mock.calls.length, put.mock.calls.length]).toEqual([3, 3]);
  command(records, (tree) => {
    for (let i = 1; i <= 400; i++) tree.removeAt(i, 99);
    atOnce(tree.removeInPieces(400, tree.size - 400));
  });
  expect(recordCount(records)).toBeLessThan(20);
});

test("small trees share a space, with one record each", () => {
  const records = new MapRecords();
  const names = ["P", "P\0", "Pgroup"];
  for (const name of names) command(records, (tree) => tree.insertAt(0, binaryBytes(name)), name);
  for (const name of names) command(records, (tree) => expect(entries(tree, 1)).toBe(`,${name}`), name);
  expect(recordCount(records)).toBe(3);
});

test("at the end of 48 bits, pages take numbers that are free again", () => {
  const pages = new Pages(new Draft(new MapRecords(), "e", 0), "T");
  pages.createRoot();
  pages.root.lastNumber = 2 ** 47 - 1;
  const [freed, kept] = [pages.create(true), pages.create(true)];
  pages.delete(freed);
  pages.root.lastNumber = 2 ** 48 - 2;
  const numbers = Array.from({ length: 3 }, () => pages.create(true).number);
  expect(numbers).toEqual([2 ** 48 - 1, freed.number, kept.number + 1]);
});
