/** Pages at an old gateway, after a server without traffic has migrated their object (SPEC.md, DP4). */
import { inspect } from "node:util";
import { expect, test } from "vitest";
import { served, table, type TablePage } from "../../../entries/client.ts";
import { gateway, paged } from "../../../entries/gateway.ts";
import { simulate } from "../../../entries/testing.ts";
import type { TableOptions } from "../table.ts";

type Order = { price?: number; cents?: number };

function build(version: number, release: string | undefined, ofOrders: TableOptions<Order> = {}) {
  class Show {
    sold = 0;
    orders = table<Order>(ofOrders);
    notes = table<string>({ ...(version > 1 && { migrations: { 2: null } }) });

    sell(): number {
      this.orders.add({ price: 25 });
      this.notes.add("sold");
      return ++this.sold;
    }
    mayOpen(): boolean {
      return true;
    }
    total(): number {
      return this.sold;
    }
    async lastNotes(_visitor: unknown, page: TablePage): Promise<string[]> {
      return (await this.notes.last(9, page)).map(({ value }) => value);
    }
    async lastOrders(): Promise<Order[]> {
      return (await this.orders.last(9)).map(({ value }) => value);
    }
  }
  const steps = version > 1 && { version, migrations: { 2: null } };
  return { shows: served(Show, { shards: 1, ...(release && { release }), ...steps }) };
}

const toCents = ({ price }: Order): Order => ({ cents: 100 * price! });
const EXPOSED = {
  allow: "mayOpen",
  expose: ["sell"],
  view: "total",
  views: { total: true, lastNotes: paged(), lastOrders: true },
  presence: { views: ["total"] },
} as const;

test.each<[string, string | undefined, TableOptions<Order>, string]>([
  ["no rows change", "1", {}, "live"],
  ["no rows change, without a release", undefined, {}, "live"],
  ["a step reshapes rows", "1", { migrations: { 2: toCents } }, "offline"],
])(
  "named views stay live at a higher version, except those of reshaped rows: %s",
  (_, release, rows, status) =>
    simulate({ keyspaces: build(1, release), nodes: 1, seed: 1, faults: [] }, async (sim) => {
      const errors: unknown[] = [];
      const onError = (error: unknown): void => void errors.push(error);
      const start = (version: number) =>
        sim.spawn(
          `version ${version}`,
          async (db) => {
            await db.shows.serve({ onError });
            if (version > 1) await db.shows.get("gala").call.sell();
            const objects = { shows: EXPOSED };
            return gateway(db, { release, authenticate: ({ token }) => ({ id: token }), objects, onError });
          },
          { keyspaces: build(version, release, version > 1 ? rows : {}) },
        );
      const old = start(1);
      const outdated = new Set<string>();
      const pageOf = (token: string) =>
        sim.visit(token, old, { token, ...(release && { release }), onOutdated: () => outdated.add(token) })
          .page.shows;
      const [ada, bob, eve] = [pageOf("ada"), pageOf("bob"), pageOf("eve")];
      const [total, notes] = [ada.get("gala", "total"), ada.get("gala", "lastNotes")];
      const [orders, single] = [bob.get("gala", "lastOrders"), eve.get("gala")];
      for (const each of [total, notes, orders, single]) each.subscribe(() => undefined);
      await total.call.sell();
      await sim.sleep(1000);
      const seen = new Set<string>();
      for (const each of [total, notes]) each.subscribe(({ status }) => void seen.add(status));

      await start(2).ready();
      await sim.sleep(12_000);
      expect(await total.call.sell()).toBe(3);
      await sim.sleep(1000);
      expect([total.view, notes.view?.length, [...seen], outdated.has("ada")]).toEqual([
        3,
        3,
        ["live"],
        false,
      ]);
      expect([orders.error?.code ?? "live", orders.view]).toEqual([
        status === "live" ? "live" : "outdated",
        Array.from({ length: status === "live" ? 3 : 1 }, () => ({ price: 25 })),
      ]);
      expect([single.status, single.view]).toEqual(["offline", 1]);
      expect(errors.map((error) => inspect(error))).toEqual([expect.stringMatching(/^.*during a deploy.*$/)]);
    }),
);

test("a page with a view of reshaped rows keeps its calls, and after a search its other views", () =>
  simulate({ keyspaces: build(1, "1"), nodes: 1, seed: 1, faults: [] }, async ({ spawn, visit, sleep }) => {
    const quietly = { release: "1", onError: () => undefined };
    const start = (version: number, rows: TableOptions<Order>) =>
      spawn(
        `version ${version}`,
        async (db) => {
          await db.shows.serve({ onError: quietly.onError });
          if (version > 1) await db.shows.get("gala").call.sell();
          return gateway(db, {
            ...quietly,
            authenticate: () => ({ id: "ada" }),
            objects: { shows: EXPOSED },
          });
        },
        { keyspaces: build(version, "1", rows) },
      );
    const { shows } = visit("ada", start(1, {}), { ...quietly, onOutdated: () => undefined }).page;
    const [total, orders] = [shows.get("gala", "total"), shows.get("gala", "lastOrders")];
    for (const each of [total, orders]) each.subscribe(() => undefined);
    await total.call.sell();
    await start(2, { migrations: { 2: toCents } }).ready();

    const statuses: string[] = [];
    let slowest = 0;
    for (let second = 0; second < 30; second++) {
      const began = Date.now();
      await total.call.sell();
      slowest = Math.max(slowest, Date.now() - began);
      await sleep(1000);
      statuses.push(total.status);
    }

    expect(slowest).toBeLessThan(2000);
    expect(statuses.slice(10).filter((status) => status !== "live").length).toBeLessThan(3);
    expect(orders.status).toBe("offline");
  }));

test("a result does not overtake a view that its call has made outdated", () =>
  simulate({ keyspaces: build(1, "1"), nodes: 1, seed: 1, faults: [] }, async ({ spawn, visit, until }) => {
    const quietly = { release: "1", onError: () => undefined };
    const start = (version: number) =>
      spawn(
        `version ${version}`,
        async (db) => {
          await db.shows.serve({ onError: quietly.onError });
          if (version > 1) await db.shows.get("gala").call.sell();
          return gateway(db, {
            ...quietly,
            authenticate: () => ({ id: "ada" }),
            objects: { shows: EXPOSED },
          });
        },
        { keyspaces: build(version, "1") },
      );
    const show = visit("ada", start(1), { ...quietly, onOutdated: () => undefined }).page.shows.get("gala");
    show.subscribe(() => undefined);
    await until("the view is live", () => show.status === "live");

    start(2);
    const early: number[] = [];
    while (show.status === "live") {
      const sold = await show.call.sell();
      if (show.status === "live" && Number(show.view) < sold) early.push(sold);
    }
    expect(early).toEqual([]);
  }));

class Till {
  price = 25;

  sell(): void {
    this.price++;
  }
  mayOpen(): boolean {
    return true;
  }
  total(): number {
    return this.price;
  }
}

class NextTill extends Till {}

test.each<[string, typeof Till, string | null, string]>([
  ["no gateway has the new version", NextTill, null, "offline"],
  ["its gateway is for other pages, and only the steps have changed", Till, "2", "offline"],
  ["its gateway is for the same pages", NextTill, "1", "live"],
])(
  "pages with a release get named views of a higher version only if it is for them: %s",
  (_, Next, pages, status) => {
    const keyspaces = { tills: served(Till, { shards: 1 }) };
    const migrations = { 2: (till: Till): void => void (till.price *= 100) };
    return simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async ({ spawn, visit, sleep }) => {
      const onError = (): void => undefined;
      const objects = { tills: { allow: "mayOpen", expose: ["sell"], views: { total: true } } } as const;
      const options = { authenticate: () => ({ id: "ada" }), objects, onError };
      const old = spawn("old", async (db) => {
        await db.tills.serve({ onError });
        return gateway(db, { ...options, release: "1" });
      });
      const total = visit("ada", old, { release: "1", onError, onOutdated: onError }).page.tills.get(
        "a",
        "total",
      );
      total.subscribe(() => undefined);
      await total.call.sell();
      await sleep(1000);

      spawn(
        "new",
        async (db) => {
          if (pages !== null) gateway(db, { ...options, release: pages });
          await db.tills.serve({ onError });
          await db.tills.get("a").call.sell();
        },
        { keyspaces: { tills: served(Next, { shards: 1, version: 2, migrations }) } },
      );
      await sleep(3000);
      expect([total.status, total.view]).toEqual([status, status === "live" ? 2601 : 26]);
    });
  },
);
