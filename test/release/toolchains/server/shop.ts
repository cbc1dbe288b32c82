/** An ordinary application, with getters, inheritance, errors of its own, a stream and a table. */
import { context, type Database, MethodError, PublicError, served, table } from "kvorum/client";
import { gateway } from "kvorum/gateway";

/** The test raises it for the second build. */
const EDITION: number = 1;
const FEE = 10 * EDITION;
const SIGNING_KEY = "key-of-the-server";

class Item {
  prices: number[];

  constructor(prices: number[]) {
    this.prices = prices;
  }
  get total(): number {
    const add = (sum: number, price: number): number => sum + price;
    return this.prices.reduce(add, FEE);
  }
  protected get receipt(): string {
    return `https://shop.example/${this.prices.length}?key=${SIGNING_KEY}`;
  }
  toJSON(this: Item) {
    // oxlint-disable-next-line typescript/no-misused-spread -- Only the fields are meant.
    return { ...this, total: this.total };
  }
}

class Refund extends Item {
  override get total(): number {
    return -super.total;
  }
}

/** Its author has forgotten the `toJSON`. */
class Coupon {
  protected get signature(): string {
    return SIGNING_KEY;
  }
}

class Empty extends PublicError {}

class Unbalanced extends Error {
  override name = "Unbalanced";
}

class Books {
  sales = table<{ buyer: string; item: Item }>({ by: ["buyer"] });

  async mine({ id }: { id: string }): Promise<Item[]> {
    return (await this.sales.by("buyer", id).first(10)).map(({ value }) => value.item);
  }
  async *replay(): AsyncGenerator<Item> {
    for (const { value } of await this.sales.first(10)) yield value.item;
  }
  audit(): void {
    throw new Unbalanced("The books do not balance.");
  }
}

class Shop extends Books {
  items: Item[] = [];
  migratedFrom = 0;

  get total(): number {
    return this.items.reduce((sum, { total }) => sum + total, 0);
  }
  buy({ prices, isRefund = false }: { prices: number[]; isRefund?: boolean }): Item {
    const item = isRefund ? new Refund(prices) : new Item(prices);
    this.items.push(item);
    this.sales.add({ buyer: context().caller!.id, item });
    if (prices.length === 0) throw new Empty("The basket is empty.", "empty");
    return item;
  }
  coupon(): Coupon {
    return new Coupon();
  }
  view() {
    return { items: this.items, total: this.total, migratedFrom: this.migratedFrom };
  }
}

export const keyspaces = {
  shops: served(Shop, {
    shards: 1,
    classes: { Item, Refund, Coupon },
    schemas: {
      buy: { "~standard": { version: 1, vendor: "shop", validate: (value) => ({ value: value as never }) } },
    },
    release: String(EDITION),
    version: EDITION,
    migrations: EDITION > 1 ? { 2: (old: Shop, migratedFrom) => ({ items: old.items, migratedFrom }) } : {},
  }),
};

export async function start(db: Database<typeof keyspaces>) {
  const servers = [await db.shops.serve()];
  const app = gateway(db, {
    release: String(EDITION),
    authenticate: ({ token }) => ({ id: token }),
    objects: {
      shops: { allow: () => true, expose: ["buy", "coupon", "replay"], view: "view", views: { mine: true } },
    },
  });
  const error: unknown = await db.shops
    .get("other")
    .call.audit()
    .catch((thrown: unknown) => thrown);
  console.log(`audit: ${error instanceof MethodError ? error.name : String(error)}`);
  return { app, servers };
}

export type App = Awaited<ReturnType<typeof start>>["app"];
