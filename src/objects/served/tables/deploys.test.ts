/** Deploys that add, fill, rename and drop tables. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { KvorumError } from "../../../core/errors.ts";
import { table, type Table } from "../../../entries/client.ts";
import { Revisions } from "./revisions.ts";
import { blogWith, fill, indexed, play, type Post, Scripted, sleep, textsOf } from "./scene.testkit.ts";

describe("a deploy", () => {
  test(
    "does not write back a row that a call has changed since the migration read it",
    play(async ({ write, read, deploy }) => {
      await write(fill(2));
      await deploy(
        blogWith(() => table<Post>({ migrations: { 2: (old: Post) => ({ ...old, score: 1 }) } })),
        { version: 2 },
      );
      const { page } = Revisions.prototype;
      const slow = vi.spyOn(Revisions.prototype, "page").mockImplementationOnce(function (
        this: Revisions,
        ...args
      ) {
        return page.apply(this, args).finally(() => sleep(1_000));
      });
      onTestFinished(() => slow.mockRestore());
      await write(() => sleep(300));
      await write((posts) => posts.set("000000000001", { text: "changed" }));
      await sleep(2_000);
      expect(textsOf(await read((posts) => posts.first(9)))).toEqual(["changed", "1"]);
    }),
  );

  test(
    "builds a new index while calls write, and one of the earlier deploy keeps it up",
    play(
      async ({ write, read, deploy }) => {
        await write(fill(1_700));
        await deploy(blogWith(indexed));
        await Promise.all(
          [1, 2, 800, 1_699].map((key) =>
            write((posts) => posts.set(String(key).padStart(12, "0"), { author: "moved" })),
          ),
        );
        const counts = (posts: Table<Post>) =>
          Promise.all(
            ["u0", "u1", "u2", "moved"].map(
              async (author) => (await posts.by("author", author).first(Infinity)).length,
            ),
          );
        expect(await read(counts)).toEqual([565, 565, 566, 4]);
        await deploy(blogWith(table));
        await write((posts) => posts.add({ author: "moved" }));
        await deploy(blogWith(indexed));
        expect(await write(counts)).toEqual([565, 565, 566, 5]);
      },
      () => table(),
    ),
  );

  test(
    "moves an array into a table with a new version, and refuses to hide it without one",
    play(
      async ({ write, read, deploy, fields }) => {
        await write(
          (posts) =>
            void (posts as unknown as Post[]).push(
              ...Array.from({ length: 1_500 }, (_, at) => ({ author: `u${at % 3}`, text: String(at) })),
            ),
        );
        await deploy(blogWith(indexed));
        await expect(read((posts) => posts.count())).rejects.toThrow("Raise the version");
        await deploy(blogWith(indexed), { version: 2, migrations: { 2: null } });
        await write((posts) => posts.add({ author: "u1", text: "new" }));
        await deploy(blogWith(indexed), { version: 2, migrations: { 2: null } });
        expect(
          await read(async (posts) => [await posts.count(), textsOf(await posts.by("author", "u1").last(2))]),
        ).toEqual([1_501, ["1498", "new"]]);
        expect(await fields()).toBeLessThan(3_020);
      },
      () => [],
    ),
  );

  test(
    "moves an array into a table in a full keyspace, and through the table's own steps",
    play(
      async ({ write, read, deploy, until }) => {
        const push = () =>
          write((posts) => void (posts as unknown as Post[]).push({ text: "x".repeat(200_000) }));
        await until("it is full", () =>
          push().then(
            () => false,
            ({ code }: KvorumError) => code === "too-large",
          ),
        );
        const migrate = (old: Post, from: number): Post => ({ ...old, author: `from ${from}` });
        await deploy(
          blogWith(() => table<Post>({ by: ["author"], migrations: { 2: migrate, 3: null } })),
          { version: 3, limits: { maxBytes: 2 ** 20 } },
        );
        expect(await read(async (posts) => (await posts.by("author", "from 1").first(1)).length)).toBe(1);
      },
      () => [],
      { limits: { maxBytes: 2 ** 20 } },
    ),
  );

  test(
    "keeps the rows of a table while a field has its name",
    play(async ({ write, read, deploy }) => {
      await write(fill(3));
      for (const version of [2, 3, 4]) {
        await deploy(blogWith(version < 4 ? () => [] : indexed), {
          version,
          migrations: { [version]: null },
        });
        await write(() => null);
      }
      expect(await read((posts) => posts.count())).toBe(3);
    }),
  );

  test(
    "migrates rows as they are read, and their index with them; a row that cannot be is reported",
    play(async ({ write, read, deploy, errors }) => {
      await write(fill(700));
      await write((posts) => posts.set("bad", {}));
      const migrate = (old: Post): void => void (old.author = old.author!.toUpperCase());
      await deploy(
        blogWith(() => table<Post>({ by: ["author"], migrations: { 2: migrate } })),
        { version: 2 },
      );
      expect(
        await write(async (posts) => [
          (await posts.get("000000000700"))!.author,
          (await posts.by("author", "U0").first(999)).length,
        ]),
      ).toEqual(["U0", 234]);
      await expect(read((posts) => posts.get("bad"))).rejects.toThrow("toUpperCase");
      expect(errors).toMatchObject([
        { message: expect.stringContaining('The row bad of posts in "blog" cannot be migrated') },
      ]);
    }),
  );

  test(
    "keeps a table unless a step drops one that the class has lost, and can rename it",
    play(async ({ write, read, deploy, fields, until }) => {
      const count = () => read((posts) => posts.count());
      await write(fill(30));
      await deploy(blogWith(indexed), { version: 2, migrations: { 2: () => ({ note: "only this" }) } });
      expect(await count()).toBe(30);
      await deploy(Scripted, {
        version: 3,
        migrations: { 3: ({ posts, ...rest }) => ({ ...rest, drafts: posts }) },
      });
      await write((_, self) => (self.note = "without the table"));
      await deploy(blogWith(indexed), {
        version: 4,
        migrations: { 4: ({ drafts, ...rest }) => ({ ...rest, posts: drafts }) },
      });
      expect(await count()).toBe(30);
      await deploy(Scripted, { version: 5, migrations: { 5: (old) => void delete old.posts } });
      await write(() => null);
      await until("the rows are gone", async () => (await fields()) < 20);
    }),
  );
});
