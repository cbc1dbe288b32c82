/** Copies whose classes differ, though their version is the same. */
import { expect, test } from "vitest";
import { expectOutput } from "../../../test/output.ts";
import { replicated } from "../../entries/client.ts";
import { idOfName } from "../classes/releases/release.ts";
import { Tape, told } from "./scene.testkit.ts";

class NewTape extends Tape {
  override items = ["initial"];
  count = 0;

  override add(item: string): number {
    this.count++;
    return super.add(item.toUpperCase());
  }

  fill(length: number): void {
    this.items.push("x".repeat(length));
  }
}

const [OLD, NEW] = [replicated(Tape), replicated(NewTape)];

test("a changed class loads the state that a killed caller left, and adds its new fields", () =>
  told(async (scene) => {
    const old = await scene.process(OLD);
    await old.copy.call.add("a");
    old.process.kill();
    const { copy, errors } = await scene.process(NEW);
    expect([{ ...copy.state }, errors]).toEqual([{ items: ["a"], count: 0 }, []]);
  }));

test("concurrent calls of two classes each have the effect and the result of their caller's code", () =>
  told(async (scene) => {
    const [old, other, fresh] = [
      await scene.process(OLD),
      await scene.process(OLD),
      await scene.process(NEW),
    ];
    await old.copy.call.add("first");
    expectOutput(/This copy of "a" diverged/);
    const all = [old, fresh, other];
    for (let round = 0; round < 3; round++) {
      const places = await Promise.all(all.map(({ copy }) => copy.call.add(`a${round}`)));
      const { items } = await old.copy.sync();
      expect(places.map((place) => items[place - 1])).toEqual([`a${round}`, `A${round}`, `a${round}`]);
    }
    await fresh.copy.call.fill(2);
    await old.copy.call.add("last");
    await old.copy.close();
    const { state } = (await scene.process(NEW)).copy;
    expect([state.items.slice(-2), state.count]).toEqual([["xx", "last"], 3]);
    expect([(await other.copy.sync()).items, other.errors]).toEqual([state.items, []]);
  }));

class Stock extends Tape {
  goods = new Map<string, string>();

  put(name: string, bytes: number): void {
    this.goods.set(name, "x".repeat(bytes));
  }

  /** Takes two writes, since it uses the time. */
  sell(name: string): void {
    this.goods.delete(name);
    this.stamp();
  }
}

test.each([
  ["lacks its method", OLD],
  ["has another release", replicated<Tape>(Stock, { release: "1" })],
])("no copy shows a silent writer's call, which a copy that %s then refuses", (_, other) =>
  told(async (scene) => {
    const [{ copy }, old] = [
      await scene.process(replicated(Stock, { release: "2" })),
      await scene.process(other),
    ];
    await copy.call.add("a");
    const seen = new Set<string>();
    copy.subscribe(({ items }) => seen.add(items.join()));
    await scene.append({ isOld: false, release: idOfName("2"), sequence: 1, calls: ["sell", '["tea"]'] });
    expect([(await copy.sync()).items, copy.calls]).toEqual([["a"], 1]);
    await old.copy.call.add("b");
    await copy.sync();
    expect([[...seen], copy.calls]).toEqual([["a,b"], 3]);
  }),
);

test.each([
  ["call", 10, 0],
  ["call", 100_000, 0],
  ["optimistic", 100_000, 1],
] as const)(
  "a writer shows only predictions while its entry is pending: %s, %i bytes",
  (way, bytes, predicted) =>
    told(async (scene) => {
      const { copy, errors } = await scene.process(replicated(Stock));
      await Promise.all([copy.call.put("tea", 1), copy.call.put("rice", bytes)]);
      await scene.append({ isOld: false, sequence: 1, calls: ["add", '["silent"]'] });
      const sold = copy[way].sell("tea");
      await scene.sleep(500);
      expect([copy.state.items.length, copy.state.goods.size, copy.calls]).toEqual([
        predicted,
        2 - predicted,
        2,
      ]);
      await sold;
      expect([copy.state.items.length, copy.state.goods.size, copy.calls, errors]).toEqual([2, 1, 4, []]);
    }),
);

test("a copy that lacks a method loads a snapshot if the call's patch is too large for an entry", () =>
  told(
    async (scene) => {
      const [old, fresh] = [await scene.process(OLD), await scene.process(NEW)];
      await fresh.copy.call.fill(5000);
      fresh.process.kill();
      expect(await old.copy.call.add("a")).toBe(3);
      expect([old.copy.state.items[1]!.length, old.errors]).toEqual([5000, []]);
    },
    { limits: { maxValueBytes: 2000 } },
  ));

test.each([
  ["lacks", "fill", []],
  ["runs differently", "add", [7]],
])("a program that %s a call of release 0.3.0 is outdated until a repair", (_, method, digests) =>
  told(async (scene) => {
    await scene.append({ sequence: 1, calls: [method, "[1]"] });
    await scene.append({ report: { first: 1, digests } });
    const { db } = await scene.open({ keyspaces: { tapes: OLD } });
    await expect(db.tapes.open("a")).rejects.toMatchObject({ code: "outdated" });
    expect(await scene.summary()).toBeNull();
    await db.tapes.repair("a");
    expect((await db.tapes.open("a")).calls).toBe(1);
  }),
);
