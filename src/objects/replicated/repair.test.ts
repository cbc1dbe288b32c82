/** Repairs, and the snapshots that are kept for them. */
import { expect, test } from "vitest";
import { replicated } from "../../entries/client.ts";
import { type Scene, SNAPSHOT, Tape, told } from "./scene.testkit.ts";

/** The same version of a class, as processes with different settings run it. */
const tapeWith = (suffix: () => string, snapshotEvery = 1000) =>
  replicated(
    class extends Tape {
      mark(): void {
        this.items.push(`mark${suffix()}`);
      }
    },
    { snapshotEvery },
  );

type Tapes = ReturnType<typeof tapeWith>;

const repair = async (scene: Scene, tapes: Tapes): Promise<number> =>
  (await (await scene.open({ keyspaces: { tapes } })).db.tapes.repair("a")).firstCall;

/** Makes each call in a copy of its own, which writes a snapshot when it closes. */
async function addEach(scene: Scene, tapes: Tapes, count: number): Promise<void> {
  const { db } = await scene.open({ keyspaces: { tapes } });
  for (let i = 0; i < count; i++) {
    const copy = await db.tapes.open("a");
    await copy.call.add("x");
    await copy.close();
  }
}

test.each([0, 11])(
  "repair corrects the snapshots that a copy with faulty code wrote after %i calls",
  (before) =>
    told(async (scene) => {
      const [right, wrong] = [tapeWith(() => "", 12), tapeWith(() => "!", 12)];
      await addEach(scene, right, before);
      const bad = await scene.process(wrong);
      await bad.copy.call.mark();
      await scene.sleep(3000);
      await addEach(scene, wrong, 3);
      expect(await scene.summary()).toMatchObject({ calls: before + 4 });
      const misled = await scene.process(right);
      expect(misled.copy.state.items).toContain("mark!");

      await repair(scene, right);
      await scene.sleep(1000);
      expect([bad.errors, misled.errors]).toEqual([["diverged"], ["diverged"]]);
      expect(misled.copy.status).toBe("closed");
      // No later repair goes back to a wrong snapshot.
      for (let more = 0; more < 6; more += 2) {
        const { copy, errors } = await scene.process(right);
        await repair(scene, right);
        const { items } = await copy.sync();
        expect([items[before], items.length, errors]).toEqual(["mark", before + 4 + more, []]);
        await copy.close();
        await addEach(scene, right, 2);
      }
    }),
);

test("a repair always reaches `snapshotEvery` entries back, and what is kept for it is bounded", () =>
  told(async (scene) => {
    const tapes = tapeWith(() => "", 8);
    const summaryIn = async (key: string): Promise<{ calls: number; entry: string } | null> => {
      const bytes = (await scene.command("hget", key, "summary")) as Uint8Array | null;
      return bytes && JSON.parse(new TextDecoder().decode(bytes));
    };
    await addEach(scene, tapes, 8);
    for (let calls = 9; calls <= 14; calls++) {
      await addEach(scene, tapes, 1);
      const older = (await summaryIn(`${SNAPSHOT}/older`))!;
      // Each call comes with a checkpoint and a marker.
      expect(3 * (calls - older.calls)).toBeGreaterThanOrEqual(8);
      expect(calls - older.calls).toBeLessThanOrEqual(8);
      expect((await scene.entries())[0]!.id).toBe(older.entry);
    }
    const { calls } = (await summaryIn(`${SNAPSHOT}/older`))!;
    expect(await repair(scene, tapes)).toBe(calls + 1);

    await addEach(scene, tapes, 4);
    const kept = () => scene.command("exists", `${SNAPSHOT}/older`, `${SNAPSHOT}/newer`);
    expect(await kept()).toBe(2);
    await (await scene.open({ keyspaces: { tapes } })).db.tapes.delete("a");
    expect(await kept()).toBe(0);
  }));

test.each([
  ["is malformed", () => "{"],
  ["is of a later time", (summary: object) => JSON.stringify({ ...summary, entry: "9999999999999-0" })],
])("a kept snapshot that %s is replaced", (_, spoil) =>
  told(async (scene) => {
    const tapes = tapeWith(() => "", 2);
    await addEach(scene, tapes, 3);
    await scene.command("hset", `${SNAPSHOT}/newer`, "summary", spoil((await scene.summary())!));
    await addEach(scene, tapes, 3);
    expect(await scene.summary()).toMatchObject({ calls: 6 });
    expect((await scene.process(tapes)).copy.state.items).toHaveLength(6);
  }),
);

test("a repair goes back only as far as the program has the classes", () =>
  told(async (scene) => {
    await addEach(
      scene,
      tapeWith(() => ""),
      2,
    );
    const tapes = replicated(Tape, { version: 2, migrations: { 2: null } });
    const { copy, db, errors } = await scene.process(tapes);
    await copy.call.add("y");
    await scene.sleep(3000);
    expect(await db.tapes.repair("a")).toEqual({ firstCall: 4 });
    expect([(await copy.sync()).items.join(""), errors]).toEqual(["xxy", []]);
    const withOld = replicated(Tape, { version: 2, migrations: { 2: null }, previous: tapeWith(() => "") });
    expect(await (await scene.process(withOld)).db.tapes.repair("a")).toEqual({ firstCall: 1 });
  }));

test("a repair does not run the calls that were refused, whether their effects came with them or later", () =>
  told(async (scene) => {
    const guarded = await scene.process(tapeWith(() => `${Math.random()}`));
    await expect(guarded.copy.call.mark()).rejects.toMatchObject({ code: "nondeterministic" });
    const { call } = (await scene.process(replicated(Tape, { maxStateBytes: 2000 }))).copy;
    const outcomes = await Promise.allSettled([call.stamp(), call.add("x".repeat(3000))]);
    expect(outcomes).toMatchObject([{ status: "fulfilled" }, { reason: { code: "too-large" } }]);
    const tapes = tapeWith(() => "");
    expect(await repair(scene, tapes)).toBe(1);
    expect((await scene.process(tapes)).copy.state.items).toHaveLength(1);
  }));
