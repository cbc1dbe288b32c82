/** A cache in a `transient` field, which readers fill and methods empty. */
import { expect, test } from "vitest";
import { served } from "../../../src/entries/client.ts";
import { simulate } from "../../../src/entries/testing.ts";

const sleep = (delay: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delay));

class Shop {
  stock = 10;
  cache: { free: number; offers: string[] } | null = null;

  async buy(delay: number): Promise<void> {
    this.stock--;
    this.cache = null;
    await sleep(delay);
  }
  async free(delay: number): Promise<number> {
    await sleep(delay);
    this.cache ??= { free: this.stock, offers: [] };
    return this.cache.free;
  }
  shelves = [{ id: "top", items: 0 }];
  byId: Map<string, { items: number }> | null = null;

  _shelf(id: string): { items: number } {
    return (this.byId ??= new Map(this.shelves.map((shelf) => [shelf.id, shelf]))).get(id)!;
  }
  shelve(id: string): void {
    this._shelf(id).items++;
  }
  shelveAll(): void {
    for (const shelf of this.shelves) shelf.items++;
  }
  async items(id: string, delay = 0): Promise<number> {
    const shelf = this._shelf(id);
    await sleep(delay);
    return shelf.items;
  }
  ranked: { id: string }[] = [];
  rankedAt = -1;

  ranking(): string[] {
    if (this.rankedAt !== this.stock) [this.ranked, this.rankedAt] = [this.shelves.toReversed(), this.stock];
    return this.ranked.map(({ id }) => id);
  }
  placeOf(id: string): number {
    return this.shelves.findIndex((shelf) => shelf === this._shelf(id));
  }
  isCached(): boolean {
    return this.cache !== null;
  }
}

const keyspaces = {
  shops: served(Shop, {
    shards: 1,
    transient: ["cache", "byId", "ranked", "rankedAt"],
    readOnly: ["free", "isCached", "items", "ranking"],
  }),
};

test.each(["during", "before"])("a reader that begins %s a call does not undo its invalidation", (when) =>
  simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async ({ db, connect, sleep: pass }) => {
    await db.shops.serve();
    const [buyer, reader] = [db.shops.get("a").call, (await connect()).shops.get("a").call];
    await buyer.buy(0);
    await reader.isCached();

    const first = when === "during" ? buyer.buy(1000) : reader.free(1000);
    await pass(300);
    const second = when === "during" ? reader.free(0) : buyer.buy(0);

    expect(await Promise.all([first, second])).toContain(9);
    expect([await reader.free(0), await reader.isCached()]).toEqual([8, true]);
  }),
);

test("a method can write through an index of stored objects that a reader was the first to build", () =>
  simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async ({ db }) => {
    await db.shops.serve();
    const { call } = db.shops.get("a");
    await call.buy(0);
    expect(await call.items("top")).toBe(0);
    expect(await call.placeOf("top")).toBe(0);
    await call.shelve("top");
    expect(await call.items("top")).toBe(1);
  }));

test("later readers find the stored objects that a reader has cached, beside the field that marks them as valid", () =>
  simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async ({ db }) => {
    await db.shops.serve();
    const { call } = db.shops.get("a");
    await call.buy(0);
    expect([await call.ranking(), await call.ranking()]).toEqual([["top"], ["top"]]);
  }));

test("an index does not freeze the state of a slow reader that has built it", () =>
  simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async ({ db, connect, sleep: pass }) => {
    await db.shops.serve();
    const [{ call }, slow] = [db.shops.get("a"), (await connect()).shops.get("a").call];
    await call.buy(0);
    const first = slow.items("top", 1000);
    await pass(300);
    await call.shelveAll();
    expect([await call.items("top"), await first]).toEqual([1, 0]);
  }));

/** Has the methods of a map, but iterates over values. */
class Row {
  readonly #cells = [1, 2];
  size = 2;
  get(at: number): number {
    return this.#cells[at]!;
  }
  set(at: number, value: number): void {
    this.#cells[at] = value;
  }
  [Symbol.iterator](): Iterator<number> {
    return this.#cells.values();
  }
}

class Feed {
  waiters: (() => void)[] | null = null;
  row: Row | null = null;

  async post(delay: number): Promise<void> {
    for (const wake of this.waiters ?? []) wake();
    this.waiters = null;
    await sleep(delay);
  }
  next(): Promise<void> {
    return new Promise((wake) => (this.waiters ??= []).push(wake));
  }
  async *posts(): AsyncGenerator<number> {
    for (let count = 1; count <= 3; count++) yield await this.next().then(() => count);
  }
  cell(at: number): number {
    return (this.row ??= new Row()).get(at);
  }
}

const feeds = served(Feed, { shards: 1, transient: ["waiters", "row"], readOnly: ["next", "posts", "cell"] });
const withFeeds = { keyspaces: { feeds }, nodes: 1, seed: 1, faults: [] };

test("a stream and a long poll are woken through a field that each call empties", () =>
  simulate(withFeeds, async ({ db, connect, sleep: pass }) => {
    await db.feeds.serve();
    const [writer, reader] = [db.feeds.get("a").call, (await connect()).feeds.get("a").call];
    const heard: unknown[] = [];
    const posting = writer.post(1000);
    await pass(500);
    const poll = reader.next().then(() => heard.push("poll"));
    await posting;
    const stream = (async () => {
      for await (const count of reader.posts()) heard.push(count);
    })();
    for (let post = 0; post < 3; post++) await pass(500).then(() => writer.post(0));
    await pass(500);

    expect(new Set(heard)).toEqual(new Set(["poll", 1, 2, 3]));
    await Promise.all([poll, stream]);
  }));

class Bell {
  hub: { waiters: (() => void)[] } | null = null;
  slot: { since: number; wake?: () => void } | null = null;

  async ring(delay: number): Promise<void> {
    for (const wake of this.hub?.waiters ?? []) wake();
    this.slot?.wake?.();
    this.hub = this.slot = null;
    await sleep(delay);
  }
  notes: string[] | null = null;

  async clear(delay: number): Promise<void> {
    this.notes = null;
    await sleep(delay);
  }
  note(text: string): number | undefined {
    return this.notes?.push(text);
  }
  async listen(delay: number): Promise<void> {
    this.notes ??= [];
    await sleep(delay);
  }
  inList(): Promise<void> {
    return new Promise((wake) => (this.hub ??= { waiters: [] }).waiters.push(wake));
  }
  inSlot(): Promise<void> {
    return new Promise((wake) => ((this.slot ??= { since: 1 }).wake = wake));
  }
}

const bells = served(Bell, {
  shards: 1,
  transient: ["hub", "slot", "notes"],
  readOnly: ["listen", "inList", "inSlot"],
});

test.each(["inList", "inSlot"] as const)(
  "a long poll is woken through an object around its waiter: %s",
  (wait) =>
    simulate(
      { keyspaces: { bells }, nodes: 1, seed: 1, faults: [] },
      async ({ db, connect, sleep: pass }) => {
        await db.bells.serve();
        const [writer, reader] = [db.bells.get("a").call, (await connect()).bells.get("a").call];
        const ringing = writer.ring(1000);
        await pass(500);
        const poll = reader[wait]().then(() => "woken");
        await ringing;
        await writer.ring(0);
        expect(await Promise.race([poll, pass(500)])).toBe("woken");
      },
    ),
);

test("what a reader has assigned outlives it, once a call has used it", () =>
  simulate({ keyspaces: { bells }, nodes: 1, seed: 1, faults: [] }, async ({ db, connect, sleep: pass }) => {
    await db.bells.serve();
    const [writer, reader] = [db.bells.get("a").call, (await connect()).bells.get("a").call];
    const clearing = writer.clear(1000);
    await pass(500);
    const listening = reader.listen(2000);
    await clearing;
    expect(await writer.note("first")).toBe(1);
    await listening;
    expect(await writer.note("second")).toBe(2);
  }));

test("a reader may cache a list that has the methods of a map", () =>
  simulate(withFeeds, async ({ db }) => {
    await db.feeds.serve();
    const { call } = db.feeds.get("a");
    expect([await call.cell(0), await call.cell(1)]).toEqual([1, 2]);
  }));
