/** The code of docs/concepts/objects.md, on a real node. */
import { readFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import {
  context,
  createTestEnvironment,
  MethodError,
  replicated,
  served,
} from "../../../src/entries/index.ts";

test("every code block of the concepts page is in this file", () => {
  const plain = (code: string): string => code.replace(/^import .*/, "").replace(/\s+/g, " ");
  const page = readFileSync(new URL("../../../docs/concepts/objects.md", import.meta.url), "utf8");
  const here = plain(readFileSync(new URL(import.meta.url), "utf8"));
  const blocks = [...page.matchAll(/^```ts\n([^]*?)^```/gm)].map(([, block]) => plain(block!));
  expect(blocks).toHaveLength(3);
  expect(blocks.filter((block) => !here.includes(block))).toEqual([]);
});

class Auction {
  bids = new Map<string, { amount: number; at: Date }>();

  get highest(): number {
    return Math.max(0, ...[...this.bids.values()].map((bid) => bid.amount));
  }

  bid(user: string, amount: number): void {
    if (amount <= this.highest) throw new RangeError("too low");
    this.bids.set(user, { amount, at: new Date(context().now) });
  }
}

const keyspaces = { auctions: replicated(Auction), sealed: served(Auction) };

const checked = replicated(Auction, {
  schemas: { bid: z.tuple([z.string().max(40), z.number().positive()]) },
});

class Lot {
  amounts = new Map<string, number>();
  closed = false;

  amountOf(user: string): number | undefined {
    return this.amounts.get(user);
  }
}

const lots = served(Lot, {
  version: 2,
  migrations: {
    2: ({ bids, ...others }: Auction) => ({
      ...others,
      amounts: new Map([...bids].map(([user, bid]) => [user, bid.amount])),
    }),
  },
});

class Line {
  cents = 0;
}

class Cart {
  lines: Line[] = [];
  lookups = 0;
  prices: Map<string, number>;

  constructor(prices: Map<string, number>) {
    this.prices = prices;
  }

  add(item: string): void {
    this.lookups++;
    this.lines.push(Object.assign(new Line(), { cents: this.prices.get(item) ?? 0 }));
  }

  list(): Line[] {
    return this.lines;
  }
}

const carts = served(Cart, {
  methods: ["add", "list"],
  readOnly: ["list"],
  classes: { Line },
  transient: ["lookups"],
});

class Basket {
  prices: number[] = [];
  add(price: number) {
    this.prices.push(price);
  }
  total() {
    return this.prices.reduce((sum, price) => sum + price, 0);
  }
}
const baskets = served(Basket, { readOnly: ["total"], computed: ["total"] });

test("examples of served and replicated objects, class options, a schema and a migration", async () => {
  const environment = await createTestEnvironment();
  onTestFinished(() => environment.close());
  const db = await environment.connect({ keyspaces });
  const lamp = await db.auctions.open("lamp"); // this process holds a copy
  await lamp.call.bid("ada", 12);
  const highest = lamp.state.highest; // 12, read locally

  const server = await db.sealed.serve(); // in your servers
  await db.sealed.get("vase").call.bid("ada", 12); // from anywhere: runs on the owner
  expect(highest).toBe(12);
  expect(lamp.state.bids.get("ada")!.at.getUTCFullYear()).toBeGreaterThan(1970);
  for (const { call } of [lamp, db.sealed.get("vase")]) {
    const error: unknown = await call.bid("bob", 11).catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(MethodError);
    expect(error).toMatchObject({ name: "RangeError", message: "too low" });
  }
  await server.drain();

  const shop = await environment.connect({ keyspaces: { carts, baskets } });
  await shop.carts.serve({ dependencies: [new Map([["tea", 300]])] });
  await shop.carts.get("ada").call.add("tea");
  expect(await shop.carts.get("ada").call.list()).toStrictEqual([Object.assign(new Line(), { cents: 300 })]);
  await shop.baskets.serve();
  const { call: basket } = shop.baskets.get("ada");
  expect([await basket.total(), await basket.add(300).then(() => basket.total())]).toEqual([0, 300]);

  const next = await environment.connect({ keyspaces: { auctions: checked, sealed: lots } });
  const copy = await next.auctions.open("lamp");
  await expect(copy.call.bid("b".repeat(41), 13)).rejects.toMatchObject({ code: "invalid-value" });
  const newer = await next.sealed.serve();
  expect(await next.sealed.get("vase").call.amountOf("ada")).toBe(12);
  await newer.drain();

  // Not `db`: it may still have the drained server cached, and a call that it first sends there is `unknown`.
  const old = await environment.connect({ keyspaces });
  await old.sealed.serve({ onError: () => undefined });
  await expect(old.sealed.get("vase").call.bid("bob", 13)).rejects.toMatchObject({ code: "outdated" });
});
