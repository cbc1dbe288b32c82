/** Objects and rows that pass through the steps of `migrations`. */
import { expect, test } from "vitest";
import {
  replicated,
  served,
  servedContext,
  type ServedOptions,
  table,
  type TableOptions,
} from "../../../entries/client.ts";
import { simulate } from "../../../entries/testing.ts";
import { blogWith, fill, indexed, play, type Post, Scripted, scripts, sleep } from "./scene.testkit.ts";

type Steps = NonNullable<ServedOptions<object>["migrations"]>;

const blogOf = (options: TableOptions<Post>) => blogWith(() => table(options));
/** These steps record the version that they were given. */
const note = (old: { note: string }, from: number): void => void (old.note += from);
const text = (old: Post, from: number): Post => ({ ...old, text: `${old.text}${from}` });
const both = async (posts: Scripted["posts"], self: { note: string }): Promise<unknown[]> => [
  self.note,
  (await posts.first(1))[0]?.value.text,
];

test.each<[string, object, object?]>([
  ["Blog lacks step 3", { version: 3, migrations: { 2: note } }],
  ["Blog lacks step 3", { version: 4, migrations: { 2: note, 4: note } }],
  ["Give the class version: 2", { migrations: { 2: note } }],
  ['from 2 on, not "1"', { version: 2, migrations: { 1: note } }],
  ["an object with a step for each version", { version: 2, migrations: [note] }],
  ["Step 2 of migrations is a function", { version: 2, migrations: { 2: undefined } }],
  ["migrate was removed", { version: 3, migrate: note, migrations: { 3: note } }],
  ["migrate was removed", { version: 2 }, { migrate: text }],
  ["The table posts has step 2", {}, { migrations: { 2: text } }],
  ["The table posts lacks step 3", { version: 3 }, { migrations: { 2: text } }],
  [
    "The table posts lacks step 2",
    { version: 3, migrations: { 2: note, 3: null } },
    { migrations: { 3: text } },
  ],
])("a declaration is refused: %s", (problem, options, ofTable = {}) => {
  expect(() => served(blogOf(ofTable), options)).toThrow(problem);
});

test(
  "fields and rows pass once through the steps that they lack",
  play(async ({ write, deploy, errors }) => {
    await write(fill(1));
    await deploy(blogOf({ migrations: { 2: text } }), { version: 2, migrations: { 2: note } });
    expect(await write(both)).toEqual(["1", "01"]);
    await deploy(blogOf({ migrations: { 2: text, 3: null, 4: text, 5: text } }), {
      version: 5,
      migrations: { 2: note, 3: note, 4: null, 5: note },
    });
    expect(await write(both)).toEqual(["124", "0134"]);
    await sleep(1_000);
    await deploy(blogOf({ migrations: {} }), { version: 5, migrations: {} });
    expect([await write(both), errors]).toEqual([["124", "0134"], []]);
  }),
);

test.each<[RegExp, Steps | null, Steps]>([
  [/object "blog" has version 1.* lack step 2\. Add/, { 3: note }, { 3: text }],
  [/object "blog" has version 1.* lack steps 2 to 3/, {}, {}],
  [/table posts of "blog" has version 1.* lack step 2/, null, { 3: text }],
  [/Step 2 .* single value/, { 2: (old) => (old.options = { a: 1 }), 3: null }, { 2: text, 3: text }],
  [
    /Step 3 .* NaN in cents.* a default/,
    { 2: null, 3: ({ rate }) => ({ cents: rate * 100 }) },
    { 2: text, 3: text },
  ],
  [/leave note undefined/, { 2: null, 3: ({ memo }) => ({ note: memo }) }, { 2: text, 3: text }],
  // @ts-expect-error -- The types refuse this step too.
  [/Step 3 .* cannot await/, { 2: note, 3: () => Promise.resolve() }, { 2: text, 3: text }],
])("a refused object stays as stored, with its timer: %s", (problem, migrations, ofTable) =>
  play(async ({ write, read, deploy, until }) => {
    await write(fill(1));
    const args = [scripts.push((_, self) => (self.note += "rang")) - 1];
    await write(() => servedContext().timers.set("bell", { after: 5_000, method: "write", args }));
    // The object sleeps through this build, after which its steps are changed.
    await deploy(blogWith(indexed), { version: 3, migrations: { 2: null, 3: null } });
    await deploy(blogOf({ migrations: ofTable }), { version: 3, ...(migrations && { migrations }) });
    for (const call of [read, write]) await expect(call(both)).rejects.toThrow(problem);
    await sleep(10_000);
    await deploy(blogWith(indexed));
    await until("the timer has run", async () => (await write(both)).join() === "rang,0");
  })(),
);

test.each<[string, NonNullable<TableOptions<Post>["migrations"]>[number]]>([
  ["single value", (old) => (old.tags = [])],
  ["single value", (old) => delete old.absent],
  ["single value", (old) => (old.options ??= {})],
  ["NaN in cents", (old) => void (old.cents = [old.rate * 100])],
])("a row outlasts a faulty step: %s, %s", (problem, step) =>
  play(async ({ write, deploy }) => {
    await write(fill(1));
    await deploy(blogOf({ migrations: { 2: step } }), { version: 2 });
    await expect(write(both)).rejects.toThrow(problem);
    await sleep(1_000);
    await deploy(blogOf({ migrations: { 2: text } }), { version: 2 });
    expect(await write(both)).toEqual(["", "01"]);
  })(),
);

class Renamed extends Scripted {
  drafts = table<Post>();
  override write(script: number): unknown {
    return scripts[script]!(this.drafts, this);
  }
}
const rename = ({ posts, ...others }: { posts: unknown }): object => ({ ...others, drafts: posts });
const leaveOut = (): object => ({ note: "" });

test.each<[string, Steps, () => unknown]>([
  ["left out and then renamed", { 2: leaveOut, 3: note, 4: rename }, indexed],
  ["renamed and then left out", { 2: rename, 3: leaveOut, 4: note }, indexed],
  ["filled from an array and then left out", { 2: rename, 3: leaveOut, 4: note }, () => [{}, {}]],
])("an object that skips versions keeps a table that was %s", (_, migrations, posts) =>
  play(async ({ write, deploy }) => {
    await write(posts === indexed ? fill(2) : (_posts, self) => void (self.note = "stored"));
    await deploy(Renamed, { version: 4, migrations });
    expect(await write((drafts) => drafts.count())).toBe(2);
  }, posts)(),
);

test(
  "an array that was left out and then renamed as a table is refused until it is passed on",
  play(
    async ({ write, deploy }) => {
      await write((_, self) => void (self.note = "stored"));
      await deploy(Renamed, { version: 4, migrations: { 2: null, 3: leaveOut, 4: rename } });
      await expect(write((drafts) => drafts.count())).rejects.toThrow(/Step 4 .* needs posts/);
      await deploy(Renamed, { version: 4, migrations: { 2: null, 3: note, 4: rename } });
      expect(await write((drafts) => drafts.count())).toBe(2);
    },
    () => [{}, {}],
  ),
);

test(
  "a later step does not bring a dropped table back",
  play(async ({ write, deploy, fields, until }) => {
    await write(fill(30));
    await deploy(Scripted, { version: 3, migrations: { 2: leaveOut, 3: note } });
    expect(await write((_, self) => self.note)).toBe("2");
    await until("its rows are gone", async () => (await fields()) < 20);
  }),
);

test(
  "a step cannot change a default that an earlier step shares",
  play(async ({ write, deploy }) => {
    await write(fill(2));
    const tags: string[] = [];
    const migrations: Steps = { 2: (old) => ({ ...old, tags }), 3: (old) => void old.tags.push("new") };
    await deploy(blogOf({ migrations }), { version: 3, migrations });
    const found = await write(async (posts, self) => [
      Reflect.get(self, "tags"),
      (await posts.last(1))[0]!.value.tags,
    ]);
    expect([found, tags]).toEqual([[["new"], ["new"]], []]);
  }),
);

test("a replicated object is refused until it has all its steps", () => {
  class Pad {
    note = "";
    add(more: string): string {
      return (this.note += more);
    }
  }
  const keyspacesOf = (options = {}) => ({ pads: replicated(Pad, { shards: 1, ...options }) });
  return simulate({ keyspaces: keyspacesOf(), nodes: 1, seed: 1, faults: [] }, async ({ db, connect }) => {
    const open = async (migrations: Steps) =>
      (await connect({ keyspaces: keyspacesOf({ version: 3, migrations }) })).pads.open("pad");
    const old = await db.pads.open("pad");
    await old.call.add("a");
    await expect(open({ 3: note })).rejects.toThrow("has no step 2");
    expect(await old.call.add("b")).toBe("ab");
    await old.close();
    expect(await (await open({ 2: note, 3: note })).call.add("c")).toBe("ab12c");
    expect(await (await open({})).call.add("d")).toBe("ab12cd");
  });
});
