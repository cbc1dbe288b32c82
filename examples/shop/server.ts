/** The site: takes orders, shows the books, plays the mail service, and kills. */
import { randomUUID } from "node:crypto";
import type { FastifyInstance } from "fastify";
import { createSite, pageOf, Refusal } from "../web/site.ts";
import { Bookkeeper } from "./books.ts";
import type { Cluster, Role } from "./cluster.ts";
import type { Moment, Report } from "./reports.ts";
import { type Item, ITEMS, type Order, type Shop } from "./shop.ts";

const KILLS: Readonly<Record<Moment, readonly [victim: Role, text: string]>> = {
  relay: ["relay", "Relay killed: the job is enqueued, and its row is still in the outbox."],
  payment: ["worker", "Worker killed: the charge is committed, and its job is not acknowledged."],
  stock: ["node", "All three nodes killed: the customer has paid, and the stock is read but not written."],
  mail: ["worker", "Worker killed: the mail is sent, and its job is not acknowledged."],
};

/** The audit reads them all. */
const MAX_ORDERS = 10_000;

const needs = (field: string, properties: object = {}) => ({
  schema: { body: { type: "object", required: [field], properties } },
});

export function createShopSite(shop: Shop, cluster: Cluster): FastifyInstance {
  const site = createSite(pageOf("shop", import.meta.url));
  const bookkeeper = new Bookkeeper(shop);
  /** Kills that were asked for, by how the order will be reported. */
  const doomed = new Map<Report["order"], { readonly id: number; readonly kill: Moment }>();

  site.post<{ Body: { item: Item; kill?: Moment } }>(
    "/api/orders",
    needs("item", { item: { enum: ITEMS }, kill: { enum: Object.keys(KILLS) } }),
    async ({ body: { item, kill }, headers }) => {
      // The order and its job are one SQL transaction, which a repeated request does not repeat.
      const { result } = await shop.inbox.once(
        `order ${String(headers["idempotency-key"] ?? randomUUID())}`,
        async (sql) => {
          const { rows } = await sql.query<Order>(
            `INSERT INTO ${shop.orders} (item) VALUES ($1) RETURNING id, item`,
            [item],
          );
          const order = rows[0]!;
          if (order.id > MAX_ORDERS)
            throw new Refusal(409, "closed", `The shop closes after ${MAX_ORDERS} orders.`);
          const job = await shop.outbox.enqueue(sql, shop.queues.payment, order, { group: item });
          if (kill !== undefined) doomed.set(kill === "relay" ? job : order.id, { id: order.id, kill });
          return order;
        },
      );
      return result;
    },
  );

  site.get("/api/books", async () => ({ ...(await bookkeeper.read()), processes: cluster.processes }));

  site.post<{ Body: Report }>("/api/mails", needs("order"), async ({ body, headers }) => {
    bookkeeper.mail(Number(body.order), String(headers["idempotency-key"]));
    return {};
  });

  // The reporter waits for the answer, so the kill comes at exactly that moment.
  site.post<{ Body: Report }>("/api/reports", needs("order"), async ({ body: { order, text, moment } }) => {
    if (text !== undefined) bookkeeper.note(Number(order), text);
    const doom = doomed.get(order);
    if (doom !== undefined && doom.kill === moment) {
      doomed.delete(order);
      const [victim, obituary] = KILLS[moment];
      await cluster.kill(victim);
      bookkeeper.note(doom.id, obituary, true);
    }
    return {};
  });
  return site;
}
