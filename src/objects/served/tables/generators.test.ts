/** The rows of generators. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { KvorumError } from "../../../core/errors.ts";
import { servedContext, table } from "../../../entries/client.ts";
import { currentRun } from "../owner/run.ts";
import { Commits } from "../storage/commits.ts";
import {
  blogWith,
  fill,
  indexed,
  play,
  type Post,
  type Scene,
  type Script,
  scripts,
  sleep,
  textsOf,
} from "./scene.testkit.ts";

describe("a generator", () => {
  const first = async (
    { blogs }: Scene["db"],
    script: Script<unknown>,
    method: "stream" | "readStream" = "stream",
  ): Promise<unknown> =>
    (
      await blogs
        .get("blog")
        .call[method](scripts.push(script) - 1)
        .next()
    ).value;

  test(
    "reads while a method waits for its step, and loses no count beside generators that never yield",
    play(async ({ db, write, read }) => {
      const count: Script<unknown> = async (posts) => {
        for (let round = 0; round < 10; round++) {
          posts.set("replaced", { score: Number((await posts.get("replaced"))?.score ?? 0) + 1 });
          const row = (await posts.get("held"))!;
          await sleep(round);
          row.score = Number(row.score) + 1;
        }
      };
      await write((posts) => posts.set("held", { score: 0 }));
      await Promise.all([first(db, count), first(db, count), sleep(30).then(() => write(count))]);
      expect((await read((posts) => posts.first(2))).map(({ value }) => value.score)).toEqual([30, 30]);
    }),
  );

  test(
    "reads the latest row, however often another replaces it, and fails rather than undo that",
    play(async ({ db }) => {
      let isOver = false;
      const writer = first(db, async (posts, self) => {
        await posts.get("hot");
        for (let at = 0; ; await sleep(1)) {
          if (isOver || at === 1_000) return;
          posts.set("hot", { text: (self.note = String(at++)) });
        }
      });
      await sleep(100);
      const areEqual: boolean[] = [];
      const slow = first(db, async (posts, self) => {
        for (let round = 0; round < 9; round++) areEqual.push((await posts.get("hot"))!.text === self.note);
        for (let round = 0; round < 9; round++) await posts.get("other");
        posts.set("hot", {});
      });
      await expect(slow).rejects.toThrow('has replaced the row "hot"');
      isOver = true;
      await writer;
      expect(new Set(areEqual)).toEqual(new Set([true]));
    }),
  );

  test(
    "lets go of the rows of a long scan, and says so if it changes one",
    play(async ({ db, write }) => {
      await write(fill(1_600, () => ({ score: new Date(0) })));
      const scan = first(db, async (posts) => {
        let page = await posts.first(200);
        const { score } = page[0]!.value;
        while (page.length > 0) page = await posts.first(200, { after: page.at(-1)!.key });
        (score as Date).setTime(1);
      });
      await expect(scan).rejects.toThrow("would be lost");
    }),
  );

  test.each<[string, (own: Post, read: Post) => unknown]>([
    ['"own" of posts would be lost', (own) => (own.text = "late")],
    ['"bytes" of posts would be lost', (_, { image }) => image!.fill(1)],
  ])("fails if it changes its own objects or bytes after it has let them go: %s", (message, change) =>
    play(async ({ db, write }) => {
      await write((posts) => posts.set("bytes", { image: Uint8Array.of(0) }));
      const changing = first(db, async (posts, self) => {
        const [own, read] = [{}, (await posts.get("bytes"))!];
        posts.set("own", own);
        fill(1_100, () => ({}))(posts, self);
        await sleep(100);
        change(own, read);
      });
      await expect(changing).rejects.toThrow(message);
    }, table)(),
  );

  test(
    "goes on changing a row that a method has put into a field and into another row",
    play(async ({ write, read }) => {
      const work = scripts.push(async (posts) => {
        const tags: string[] = [];
        posts.set("reply", { tags });
        await sleep(500);
        tags.push("late");
      });
      await write(() => void servedContext().start("stream", work - 1));
      await sleep(200);
      await write(async (posts, self) => {
        const reply = (await posts.get("reply"))!;
        posts.add({ ...Object.assign(self, { reply }).reply });
      });
      await sleep(1_000);
      expect((await read((posts) => posts.first(9))).map(({ value }) => value.tags)).toEqual([[], ["late"]]);
    }),
  );

  test(
    "that sets new keys without yielding lets calls run",
    play(async ({ db, write, read }) => {
      let count = 0;
      const setting = first(db, async (posts) => {
        for (; count < 400; await sleep(1)) posts.set(`key ${count++ % 300}`, {});
      });
      await sleep(100);
      await write(fill(1));
      expect(count).toBeLessThan(300);
      await setting;
      expect(await read((posts) => posts.count())).toBe(301);
    }),
  );

  test(
    "that only reads waits for a new index, and keeps a bounded amount of later changes",
    play(
      async ({ db, write, deploy }) => {
        await write(fill(600));
        await deploy(blogWith(indexed));
        expect(
          await first(db, (posts) => posts.by("author", "u1").last(1).then(textsOf), "readStream"),
        ).toEqual(["598"]);
        const late = first(db, (posts) => sleep(2_000).then(() => posts.count()), "readStream");
        await sleep(500);
        await write(fill(1));
        await write(() => {
          const { onGrowth, latest } = currentRun()!.tableDraft!.tables.revisions;
          for (const listener of onGrowth) listener(latest, 2 ** 26);
        });
        await expect(late).rejects.toThrow("64 MiB");
      },
      () => table(),
    ),
  );

  test(
    "that only reads shows no row whose commit is then refused",
    play(async ({ db, write }) => {
      let resolve!: () => void;
      const written = new Promise<void>((done) => (resolve = done));
      const seen: unknown[] = [];
      const script: Script<unknown> = (posts) => written.then(async () => seen.push(await posts.count()));
      const item = db.blogs
        .get("blog")
        .call.readStream(scripts.push(script) - 1)
        .next()
        .catch(() => null);
      await sleep(500);
      const refusal = new KvorumError("too-large");
      const commit = vi.spyOn(Commits.prototype, "commit");
      onTestFinished(() => commit.mockRestore());
      commit.mockImplementationOnce((_hash, _change, done) => void setTimeout(done, 100, refusal));
      await expect(write((posts) => (posts.add({}), resolve()))).rejects.toThrow(refusal.message);
      await item;
      expect(seen).not.toContain(1);
    }),
  );
});
