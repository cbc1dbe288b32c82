/** What calls read and write. The simulator's workload `object-tables` compares that with a model under faults. */
import * as fc from "fast-check";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import {
  replicated,
  served,
  servedContext,
  table,
  type Table,
  type TableEntry,
} from "../../../entries/client.ts";
import { currentRun } from "../owner/run.ts";
import { compare } from "./order.ts";
import type { TableReads } from "./reads.ts";
import { Revisions } from "./revisions.ts";
import {
  blogWith,
  fill,
  indexed,
  play,
  type Post,
  type Script,
  scripts,
  sleep,
  textsOf,
} from "./scene.testkit.ts";

describe("rows", () => {
  test(
    "are read in ranges from either end, always in ascending order, also by the next owner",
    play(async ({ write, read, deploy }) => {
      const keys = await write((posts) => [..."abcde"].map((text) => posts.add({ text })));
      await deploy(blogWith(indexed));
      const found = await read(async (posts) => [
        await posts.first(2),
        await posts.last(2),
        await posts.last(2, { before: keys[3] }),
        await posts.first(9, { after: keys[0], to: keys[2] }),
        await posts.first(9, { from: keys[3], before: keys[1] }),
        await posts.last(0),
      ]);
      expect(found.map((entries) => textsOf(entries).join(""))).toEqual(["ab", "de", "bc", "bc", "", ""]);
      expect(
        await read(async (posts) => [await posts.count(), await posts.get(keys[1]!), await posts.get("x")]),
      ).toEqual([5, { text: "b" }, undefined]);
    }),
  );

  test(
    "keep the order of their keys' code points, whether they are stored or not",
    play(async ({ write }) => {
      const keys = ["", "\0", "a", "a\0", "a:b", "é", "\uFFFD", "😀"];
      const listed = async (posts: Table<Post>): Promise<string[]> =>
        (await posts.first(9)).map(({ key }) => key);
      const own = await write((posts) => {
        for (const key of keys.toReversed()) posts.set(key, {});
        return listed(posts);
      });
      expect([own, await write(listed)]).toEqual([keys, keys]);
    }),
  );

  test(
    "are not written by a call that throws, and `add` does not replace a row that was copied in",
    play(async ({ write, read }) => {
      const key = await write((posts) => posts.add({ text: "kept" }));
      const failing = write(async (posts) => {
        posts.clear();
        posts.add({ text: "lost" });
        throw new Error(`saw ${textsOf(await posts.first(9)).join()}`);
      });
      await expect(failing).rejects.toThrow("saw lost");
      await write((posts) => posts.set(key.replace(/1$/, "2"), { text: "copied" }));
      await write((posts) => posts.add({ text: "new" }));
      expect(textsOf(await read((posts) => posts.first(9)))).toEqual(["kept", "copied", "new"]);
    }),
  );

  test(
    "that a method has read are stored if it changes them",
    play(async ({ db, write, read }) => {
      const key = await write((posts) => posts.add({ author: "ada", tags: [] }));
      const moved = await write(async (posts) => {
        (await posts.get(key))!.author = "bob";
        (await posts.last(1))[0]!.value.tags!.push("new");
        return (await posts.by("author", "bob").first(9)).length;
      });
      expect([moved, await read((posts) => posts.by("tags", "new").first(9))]).toEqual([
        1,
        [{ key, value: { author: "bob", tags: ["new"] } }],
      ]);
      const stream = (script: Script<unknown>) =>
        db.blogs
          .get("blog")
          .call.stream(scripts.push(script) - 1)
          .next();
      const own = await stream(async (posts) => (posts.add({ text: "own" }), textsOf(await posts.last(1))));
      expect(own.value).toEqual(["own"]);
    }),
  );

  test(
    "are seen by a read-only method as they were when it began",
    play(async ({ write, read }) => {
      await write(fill(3));
      const slow = read(async (posts, self) => {
        await sleep(2_000);
        return [
          self.note,
          textsOf(await posts.first(9)),
          textsOf(await posts.by("author", "u1").first(9)),
          await posts.count(),
        ];
      });
      await sleep(500);
      await write(async (posts, self) => {
        const [first, second] = await posts.first(2);
        self.note = "changed";
        posts.delete(first!.key);
        second!.value.author = "u2";
        fill(2)(posts, self);
      });
      expect(await slow).toEqual(["", ["0", "1", "2"], ["1"], 3]);
    }),
  );
});

describe("a call", () => {
  test(
    "finds its own rows once, also with a repeated tag or after changing one back",
    play(async ({ write }) => {
      const key = await write((posts) => posts.add({ author: "ada", score: new Date(1) }));
      const found = await write(async (posts) => {
        const row = (await posts.get(key))!;
        posts.add({ tags: ["twice", "twice"] });
        posts.set(key, Object.assign(row, { author: "bob" }));
        row.author = "ada";
        const byAuthor = await posts.by("author", "ada").first(9);
        (row.score as Date).setTime(2);
        return [
          await posts.by("tags", "twice").first(9),
          byAuthor,
          await posts.by("score", new Date(2)).first(9),
        ];
      });
      expect(found.map(({ length }) => length)).toEqual([1, 1, 1]);
    }),
  );

  test(
    "does not bring back a row that it was reading when it cleared the table",
    play(async ({ write, read }) => {
      await write(fill(1));
      await write(async (posts) => {
        const reading = posts.first(1);
        posts.clear();
        (await reading)[0]!.value.text = "changed";
      });
      expect(await read((posts) => posts.count())).toBe(0);
    }),
  );

  test(
    "that only removes rows creates no object, and no key keeps `add` from counting on",
    play(async ({ db, write }) => {
      await write((posts) => (posts.clear(), posts.delete("099999999999")));
      expect(await db.blogs.exists("blog")).toBe(false);
      const keys = await write((posts) => [posts.add({}), posts.set("099999999999", {}), posts.add({})]);
      expect([...keys, await write((posts) => posts.add({}))]).toEqual([
        "000000000001",
        undefined,
        "100000000000",
        "100000000001",
      ]);
    }),
  );

  test(
    "that adds a row after erase() is reported",
    play(async ({ write, errors }) => {
      await write((posts) => (servedContext().erase(), posts.add({})));
      expect(errors).toMatchObject([{ message: expect.stringContaining("write() writes after erase()") }]);
    }),
  );

  test(
    "that reads between its writes fetches each row about once",
    play(async ({ write }) => {
      await write(fill(60));
      const [pages, texts] = [vi.spyOn(Revisions.prototype, "page"), vi.spyOn(Revisions.prototype, "texts")];
      onTestFinished(() => void vi.restoreAllMocks());
      const taken = await write(async (posts) => {
        const all: unknown[] = [];
        while ((await posts.count()) > 0) {
          const [{ key, value }] = (await posts.first(1)) as [TableEntry<Post>];
          posts.delete(key);
          if (all.push(value.text) === 30) posts.set("0", { text: "own" });
        }
        return all;
      });
      expect(taken).toEqual(Array.from({ length: 60 }, (_, at) => String(at)).toSpliced(30, 0, "own"));
      expect(pages.mock.calls.reduce((sum, [, , limit]) => sum + limit, 0)).toBeLessThan(4 * 60);
      expect(texts.mock.calls.flatMap(([, fields]) => fields).length).toBeLessThan(3 * 60);
    }),
  );
});

test(
  "an index lists rows by value, sorts values, and pages through equal ones",
  play(async ({ write, read }) => {
    const scores = [-Infinity, -2.5, -0, 0, 0, 1e-9, 3, 20];
    const long = "x".repeat(2_000);
    await write((posts) => {
      for (const score of scores.toReversed()) posts.add({ score });
      for (const author of ["a", "a\0b", "a\x01", null, `${long}1`, `${long}2`, "\uD800"])
        posts.add({ author, text: JSON.stringify(author) });
    });
    const paged = await read(async (posts) => {
      const all: TableEntry<Post>[] = [];
      for (
        let page = await posts.sortedBy("score").first(1);
        page.length > 0;
        page = await posts.sortedBy("score").first(1, { after: page[0] })
      )
        all.push(...page);
      return [all, await posts.sortedBy("score").last(9, { after: 0, to: 3 })].map((rows) =>
        rows.map(({ value }) => Number(value.score) + 0),
      );
    });
    expect(paged).toEqual([scores.map((score) => score + 0), [1e-9, 3]]);
    for (const author of ["a", "a\0b", null, `${long}2`, "\uD800"])
      expect(textsOf(await read((posts) => posts.by("author", author).first(9)))).toEqual([
        JSON.stringify(author),
      ]);
  }),
);

test(
  "an index sorts and counts strings that differ only after what it stores of them",
  play(async ({ write, read }) => {
    const starts = ["a".repeat(127), "a".repeat(128), "\0\x03".repeat(70), "b"];
    const text = fc
      .tuple(fc.constantFrom(...starts), fc.string({ unit: fc.constantFrom(..."\0ab😀"), maxLength: 2 }))
      .map((parts) => parts.join(""));
    const texts = await fc.sample(text, { seed: 1, numRuns: 60 });
    const ranges = await fc.sample(
      fc.dictionary(fc.constantFrom("from", "to", "after", "before"), text, { maxKeys: 2 }),
      { seed: 1, numRuns: 25 },
    );
    const rows = new Map<string, string[]>();
    const store = (posts: Table<Post>, from: number, to: number): void => {
      for (let at = from; at < to; at += 2) {
        rows.set(String(at % 44), texts.slice(at, at + 2));
        posts.set(String(at % 44), { tags: texts.slice(at, at + 2) });
      }
    };
    const check: Script<unknown> = async (posts) => {
      const sorted = posts.sortedBy("tags");
      const all = [...rows]
        .flatMap(([key, tags]) => [...new Set(tags)].map((tag) => ({ key, tag })))
        .sort((one, other) => compare(one.tag, other.tag) || compare(one.key, other.key));
      for (const range of [{}, ...ranges] as Record<string, string>[]) {
        const orders = { from: [0, 1], to: [-1, 0], after: [1], before: [-1] } as Record<string, number[]>;
        const keys = all
          .filter(({ tag }) =>
            Object.entries(range).every(([name, bound]) =>
              orders[name]!.includes(Math.sign(compare(tag, bound))),
            ),
          )
          .map(({ key }) => key);
        const lists = [
          await sorted.first(99, range),
          await sorted.first(3, range),
          await sorted.last(3, range),
        ];
        expect([
          ...lists.map((list) => list.map(({ key }) => key)),
          await sorted.count(range),
          await sorted.count(range, 2),
        ]).toEqual([keys, keys.slice(0, 3), keys.slice(-3), keys.length, Math.min(2, keys.length)]);
      }
    };
    await write((posts) => store(posts, 0, 40));
    await write((posts, self) => (store(posts, 40, 60), check(posts, self)));
    await read(check);
  }),
);

test(
  "what a run has read is stale only after a change that touches it",
  play(async ({ write, read }) => {
    await write(fill(9));
    const readsOf = async (script: Script<unknown>): Promise<TableReads> => {
      let reads!: TableReads;
      await read((posts, self) => ((reads = currentRun()!.tableDraft!.pinned!.reads!), script(posts, self)));
      return reads;
    };
    const all = [
      await readsOf((posts) => posts.first(3)),
      await readsOf((posts) => posts.last(3)),
      await readsOf((posts) => posts.by("author", "u1").last(1)),
      await readsOf((posts) => posts.get("later")),
    ];
    const staleAfter = async (script: Script<unknown>): Promise<boolean[]> => (
      await write(script),
      all.map((reads) => reads.isStale())
    );
    expect(await staleAfter((posts) => posts.delete("000000000005"))).toEqual([false, false, false, false]);
    expect(await staleAfter((posts) => posts.add({ author: "u0" }))).toEqual([false, true, false, false]);
    expect(await staleAfter((posts) => posts.delete("000000000008"))).toEqual([false, true, true, false]);
    expect(await staleAfter((posts) => posts.set("later", {}))).toEqual([false, true, true, true]);
    expect(await staleAfter((posts) => posts.clear())).toEqual([true, true, true, true]);
    const long = "x".repeat(200);
    await write((posts) => [..."adg"].map((end) => posts.set(end, { author: long + end })));
    for (const end of "cb") {
      all.splice(
        0,
        4,
        await readsOf((posts) => posts.sortedBy("author").first(2)),
        await readsOf((posts) => posts.sortedBy("author").count({ to: `${long}b` })),
      );
      expect(await staleAfter((posts) => posts.set("g", { author: long + end }))).toEqual([true, true]);
    }
  }),
);

describe("what cannot work is refused, and changes nothing", () => {
  test.each<[string, Script<unknown>, string]>([
    ["a large row", (posts) => posts.add({ text: "x".repeat(300_000) }), "the limit of a row is 262144"],
    ["many rows", fill(10_001, () => ({})), "can write 10,000 rows"],
    ["many bytes", fill(50, () => ({ text: "x".repeat(200_000) })), "8 MiB"],
    ["a number as key", (posts) => posts.set(7 as never, {}), "pad them"],
    ["a long key", (posts) => posts.delete("é".repeat(300)), "at most 512 bytes"],
    ["an unknown index", (posts) => posts.by("text", "").first(1), 'table({ by: ["text"] })'],
    ["a misspelt bound", (posts) => posts.last(1, { befor: "a" } as never), "did you mean before"],
    ["no count", (posts) => posts.last(undefined as never), "posts.last(50)"],
    ["a new table", (_, self) => void Object.assign(self, { posts: table() }), "use clear()"],
    [
      "a property of a map",
      (posts) => posts.add({ tags: Object.assign(new Map(), { a: 1 }) as never }),
      "Use its methods",
    ],
    ["a table as result", (posts) => posts, "Read its rows"],
    [
      "a row that a method has spoilt",
      async (posts) => void ((await posts.first(1))[0]!.value.text = sleep as never),
      "function",
    ],
  ])("%s", (_, script, message) =>
    play(async ({ write, read }) => {
      await write(fill(1));
      await expect(
        write((posts, self) => (posts.set("other", {}), (self.note = "changed"), script(posts, self))),
      ).rejects.toThrow(message);
      expect(await read(async (posts, self) => [await posts.count(), self.note])).toEqual([1, ""]);
    })(),
  );

  test(
    "reading too much, and a write of a read-only method",
    play(async ({ write, read }) => {
      for (const _ of [1, 2]) await write(fill(25, () => ({ text: "x".repeat(200_000) })));
      await expect(read(async (posts) => (await posts.last(50)).length)).rejects.toThrow(
        "can read 10,000 rows, and 8 MiB",
      );
      await expect(read(fill(1))).rejects.toThrow("read-only method cannot use posts.add");
    }),
  );

  test(
    "rows beyond the size limit of the keyspace, while deleting goes on",
    play(
      async ({ write, until }) => {
        const add = () =>
          write(fill(1, () => ({ text: "x".repeat(200_000) }))).catch(({ code }: { code: string }) => code);
        await until("it is full", async () => (await add()) === "too-large");
        expect(await write((posts) => (posts.clear(), posts.count()))).toBe(0);
        await until("it has room", async () => (await add()) === undefined);
      },
      indexed,
      { limits: { maxBytes: 2 ** 20 } },
    ),
  );

  test("a table in a replicated class, in another field, or in use by the constructor", () => {
    expect(() =>
      replicated(
        class {
          posts = table();
        },
      ),
    ).toThrow("a field of a served class");
    expect(() => served(blogWith(() => [table()]))).toThrow("nested");
    expect(() => served(blogWith(() => table().add(1)))).toThrow("not in the constructor");
  });
});

test(
  "onError hears once of each indexed field whose value no index can list",
  play(async ({ write, deploy, errors }) => {
    class Scored {
      get score(): number {
        return 1;
      }
    }
    await deploy(blogWith(indexed), { classes: { Scored } });
    const rows = [{}, { tags: ["a"] }, new Scored(), new Scored(), { author: { id: 1 } as never }];
    await write((posts) => rows.map((row) => posts.add(row)));
    expect(errors.map(String)).toEqual([
      expect.stringContaining("not listed by score"),
      expect.stringContaining("not listed by author"),
    ]);
  }),
);
