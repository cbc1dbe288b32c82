/** The two rules for what `add` and `set` store, and the warnings where they differ (TB7). */
import { beforeEach, expect, test, vi } from "vitest";
import { SIGNATURES_KEY } from "../../../api/objects/served.ts";
import { bytes, map, table } from "../../../entries/client.ts";
import { blogWith, play, type Post, type Script, scripts, textsOf } from "./scene.testkit.ts";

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

test(
  "only where 0.5.0 has served, a table that leaves copy open warns of a later change, once for a method",
  play(async ({ db, write, deploy, connect }) => {
    await write(changeAfterAdd);
    const raw = await connect({ keyspaces: { blogs: map({ codec: bytes(), shards: 1 }) } });
    await raw.blogs.set(SIGNATURES_KEY, 'post [1,0,"",[],[]]', new TextEncoder().encode("1 1"));
    await deploy(blogWith(() => table({ copy: false })));
    await write(changeAfterAdd);
    await deploy(blogWith(() => table()));
    await write(async (posts) => void ((await posts.first(1))[0]!.value.text = "edited"));
    expect(warnings).toEqual([]);
    await write(changeAfterAdd);
    await write(changeAfterAdd);
    for await (const item of db.blogs.get("blog").call.stream(scripts.push(changeAfterAdd) - 1))
      expect(item).toBeUndefined();
    expect(warnings).toEqual([
      expect.stringContaining("Blog.write() changes an object after storing it in posts"),
      expect.stringContaining("Blog.stream() changes an object after storing it in posts"),
    ]);
  }),
);
