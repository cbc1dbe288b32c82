/** Calls, reads and snapshots of replicated objects. */
import { expect, test } from "vitest";
import { z } from "zod";
import { encodeEntry, type Entry, NO_REPORT } from "../../api/objects/entry.ts";
import { MethodError, replicated } from "../../entries/client.ts";
import { LATEST, LOG, type Scene, SNAPSHOT, Tape, told } from "./scene.testkit.ts";

const TAPES = replicated(Tape);
const OFTEN = replicated(Tape, { snapshotEvery: 5 });

async function appendForeign(scene: Scene, value: string | Partial<Entry>): Promise<void> {
  const entry = {
    kind: "calls",
    version: 1,
    writer: "x",
    sequence: 1,
    report: NO_REPORT,
    calls: [],
  } as const;
  const bytes = typeof value === "string" ? value : encodeEntry({ ...entry, ...value });
  await scene.command(".xadd-after", LOG, LATEST, (await scene.entries()).at(-1)!.id, bytes);
}

test("calls of one turn share an entry, keep their order, and are pushed to other copies", () =>
  told(async (scene) => {
    const [ann, bob] = [await scene.process(TAPES), await scene.process(TAPES)];
    await ann.copy.call.add("first");
    await scene.sleep(100);
    const seen: number[] = [];
    const unsubscribe = bob.copy.subscribe(({ items }) => seen.push(items.length));
    let requests = 0;
    const send = bob.transport.send.bind(bob.transport);
    bob.transport.send = (...request) => (requests++, send(...request));

    const { call } = ann.copy;
    const outcomes = await Promise.allSettled([
      call.add("a"),
      call.addAndFail("b"),
      call.add("c"),
      call.stamp(),
    ]);
    expect(outcomes.slice(0, 3)).toMatchObject([
      { value: 2 },
      { reason: { name: "RangeError" } },
      { value: 3 },
    ]);
    expect((outcomes[1] as PromiseRejectedResult).reason).toBeInstanceOf(MethodError);
    const entries = await scene.entries();
    expect(entries.filter(({ value }) => value.includes('"calls"'))).toHaveLength(2);
    expect(ann.copy.state.items).toEqual(["first", "a", "c", expect.stringMatching(/ 0\.\d+$/)]);
    expect(Number.parseInt(ann.copy.state.items[3]!)).toBe(Number.parseInt(entries[1]!.id));
    await scene.sleep(100);
    expect([bob.copy.state.items, seen, requests]).toEqual([ann.copy.state.items, [4], 0]);

    unsubscribe();
    await call.add("x".repeat(100_000));
    await scene.sleep(100);
    expect([bob.copy.state.items.length, seen]).toEqual([5, [4]]);
  }));

test("sync reads a call that no watch has pushed", () =>
  told(async (scene) => {
    const [ann, bob] = [await scene.process(TAPES), await scene.open({ keyspaces: { tapes: TAPES } })];
    bob.transport.watch = () => ({ pause() {}, resume() {}, close() {} });
    const copy = await bob.db.tapes.open("a");
    await scene.sleep(100);
    await ann.copy.call.add("a");
    expect(copy.state.items).toEqual([]);
    expect((await copy.sync()).items).toEqual(["a"]);
  }));

test("an optimistic call shows at once, is rebased, and is taken back if it fails", () =>
  told(async (scene) => {
    const [ann, bob] = [await scene.process(TAPES), await scene.process(TAPES)];
    await scene.sleep(100);
    const send = ann.transport.send.bind(ann.transport);
    ann.transport.send = (...request) => void scene.sleep(200).then(() => send(...request));
    const seen: string[] = [];
    ann.copy.subscribe(({ items }) => seen.push(items.join("")));
    const place = ann.copy.optimistic.add("a");
    expect(ann.copy.state.items).toEqual(["a"]);
    await bob.copy.call.add("b");
    expect(await place).toBe(2);
    expect([...new Set(seen)]).toEqual(["a", "ba"]);

    ann.transport.cutOff();
    const lost = ann.copy
      .with({ timeout: 8000 })
      .optimistic.add("c")
      .catch(() => "failed");
    expect(ann.copy.state.items).toEqual(["b", "a", "c"]);
    expect([await lost, ann.copy.state.items, seen.at(-1)]).toEqual(["failed", ["b", "a"], "ba"]);
  }));

test("one of several callers writes each snapshot, which bounds the log", () =>
  told(async (scene) => {
    const all = [await scene.process(OFTEN), await scene.process(OFTEN), await scene.process(OFTEN)];
    const sleeper = await scene.process(OFTEN);
    await all[0]!.copy.call.add("first");
    await sleeper.copy.sync();
    sleeper.transport.cutOff();
    const kinds = new Map<string, string>();
    for (let i = 0; i < 40; i++) {
      await all[i % 3]!.copy.call.add(`${i}`);
      await scene.sleep(100);
      for (const { id, value } of await scene.entries()) kinds.set(id, JSON.parse(value)[1]);
    }
    const count = (kind: string): number => [...kinds.values()].filter((each) => each === kind).length;
    expect(count("snapshot")).toBeGreaterThan(5);
    expect(count("snapshot")).toBeLessThan(16);
    expect((await scene.entries()).length).toBeLessThan(25);

    sleeper.transport.reconnect();
    await scene.eventually("the sleeper", () => sleeper.copy.state.items.length === 41);
    const { copy } = await scene.process(OFTEN);
    expect([copy.state.items, copy.calls]).toEqual([sleeper.copy.state.items, 41]);
    expect([...all, sleeper].flatMap(({ errors }) => errors)).toEqual([]);
  }));

test("a caller gets its result although the log was trimmed past its call before the reply came", () =>
  told(async (scene) => {
    const [ann, bob] = [await scene.process(OFTEN), await scene.process(OFTEN)];
    await ann.copy.call.add("first");
    await scene.sleep(400);
    // The slow process hears nothing of its append, whichever attempt it is, and its watch is silent.
    const slow = await scene.open({ keyspaces: { tapes: OFTEN } });
    const held: (() => void)[] = [];
    const send = slow.transport.send.bind(slow.transport);
    slow.transport.watch = () => ({ pause() {}, resume() {}, close() {} });
    const copy = await slow.db.tapes.open("a");
    await copy.call.add("checked");
    slow.transport.send = (node, request, done) =>
      send(node, request, (...reply) =>
        request.envelope === null ? done(...reply) : void held.push(() => done(...reply)),
      );
    await bob.copy.call.add("missed");
    const result = copy.call.add("mine");
    await scene.eventually("the call", () => bob.copy.state.items.includes("mine"));
    while ((await scene.entries()).some(({ value }) => value.includes("mine"))) {
      await bob.copy.call.add("more");
    }
    const synced = copy.sync();
    await scene.sleep(100);
    for (const deliver of held) deliver();
    expect(await result).toBe(4);
    expect((await synced).items).toEqual(bob.copy.state.items);
  }));

test("the log stays bounded when programs only open, call and exit", () =>
  told(async (scene) => {
    for (let i = 0; i < 25; i++) {
      const { copy, db } = await scene.process(OFTEN);
      await copy.call.add(`${i}`);
      db.close();
      await scene.sleep(600);
    }
    expect((await scene.summary())!.calls).toBeGreaterThan(5);
  }));

test("all copies skip or refuse the same malformed or unlinked entries", () =>
  told(async (scene) => {
    const checked = replicated(Tape, { schemas: { add: z.tuple([z.string().max(3)]) } });
    const ann = await scene.process(checked);
    await ann.copy.call.add("a");
    await expect(ann.copy.call.add("too long")).rejects.toMatchObject({ code: "invalid-value" });
    const { value: replayed } = (await scene.entries())[0]!;
    for (const value of ["", "{", "[1]", "\xff", replayed]) await appendForeign(scene, value);
    await scene.command("xadd", LOG, "*", "other", "field");
    await scene.command("xadd", LOG, "*", "previous", "0-0", "value", replayed);
    const calls = [
      ...["constructor", "nothing", "__proto__"].flatMap((method) => [method, "[]"]),
      ...['["too long"]', "[1]", "{", '["b"]'].flatMap((args) => ["add", args]),
    ];
    await appendForeign(scene, { calls, isOld: false });
    await appendForeign(scene, { sequence: 3, calls: ["add", '["c"]'] });
    await appendForeign(scene, { sequence: 2, calls: ["add", '["old"]'] });
    await scene.command("xadd", LOG, "*", "other", "field");
    expect(await ann.copy.call.add("d")).toBe(4);
    const bob = await scene.process(checked);
    await scene.sleep(3000);
    expect([bob.copy.state.items.join(""), ann.errors, bob.errors]).toEqual(["abcd", [], []]);
  }));

test("oversized calls and states are refused, and a snapshot may exceed maxValueBytes", () =>
  told(
    async (scene) => {
      const small = replicated(Tape, { maxStateBytes: 10_000 });
      const { copy } = await scene.process(small);
      await expect(copy.call.add("x".repeat(3000))).rejects.toThrow("maxValueBytes");
      const outcomes = await Promise.allSettled(
        [..."abcdefghijkl"].map((c) => copy.call.add(`é${c}`.repeat(330))),
      );
      const refused = outcomes.filter(({ status }) => status === "rejected");
      expect(refused[0]).toMatchObject({ reason: { code: "too-large" } });
      await copy.close();
      await expect(copy.call.add("late")).rejects.toMatchObject({ code: "aborted" });
      expect(await scene.summary()).toMatchObject({ calls: 12 });
      expect((await scene.process(small)).copy.state.items).toHaveLength(12 - refused.length);
    },
    { limits: { maxValueBytes: 2000 } },
  ));

test("a copy notices that its object is deleted, and follows one that is created again", () =>
  told(async (scene) => {
    const { copy, db, errors } = await scene.process(TAPES);
    expect(await db.tapes.exists("a")).toBe(false);
    await copy.call.add("old");
    await (await db.tapes.open("b}/log")).call.add("other");
    const names = async (prefix = ""): Promise<string[]> => {
      const found: string[] = [];
      for await (const name of db.tapes.list({ prefix })) found.push(name);
      return found;
    };
    expect([await names(), await names("b"), await names("a}")]).toEqual([["a", "b}/log"], ["b}/log"], []]);

    expect([await db.tapes.delete("a"), await db.tapes.delete("a")]).toEqual([true, false]);
    await expect(copy.call.add("late")).rejects.toMatchObject({ code: "deleted" });
    await scene.sleep(3000);
    expect([copy.state.items, errors, await names()]).toEqual([[], ["deleted"], ["b}/log"]]);

    await (await db.tapes.open("a")).call.add("new");
    await scene.sleep(100);
    expect([copy.state.items, copy.error]).toEqual([["new"], null]);
    await expect(db.tapes.open("")).rejects.toMatchObject({ code: "bad-request" });
  }));

test("open copies go back to a restored object, whose keys appear one by one", () =>
  told(async (scene) => {
    const [ann, bob] = [await scene.process(OFTEN), await scene.process(OFTEN)];
    const addMany = async (count: number): Promise<void> => {
      for (let i = 0; i < count; i++) await Promise.all([ann.copy.call.add("x"), scene.sleep(100)]);
    };
    await addMany(20);
    await scene.sleep(3000);
    const [log, snapshot] = [await scene.command("dump", LOG), await scene.command("dump", SNAPSHOT)];
    await addMany(3);
    bob.process.pause();

    await scene.command("del", LOG, LATEST, SNAPSHOT);
    await scene.command("restore", LOG, "0", log as Uint8Array);
    await expect(ann.copy.call.add("early")).rejects.toThrow("cannot be loaded");
    await scene.command("restore", SNAPSHOT, "0", snapshot as Uint8Array);
    await scene.eventually("the restored state", () => ann.copy.error === null);
    expect(await ann.copy.call.add("after")).toBe(21);
    bob.process.resume();
    expect(await bob.copy.call.add("last")).toBe(22);
  }));

test("a copy opened before a restore continues the restored log instead of starting a new object", () =>
  told(async (scene) => {
    const { copy, db } = await scene.process(TAPES);
    await copy.call.add("old");
    await copy.close();
    const [log, snapshot] = [await scene.command("dump", LOG), await scene.command("dump", SNAPSHOT)];
    await db.tapes.delete("a");
    const early = await db.tapes.open("a");

    await scene.command("restore", LOG, "0", log as Uint8Array);
    expect([await db.tapes.exists("a"), await early.call.add("new")]).toEqual([true, 2]);
    await scene.command("restore", SNAPSHOT, "0", snapshot as Uint8Array);
    expect((await db.tapes.open("a")).state.items).toEqual(["old", "new"]);
  }));

test("an entry that was removed from the middle of the log is noticed", () =>
  told(async (scene) => {
    const { copy, db } = await scene.process(TAPES);
    for (const item of "abc") await copy.call.add(item);
    await scene.command("xdel", LOG, (await scene.entries())[1]!.id);
    await expect(db.tapes.open("a")).rejects.toThrow("was removed from its log");
  }));

test("many copies of one client share a watch", () =>
  told(async (scene) => {
    const [ann, bob] = [await scene.process(TAPES), await scene.process(TAPES)];
    const names = Array.from({ length: 24 }, (_, i) => `o${i % 20}`);
    const copies = await Promise.all(names.map((name) => bob.db.tapes.open(name)));
    await Promise.all(names.slice(0, 20).map(async (name) => (await ann.db.tapes.open(name)).call.add(name)));
    await scene.sleep(200);
    expect(copies.map(({ state }) => state.items.join())).toEqual(names);
  }));

test.each([
  [{ snapshotEvery: 0 }, "snapshotEvery is a number"],
  [{ previous: Tape, version: 2 }, "previous is the declaration"],
  [{ previous: TAPES }, "lower version"],
  [{ replication: "gossip" }, "need a log"],
  [{ maxStateBytes: 2 ** 30 }, "at most"],
  [{ snapshotInterval: 5 }, "did you mean snapshotEvery"],
])("a wrong declaration is refused (%#)", (options, message) => {
  expect(() => replicated(Tape, options as never)).toThrow(message);
});

test("a listener's optimistic call is made once, and a prediction that changes nothing runs no listener", () =>
  told(async (scene) => {
    const [ann, bob] = [await scene.process(TAPES), await scene.process(TAPES)];
    let runs = 0;
    const shown: number[] = [];
    bob.copy.subscribe(({ items }) => shown.push(items.length));
    bob.copy.subscribe(({ items }) => {
      runs++;
      if (items[0] === "offer" && bob.copy.calls === 1) void bob.copy.optimistic.add("seen");
    });
    await ann.copy.call.add("offer");
    await scene.sleep(1000);
    expect([ann.copy.state.items, shown.slice(0, 2)]).toEqual([
      ["offer", "seen"],
      [1, 2],
    ]);
    runs = 0;
    await expect(bob.copy.optimistic.addAndFail("x")).rejects.toThrow("no room");
    await scene.sleep(1000);
    expect(runs).toBe(0);
  }));
