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

test("one signature of 0.5.0 stays, by which its keyspace is known", () => {
  const all = [...onDay(1, "a [1,0]", "b [1,0]"), ...onDay(2, "serves=#a")];
  expect(pruningOf(all, 99 * DAY).deleted).toEqual(["b [1,0]"]);
});

test("renewals keep the time at which a program of 0.6.0 has last run", () => {
  for (const [value, lastByOlder] of [
    [`1 ${DAY}`, DAY],
    ["1", 0],
  ] as const) {
    let entry = stored("release=1", value);
    for (let last = DAY; last < 2 * DAY; last += 999_999) entry = stored(...fieldOf({ ...entry, last }));
    expect(entry).toMatchObject({ first: 1, lastByOlder });
  }
});

test("nothing is pruned for 30 days after a program of 0.6.0 has run", () => {
  const all = [...onDay(1, "release=new"), stored("release=old", `${DAY} ${2 * DAY}`)];
  expect([31, 32].map((day) => pruningOf(all, day * DAY).deleted.length)).toEqual([0, 2]);
});
