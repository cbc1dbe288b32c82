/** Deploys that migrate rows and build indexes, on one simulated node. */
import { EventEmitter } from "node:events";
import { expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { PROGRESS_FIELD, type Progress, servedKey } from "../../../api/objects/served.ts";
import type { StoredTable } from "../../../api/objects/tables.ts";
import { map, served, servedContext, table, type TablePage } from "../../../entries/client.ts";
import { gateway, paged } from "../../../entries/gateway.ts";
import { connectPage } from "../../../entries/page.ts";
import { simulate, type Simulation } from "../../../entries/testing.ts";
import { SimulatedClientTransport } from "../../../sim/typed/simulated-client-transport.ts";
import { Network } from "../../gateway/network.testkit.ts";
import { Commits } from "../storage/commits.ts";
import { addedKey } from "./catalog.ts";
import { Revisions } from "./revisions.ts";

interface Order {
  price: number;
  words?: number[];
}
type Options = NonNullable<Parameters<typeof table<Order>>[0]>;

/** More than one step takes. */
const ROWS = 520;
const sleep = (delay: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delay));
const nothing = (): void => undefined;

function keyspacesOf(version: number, options: Options) {
  class Shop {
    orders = table<Order>(options);
    log: string[] = [];
    steps = 0;

    fill(count: number, words: number): void {
      for (let price = 1; price <= count; price++)
        this.orders.add({ price, words: [...Array(words).keys()] });
    }
    remove(key: string): void {
      this.orders.delete(key);
    }
    async priceOf(key: string): Promise<number> {
      return (await this.orders.get(key))!.price;
    }
    async find(price: number): Promise<number> {
      return (await this.orders.by("price", price).first(9)).length;
    }
    count(price: number): Promise<number> {
      return this.orders.by("price", price).count();
    }
    note(text: string): void {
      this.log.push(text);
    }
    /** Changes the state first, and swallows errors. */
    async search(who: string): Promise<void> {
      this.steps++;
      this.note(`${who} ${await this.find(ROWS).catch(() => "failed")}`);
    }
    begin(): void {
      const { start, cancel, timers } = servedContext();
      cancel("_search");
      start("_search");
      timers.set("search", { after: 10, args: ["timer"] });
      timers.set("note", { after: 20, args: ["other timer"] });
    }
    tell(): void {
      const { db, send } = servedContext();
      send(db.shops, "shop").search("message");
      send(db.shops, "shop").note("message after");
    }
    async *_search(): AsyncGenerator<void> {
      yield this.note(`work ${await this.find(ROWS)}`);
    }
    async *cheapest(): AsyncGenerator<number[]> {
      yield [];
      for (const count of [2, 4]) {
        yield (await this.orders.sortedBy("price").first(count)).map(({ value }) => value.price);
        await sleep(500);
      }
    }
    async raise(key: string, amount: number): Promise<void> {
      this.orders.set(key, { price: (await this.priceOf(key)) + amount });
    }
    beginRaise(key: string): void {
      servedContext().start("_raise", key);
    }
    async *_raise(key: string): AsyncGenerator<void> {
      const order = (await this.orders.get(key))!;
      const amount = await this.find(ROWS);
      order.price += amount;
      yield;
    }
    async addWord(key: string, word: number): Promise<number> {
      return (await this.orders.get(key))!.words!.push(word);
    }
    clear(): void {
      this.orders.clear();
    }
    onMessage(_socket: unknown, text: string): unknown {
      return text === "socket" ? this.search(text) : this.note(text);
    }
    left(): Promise<void> {
      return this.search("leave");
    }
    status() {
      return { log: this.log, steps: this.steps };
    }
    async dearest(_visitor: unknown, page: TablePage): Promise<number[]> {
      const rows = await this.orders
        .sortedBy("price")
        .last(1, page)
        .catch(() => []);
      return rows.map(({ value }) => value.price);
    }
  }
  const schemas = { note: z.tuple([z.string()]) };
  const migrations = Object.fromEntries(Array.from({ length: version - 1 }, (_, at) => [at + 2, null]));
  return {
    shops: served(Shop, {
      shards: 1,
      version,
      migrations,
      readOnly: ["find", "priceOf", "cheapest"],
      schemas,
    }),
  };
}

async function sceneOf(sim: Simulation<ReturnType<typeof keyspacesOf>>) {
  const errors: string[] = [];
  const onError = (error: unknown): void => void errors.push((error as Error).message);
  let server = await sim.db.shops.serve({ onError });
  const raw = (await sim.connect({ keyspaces: { shops: map<Progress>({ shards: 1 }) } })).shops;
  const progress = async (): Promise<Progress> => (await raw.get(servedKey("shop"), PROGRESS_FIELD))!;
  const { call } = sim.db.shops.get("shop", { timeout: 4_000 });
  await call.fill(ROWS, 0);
  return {
    sim,
    call,
    errors,
    onError,
    stored: async (): Promise<StoredTable> => (await progress()).tables!.tables[0]!,
    async deploy(version: number, options: Options) {
      await server.close();
      const db = await sim.connect({ keyspaces: keyspacesOf(version, options) });
      server = await db.shops.serve({ onError, streamTimeout: 3_000 });
      return { db, server, upgrade: () => db.shops.upgrade() };
    },
    /** Leaves of the table's record what release 0.5.0 stores. */
    async forget(): Promise<void> {
      await server.close();
      const stored = await progress();
      for (const key of ["oldest", "pass", "migratesTo", "failed"] as const)
        delete stored.tables!.tables[0]![key];
      await raw.set(servedKey("shop"), PROGRESS_FIELD, stored);
    },
  };
}

const play = (options: Options, story: (scene: Awaited<ReturnType<typeof sceneOf>>) => Promise<void>) => () =>
  simulate({ keyspaces: keyspacesOf(1, options), nodes: 1, seed: 1, faults: [] }, async (sim) =>
    story(await sceneOf(sim)),
  );

/** Holds passes after their first step, until the function is called. */
function holdPasses(): () => void {
  let release = nothing;
  const released = new Promise<void>((resolve) => (release = resolve));
  const { page } = Revisions.prototype;
  const spy = vi.spyOn(Revisions.prototype, "page").mockImplementation(async function (
    this: Revisions,
    ...args
  ) {
    if (args[1].from.startsWith("~1:0")) await released;
    return page.apply(this, args);
  });
  onTestFinished(() => spy.mockRestore());
  return release;
}

const by = ["price"] as const;
/** Changes only the last row, and fails for these prices. */
const negate =
  (...failing: number[]) =>
  ({ price }: Order): Order => {
    if (failing.includes(price)) throw new Error("no rate");
    return { price: price === ROWS ? -price : price };
  };
const negating = (...failing: number[]): Options => ({ by, migrations: { 2: negate(...failing) } });
const rowsOf = (...numbers: number[]) =>
  numbers.map((number) => ({ table: "orders", key: addedKey(number) }));

test(
  "upgrade() and the indexes wait for the last row, also across servers, and the step can then go",
  play({ by }, async ({ call, deploy }) => {
    const release = holdPasses();
    const onDone = vi.fn<(report: unknown) => void>();
    const upgraded = (await deploy(2, negating())).upgrade().then(onDone);
    await expect(call.find(ROWS)).rejects.toThrow("still being built. 500 of 520 rows done.");
    const patient = (await deploy(2, negating())).db.shops.get("shop").call.find(-ROWS);
    await sleep(7_000);
    expect(onDone).not.toHaveBeenCalled();
    release();
    expect(await patient).toBe(1);
    await upgraded;
    expect(onDone).toHaveBeenCalledWith({ upgraded: 1, current: 0, failed: [] });
    const { server, upgrade } = await deploy(2, { by });
    expect([await call.find(ROWS), await call.find(-ROWS)]).toEqual([0, 1]);
    await server.close();
    expect(await upgrade()).toEqual({ upgraded: 0, current: 1, failed: [] });
  }),
);

test(
  "calls outwait a dry run in their order, and then use the indexes that the migration leaves alone",
  play({ by }, async ({ call, deploy, stored }) => {
    const { page } = Revisions.prototype;
    holdPasses();
    vi.mocked(Revisions.prototype.page).mockImplementationOnce(function (this: Revisions, at, span) {
      return sleep(8_000).then(() => page.call(this, at, span, 2 * ROWS));
    });
    const { db } = await deploy(2, { by, migrations: { 2: (old: Order) => ({ ...old, words: [1] }) } });
    const patient = db.shops.get("shop").call;
    const calls = Promise.all([patient.search("call"), patient.note("after")]);
    await sleep(3_000);
    await call.note("other caller");
    await calls;
    expect(await call.status()).toEqual({ log: ["other caller", "call 1", "after"], steps: 1 });
    expect((await stored()).cursor).toBeDefined();
  }),
);

test(
  "a step that comes out differently each time stores what it has shown",
  play({}, async ({ call, deploy }) => {
    const release = holdPasses();
    let price = 0;
    const options = { migrations: { 2: () => ({ price: ++price }) } };
    await deploy(2, options);
    const read = () => call.priceOf(addedKey(ROWS));
    const shown = await Promise.all([read(), read()]);
    const { upgrade } = await deploy(2, options);
    release();
    await upgrade();
    expect(shown).toEqual([await read(), await read()]);
  }),
);

test(
  "a row whose migration has failed is never found by its old value",
  play({ by }, async ({ call, deploy }) => {
    let step = negate(ROWS);
    const { upgrade } = await deploy(2, { by, migrations: { 2: (old: Order) => step(old) } });
    await upgrade();
    await expect(call.find(ROWS)).rejects.toThrow("no rate");
    await expect(call.count(ROWS)).rejects.toThrow("no rate");
    step = negate();
    await expect(call.find(ROWS)).rejects.toThrow("still listed by its old price");
    await upgrade();
    expect([await call.find(ROWS), await call.find(-ROWS)]).toEqual([0, 1]);
  }),
);

test(
  "upgrade() builds an index, and runs a step, that came without a new version",
  play({}, async ({ sim, call, deploy, stored }) => {
    const ahead = await sim.connect({ keyspaces: keyspacesOf(1, { by }) });
    expect((await ahead.shops.upgrade()).failed).toMatchObject([{ error: { code: "outdated" } }]);
    await (await deploy(1, { by })).upgrade();
    expect((await stored()).indexes).toMatchObject([{ isBuilt: true }]);
    await (await deploy(2, { by })).upgrade();
    await (await deploy(2, negating())).upgrade();
    await deploy(2, { by });
    expect(await call.find(-ROWS)).toBe(1);
  }),
);

test(
  "upgrade() names each row that fails, until it is deleted or the step is corrected",
  play({ by }, async ({ call, deploy }) => {
    const { upgrade } = await deploy(2, negating(3, 510, ROWS));
    const error = { message: expect.stringMatching(/3 rows of orders .*0510.*: no rate/) };
    expect((await upgrade()).failed).toMatchObject([{ name: "shop", error, rows: rowsOf(3, 510, ROWS) }]);
    await call.remove(addedKey(3));
    expect((await upgrade()).failed).toMatchObject([{ rows: rowsOf(510, ROWS) }]);
    const corrected = await deploy(2, negating());
    expect(await call.find(-ROWS)).toBe(1);
    expect((await corrected.upgrade()).failed).toEqual([]);
  }),
);

test(
  "rows whose step was removed too early are refused until it is back",
  play({ by }, async ({ call, deploy }) => {
    const release = holdPasses();
    await deploy(2, negating());
    await expect(call.find(1)).rejects.toThrow("still being built");
    const { upgrade } = await deploy(3, { by });
    release();
    expect((await upgrade()).failed[0]!.rows).toHaveLength(20);
    expect(await call.priceOf(addedKey(1))).toBe(1);
    await expect(call.priceOf(addedKey(ROWS))).rejects.toThrow("migration to version 2 back");
    await expect(call.find(-ROWS)).rejects.toThrow("migration to version 2 back");
    await deploy(3, { by, migrations: { 2: negate(), 3: null } });
    expect(await call.find(-ROWS)).toBe(1);
  }),
);

test(
  "the rows that 0.5.0 could not migrate are found, while the index goes on answering",
  play({ by }, async ({ call, deploy, forget }) => {
    await (await deploy(2, negating(510))).upgrade();
    await forget();
    const release = holdPasses();
    const { upgrade } = await deploy(2, negating(510));
    expect(await call.find(-ROWS)).toBe(1);
    release();
    expect((await upgrade()).failed).toMatchObject([{ rows: rowsOf(510) }]);
  }),
);

test(
  "work, timers, messages and sockets wait for an index, keep their order, and hold up nothing else",
  play({}, async ({ call, deploy, errors }) => {
    const release = holdPasses();
    const { db, server } = await deploy(1, { by });
    const events = new EventEmitter();
    const peer = { send: nothing, close: nothing, addEventListener: events.on.bind(events) };
    server.accept("shop", peer, { url: "/", headers: {} });
    await call.begin();
    await db.shops.get("sender").call.tell();
    for (const data of ["socket", "socket after"]) events.emit("message", { data });
    await sleep(3_000);
    // Cancels the work that waits, and replaces the timer.
    await call.begin();
    await sleep(5_000);
    expect(await call.status()).toEqual({ log: ["other timer", "other timer"], steps: 0 });
    release();
    await sleep(6_000);
    const { log, steps } = await call.status();
    const bySender = log.slice(2).sort((one, other) => one.charCodeAt(0) - other.charCodeAt(0));
    expect(bySender).toEqual(["message 1", "message after", "socket 1", "socket after", "timer 1", "work 1"]);
    expect([steps, errors]).toEqual([3, []]);
  }),
);

test(
  "a view and a leave wait for an index without an error, while the page's other views and calls go on",
  play({}, async ({ deploy, errors, onError }) => {
    const release = holdPasses();
    const { db } = await deploy(1, { by });
    const views = { dearest: paged(), status: true } as const;
    const app = gateway(db, {
      authenticate: ({ token }) => ({ id: token }),
      objects: { shops: { allow: () => true, expose: ["note"], views, presence: { leave: "left" } } },
      onError,
    });
    const options = { ...new Network([app]).optionsFor("websocket"), token: "ada", onError };
    const { shops } = connectPage<typeof app>("http://app.test/kvorum", options);
    const [dearest, status] = [shops.get("shop", "dearest"), shops.get("shop", "status")];
    dearest.subscribe(nothing);
    status.subscribe(nothing);
    setTimeout(shops.get("shop").subscribe(nothing), 1_000);
    const opening = dearest.status;
    await sleep(45_000);
    await dearest.call.note("called");
    expect([dearest.status, dearest.view, status.view?.log]).toEqual([opening, undefined, ["called"]]);
    release();
    await sleep(500);
    expect([dearest.status, dearest.view]).toEqual(["live", [ROWS]]);
    await sleep(10_000);
    expect([status.view?.log, errors]).toEqual([["called", "leave 1"], []]);
  }),
);

test(
  "a step is bounded by the index entries of its rows",
  play({}, async ({ call, deploy }) => {
    await call.fill(10, 500);
    const commits = vi.spyOn(Commits.prototype, "commit");
    onTestFinished(() => commits.mockRestore());
    await (await deploy(1, { by: ["words"] })).upgrade();
    const sizes = commits.mock.calls.map(
      ([, { fields }]) => [...fields.keys()].filter((each) => each > "~").length,
    );
    expect(sizes.filter((size) => size > 0)).toEqual([2_000, 2_000, 1_000]);
  }),
);

test.each([
  ["a new index", {}, { by }, 500, [1, 2, 3, 4]],
  ["a long migration", { by }, negating(), 2_500, [-ROWS, 1, 2, 3]],
])("a read-only stream waits for %s, and sees the rows of its beginning", (_, old, next, wait, prices) =>
  play(old, async ({ call, deploy }) => {
    const release = holdPasses();
    await deploy(2, next);
    const stream = call.cheapest()[Symbol.asyncIterator]();
    await stream.next();
    setTimeout(release, wait);
    await call.remove(addedKey(1));
    for (const key of [2, 2, ROWS]) await call.raise(addedKey(key), 1_000);
    expect((await stream.next()).value).toEqual(prices.slice(0, 2));
    await call.fill(3, 0);
    await call.clear();
    expect((await stream.next()).value).toEqual(prices);
  })(),
);

test(
  "work begins again if a row that it has read is replaced while it waits for an index",
  play({}, async ({ call, deploy }) => {
    const release = holdPasses();
    await deploy(1, { by });
    await call.beginRaise(addedKey(1));
    await sleep(500);
    await call.raise(addedKey(1), 100);
    release();
    await sleep(5_000);
    expect(await call.priceOf(addedKey(1))).toBe(102);
  }),
);

test(
  "rows do not share the defaults that a step gives them",
  play({}, async ({ call, deploy }) => {
    const release = holdPasses();
    const defaults = { words: [] };
    const { upgrade } = await deploy(2, { migrations: { 2: (old: Order) => ({ ...old, ...defaults }) } });
    await call.addWord(addedKey(510), 7);
    release();
    await upgrade();
    expect([await call.addWord(addedKey(510), 8), await call.addWord(addedKey(511), 8)]).toEqual([2, 1]);
  }),
);

test(
  "clearing a table ends the waits for its index",
  play({}, async ({ call, deploy }) => {
    const release = holdPasses();
    await deploy(1, { by });
    await call.begin();
    await sleep(4_000);
    await call.clear();
    release();
    await sleep(2_000);
    expect((await call.status()).log.sort()).toEqual(["other timer", "timer 0", "work 0"]);
  }),
);

test(
  "a lost commit outside the session does not stop its object for the client's whole timeout",
  play({}, async ({ sim, call }) => {
    const { send } = SimulatedClientTransport.prototype;
    let isLost = false;
    const spy = vi.spyOn(SimulatedClientTransport.prototype, "send");
    onTestFinished(() => spy.mockRestore());
    spy.mockImplementation(function (this: SimulatedClientTransport, node, request, listener) {
      const { operation, envelope } = request;
      const isCommit = operation.kind === "transaction" && operation.calls[0]?.name === ".hcommit";
      if (isCommit && envelope === null && !isLost) isLost = true;
      else send.call(this, node, request, listener);
    });
    await sim.db.shops.get("shop", { timeout: 20_000 }).call.clear();
    await call.note("goes on");
    expect(isLost).toBe(true);
  }),
);
