/** The reads and commits of calls that wait at one object (TB11 and TB12). */
import { expect, onTestFinished, test, vi } from "vitest";
import { served, servedContext, table } from "../../../entries/client.ts";
import { simulate, type Simulation } from "../../../entries/testing.ts";
import { ObjectStore } from "../owner/store.ts";
import { Revisions } from "./revisions.ts";

interface Row {
  count: number;
  text?: string;
}

const CALLS = 200;
const STORED = 150;
const upTo = (length: number): number[] => Array.from({ length }, (_, at) => at);

class Stock {
  rows = table<Row>({ by: ["count"] });
  summed = table<Row>({ onChange: "_sum" });
  sent = table<Row>({ onChange: "_send" });
  total = 0;
  calls = 0;

  _sum(key: string, row?: Row, old?: Row): void {
    if (row?.count === 13) throw new Error("unlucky");
    this.total += (row?.count ?? 0) - (old?.count ?? 0);
    if (row?.count === 2) this.rows.set(key, { ...row });
  }
  _send(_key: string, row?: Row): void {
    const { db, send } = servedContext<Simulation<typeof keyspaces>["db"]>();
    send(db.stocks, "stock")[row!.text as "set" | "change"](row!.count);
  }
  send(method: string): void {
    for (const count of upTo(CALLS)) this.sent.add({ count, text: method });
  }
  fill(): void {
    for (const id of upTo(STORED))
      for (const rows of [this.rows, this.summed]) rows.set(`item/${id}`, { count: 1 });
  }
  set(id: number, length = 0): void {
    this.calls++;
    this.rows.set(`item/${id}`, { count: 2, text: "x".repeat(length) });
  }
  remove(...ids: number[]): void {
    for (const id of ids) this.rows.delete(`item/${id}`);
  }
  setSummed(id: number, count = 2): void {
    this.summed.set(`item/${id}`, { count });
  }
  clearSummed(): void {
    this.summed.clear();
  }
  addSummed(rows: number): void {
    for (let at = 0; at < rows; at++) this.summed.add({ count: 1 });
  }
  setAndCount(id: number): Promise<number> {
    this.set(id);
    return this.rows.count();
  }
  async change(id: number, kind = "item"): Promise<number | undefined> {
    this.calls++;
    const row = await this.rows.get(`${kind}/${id}`);
    return row && ++row.count;
  }
  changeNamed({ kind, id }: { kind: string; id: number }): Promise<unknown> {
    return this.change(id, kind);
  }
  changeNext(_kind: string): Promise<unknown> {
    return this.change(this.calls);
  }
  /** The number of rows, of those whose count is 1 and 2, and the trigger's total. */
  async audit(): Promise<number[]> {
    const { rows, total } = this;
    return [await rows.count(), await rows.by("count", 1).count(), await rows.by("count", 2).count(), total];
  }
  callsSoFar(): number {
    return this.calls;
  }
}

const keyspaces = { stocks: served(Stock, { shards: 1, readOnly: ["callsSoFar"] }) };
type Scene = Simulation<typeof keyspaces>;
const stockOf = ({ db }: Scene) => db.stocks.get("stock").call;
type Calls = ReturnType<typeof stockOf>;

/** The story begins at a server that has loaded the object, and none of its rows. */
const play = (story: (call: Calls, trips: () => number, sim: Scene) => Promise<void>): Promise<void> =>
  simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async (sim) => {
    const [first, call] = [await sim.db.stocks.serve(), stockOf(sim)];
    await call.fill();
    await first.close();
    await sim.db.stocks.serve();
    await call.remove();
    const spies = [vi.spyOn(ObjectStore.prototype, "read"), vi.spyOn(ObjectStore.prototype, "commit")];
    onTestFinished(() => void vi.restoreAllMocks());
    await story(call, () => spies.reduce((sum, { mock }) => sum + mock.calls.length, 0), sim);
  });

test.each<[string, (call: Calls, id: number) => Promise<unknown>, number[]]>([
  ["set a row", (call, id) => call.set(id), [200, 0, 200, 150]],
  ["set the same few rows", (call, id) => call.set(148 + (id % 4)), [152, 148, 4, 150]],
  ["delete a row", (call, id) => call.remove(id), [0, 0, 0, 150]],
  ["set a row whose trigger sets another", (call, id) => call.setSummed(id), [200, 0, 200, 400]],
  ["set a row and count", (call, id) => call.setAndCount(id), [200, 0, 200, 150]],
  ["get a row and change it", (call, id) => call.change(id), [150, 0, 150, 150]],
  [
    "make the key of two members",
    (call, id) => call.changeNamed({ id, kind: id % 2 ? "item" : "other" }),
    [150, 75, 75, 150],
  ],
])("waiting calls that %s share their reads and commits", (_, make, audit) =>
  play(async (call, trips) => {
    await Promise.all(upTo(CALLS).map((id) => make(call, id)));
    expect(trips()).toBeLessThan(CALLS / 10);
    expect(await call.audit()).toEqual(audit);
  }),
);

test.each([
  ["set", 200],
  ["change", 150],
])("a trigger's messages that %s a row share their reads and commits", (method, rows) =>
  play(async (call, trips, sim) => {
    await sim.db.stocks.get("sender").call.send(method);
    await sim.until("all have arrived", async () => (await call.callsSoFar()) === CALLS);
    expect(trips()).toBeLessThan(CALLS / 5);
    expect(await call.audit()).toEqual([rows, 0, rows, 150]);
  }),
);

test("a prefetched row follows the calls that come between, but not those that fail", () =>
  play(async (call) => {
    const results = await Promise.all([
      ...[0, 1, 2, 2].map((id) => call.change(id)),
      call.remove(3),
      call.set(900),
      ...[3, 900].map((id) => call.change(id)),
      ...[5, 13, 7].map((count) => call.setSummed(4, count).catch(() => "failed")),
    ]);
    expect(results.join()).toBe("2,2,2,3,,,,3,,failed,");
    expect((await call.audit())[3]).toBe(156);
    await Promise.all([
      call.setSummed(0),
      call.setSummed(1),
      call.clearSummed(),
      call.addSummed(1),
      call.setSummed(2, 5),
    ]);
    expect((await call.audit())[3]).toBe(6);
  }));

test("a waiting call with an invalid key fails no other call", () =>
  play(async (call) => {
    const halfAnEmoji = "😀".slice(0, 1);
    const outcomes = await Promise.allSettled(
      upTo(10).map((id) => call.change(id, id === 7 ? halfAnEmoji : "item")),
    );
    expect(outcomes.map(({ status }) => status === "rejected")).toEqual(upTo(10).map((id) => id === 7));
  }));

test("in a full keyspace, waiting calls do not run again for each refusal before them", () => {
  const limited = { stocks: served(Stock, { shards: 1, limits: { maxBytes: 20_000 } }) };
  return simulate({ keyspaces: limited, nodes: 1, seed: 1, faults: [] }, async ({ db }) => {
    await db.stocks.serve();
    const { call } = db.stocks.get("stock");
    await call.set(900, 30_000);
    const appended = vi.spyOn(Revisions.prototype, "append");
    onTestFinished(() => appended.mockRestore());
    const outcomes = await Promise.allSettled(upTo(40).map((id) => call.set(id)));
    expect(outcomes).toMatchObject(upTo(40).map(() => ({ reason: { code: "too-large" } })));
    expect(appended.mock.calls.length).toBeLessThan(8 * 40);
  });
});

test("no row stays cached once the queue is empty", () =>
  play(async (call, trips) => {
    await Promise.all(upTo(5).map((id) => call.change(id)));
    const before = trips();
    await call.change(4);
    expect(trips() - before).toBe(2);
  }));

test("wrong predictions change no result, and fetch a bounded number of rows", () =>
  play(async (call) => {
    const texts = vi.spyOn(Revisions.prototype, "texts");
    await Promise.all(upTo(100).map((id) => call.changeNext(id % 2 ? "item" : `other ${id}`)));
    expect(texts.mock.calls.flatMap(([, fields]) => fields).length).toBeLessThan(900);
    expect(await call.audit()).toEqual([150, 50, 100, 150]);
  }));

test.each<[string, (call: Calls, id: number) => Promise<unknown>, number]>([
  ["many old rows", (call) => call.remove(...upTo(100)), 3],
  ["large new rows", (call, id) => call.set(id, 250_000), 9],
])("calls with %s stop running ahead of a slow read", (_, make, ahead) =>
  play(async (call, _trips, sim) => {
    const appended = vi.spyOn(Revisions.prototype, "append");
    vi.mocked(ObjectStore.prototype.read).mockImplementationOnce(async function (this: ObjectStore, read) {
      await sim.sleep(400);
      return this.read(read);
    });
    const all = Promise.all(upTo(12).map((id) => make(call, id)));
    await sim.sleep(300);
    expect(appended).toHaveBeenCalledTimes(ahead);
    await all;
  }),
);

test("if a read of old rows is refused, one call fails, and those that ran ahead take effect once", () =>
  play(async (call) => {
    vi.mocked(ObjectStore.prototype.read).mockRejectedValueOnce(new Error("refused"));
    const outcomes = await Promise.allSettled(
      upTo(10).map((id) => (id % 3 === 2 ? call.change(id) : call.set(id))),
    );
    expect(outcomes.map(({ status }) => status === "rejected")).toEqual(upTo(10).map((id) => id === 0));
    expect([await call.callsSoFar(), await call.audit()]).toEqual([9, [150, 141, 9, 150]]);
  }));
