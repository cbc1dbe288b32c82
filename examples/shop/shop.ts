/** What the shop's processes share. Orders and money are in PostgreSQL; stock and queues are in Kvorum. */
import { connect, counter, map, queue } from "kvorum/client";
import { Inbox, Outbox } from "kvorum/postgres";
import { escapeIdentifier, Pool } from "pg";
import { START_MS } from "../web/run.ts";

/** Prices are whole euros. */
export const CATALOG = {
  lamp: { price: 40, stock: 500 },
  chair: { price: 75, stock: 200 },
  clock: { price: 120, stock: 3 },
} as const;
export type Item = keyof typeof CATALOG;
export const ITEMS = Object.keys(CATALOG) as Item[];

export interface Order {
  readonly id: number;
  readonly item: Item;
}

export type Packed = "shipped" | "sold out";

export interface Addresses {
  readonly kvorum: string;
  readonly postgres: string;
  readonly schema: string;
}

/** After its worker is killed, a job is tried again soon. */
const defaults = { backoff: 200, maxBackoff: 1000 };

const keyspaces = {
  steps: queue<Order>({ defaults }),
  stock: counter({ shards: 1 }),
  warehouse: map<Packed>({ shards: 1 }),
};

export async function openShop({ kvorum, postgres, schema }: Addresses) {
  const db = await connect(kvorum, { keyspaces, ensure: true, openTimeout: START_MS });
  const pool = new Pool({ connectionString: postgres });
  pool.on("error", (error) => console.error(`PostgreSQL: ${error.message}`));
  return {
    db,
    pool,
    outbox: new Outbox(pool, { schema }),
    inbox: new Inbox(pool, { schema }),
    orders: `${escapeIdentifier(schema)}.orders`,
    ledger: `${escapeIdentifier(schema)}.ledger`,
    queues: {
      payment: db.steps.named("payment"),
      stock: db.steps.named("stock"),
      refund: db.steps.named("refund"),
      mail: db.steps.named("mail"),
    },
  };
}

export type Shop = Awaited<ReturnType<typeof openShop>>;

/** The ledger has no unique key on purpose: a second charge would show. */
export async function furnish({ db, pool, outbox, inbox, orders, ledger }: Shop): Promise<void> {
  await pool.query(`
    CREATE TABLE ${orders} (id serial PRIMARY KEY, item text NOT NULL);
    CREATE TABLE ${ledger} (order_id integer NOT NULL REFERENCES ${orders}, amount integer NOT NULL)`);
  await Promise.all([outbox.setUp(), inbox.setUp()]);
  await db.transaction((tx) => ITEMS.forEach((item) => tx.stock.set(item, CATALOG[item].stock)));
}
