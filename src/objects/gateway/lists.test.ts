/** Named views over tables, and lists in particular, from the class to the page's real client. */
import { beforeEach, describe, expect, test } from "vitest";
import { z } from "zod";
import { served, table, type TablePage } from "../../entries/client.ts";
import { gateway, paged, type Visitor } from "../../entries/gateway.ts";
import { sitesOf, TRANSPORTS } from "./views.testkit.ts";

const sleep = (duration: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, duration));
const keyOf = (number: number): string => String(number).padStart(6, "0");
const numbers = (from: number, to: number): number[] =>
  Array.from({ length: to - from + 1 }, (_, at) => from + at);

let runs = 0;
beforeEach(() => void (runs = 0));

class Channel {
  messages = table<{ number: number; author: string; likes: number }>({ by: ["author", "likes"] });
  isOldestFirst = false;
  mark: string | undefined = undefined;

  setMark(number: number): void {
    this.mark = number === 0 ? undefined : keyOf(number);
  }
  turn(): void {
    this.isOldestFirst = true;
  }
  put(list: number[], author: string = "ada", likes: number = 0): void {
    for (const number of list) this.messages.set(keyOf(number), { number, author, likes });
  }
  remove(list: number[]): void {
    for (const number of list) this.messages.delete(keyOf(number));
  }
  clear(): void {
    this.messages.clear();
  }

  async history(_visitor: Visitor, page: TablePage): Promise<number[]> {
    runs++;
    const rows = await this.messages[this.isOldestFirst ? "first" : "last"](5, page);
    return rows.map(({ value }) => value.number);
  }
  async near(_visitor: Visitor, page: TablePage, number: number | undefined): Promise<number[]> {
    const around = number === undefined ? this.mark : keyOf(number);
    const rows = await this.messages[this.isOldestFirst ? "first" : "last"](5, { ...page, around });
    return rows.map(({ value }) => value.number);
  }
  async ranked(_visitor: Visitor, page: TablePage, around: number): Promise<number[]> {
    return (await this.messages.sortedBy("likes").first(2, { ...page, around, from: 1 })).map(
      ({ value }) => value.number,
    );
  }
  async own(visitor: Visitor, page: TablePage): Promise<number[]> {
    const rows = await this.messages.last(5, page);
    return rows.flatMap(({ value }) => (value.author === visitor.id ? value.number : []));
  }
  async written(_visitor: Visitor, page: TablePage, author: string): Promise<number[]> {
    const rows = await this.messages.by("author", author).first(5, { ...page, after: keyOf(2) });
    return rows.map(({ value }) => value.number);
  }
  async popular(_visitor: Visitor, page: TablePage): Promise<number[]> {
    return (await this.messages.sortedBy("likes").last(2, page)).map(({ value }) => value.number);
  }
  async sorted(_visitor: Visitor, page: TablePage): Promise<number[]> {
    const rows = await this.messages.sortedBy(this.isOldestFirst ? "likes" : "author").first(5, page);
    return rows.map(({ value }) => value.number);
  }
  async reversed(_visitor: Visitor, page: TablePage) {
    return (await this.messages.last(5, page)).reverse();
  }
  async authors(_visitor: Visitor, page: TablePage) {
    return (await this.messages.last(5, page)).map(({ value }) => ({ id: value.author }));
  }
  unread(_visitor: Visitor, number: number) {
    runs++;
    const range = { after: keyOf(number) };
    const { messages } = this;
    return Promise.all([
      messages.count(range),
      messages.count(range, 100),
      messages.by("author", "bob").count(range),
      messages.sortedBy("likes").count({ from: 1 }),
    ]);
  }
  before(_visitor: Visitor, number: number) {
    runs++;
    return this.messages.last(5, { before: keyOf(number) });
  }
}

const site = sitesOf({
  keyspaces: { channels: served(Channel, { shards: 1 }) },
  serve: (db) => db.channels.serve(),
  gateway: (db, onError) =>
    gateway(db, {
      authenticate: ({ token }) => ({ id: token }),
      objects: {
        channels: {
          allow: () => true,
          views: {
            history: paged(),
            near: paged(z.number().optional()),
            ranked: paged(z.number()),
            own: paged(),
            written: paged(z.string()),
            popular: paged(),
            sorted: paged(),
            reversed: paged(),
            authors: paged(),
            unread: z.number(),
            before: z.number(),
          },
        },
      },
      onError,
    }),
});

async function extended<View>(list: { loadMore(): void; readonly view: View }): Promise<View> {
  list.loadMore();
  list.loadMore();
  await sleep(200);
  return list.view;
}

describe.each(TRANSPORTS)("over %s", (transport) => {
  test("a list keeps its rows, without gaps or doubles, while others come and go and its pages are split", () =>
    site(async ({ db, visit, opened, errors }) => {
      const { call } = db.channels.get("a");
      await call.put(numbers(1, 17));
      const list = await opened(visit("ada").page.channels.get("a", "history"));
      expect([list.view, list.hasMore]).toEqual([numbers(13, 17), true]);
      expect(await extended(list)).toEqual(numbers(8, 17));
      await call.put(numbers(18, 60));
      await call.remove([8, 12, 13, 60]);
      await sleep(200);
      expect(list.view).toEqual([9, 10, 11, ...numbers(14, 59)]);
      await call.put([8, 12, 13]);
      expect(await extended(list)).toEqual(numbers(3, 59));
      expect([await extended(list), list.hasMore]).toEqual([numbers(1, 59), false]);
      await call.clear();
      await call.put([70]);
      await sleep(200);
      expect([list.view, list.hasMore, errors]).toEqual([[70], false, []]);
    }, transport));

  test("a list keeps its pages at the next owner and at the next gateway", () =>
    site(async ({ sim, db, visit, opened, server, processes }) => {
      const { call } = db.channels.get("a");
      await call.put(numbers(1, 30));
      const { page, network } = visit("ada");
      const list = await opened(page.channels.get("a", "history"));
      await extended(list);
      await sim.spawn("next server", (own) => own.channels.serve()).ready();
      server.kill();
      await call.put(numbers(31, 40));
      await sim.until("the next owner's rows show", () => list.view!.includes(40));
      expect(list.view).toEqual(numbers(21, 40));
      processes[0]!.kill();
      network.silent.add(network.gateways.shift()!);
      await sim.until("the page is offline", () => list.status === "offline");
      list.loadMore();
      await sim.until("the page is back, and has more", () => list.view!.length > 20);
      expect(list.view).toEqual(numbers(16, 40));
    }, transport));
});

test("a new row computes no view for 1,000 viewers of other pages, and one for 1,000 viewers of the list", () =>
  site(async ({ sim, db, visit }) => {
    const { call } = db.channels.get("a");
    await call.put(numbers(1, 110));
    const pages = numbers(1, 10).map((number) => visit(`visitor ${number}`).page);
    const others = pages.flatMap((page) =>
      numbers(1, 100).map((number) => page.channels.get("a", "before", number)),
    );
    for (const view of others) view.subscribe(() => undefined);
    await sim.until("all are live", () => others.every(({ status }) => status === "live"));
    runs = 0;
    await call.put([111]).then(() => sleep(200));
    expect(runs).toBe(0);
    await call.remove([50]).then(() => sleep(200));
    expect(runs).toBe(5);

    const lists = numbers(1, 1000).map((number) =>
      visit(`reader ${number}`).page.channels.get("a", "history"),
    );
    for (const list of lists) list.subscribe(() => undefined);
    await sleep(1_000);
    await extended(lists[0]!);
    runs = 0;
    await call.put([112]).then(() => sleep(500));
    expect([runs, lists.every(({ view }) => view!.at(-1) === 112)]).toEqual([1, true]);
  }));

test("a new reader gets a full page, although the one that others have open has lost rows", () =>
  site(async ({ db, visit, opened }) => {
    const { call } = db.channels.get("a");
    await call.put(numbers(1, 20));
    const early = await opened(visit("ada").page.channels.get("a", "history"));
    await call.remove(numbers(17, 20));
    const late = await opened(visit("bob").page.channels.get("a", "history"));
    expect([early.view, late.view]).toEqual([[16], numbers(11, 16)]);
  }));

test("a new reader has just the pages computed again that it gets", () =>
  site(async ({ db, visit, opened }) => {
    await db.channels.get("a").call.put(numbers(1, 20));
    const early = await opened(visit("ada").page.channels.get("a", "history"));
    while (early.hasMore) await extended(early);
    runs = 0;
    const late = await opened(visit("bob").page.channels.get("a", "history"));
    expect([runs, await extended(late), runs, early.view]).toEqual([1, numbers(11, 20), 2, numbers(1, 20)]);
  }));

test("a list that changes its direction shows no row twice", () =>
  site(async ({ db, visit, opened }) => {
    const { call } = db.channels.get("a");
    await call.put(numbers(1, 20));
    const list = await opened(visit("ada").page.channels.get("a", "history"));
    await extended(list);
    await call.turn().then(() => sleep(200));
    while (list.hasMore) await extended(list);
    expect(list.view).toEqual(numbers(1, 20));
  }));

test("a list that changes its index begins anew with one page", () =>
  site(async ({ db, visit, opened }) => {
    const { call } = db.channels.get("a");
    await call.put(numbers(1, 20), "ada", 1);
    await call.put(numbers(21, 40), "bob", 0);
    const list = await opened(visit("ada").page.channels.get("a", "sorted"));
    expect(await extended(list)).toEqual(numbers(1, 10));
    await call.turn().then(() => sleep(200));
    expect(list.view).toEqual(numbers(21, 25));
    expect(await extended(list)).toEqual(numbers(21, 30));
  }));

test("a list that filters by its visitor loads pages until it has a further row", () =>
  site(async ({ db, visit, opened }) => {
    const { call } = db.channels.get("a");
    await call.put(numbers(1, 40));
    await call.put([3, 22], "bob");
    const [ada, bob] = await Promise.all(
      ["ada", "bob"].map((id) => opened(visit(id).page.channels.get("a", "own"))),
    );
    expect([ada!.view, bob!.view]).toEqual([numbers(36, 40), [22]]);
    expect([await extended(bob!), bob!.hasMore]).toEqual([[3, 22], false]);
  }));

test("a list can run forwards over an index, within a range, and with an argument", () =>
  site(async ({ db, visit, opened, apps }) => {
    const { call } = db.channels.get("a");
    await call.put(numbers(1, 12), "bob");
    await call.put([5]);
    const list = await opened(visit("ada").page.channels.get("a", "written", "bob"));
    expect(list.view).toEqual([3, 4, 6, 7, 8]);
    expect(await apps[0]!.as({ id: "eve" }).channels.get("a", "written", "bob").read()).toEqual(list.view);
    await call.put([5, 13], "bob");
    expect([await extended(list), list.hasMore]).toEqual([numbers(3, 13), false]);
  }));

test("a row that moves to another page of a sorted list shows once", () =>
  site(async ({ db, visit, opened }) => {
    const { call } = db.channels.get("a");
    for (const number of numbers(1, 6)) await call.put([number], "ada", number);
    const list = await opened(visit("ada").page.channels.get("a", "popular"));
    expect(await extended(list)).toEqual([3, 4, 5, 6]);
    const shown: unknown[] = [];
    list.subscribe(({ view }) => shown.push(view));
    await call.put([3], "ada", 9).then(() => sleep(200));
    expect(shown).toEqual([[4, 5, 6, 3]]);
  }));

test("a list lets its oldest rows go at 200 pages, and says that it is full", () =>
  site(async ({ sim, db, visit, opened, errors }) => {
    const { call } = db.channels.get("a");
    const list = await opened(visit("ada").page.channels.get("a", "history"));
    await call.put(numbers(1, 1200));
    await sim.until("the rows show", () => list.view!.length > 0);
    expect([list.isFull, await extended(list), list.hasMore]).toEqual([true, numbers(201, 1200), true]);
    expect(errors[0]).toBe("The list has reached its limit, 200 pages.");
    // Pages that have lost their rows do not count.
    await call.remove(numbers(301, 1100)).then(() => sleep(2_000));
    await call.put([1201]).then(() => sleep(200));
    expect(list.isFull).toBe(false);
    expect(await extended(list)).toEqual([...numbers(196, 300), ...numbers(1101, 1201)]);
  }));

test("a paged view that reverses its rows is refused, since its pages would be in the wrong order", () =>
  site(async ({ db, visit, errors }) => {
    await db.channels.get("a").call.put([1, 2]);
    await expect(visit("ada").page.channels.get("a", "reversed").read()).rejects.toMatchObject({
      code: "internal",
    });
    expect(errors[0]).toMatch(/in the order in which it has read them/);
  }));

test("rows that refer to the keys of another table are not taken for reversed", () =>
  site(async ({ db, visit }) => {
    for (const number of [1, 2]) await db.channels.get("a").call.put([number], keyOf(3 - number));
    expect(await visit("ada").page.channels.get("a", "authors").read()).toEqual([
      { id: keyOf(2) },
      { id: keyOf(1) },
    ]);
  }));

test("counts of ranges stay live while rows enter and leave them, also at the next owner", () =>
  site(async ({ sim, db, visit, opened, server }) => {
    const { call } = db.channels.get("a");
    await call.put(numbers(1, 1210));
    const unread = await opened(visit("ada").page.channels.get("a", "unread", 10));
    const after = (change: Promise<void>) => change.then(() => sleep(200)).then(() => unread.view);
    expect(unread.view).toEqual([1200, 100, 0, 0]);
    expect(await after(call.put([5, 20, 1211], "bob", 1))).toEqual([1201, 100, 2, 3]);
    expect(await after(call.put([20]))).toEqual([1201, 100, 1, 2]);
    runs = 0;
    expect([await after(call.remove([6])), runs]).toEqual([[1201, 100, 1, 2], 0]);
    await sim.spawn("next server", (own) => own.channels.serve()).ready();
    server.kill();
    await call.remove(numbers(61, 1211));
    await sim.until("the next owner has counted", () => unread.view![0] !== 1201);
    expect(unread.view).toEqual([50, 50, 0, 1]);
    expect(await after(call.clear())).toEqual([0, 0, 0, 0]);
  }));

test("a list grows both ways from a key, keeps both sides at the next owner and gateway, and follows the end that it reaches", () =>
  site(async ({ sim, db, visit, opened, server, processes, errors }) => {
    const { call } = db.channels.get("a");
    await call.put(numbers(1, 48));
    const { page, network } = visit("ada");
    const list = await opened(page.channels.get("a", "near", 30));
    expect([list.view, list.hasMore, list.hasPrevious]).toEqual([numbers(26, 35), true, true]);
    list.loadPrevious();
    expect(await extended(list)).toEqual(numbers(21, 40));
    await sim.spawn("next server", (own) => own.channels.serve()).ready();
    server.kill();
    await call.remove([30]);
    await sim.until("the next owner's rows show", () => !list.view!.includes(30));
    await call.put([30]).then(() => sleep(200));
    expect(list.view!.slice(-20)).toEqual(numbers(21, 40));
    processes[0]!.kill();
    network.silent.add(network.gateways.shift()!);
    await sim.until("the page is offline", () => list.status === "offline");
    list.loadPrevious();
    await sim.until("the page is back, and has more", () => list.view!.includes(41));
    expect(list.view!.slice(-25)).toEqual(numbers(21, 45));
    list.loadPrevious();
    await sleep(200);
    await call.put(numbers(49, 70)).then(() => sleep(200));
    expect([list.view!.slice(-50), list.hasPrevious, errors]).toEqual([numbers(21, 70), false, []]);
  }));

test("a list has no gaps or doubles while the bound that it lies around comes, moves and goes", () =>
  site(async ({ db, visit, opened }) => {
    const { call } = db.channels.get("a");
    await call.put(numbers(1, 60));
    const list = await opened(visit("ada").page.channels.get("a", "near"));
    for (const mark of [30, 32, 50, 10, 0, 20]) {
      if (mark === 20) await call.turn();
      await call.setMark(mark).then(() => sleep(200));
      expect(list.view).toEqual(numbers(list.view![0]!, list.view!.at(-1)!));
      expect(list.view).toContain(mark || 60);
    }
  }));

test.each([false, true])(
  "a list begins anew only when its bound leaves its rows (oldest first: %s)",
  (turns) =>
    site(async ({ db, visit, opened }) => {
      const { call } = db.channels.get("a");
      await call.put(numbers(1, 300));
      if (turns) await call.turn();
      const list = await opened(visit("ada").page.channels.get("a", "near"));
      for (const mark of [100, 200, 50, 150, 0]) {
        const shown = mark || (turns ? 1 : 300);
        await call.setMark(mark).then(() => sleep(500));
        await call.put([shown], "bob").then(() => sleep(500));
        const { length } = list.view!;
        expect(list.view).toContain(shown);
        expect(length).toBeLessThanOrEqual(20);
        list.loadPrevious();
        const rows = await extended(list);
        expect(rows!.length).toBeGreaterThan(length);
        await call.setMark(mark && mark + 2).then(() => sleep(500));
        expect(list.view).toEqual(rows);
      }
    }),
);

test("a sorted list grows both ways from a value, within its range", () =>
  site(async ({ db, visit, opened }) => {
    for (const number of numbers(0, 8)) await db.channels.get("a").call.put([number], "ada", 8 - number);
    const list = await opened(visit("ada").page.channels.get("a", "ranked", 4));
    expect(list.view).toEqual([6, 5, 4, 3]);
    list.loadPrevious();
    expect([await extended(list), list.hasPrevious]).toEqual([[7, 6, 5, 4, 3, 2, 1], false]);
  }));
