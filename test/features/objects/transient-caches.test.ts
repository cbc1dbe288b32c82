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
  isCached(): boolean {
    return this.cache !== null;
  }
}

const keyspaces = {
  shops: served(Shop, { shards: 1, transient: ["cache"], readOnly: ["free", "isCached"] }),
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
