/** New versions of a replicated class. */
import { expect, test } from "vitest";
import { replicated } from "../../entries/client.ts";
import { Tape, told } from "./scene.testkit.ts";

class Text {
  text = "";

  add(item: string): void {
    this.text += item.toUpperCase();
  }
}

const V1 = replicated(Tape);
const toText = (old: Tape): Partial<Text> => ({ text: old.items.join("") });
const TO_V2 = { version: 2, migrations: { 2: toText } };
const V2 = replicated(Text, TO_V2);

test("busy copies of an old version all stop at the entry where the new version takes effect", () =>
  told(async (scene) => {
    const olds = [await scene.process(V1), await scene.process(V1)];
    let done = 0;
    const calling = olds.map(async ({ copy }) => {
      for (; ; done++) await Promise.all([copy.call.add("x"), scene.sleep(20)]);
    });
    const ends = Promise.allSettled(calling);
    await scene.sleep(100);
    const { copy, errors } = await scene.process(V2);
    const outdated = { reason: { code: "outdated", definite: true } };
    expect(await ends).toMatchObject([outdated, outdated]);
    await copy.call.add("y");
    expect(copy.state.text).toBe(`${"x".repeat(done)}Y`);
    expect([errors, ...olds.map((old) => old.errors)]).toEqual([[], ["outdated"], ["outdated"]]);
    await expect(scene.process(V1)).rejects.toMatchObject({ code: "outdated" });
    await scene.sleep(1500);
    expect(await scene.summary()).toMatchObject({ version: 2 });
  }));

test("a new version opens an object without the old class after the old copy has closed", () =>
  told(async (scene) => {
    const old = await scene.process(V1);
    await old.copy.call.add("a");
    await old.copy.close();
    expect((await scene.process(V2)).copy.state.text).toBe("a");
  }));

test("calls that a killed copy left in the log need no old class", () =>
  told(async (scene) => {
    const old = await scene.process(V1);
    await old.copy.call.add("a");
    old.process.kill();
    const { copy } = await scene.process(V2);
    await copy.call.add("b");
    expect(copy.state.text).toBe("aB");
  }));

test("upgrade migrates every object, and reports those that it cannot", () =>
  told(async (scene) => {
    const old = await scene.process(V1);
    for (const name of ["a", "bad"]) await (await old.db.tapes.open(name)).call.add(name);
    old.process.kill();
    const migrate = (tape: Tape): Partial<Text> => {
      if (tape.items[0] === "bad") throw new Error("not this one");
      return toText(tape);
    };
    const { db } = await scene.open({
      keyspaces: { tapes: replicated(Text, { version: 2, migrations: { 2: migrate } }) },
    });
    const failed = [{ name: "bad", error: { message: "not this one" } }];
    expect(await db.tapes.upgrade()).toMatchObject({ upgraded: 1, failed });
    expect(await db.tapes.upgrade()).toMatchObject({ upgraded: 0, failed });
    expect(await scene.summary()).toMatchObject({ version: 2 });
    expect((await scene.process(replicated(Text, { version: 2 }))).copy.state.text).toBe("a");
  }));

test("a migration that throws leaves the old version in effect", () =>
  told(async (scene) => {
    const old = await scene.process(V1);
    await old.copy.call.add("a");
    const migrate = (): never => {
      throw new Error("not yet");
    };
    await expect(scene.process(replicated(Text, { version: 2, migrations: { 2: migrate } }))).rejects.toThrow(
      "not yet",
    );
    expect([await old.copy.call.add("b"), old.errors]).toEqual([2, []]);
  }));

test.each([V2, replicated(Text, { ...TO_V2, previous: V1 })])(
  "a new copy never shows the old state of an object that old code creates after it opened (%#)",
  (declared) =>
    told(async (scene) => {
      const [old, { copy }] = [await scene.process(V1), await scene.process(declared)];
      const seen = new Set<unknown>();
      copy.subscribe(({ text }) => seen.add(text));
      await old.copy.call.add("a");
      await scene.eventually("the upgrade", () => old.copy.error !== null && copy.state.text === "a");
      expect(seen.has(undefined)).toBe(false);
    }),
);

test("an old copy that missed the upgrade learns that its call was not applied", () =>
  told(async (scene) => {
    const old = await scene.open({ keyspaces: { tapes: V1 } });
    old.transport.watch = () => ({ pause() {}, resume() {}, close() {} });
    const sleeper = await old.db.tapes.open("a", { onError: () => undefined });
    await sleeper.call.add("a");
    await scene.sleep(3000);
    for (const item of "bcd") {
      const { copy } = await scene.process(V2);
      await copy.call.add(item);
      await copy.close();
    }
    await expect(sleeper.call.add("late")).rejects.toMatchObject({ code: "outdated" });
  }));

test("an old copy sends its skipped call only once while an upgrade waits for a silent caller", () =>
  told(async (scene) => {
    const old = await scene.process(V1);
    await old.copy.call.add("a");
    await scene.append({ writer: "silent", sequence: 1, calls: ["stamp", "[]"], isOld: false });
    await scene.append({ version: 2, isOld: false });
    await expect(old.copy.call.add("late")).rejects.toMatchObject({ code: "outdated", definite: true });
    expect((await scene.entries()).filter(({ value }) => value.includes("late")).length).toBe(1);
  }));

test("sync fails after a call of a newer version, also while an earlier call is pending", () =>
  told(async (scene) => {
    const { copy } = await scene.process(replicated(Tape));
    await copy.call.add("a");
    await scene.append({ writer: "silent", sequence: 1, calls: ["add", '["b"]'], isOld: false });
    await scene.append({ writer: "newer", version: 2, sequence: 1, calls: ["add", '["c"]'], isOld: false });
    await expect(copy.sync()).rejects.toMatchObject({ code: "outdated" });
  }));
