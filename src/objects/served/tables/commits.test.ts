/** How tables commit, and how dropped rows are removed. */
import { expect, onTestFinished, test, vi } from "vitest";
import { Caller } from "../../../client/calls/caller.ts";
import { servedContext } from "../../../entries/client.ts";
import { currentRun } from "../owner/run.ts";
import { Commits } from "../storage/commits.ts";
import { CommitQueue } from "../owner/commit-queue.ts";
import { blogWith, fill, indexed, play, type Script, scripts, sleep, textsOf } from "./scene.testkit.ts";

test("a call waits for an earlier call's writes of other keys, also behind a step of upkeep", () => {
  const answers: ((error: null) => void)[] = [];
  const store = { commit: (...args: unknown[]) => answers.push(args.at(-1) as never) };
  const queue = new CommitQueue(store as never, {
    resume: vi.fn<() => void>(),
    onCommitted: vi.fn<() => void>(),
    guard: (step: () => void) => step(),
    onFailed: vi.fn<() => void>(),
  });
  for (const writes of [[{}], []]) queue.add({ task: {}, fields: new Map(), saving: null, writes } as never);
  const before = queue.admitsCall;
  answers[0]!(null);
  expect([before, queue.admitsCall]).toEqual([false, true]);
});

test.each<[string, Script<unknown>]>([
  ["clear", (posts) => posts.clear()],
  ["erase", () => servedContext().erase()],
])("%s hides all rows at once, and removes them in the background", (_, script) =>
  play(async ({ write, read, fields, until }) => {
    await write(fill(1_200));
    const slow = read((posts) => sleep(3_000).then(() => posts.last(2)));
    await sleep(100);
    await write(script);
    expect(
      await write(async (posts) => [await posts.count(), await posts.by("author", "u1").first(9)]),
    ).toEqual([0, []]);
    await until("the rows are gone", async () => (await fields()) < 10);
    expect(textsOf(await slow)).toEqual(["1198", "1199"]);
  })(),
);

test(
  "a hash that is mostly garbage is written anew in one commit, with all else that it holds",
  play(async ({ write, read, deploy, fields, until }) => {
    await write(fill(1_200));
    const commits = vi.spyOn(Commits.prototype, "commit");
    onTestFinished(() => commits.mockRestore());
    await write((posts, self) => (posts.clear(), (self.note = "kept")));
    for (let round = 0; round < 20; round++) await write(fill(1));
    await until("the rows are gone", async () => (await fields()) < 60);
    expect(Math.max(...commits.mock.calls.map(([, change]) => change.fields.size))).toBeLessThan(60);
    await deploy(blogWith(indexed));
    const found = await read(async (posts, self) => [
      self.note,
      (await posts.by("author", "u0").first(99)).length,
    ]);
    expect(found).toEqual(["kept", 20]);
  }),
);

test(
  "the next server goes on removing a cleared table, although no call comes",
  play(async ({ write, deploy, fields, until }) => {
    await write(fill(1_200));
    await write((posts, self) => (posts.clear(), void (self.note = "too large to rewrite".repeat(9_000))));
    await deploy(blogWith(indexed));
    expect(await fields()).toBeGreaterThan(500);
    await sleep(30_000);
    await until("the rows are gone", async () => (await fields()) < 10);
  }),
);

test(
  "the removal of cleared tables keeps up with calls that each clear one",
  play(async ({ write, read, fields, until }) => {
    let most = 0;
    for (let round = 0; round < 40; round++)
      await write((posts, self) => {
        most = Math.max(most, currentRun()!.tableDraft!.revision.stored.garbage.length);
        posts.clear();
        fill(2)(posts, self);
      });
    expect(most).toBeLessThan(30);
    await until("the old rows are gone", async () => (await fields()) < 12);
    expect(textsOf(await read((posts) => posts.sortedBy("author").first(9)))).toEqual(["0", "1"]);
  }),
);

test(
  "an object with large tables shares neither a write nor a session, in which it would hold up others while it moves",
  play(async ({ db, write }) => {
    const others = ["a", "b"].map((name) => db.blogs.get(name).call);
    const all = () =>
      Promise.all([write(fill(1)), ...others.map((call) => call.write(scripts.push(fill(1)) - 1))]);
    await write(fill(6, () => ({ text: "x".repeat(200_000) })));
    await all();
    const writes = vi.spyOn(Caller.prototype, "write");
    onTestFinished(() => writes.mockRestore());
    await all();
    const commits = writes.mock.calls.flatMap(([target, operation, , options]) =>
      operation.kind === "transaction" && "keys" in target ? [[target.keys.length, options?.delivery]] : [],
    );
    expect(commits).toEqual([
      [1, "at-most-once"],
      [2, undefined],
    ]);
    await db.blogs.get("blog", { idempotencyKey: "once" }).call.write(scripts.push(fill(1)) - 1);
    expect(writes.mock.lastCall![3]?.delivery).toBe("at-most-once");
  }),
);
