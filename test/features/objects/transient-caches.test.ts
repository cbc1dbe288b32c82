/** A cache in a `transient` field, which readers fill and methods empty. */
import { expect, test } from "vitest";
import { served } from "../../../src/entries/client.ts";
import { simulate } from "../../../src/entries/testing.ts";

const sleep = (delay: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delay));

class Shop {
  stock = 10;
  cache: { free: number } | null = null;

  async buy(delay: number): Promise<void> {
    this.stock--;
    this.cache = null;
    await sleep(delay);
  }
  async free(delay: number): Promise<number> {
    await sleep(delay);
    this.cache ??= { free: this.stock };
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
  items(id: string): number {
    return this._shelf(id).items;
  }
  isCached(): boolean {
    return this.cache !== null;
  }
}

const keyspaces = {
  shops: served(Shop, { shards: 1, transient: ["cache", "byId"], readOnly: ["free", "isCached", "items"] }),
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
    await call.shelve("top");
    expect(await call.items("top")).toBe(1);
  }));
