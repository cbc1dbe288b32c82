/** A cache in a `transient` field, which readers fill and methods empty. */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { served, table } from "../../../src/entries/client.ts";
import { gateway } from "../../../src/entries/gateway.ts";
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
  shelveAndForget(): void {
    this.shelveAll();
    if (this.byId !== null) this.byId = null;
  }
  async itemsLater(id: string, delay: number): Promise<number> {
    this._shelf(id);
    const index = this.byId!;
    await sleep(delay);
    return index.get(id)!.items;
  }
}

const keyspaces = {
  shops: served(Shop, {
    shards: 1,
    transient: ["cache", "byId", "ranked", "rankedAt"],
    readOnly: ["free", "items", "itemsLater", "ranking"],
  }),
};

test.each(["during", "before"])(
  "a reader that begins %s a call and undoes its invalidation is reported once",
  (when) =>
    simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async ({ db, connect, sleep: pass }) => {
      const errors: string[] = [];
      await db.shops.serve({ onError: (error) => void errors.push(String(error)) });
      const [buyer, reader] = [db.shops.get("a").call, (await connect()).shops.get("a").call];
      await buyer.buy(0);
      expect([await reader.free(0), errors]).toEqual([9, []]);

      for (let round = 0; round < 2; round++) {
        const first = when === "during" ? buyer.buy(1000) : reader.free(1000);
        await pass(300);
        await Promise.all([first, when === "during" ? reader.free(0) : buyer.buy(0)]);
      }
      expect(errors).toEqual([expect.stringContaining('transient field "cache"')]);
    }),
);

/** The cache that the manual of 1.2.0 advised. */
class Basket {
  prices: number[] = [];
  revision = "";
  cache: { revision: string; total: number } | null = null;

  async add(price: number, delay: number): Promise<void> {
    this.prices.push(price);
    this.revision = crypto.randomUUID();
    await sleep(delay);
  }
  addAndThrow(price: number): never {
    void this.add(price, 0);
    throw new Error(`refused at ${this.total()}`);
  }
  total(): number {
    if (this.cache?.revision !== this.revision)
      this.cache = { revision: this.revision, total: this.prices.reduce((sum, price) => sum + price, 0) };
    return this.cache.total;
  }
}

const baskets = served(Basket, { shards: 1, transient: ["cache"], readOnly: ["total"] });

test("a cache with a revision is right beside a running call, and after one that has thrown", () =>
  simulate(
    { keyspaces: { baskets }, nodes: 1, seed: 1, faults: [] },
    async ({ db, connect, sleep: pass }) => {
      const errors: unknown[] = [];
      await db.baskets.serve({ onError: (error) => void errors.push(error) });
      const [buyer, reader] = [db.baskets.get("a").call, (await connect()).baskets.get("a").call];
      await buyer.add(1, 0);
      const adding = buyer.add(2, 1000);
      await pass(300);
      expect(await reader.total()).toBe(1);
      await adding;
      expect([await reader.total(), errors]).toEqual([3, []]);
      await expect(buyer.addAndThrow(100)).rejects.toThrow("refused at 103");
      await buyer.add(4, 0);
      expect(await reader.total()).toBe(7);
    },
  ));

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
    expect([await first, await call.items("top")]).toEqual([0, 1]);
  }));

test("a slow reader keeps its state in its own index, while a call looks at the field", () =>
  simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async ({ db, connect, sleep: pass }) => {
    await db.shops.serve();
    const [{ call }, slow] = [db.shops.get("a"), (await connect()).shops.get("a").call];
    await call.buy(0);
    const items = slow.itemsLater("top", 1000);
    await pass(300);
    await call.shelveAndForget();
    expect(await items).toBe(0);
  }));

class Bank {
  accounts = [{ balance: 100 }, { balance: 100 }];
  open: Set<{ balance: number }> | null = null;
  rates: { usd: number } | null = null;

  async total(delay: number): Promise<number> {
    let sum = 0;
    for (const { balance } of (this.open ??= new Set(this.accounts)))
      sum += await sleep(delay).then(() => balance);
    return sum;
  }
  transfer(amount: number): void {
    this.accounts[0]!.balance -= amount;
    this.accounts[1]!.balance += amount;
    if (this.open !== null) this.open = null;
  }
  async usd(): Promise<number> {
    await sleep(600);
    return (this.rates ??= { usd: 2 }).usd;
  }
  forgetRates(): void {
    this.rates = null;
  }
}

const banks = served(Bank, { shards: 1, transient: ["open", "rates"], readOnly: ["total", "usd"] });
const withBanks = { keyspaces: { banks }, nodes: 1, seed: 1, faults: [] };

test("a cache stays as it is for a slow reader, after the reader that built it has ended", () =>
  simulate(withBanks, async ({ db, sleep: pass }) => {
    await db.banks.serve();
    const { call } = db.banks.get("a");
    await call.transfer(0);
    const totals = Promise.all([call.total(30), call.total(600)]);
    await pass(300);
    await call.transfer(50);
    expect(await totals).toEqual([200, 200]);
  }));

test("a cache is not reported as outdated if the call that emptied it has changed no stored field", () =>
  simulate(withBanks, async ({ db, sleep: pass }) => {
    const errors: unknown[] = [];
    await db.banks.serve({ onError: (error) => void errors.push(error) });
    const { call } = db.banks.get("a");
    await call.transfer(0);
    const usd = call.usd();
    await pass(300);
    await call.forgetRates();
    expect([await usd, errors]).toEqual([2, []]);
  }));

class League {
  players = [{ name: "ada", tags: new Set(["new"]) }];
  sorted: League["players"] | null = null;
  ranks = new Map<object, number>();

  table(): string[] {
    if (this.sorted === null) {
      this.sorted = this.players.toReversed();
      this.ranks = new Map(this.sorted.map((player, at) => [player, at + 1]));
    }
    return this.sorted.map((player) => `${this.ranks.get(player)} ${[...player.tags].join()}`);
  }
  tag(tag: string): number {
    this.players[0]!.tags.add(tag);
    return this.sorted?.length ?? 0;
  }
}

const leagues = served(League, { shards: 1, transient: ["sorted", "ranks"], readOnly: ["table"] });

test("stored objects that a reader has cached keep their identity, and show the present state", () =>
  simulate({ keyspaces: { leagues }, nodes: 1, seed: 1, faults: [] }, async ({ db }) => {
    await db.leagues.serve();
    const { call } = db.leagues.get("a");
    await call.tag("a");
    expect(await call.table()).toEqual(["1 new,a"]);
    expect([await call.tag("b"), await call.table()]).toEqual([1, ["1 new,a,b"]]);
  }));

class Draft {
  pages = table<{ text: string }>();
  authors = [{ name: "Ada" }];
  cache: unknown = null;
  cachesAuthors = false;

  setUp(cachesAuthors: boolean): void {
    this.cachesAuthors = cachesAuthors;
  }
  save(text: string): void {
    this.pages.set("only", { text });
  }
  async summary(): Promise<number> {
    this.cache ??= this.cachesAuthors ? [...this.authors] : { language: "en" };
    return await this.pages.count();
  }
}

const drafts = served(Draft, { shards: 1, transient: ["cache"] });

test.each([
  ["plain values", false],
  ["stored objects", true],
])("a view's cache of %s does not keep the later versions of rows in memory", (_, cachesAuthors) =>
  simulate({ keyspaces: { drafts }, nodes: 1, seed: 1, faults: [] }, async ({ db, spawn, visit, until }) => {
    setFlagsFromString("--expose-gc");
    const collect = runInNewContext("gc") as () => void;
    const heapMiB = (): number => (collect(), process.memoryUsage().heapUsed / 2 ** 20);
    const server = spawn("server", async (own) => {
      await own.drafts.serve();
      const objects = { drafts: { expose: [], views: { summary: true as const }, allow: () => true } };
      return gateway(own, { authenticate: () => ({ id: "ada" }), objects });
    });
    await server.ready();
    const { call } = db.drafts.get("a");
    await call.setUp(cachesAuthors);
    await call.save("");
    const summary = visit("ada", server, { token: "ada" }).page.drafts.get("a", "summary");
    summary.subscribe(() => {});
    await until("the view has run", () => summary.view === 1);

    const before = heapMiB();
    for (let save = 0; save < 150; save++) await call.save(`${save}`.padEnd(100_000, "x"));
    // All versions take 30 MiB.
    expect(heapMiB() - before).toBeLessThan(12);
  }),
);

class Feed {
  waiters: (() => void)[] | null = null;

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
}

const feeds = served(Feed, { shards: 1, transient: ["waiters"], readOnly: ["next", "posts"] });
const withFeeds = { keyspaces: { feeds }, nodes: 1, seed: 1, faults: [] };

test("a stream and a long poll are woken through a field that each call empties", () =>
  simulate(withFeeds, async ({ db, connect, sleep: pass }) => {
    await db.feeds.serve({ onError: () => {} });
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
