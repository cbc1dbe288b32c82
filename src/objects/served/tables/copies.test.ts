/** The two rules for what `add` and `set` store, and the warning where they differ (TB7). */
import { beforeEach, expect, test, vi } from "vitest";
import { table } from "../../../entries/client.ts";
import { play, type Post, type Script, textsOf } from "./scene.testkit.ts";

let warnings: string[];
beforeEach(() => {
  warnings = [];
  const warn = vi.spyOn(console, "warn").mockImplementation((text: string) => void warnings.push(text));
  return () => warn.mockRestore();
});

const changeAfterAdd: Script<void> = (posts) => {
  const post = { text: "stored" };
  posts.add(post);
  post.text = "changed";
};
const refill: Script<void> = (posts) => {
  const post = { text: "" };
  for (post.text of ["1", "2"]) posts.add(post);
};
const changeWhatWasRead: Script<Promise<void>> = async (posts) => {
  const own = { text: "a" };
  posts.set("a", own);
  own.text += "!";
  const read = (await posts.get("a"))!;
  posts.set("a", read);
  posts.set("b", read);
  read.text += "?";
};

test.each([
  [true, ["stored", "1", "2", "a?", "a"], []],
  [
    false,
    ["changed", "1", "2", "a!?", "a!?"],
    [expect.stringContaining("Blog.write() stores an object in posts, changes it")],
  ],
])("a table with copy: %s stores %j", (copy, texts, expected) =>
  play(
    async ({ write, read }) => {
      for (const script of [changeAfterAdd, refill, changeWhatWasRead]) await write(script);
      expect(textsOf(await read((posts) => posts.first(10)))).toEqual(texts);
      expect(warnings).toEqual(expected);
    },
    () => table<Post>({ copy }),
  )(),
);
