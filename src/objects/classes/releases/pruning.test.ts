import { expect, test } from "vitest";
import { bytesOfText } from "../../../api/objects/messages.ts";
import { fieldOf, type Published, publishedOf } from "../../../api/objects/published.ts";
import { firstPublished, pruningOf } from "./pruning.ts";

const DAY = 86_400_000;
const stored = (entry: string, value: string): Published =>
  publishedOf([bytesOfText(entry), bytesOfText(value)]);
const onDay = (day: number, ...entries: string[]): Published[] =>
  entries.map((entry) => stored(entry, `${day * DAY} ${day * DAY} `));

test("pruning keeps what imports, rights, views and signatures still depend on", () => {
  const gone = [
    "serves=#b",
    "release=2",
    'post [1,2,"",[],[]]',
    'old [1,1,"",[],[]]',
    "pages=#c@2",
    "class={}",
  ];
  const all = [
    ...onDay(1, "serves=#a", "allow=mayEnter", "unknown=kind", 'post [1,3,"",[],[]]'),
    ...onDay(2, ...gone),
    ...onDay(3, "pages=#c@3", "pages=#d@3"),
    ...onDay(4, "serves=#c", "pages=#d@4", 'post [1,1,"",[],[]]'),
  ];
  expect(pruningOf(all, 4 * DAY).deleted).toEqual(gone);
});

test("the histories of two programs that prune at the same time are merged", () => {
  const both = [1, 2].map((day) => pruningOf(onDay(day, `release=${day}`), 9 * DAY).history!);
  const { history, deleted } = pruningOf([...both, ...onDay(3, "release=3")], 9 * DAY);
  expect(deleted).toHaveLength(3);
  expect([1, 2, 3, 4].map((day) => firstPublished([history!], `release=${day}`) / DAY)).toEqual([
    1,
    2,
    3,
    Infinity,
  ]);
});

test.each([
  ["1", { last: 1, content: "" }, "1"],
  ["1 2", { last: 2, content: "" }, "1 2 "],
  ["1 2 ", { last: 2, content: "" }, "1 2 "],
  ["1 2 7", { last: 2, content: "" }, "1 2 "],
  ["1 1  a,b", { last: 1, content: "a,b" }, "1 1  a,b"],
])("the stored value %j is read, and never written with two words", (value, expected, written) => {
  const entry = stored("release=1", value);
  expect([entry, fieldOf(entry)[1]]).toEqual([{ entry: "release=1", first: 1, ...expected }, written]);
});
