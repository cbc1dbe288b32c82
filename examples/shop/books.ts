/** The audit: what PostgreSQL, Kvorum and the mail service each have, side by side. */
import { KvorumError } from "kvorum/client";
import { CATALOG, type Item, ITEMS, type Order, type Packed, type Shop } from "./shop.ts";

export interface Happening {
  readonly text: string;
  readonly isKill: boolean;
}

interface Billed extends Order {
  readonly charges: number;
  readonly refunds: number;
  readonly paid: number;
}

export interface Books {
  /** `working`: orders are under way, so the lines need not agree yet. */
  readonly verdict: "balanced" | "wrong" | "working" | "unreachable";
  readonly lines: readonly {
    readonly what: string;
    readonly found: number;
    readonly against: string;
    readonly expected: number;
  }[];
  /** The latest, newest first. */
  readonly orders: readonly (Billed & {
    readonly stock: Packed | null;
    readonly mails: number;
    readonly story: readonly Happening[];
  })[];
  readonly shelves: readonly { readonly item: Item; readonly price: number; readonly left: number }[];
  readonly outbox: { readonly waiting: number; readonly lag: number };
}

const SHOWN_ORDERS = 12;
const BRIEFLY = { timeout: 500 };

const sum = <T>(all: readonly T[], of: (each: T) => number): number =>
  all.reduce((total, each) => total + of(each), 0);

export class Bookkeeper {
  readonly #shop: Shop;
  /** By order: the idempotency keys of its mails, and what has befallen it. */
  readonly #mails = new Map<number, Set<string>>();
  readonly #stories = new Map<number, Happening[]>();
  /** As Kvorum last had them. */
  #packed: ReadonlyMap<string, Packed> = new Map();
  #left: readonly number[] = ITEMS.map((item) => CATALOG[item].stock);

  constructor(shop: Shop) {
    this.#shop = shop;
  }

  note(order: number, text: string, isKill = false): void {
    this.#stories.set(order, [...(this.#stories.get(order) ?? []), { text, isKill }]);
  }

  mail(order: number, key: string): void {
    const keys = this.#mails.get(order) ?? new Set();
    if (keys.has(key))
      this.note(order, "The mail job came again. The mail service knew its key: no second mail.");
    this.#mails.set(order, keys.add(key));
  }

  /** Reads the steps from the last to the first, so that an order which has its mail shows all that came before. */
  async read(): Promise<Books> {
    const { pool, outbox, ledger } = this.#shop;
    const mails = new Map([...this.#mails].map(([order, keys]) => [order, keys.size]));
    const rowsOfQueues = await outbox.stats();
    const jobs = await this.#readKvorum();
    const { rows } = await pool.query<Billed>(
      `SELECT id, item, count(*) FILTER (WHERE amount > 0)::int AS charges, count(*) FILTER (WHERE amount < 0)::int AS refunds,
        coalesce(sum(amount), 0)::int AS paid
      FROM ${this.#shop.orders} LEFT JOIN ${ledger} ON order_id = id GROUP BY id ORDER BY id DESC`,
    );
    const orders = rows.map((row) => ({
      ...row,
      stock: this.#packed.get(String(row.id)) ?? null,
      mails: mails.get(row.id) ?? 0,
      story: this.#stories.get(row.id) ?? [],
    }));
    const shelves = ITEMS.map((item, i) => ({ item, ...CATALOG[item], left: this.#left[i]! }));
    const line = (what: string, found: number, against: string, expected: number) => ({
      what,
      found,
      against,
      expected,
    });
    const lines = [
      line(
        "Charges",
        sum(orders, ({ charges }) => charges),
        "orders",
        orders.length,
      ),
      line(
        "Euros kept",
        sum(orders, ({ paid }) => paid),
        "euros of stock gone",
        sum(shelves, ({ stock, left, price }) => (stock - left) * price),
      ),
      line(
        "Items gone",
        sum(shelves, ({ stock, left }) => stock - left),
        "orders shipped",
        orders.filter(({ stock }) => stock === "shipped").length,
      ),
      line(
        "Mails",
        sum(orders, (order) => order.mails),
        "orders",
        orders.length,
      ),
    ];
    const waiting = sum(rowsOfQueues, (queue) => queue.waiting);
    let verdict: Books["verdict"] = lines.every(({ found, expected }) => found === expected)
      ? "balanced"
      : "wrong";
    if (jobs === null) verdict = "unreachable";
    else if (jobs + waiting > 0 || orders.some((order) => order.mails === 0)) verdict = "working";
    const lag = Math.max(0, ...rowsOfQueues.map((queue) => queue.lag));
    return { verdict, lines, orders: orders.slice(0, SHOWN_ORDERS), shelves, outbox: { waiting, lag } };
  }

  /** Counts unfinished jobs; null while the cluster is down. */
  async #readKvorum(): Promise<number | null> {
    const { db, queues } = this.#shop;
    try {
      const stats = await Promise.all(Object.values(queues).map((queue) => queue.stats(BRIEFLY)));
      this.#packed = await db.warehouse.getAll("orders", BRIEFLY);
      this.#left = await Promise.all(ITEMS.map((item) => db.stock.get(item, BRIEFLY)));
      return sum(stats, ({ totals }) => totals.added - totals.completed);
    } catch (error) {
      if (error instanceof KvorumError) return null;
      throw error;
    }
  }
}
