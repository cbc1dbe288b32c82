/** A change of a row or a stored object is stored, or throws (TB6, TB7). */
import { runInThisContext } from "node:vm";
import { describe, expect, test } from "vitest";
import { plainCopy, served, table } from "../../../entries/client.ts";
import { simulate } from "../../../entries/testing.ts";
import {
  blogWith,
  indexed,
  play,
  type Post,
  type Scene,
  type Script,
  scripts,
  sleep,
  textsOf,
} from "./scene.testkit.ts";

/** A simulation otherwise has the thorough audit. */
const PRODUCTION = { guard: false };

class Note {
  text = "";
}

const newRow = () => ({
  author: "ada",
  tags: ["a"],
  votes: new Map([["ada", { up: true }]]),
  seen: new Set(["ada"]),
  score: new Date(0),
  image: Uint8Array.of(0),
  note: new Note(),
});
type Row = ReturnType<typeof newRow>;

const CHANGES: ((row: Row) => unknown)[] = [
  (row) => (row.author = "bob"),
  (row) => Object.assign(row, { added: 1 }),
  (row) => delete (row as Partial<Row>).author,
  (row) => row.tags.push("b"),
  (row) => row.votes.clear(),
  (row) => (row.votes.get("ada")!.up = false),
  (row) => row.seen.add("bob"),
  (row) => row.score.setUTCFullYear(2000),
  (row) => row.image[0]!++,
  (row) => (row.note.text = "b"),
];
const REFUSED = /A write to .* would be lost/;

let kept: unknown;

class Triggered extends blogWith(() => table({ by: ["author"], onChange: "_onRow" })) {
  _onRow(key: string, row: unknown): void {
    if (key === "trigger") kept = row;
  }
}

const streamed = async (
  { db }: Scene,
  method: "stream" | "readStream",
  script: Script<unknown>,
): Promise<void> => {
  for await (const item of db.blogs.get("blog").call[method](scripts.push(script) - 1)) void item;
};

const withRow = (story: (scene: Scene) => Promise<void>): Promise<void> =>
  play(async (scene) => {
    await scene.deploy(Triggered, { ...PRODUCTION, classes: { Note } });
    await scene.write((posts) => posts.set("a", newRow()));
    await story(scene);
  })();

const keepRow: Script<unknown> = async (posts) => void (kept = await posts.get("a"));
const keepOriginal: Script<unknown> = (_, self) => void Object.assign(self, { field: (kept = newRow()) });

test.each<[string, (scene: Scene) => Promise<unknown>]>([
  ["a row that a method has read", ({ write }) => write(keepRow)],
  [
    "a row from an index",
    ({ write }) => write(async (posts) => void (kept = (await posts.by("author", "ada").last(1))[0]!.value)),
  ],
  ["a row that a method has stored", ({ write }) => write((posts) => posts.add((kept = newRow())))],
  ["a row that a reader has got", ({ read }) => read(keepRow)],
  [
    "a row that a trigger has got",
    ({ write }) => write((posts) => posts.set("trigger", { ...newRow(), text: String(scripts.length) })),
  ],
  ["a row of a stream", (scene) => streamed(scene, "stream", keepRow)],
  [
    "a row that was read too late",
    ({ write }) => write((posts, self) => void keepRow(posts, self)).then(() => sleep(100)),
  ],
  [
    "a row of a call that has failed",
    ({ write }) =>
      expect(write(async (posts, self) => [await keepRow(posts, self), JSON.parse("")])).rejects.toThrow(
        "JSON",
      ),
  ],
  ["an original that a method has stored", ({ write }) => write(keepOriginal)],
  ["an original that a stream has stored", (scene) => streamed(scene, "stream", keepOriginal)],
])("a later call fails if it changes any part of %s", (_, keep) =>
  withRow(async (scene) => {
    await keep(scene);
    const before = plainCopy(kept);
    for (const change of CHANGES) {
      await expect(scene.write(() => void change(kept as Row))).rejects.toThrow(REFUSED);
      await expect(scene.write(() => sleep(1).then(() => void change(kept as Row)))).rejects.toThrow(REFUSED);
    }
    expect(kept).toEqual(before);
    await scene.write((posts) => posts.set("again", kept as Post));
    await scene.write(() => CHANGES.forEach((change) => change(plainCopy(kept as Row))));
  }),
);

test("read-only code fails if it changes any part of a row", () =>
  withRow(async (scene) => {
    for (const change of CHANGES) {
      const script: Script<unknown> = async (posts) => void change((await posts.get("a")) as Row);
      await expect(scene.read(script)).rejects.toThrow(REFUSED);
      await expect(streamed(scene, "readStream", script)).rejects.toThrow(REFUSED);
    }
  }));

test("a write to a typed array of the fields that an earlier call has kept fails, and is taken back", () =>
  withRow(async ({ write }) => {
    const bytesOf = (self: object): Uint8Array => (self as { field: Row }).field.image;
    await write(keepOriginal);
    await write((_, self) => void (kept = bytesOf(self)));
    await expect(write(() => (kept as Uint8Array)[0]!++)).rejects.toThrow("this.field.image would be lost");
    expect(await write((_, self) => bytesOf(self)[0])).toBe(0);
  }));

test("the program may change its own objects that were stored, also while a method awaits", () => {
  const [settings, prices] = [{ fee: 1 }, new Map([["tea", { cents: 1 }]])];
  class Shop {
    orders = table();
    terms = settings;
    prices: typeof prices;
    constructor(list: typeof prices) {
      this.prices = list;
    }
    buy(): void {
      this.orders.add({ price: this.prices.get("tea") });
    }
    raise(): void {
      this.prices.get("tea")!.cents++;
    }
    async read(): Promise<unknown[]> {
      await sleep(100);
      return [this.terms, (await this.orders.last(1))[0]!.value];
    }
  }
  const keyspaces = { shops: served(Shop, { shards: 1 }) };
  return simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async ({ db }) => {
    const errors: unknown[] = [];
    await db.shops.serve({ dependencies: [prices], onError: (error) => errors.push(error) });
    const { call } = db.shops.get("shop");
    const refresh = (): unknown => [settings.fee++, prices.get("tea")!.cents++];
    await call.buy();
    refresh();
    const [read] = await Promise.all([call.read(), sleep(50).then(refresh)]);
    await call.raise();
    expect(read).toEqual([{ fee: 1 }, { price: { cents: 1 } }]);
    expect([settings, prices.get("tea")]).toEqual([{ fee: 3 }, { cents: 4 }]);
    // A forgotten await looks the same, so only the dependency goes unreported.
    expect(errors.map(String)).toEqual([
      expect.stringContaining("this.terms was changed after its call had ended"),
    ]);
  });
});

test("a write that is not in strict mode is stored or refused like any other", () =>
  play(async ({ write, read }) => {
    const put = runInThisContext("(function (row, text) { row.text = text; })") as (
      row: Post,
      text: string,
    ) => void;
    const cached: Post = {};
    for (const text of "ab") await write((posts) => (put(cached, text), posts.set("a", cached)));
    await expect(write(() => put(cached, "c"))).rejects.toThrow(REFUSED);
    await expect(write((posts) => (put(cached, "c"), posts.add(cached)))).rejects.toThrow(REFUSED);
    await expect(read(async (posts) => put((await posts.get("a"))!, "c"))).rejects.toThrow(REFUSED);
    expect(textsOf(await read((posts) => posts.first(9)))).toEqual(["b"]);
  })());

test("a call may change an original whose copy it replaces", () =>
  play(async ({ write }) => {
    const cached = { count: 0 };
    for (const count of [1, 2])
      await write((_, self) => void Object.assign(self, { field: Object.assign(cached, { count }) }));
    expect(await write((_, self) => Reflect.get(self, "field"))).toEqual({ count: 2 });
  })());

test("a change to one of thousands of cached rows fails", () =>
  play(async ({ write }) => {
    const cached = Array.from({ length: 5_000 }, (): Post => ({ tags: [] }));
    await write((posts) => cached.forEach((post) => posts.add(post)));
    await expect(write(() => cached[7]!.tags!.push("lost"))).rejects.toThrow('"000000000008" of posts');
  }, table)());

test("a change to a row that no call has made is reported", () =>
  play(async ({ write, errors }) => {
    await write((posts) => posts.set("a", {}));
    await write(keepRow);
    (kept as Post).text = "lost";
    await write(() => undefined);
    expect(errors).toMatchObject([{ message: expect.stringContaining('"a" of posts was changed') }]);
  })());

test("what has left the fields is a row like any other", () =>
  play(async ({ write, read }) => {
    await write((_, self) => void Object.assign(self, { queue: [{}] }));
    await write((posts, self) => {
      const job = (Reflect.get(self, "queue") as Post[]).shift()!;
      job.text = posts.add(job);
    });
    expect(textsOf(await read((posts) => posts.first(9)))).toEqual(["000000000001"]);
  })());

describe("an object under two keys", () => {
  const deposit: Script<Post> = (posts) => {
    const post = { text: "old" };
    posts.set("a", post);
    post.text = "new";
    posts.set("b", post);
    return post;
  };

  test.each<[string, Script<unknown>]>([
    ["changed between its stores", deposit],
    [
      "refilled for each row",
      (posts) => [..."ab"].reduce((post, text) => (posts.add(Object.assign(post, { text })), post), {}),
    ],
    [
      "added from another row, and then changed",
      (posts) => {
        const tags: string[] = [];
        posts.set("a", { tags });
        posts.add({ tags });
        tags.push("new");
      },
    ],
  ])("fails the call if it is %s", (_, script) =>
    play(async ({ write, read }) => {
      await expect(write(script)).rejects.toThrow("store plainCopy(row)");
      expect(await read((posts) => posts.count())).toBe(0);
    })(),
  );

  test.each<[string, Script<unknown>, string[]]>([
    ["its first row is set again", (posts, self) => posts.set("a", deposit(posts, self)), ["new", "new"]],
    ["its first row is deleted", (posts, self) => (deposit(posts, self), posts.delete("a")), ["new"]],
    [
      "it was read first",
      async (posts) => {
        posts.set("a", Object.freeze({ text: "old" }));
        const post = Object.assign((await posts.get("a"))!, { text: "new" });
        posts.set("b", post);
        post.text += "er";
      },
      ["newer", "newer"],
    ],
    [
      "only what the rows do not share changes",
      (posts) => {
        const post: Post = { text: "a", tags: [] };
        const reply = { ...post };
        for (const each of [post, reply]) posts.add(each);
        Object.assign(reply, { text: "b", tags: [] });
        post.tags!.push("new");
      },
      ["a", "b"],
    ],
  ])("is stored as in a map if %s", (_, script, texts) =>
    play(async ({ write, read }) => {
      await write(script);
      expect(textsOf(await read((posts) => posts.first(9)))).toEqual(texts);
    }, indexed)(),
  );
});

test("the option copy is refused, since ignoring it would change rows", () =>
  expect(() => table({ copy: true } as never)).toThrow("plainCopy(row)"));
